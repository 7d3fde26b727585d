package node

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/core/repair"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/node/rebalance"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

const (
	maxReadRepairs    = 64              // concurrent read repairs for readers, divided among principals
	readRepairTimeout = 5 * time.Second // timeout of one read repair
)

// hint durably records that a group has missed a write. The replica keeps the hint until it has
// delivered the write.
func (rs *replicaService) hint(in *mesh.Incoming, m *wire.Hint) {
	rs.traceArrival(in, &m.Target)
	b := rs.backend(in, &m.Target, &m.ID)
	if b == nil || rs.refusesObject(in, b, &m.Target, &m.Scope, &m.ID) {
		return
	}
	if err := rs.backends.lost(b.ID()); err != nil {
		in.Fail(err)
		return
	}
	if _, _, known := rs.layout.Load().Owner(m.Missed, m.ID); !known || m.Missed == m.Group && !m.Now {
		in.Fail(foci.Errorf(foci.Invalid, "invalid hint for group %d: the group is this replica's own, or is not in the layout", m.Missed))
		return
	}
	if bucket, is := rs.isStray(b, &m.Scope, m.ID, m.Missed); is {
		in.Fail(wrongGroupError(bucket, m.Missed))
		return
	}
	if m.Now {
		rs.readRepair(in, b, m)
		return
	}
	b.Hints().Add(store.Hint{Group: m.Missed, ID: m.ID}, m.Version, in.From.Who(), func(err error) {
		if err != nil {
			in.Fail(err)
			return
		}
		rs.hints.deliverSoon()
		reply := wire.HintReply{Epoch: m.Epoch}
		in.Reply(reply.Append(nil), nil)
	})
}

// readRepair performs read repair for a reader without the write right. It sends this replica's
// durable records of the object to the lagging group, and then responds. It stores no hint. If the request
// names this replica's own group, readRepair confirms the content that is in doubt.
func (rs *replicaService) readRepair(in *mesh.Incoming, b *store.Backend, m *wire.Hint) {
	p := rs.peerOrFail(in)
	if p == nil {
		return
	}
	replicaState, _, err := b.Query(m.ID, 0)
	switch {
	case err != nil:
	case replicaState.Newest.IsZero():
		err = foci.Errorf(foci.NotFound, "backend %s has no records of object %s", b.ID().Short(), m.ID.Short())
	case m.Missed != m.Group && !p.Reachable(m.Missed, m.ID):
		err = foci.Errorf(foci.Unreachable, "group %d cannot be reached from this node", m.Missed)
	}
	if err != nil {
		in.Fail(err)
		return
	}
	pool := rs.repairSlotsFor(m)
	slot, err := pool.take(in.From.Who())
	if err != nil {
		in.Fail(err)
		return
	}
	job := repair.Job{ID: m.ID, From: replicaState.Base, One: m.Group, Other: m.Missed, ForRead: true}
	rs.joinReadRepair(b, job, func(err error) {
		pool.release(slot)
		if err != nil && foci.KindOf(err) != foci.Outbid { // after Outbid, a quorum agrees on the content, and the reader will query that quorum
			in.Fail(err)
			return
		}
		reply := wire.HintReply{Epoch: m.Epoch}
		in.Reply(reply.Append(nil), nil)
	})
}

// readRepairKey identifies the requests that can share a read repair.
type readRepairKey struct {
	backend *store.Backend
	id      foci.ID
	missed  foci.Group
}

// joinReadRepair starts a read repair unless the same repair is running, and calls the done callback when that repair
// ends.
func (rs *replicaService) joinReadRepair(b *store.Backend, job repair.Job, done func(error)) {
	key := readRepairKey{b, job.ID, job.Other}
	rs.joining.Lock()
	isFirst := rs.joined.Join(key, done)
	rs.joining.Unlock()
	if !isFirst {
		return
	}
	rs.repairReplica(b, job, readRepairTimeout, func(err error) {
		if job.Other == job.One {
			rs.repairer.NoteConfirmation(b.ID(), job.ID, err)
		}
		rs.joining.Lock()
		all := rs.joined.End(key)
		rs.joining.Unlock()
		for _, done := range all {
			done(err)
		}
	})
}

// repairSlotsFor returns the slots that limit a read repair. The confirmation of a manifest record keeps its slot while the
// replicas read the upload's reference record, which may need a repair too. With one shared pool, such confirmations could
// hold every slot.
func (rs *replicaService) repairSlotsFor(m *wire.Hint) *slots {
	if bucket, _ := m.Within(m.ID); rights.IsReferences(bucket) {
		return rs.refRepairs
	}
	return rs.readRepairs
}

// repairReplica runs a repair for a backend in the group job.One. It clears the backend's doubt if the repair confirms the
// content in place, and then calls done.
func (rs *replicaService) repairReplica(b *store.Backend, job repair.Job, timeout time.Duration, done func(error)) {
	transfers := b.Promises().Transfers()
	rs.peer.Load().Repair(job, timeout, func(r repair.Result) {
		if !r.InPlace {
			done(r.Err)
			return
		}
		rs.tasks.Go(func() { // This callback must not wait for a disk.
			var cleared error
			if err := rs.backends.onDisk(b.ID(), func() { cleared = b.ClearDoubt(job.ID, transfers) }); err != nil {
				done(err)
				return
			}
			done(cleared)
		})
	})
}

