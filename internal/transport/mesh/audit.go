package mesh

import (
	"errors"
	"io"
	"net"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/transport/handshake"
)

// auditRefusal records a handshake that was denied. A peer that merely disconnects was not denied.
func (m *Mesh) auditRefusal(from net.Addr, err error) {
	var op *net.OpError
	disconnected := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, &op) && (op.Op == "read" || op.Op == "write")
	if foci.KindOf(err) != foci.Denied || disconnected {
		return
	}
	e := audit.Entry{Interface: audit.Native, Action: "handshake", Address: from.String(), Reason: err.Error()}
	if known, ok := errors.AsType[*handshake.RefusedPeer](err); ok {
		e.Principal = string(known.Principal)
	}
	m.cfg.Audit.Denied(e)
}
