package node

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/node/rebalance"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// This file has the handlers with which a backend copies another backend's records in log order.

var errForeignPrefill = &foci.Error{Kind: foci.Denied, Msg: "only storage nodes may read a log by position", Fix: "request the objects by their IDs"}

// places lists the positions of a backend's records.
func (rs *replicaService) places(in *mesh.Incoming, m *wire.Places) {
	b := rs.prefillBackend(in, &m.Target, m.TokenRanges)
	if b == nil {
		return
	}
	reply, err := rs.source(b, m.Group, m.For).Places(rs.running, m)
	if rs.refusesSets(in, &m.Target, b) {
		return
	}
	if err != nil {
		in.Fail(err)
		return
	}
	in.Reply(reply.Append(nil), nil)
}

// pullAt serves the records at the given positions.
func (rs *replicaService) pullAt(in *mesh.Incoming, m *wire.PullAt) {
	prefixes := make([]uint64, len(m.Extents))
	for i := range m.Extents {
		prefixes[i] = m.Extents[i].Prefix
	}
	slices.Sort(prefixes)
	var ranges []ring.TokenRange
	for _, prefix := range slices.Compact(prefixes) {
		ranges = append(ranges, ring.TokenRange{First: prefix, Last: prefix})
	}
	b := rs.prefillBackend(in, &m.Target, ranges)
	if b == nil {
		return
	}
	reply, body, err := rs.source(b, m.Group, m.For).PullAt(rs.running, m)
	if rs.refusesSets(in, &m.Target, b) {
		return
	}
	if err != nil {
		in.Fail(err)
		return
	}
	in.Reply(reply.Append(nil), body)
}

// prefillBackend is like [replicaService.sweptBackend], but serves only storage nodes. Deleted records stay in the
// log until compaction removes them, and other members must not read those records.
func (rs *replicaService) prefillBackend(in *mesh.Incoming, t *wire.Target, ranges []ring.TokenRange) *store.Backend {
	b := rs.sweptBackend(in, t, ranges)
	if b != nil && !isStorageNode(rs.layout.Load(), &in.From) {
		in.Fail(errForeignPrefill)
		return nil
	}
	return b
}

// source returns a source that reads from backend b. The "from" argument is b's group. The "to" argument is the
// receiver's group, or zero for a backup.
func (rs *replicaService) source(b *store.Backend, from, to foci.Group) *rebalance.Source {
	return rebalance.NewSource(rs.layout.Load(), b, to, func(r *record.Record) (bool, error) {
		return rs.coder.ForPull(rs.running, from, to, r)
	})
}
