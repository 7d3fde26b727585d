package node

import (
	"net"
	"time"

	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/transport/invite"
)

// admitGuests returns the function that exchanges a secret of foci invite for the cluster key. It returns nil if the node
// has no cluster key.
func (n *Node) admitGuests() func(net.Conn) error {
	keys := n.cfg.Auth.Keys()
	if keys == nil {
		return nil
	}
	host := &invite.Host{
		Issuer:  invite.Issuer{Node: n.self, Incarnation: n.backends.id.Incarnation},
		Cluster: n.cfg.Cluster, Keys: keys, Now: func() time.Time { return time.Unix(0, n.cfg.Now()) },
	}
	return func(conn net.Conn) error {
		id, err := host.Serve(conn)
		if id == "" { // The peer has presented no valid secret, and the mesh reports such peers.
			return err
		}
		from := conn.RemoteAddr().String()
		n.cfg.Audit.Change(audit.Entry{Interface: audit.Process, Action: "node.invite", Detail: map[string]any{"invitation": id, "to": from}}, err)
		if err == nil {
			event.Of(n.log, event.Role).Warn("an invited machine has received the cluster key", "addr", from)
		}
		return err
	}
}
