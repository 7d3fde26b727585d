package node

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// This file has the handlers for the shards of coded buckets.

// A node holds about 10 MiB for each chunk that it spreads, and 8 MiB for each record that it decodes.
const (
	maxSpreads = 64
	maxDecodes = 64
)

var (
	errForeignShard   = &foci.Error{Kind: foci.Denied, Msg: "only storage nodes may store shards", Fix: "send the complete record"}
	errSentLossMarker = &foci.Error{Kind: foci.Denied, Msg: "a replica stores only the loss markers that it has pulled itself", Fix: "send the complete record"}
	errSpreadShape    = &foci.Error{Kind: foci.Invalid, Msg: "only a new, complete chunk can be spread over the groups", Fix: "send the record to each group"}
)

// checkForm returns an error if a replica must refuse the form of a record. A replica cannot check a shard against the record's
// hash, so it accepts shards and stubs only from storage nodes.
func checkForm(in *mesh.Incoming, l *layout.Snapshot, m *wire.Store) error {
	r := &m.Record
	switch {
	case m.Recode && (!isStorageNode(l, &in.From) || !m.Repair):
		return errForeignShard
	case r.Shard.IsFull():
		return nil
	case r.Shard.Form.IsLossMarker():
		return errSentLossMarker
	case !isStorageNode(l, &in.From) || !m.Repair && (r.Op != record.OpChunk || r.Shard.Form == record.FormMissing):
		return errForeignShard
	case m.Epoch < l.OwnedSince(r.ID.Prefix()): // storeRecord reports the stale layout
		return nil
	}
	return l.SchemeOf(r.Name.Bucket).Admit(m.Group, r.Shard)
}

// checkHeadroom refuses a full copy from a conversion between two codes if the copy would use up the space that is left
// for clients. The conversion's other writes are exempt, because they lead to the removal of such copies.
func checkHeadroom(b *store.Backend, m *wire.Store) error {
	if !m.Recode || !m.Record.Shard.IsFull() {
		return nil
	}
	if d := b.DiskSpace(); d.Total > 0 && d.Free < erasure.Headroom(d.Total) {
		return &foci.Error{Kind: foci.ReadOnly, Msg: "the disk has too little space to convert more records", Err: foci.Cause(foci.ErrNoSpace)}
	}
	return nil
}

// spread serves a request to store a chunk in all groups. The replicas enforce the quota when they store the shards.
// The replicas cannot compare a shard with the content of a locked version, so this node first checks that object lock
// allows the complete chunk.
func (rs *replicaService) spread(in *mesh.Incoming, m *wire.Store) {
	id := &m.Record.ID
	if !m.Backend.IsZero() { // The node's own gateway names a local backend, which need not own the chunk.
		id = nil
	}
	b := rs.backend(in, &m.Target, id)
	if b == nil || rs.peerOrFail(in) == nil {
		return
	}
	err := rs.checkPlacement(m)
	if m.Record.Op != record.OpChunk || m.Repair || !m.Record.Shard.IsFull() || !m.Record.IsCodable() {
		err = errSpreadShape
	} else if rs.layout.Load().IsNodeOwned(m.Record.Name.Bucket) { // The replicas would see this node as the writer.
		err = errNodeOwned
	}
	if err != nil {
		in.Fail(err)
		return
	}
	slot, err := rs.spreads.take(in.From.Who())
	if err != nil {
		in.Fail(err)
		return
	}
	in.CollectFor(b.ID(), func(err error) {
		rs.tasks.Go(func() {
			defer rs.spreads.release(slot)
			if err == nil {
				in.LeaveIntake() // Free this chunk's place in the admission queue. Otherwise two nodes could block each other's shards.
				m.Record.Payload = in.Body
				err = checkRecord(in, m)
			}
			if l, bucket := rs.layout.Load(), m.Record.Name.Bucket; err == nil && l.IsLocked(bucket) {
				m.Vouched = false // No sender vouches for a chunk.
				err = rs.admitLocked(b, m, nil, l.Buckets[bucket].ObjectLock, false)
			}
			if err == nil {
				err = rs.coder.Spread(rs.running, in.Class, m)
			}
			if err != nil {
				in.Fail(err)
				return
			}
			in.Reply((&wire.StoreReply{Epoch: m.Epoch, Clock: rs.cfg.Now()}).Append(nil), nil)
		})
	})
}

