package node

import (
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// versionSet serves a page of an object's version set. The requester merges the responses of a
// quorum, so a backend that is out of quorum must not respond.
func (rs *replicaService) versionSet(in *mesh.Incoming, m *wire.VersionSet) {
	rs.traceArrival(in, &m.Target)
	var b *store.Backend
	if l := rs.layout.Load(); l != nil && !m.Backend.IsZero() && l.Merging(m.Group, m.ID.Prefix()) {
		b = rs.formerOwner(in, &m.Target, m.ID) // The new owner looks for ghosts.
	} else {
		b = rs.quorumBackend(in, &m.Target, &m.ID)
	}
	if b == nil || !asksSource(rs.layout.Load(), m) && rs.refusesObject(in, b, &m.Target, &m.Scope, &m.ID) {
		return
	}
	reply, err := b.VersionSet(m)
	if err != nil {
		in.Fail(err)
		return
	}
	reply.Epoch = m.Epoch
	in.Reply(reply.Append(nil), nil)
}