// sums returns a backend's digest sums to a node that is comparing replicas.
func (rs *replicaService) sums(in *mesh.Incoming, m *wire.Sums) {
	b := rs.sweptBackend(in, &m.Target, m.TokenRanges)
	if b == nil {
		return
	}
	q := digest.Request{From: int(m.From), To: int(m.To), Cells: m.Cells}
	sums, depth, err := b.Sums(m.Set).Answer(sumKind(&m.Compared), &q, m.TokenRanges)
	if rs.refusesSets(in, &m.Target, b) {
		return
	}
	if err != nil {
		in.Fail(err)
		return
	}
	reply := wire.SumsReply{Epoch: m.Epoch, Depth: uint8(depth), Sums: sums, KeepsHistory: b.Directory().KeepsHistory()}
	if m.Removed {
		reply.Watermark, reply.HandoffState = b.Watermarks().Newest(m.TokenRanges), b.Promises().HandoffState(m.TokenRanges, q.From == 0)
	}
	in.Reply(reply.Append(nil), nil)
}

// objects lists the objects in the digest cells that a comparison found to differ.
func (rs *replicaService) objects(in *mesh.Incoming, m *wire.Objects) {
	b := rs.sweptBackend(in, &m.Target, m.TokenRanges)
	if b == nil {
		return
	}
	reply := wire.ObjectsReply{Epoch: m.Epoch}
	add := func(o *wire.ObjectSum) bool {
		if reply.More = len(reply.Objects) == wire.MaxObjectSums; !reply.More {
			reply.Objects = append(reply.Objects, *o)
		}
		return !reply.More
	}
	var err error
	if m.History {
		err = rebalance.Histories(b, m, add)
	} else {
		err = b.Sums(m.Set).Objects(sumKind(&m.Compared), int(min(m.Level, digest.MaxDepth)), m.Cells, m.TokenRanges, m.After, add)
	}
	if rs.refusesSets(in, &m.Target, b) {
		return
	}
	if err != nil {
		in.Fail(err)
		return
	}
	in.Reply(reply.Append(nil), nil)
}

// sumKind returns the kind of sums that a comparison uses: with or without deleted objects.
func sumKind(c *wire.Compared) digest.Which {
	if c.Removed {
		return digest.All
	}
	return digest.Live
}

// pull serves object logs to a backend that is being filled.
func (rs *replicaService) pull(in *mesh.Incoming, m *wire.Pull) {
	b := rs.completeBackend(in, &m.Target, rangesOf(m.IDs))
	if b == nil {
		return
	}
	isLeftover := leftovers(rs.layout.Load(), b, m.Group)
	reply, body, err := rs.source(b, m.Group, m.For).Pull(rs.running, m)
	if err == nil && slices.ContainsFunc(reply.Logs, isLeftover) {
		err = errSweeping
	}
	if err != nil {
		in.Fail(err)
		return
	}
	in.Reply(reply.Append(nil), body)
}

// rangesOf returns a single-token range for each id. The ids must be in ascending order.
func rangesOf(ids []foci.ID) []ring.TokenRange {
	ranges := make([]ring.TokenRange, len(ids))
	for i := range ids {
		ranges[i] = ring.TokenRange{First: ids[i].Prefix(), Last: ids[i].Prefix()}
	}
	return ranges
}

// unreferenced tells a chunk's owner which of the given uploads are not referenced by any object on this replica.
func (rs *replicaService) unreferenced(in *mesh.Incoming, m *wire.Uploads) {
	if b := rs.completeBackend(in, &m.Target, allTokens); b != nil {
		replyVerdicts(in)(rs.collector.Answer(b, m))
	}
}

// removed reports which deleted objects have only a tombstone left on this replica, and destroys
// those tombstones on request.
func (rs *replicaService) removed(in *mesh.Incoming, m *wire.Removed) {
	if m.Of != wire.Tombstones && !isStorageNode(rs.layout.Load(), &in.From) { // Object lock does not trust a separate gateway.
		in.Fail(foci.Errorf(foci.Denied, "only storage nodes may destroy leftover records"))
		return
	}
	if b := rs.completeBackend(in, &m.Target, allTokens); b != nil {
		replyVerdicts(in)(rs.collector.Removed(rs.layout.Load(), b, m))
	}
}

// renumber corrects the set numbers of objects that a comparison has found to differ.
func (rs *replicaService) renumber(in *mesh.Incoming, m *wire.Renumber) {
	if b := rs.sweptBackend(in, &m.Target, nil); b != nil {
		changed, err := b.Ranges().Renumber(rs.running, m.IDs)
		replyVerdicts(in)(&wire.Verdicts{Epoch: m.Epoch, Yes: changed}, err)
	}
}

func replyVerdicts(in *mesh.Incoming) func(*wire.Verdicts, error) {
	return func(reply *wire.Verdicts, err error) {
		if err != nil {
			in.Fail(err)
			return
		}
		in.Reply(reply.Append(nil), nil)
	}
}

// reportGenerations reports the disk generations of this node's backends to another node.
func (n *Node) reportGenerations(ctx context.Context, to foci.NodeID, m *wire.Generations) (*wire.GenerationsReply, error) {
	r, err := n.peer.Load().Paths().Call(ctx, to, foci.State, wire.MethodGenerations, m.Append(nil))
	if err != nil {
		return nil, err
	}
	reply := new(wire.GenerationsReply)
	return reply, codec.Unmarshal(r.Header, reply)
}
