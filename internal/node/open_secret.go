package node

import (
	"time"

	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// openSecret decrypts the secret of a destination for a command that connects to the destination itself. The
// dispatcher has checked that the requester is an administrator.
func (e *env) openSecret(in *mesh.Incoming, m *wire.OpenSecret) {
	secret, err := e.cfg.Auth.Keys().OpenDestination(time.Now(), m.Destination, m.Binding, m.GatewayKey, m.Sealed)
	entry := in.AuditEntry("destination.open")
	entry.Detail = map[string]string{"name": m.Destination}
	e.cfg.Audit.Change(entry, err)
	_ = status.Respond(in, secret, err)
}