// inspect reports the form in which a replica holds a record.
func (rs *replicaService) inspect(in *mesh.Incoming, m *wire.Inspect) {
	rs.traceArrival(in, &m.Target)
	var b *store.Backend
	if m.Backend.IsZero() {
		b = rs.memberBackend(in, &m.Target, &m.Scope, &m.ID)
	} else {
		b = rs.formerOwner(in, &m.Target, m.ID)
	}
	if b == nil {
		return
	}
	reply, err := b.Inspect(m)
	if l := rs.layout.Load(); m.Epoch < l.OwnedSince(m.ID.Prefix()) || !holdsRange(l, b, m.ID) { // The backend may have dropped the record meanwhile.
		failStale(in, l)
		return
	}
	if err != nil {
		in.Fail(err)
		return
	}
	reply.Epoch = m.Epoch
	in.Reply(reply.Append(nil), nil)
}

// formerOwner is like [replicaService.backend] for the source of a move, which keeps its records until the move has finished.
func (rs *replicaService) formerOwner(in *mesh.Incoming, t *wire.Target, id foci.ID) *store.Backend {
	b := rs.completeBackend(in, t, rangesOf([]foci.ID{id}))
	if l := rs.layout.Load(); b != nil && (!isStorageNode(l, &in.From) || !holdsRange(l, b, id)) {
		in.Fail(foci.Errorf(foci.Invalid, "backend %s does not serve this record to the requester", t.Backend.Short()))
		return nil
	}
	return b
}

func holdsRange(l *layout.Snapshot, b *store.Backend, id foci.ID) bool {
	lb := l.Backend(b.ID())
	return lb != nil && l.Needs(lb, id.Prefix())
}

// decode answers a fetch whose first record the replica holds as a shard or stub. It waits for other nodes, so it runs on its own goroutine.
func (rs *replicaService) decode(in *mesh.Incoming, m *wire.Fetch, reply *wire.FetchReply) {
	if rs.peerOrFail(in) == nil {
		return
	}
	slot, err := rs.decodes.take(in.From.Who())
	if err != nil {
		in.Fail(err)
		return
	}
	rs.tasks.Go(func() {
		defer rs.decodes.release(slot)
		e := &reply.Entries[0]
		body := make([]byte, e.Bytes)
		if err := rs.coder.Decode(rs.running, in.Class, reply.Name.Bucket, m.ID, &e.Entry, min(m.Offset, e.Length), body); err != nil {
			in.Fail(err)
			return
		}
		in.Reply(reply.Append(nil), body)
	})
}

// derive answers a fetch with one shard of the replica's full copy.
func derive(in *mesh.Incoming, b *store.Backend, m *wire.Fetch, v foci.Version) {
	rec, err := b.Forms().Read(m.ID, v)
	if err == nil {
		err = rec.Check()
	}
	if err != nil {
		in.Fail(err)
		return
	}
	if rec.Shard.IsFull() {
		*rec = erasure.Derive(rec, m.Derive)
	}
	reply := wire.FetchReply{Epoch: m.Epoch, Name: rec.Name, Entries: []wire.FetchedEntry{{Entry: rec.Entry, Bytes: rec.Length, Meta: rec.Meta}}}
	in.Reply(reply.Append(nil), rec.Payload)
}

// coderHost implements coder.Host.
type coderHost struct{ replicaHost }

func (h coderHost) Peer() *peer.Peer { return h.n.peer.Load() }

func (h coderHost) Own(f func(*layout.Backend, *store.Backend)) { h.n.backends.eachTrusted(f) }

func (h coderHost) Lost(id foci.BackendID) error { return h.n.backends.lost(id) }

func (h coderHost) Propose(ctx context.Context, next *layout.Layout) error {
	return rebalanceHost{h.n}.Propose(ctx, next)
}

func (h coderHost) Rate() int64 { return rebalanceHost{h.n}.Rate() }

func (h rebalanceHost) RebuildShards(ctx context.Context, l *layout.Snapshot, b *store.Backend, m *layout.Move) error {
	return h.n.coder.Complete(ctx, l, b, m)
}

// busyRetry is the delay that a node suggests when it spreads or decodes too many records.
const busyRetry = 20 * time.Millisecond
