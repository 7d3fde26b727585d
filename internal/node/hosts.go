package node

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/core/disklife"
	"github.com/foci-store/foci/internal/core/objectlock"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/repair"
	"github.com/foci-store/foci/internal/node/groupcheck"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// The types in this file adapt a Node to the Host interfaces of its components, which document the
// methods. The adapters are created before the node has a mesh peer, so they load the peer on each
// call.

// replicaHost has the methods that several Host interfaces share.
type replicaHost struct{ n *Node }

func (h replicaHost) Layout() *layout.Snapshot { return h.n.layout.Load() }

func (h replicaHost) Reachable(g foci.Group, id foci.ID) bool {
	return h.n.peer.Load().Reachable(g, id)
}

func (h replicaHost) Call(ctx context.Context, q codec.Message, timeout time.Duration) (codec.Message, error) {
	reply, _, err := h.n.callReplica(ctx, q, timeout)
	return reply, err
}

// repairHost implements antientropy.Host.
type repairHost struct{ replicaHost }

func (h repairHost) Own(f func(*layout.Backend, *store.Backend)) { h.n.backends.eachServed(f) }

func (h repairHost) Opening() []*layout.Backend { return h.n.backends.opening() }

func (h repairHost) Lost(id foci.BackendID) error { return h.n.backends.lost(id) }

func (h repairHost) OnDisk(id foci.BackendID, f func()) error { return h.n.backends.onDisk(id, f) }

func (h repairHost) Copy(id foci.ID, v foci.Version, own foci.Group, timeout time.Duration, done func(*record.Record, error)) {
	h.n.peer.Load().Copy(id, v, own, timeout, done)
}

func (h repairHost) Repair(id foci.ID, one, other foci.Group, timeout time.Duration, done func(error)) {
	h.n.peer.Load().Repair(repair.Job{ID: id, One: one, Other: other}, timeout, func(r repair.Result) { done(r.Err) })
}

func (h repairHost) Confirm(b *store.Backend, own foci.Group, id foci.ID, timeout time.Duration, done func(error)) {
	h.n.replicas.repairReplica(b, repair.Job{ID: id, One: own, Other: own}, timeout, done)
}

// gcHost implements chunkgc.Host.
type gcHost struct{ replicaHost }

func (h gcHost) Own(f func(*layout.Backend, *store.Backend)) { h.n.backends.eachTrusted(f) }

func (h gcHost) AgeOf(began int64) time.Duration { return h.n.backends.id.Uploads.Of(began) }

func (h gcHost) Restoring(ctx context.Context, timeout time.Duration) (bool, error) {
	return h.n.peer.Load().Exists(ctx, rights.Restoring, timeout)
}

func (h gcHost) Store(ctx context.Context, chunk *record.Record, timeout time.Duration) error {
	return h.n.peer.Load().StoreChunk(ctx, chunk, timeout)
}

func (h gcHost) ReadAll(ctx context.Context, n foci.Name, timeout time.Duration) error {
	_, err := peer.RunOn(ctx, h.n.peer.Load(), n, foci.All, timeout, func(cfg quorum.Config, id foci.ID) *quorum.Read { return quorum.NewRead(cfg, id, 0) })
	return err
}

func (h gcHost) RemoveLock(n foci.Name, base foci.Version) error {
	_, err := h.n.replicas.runLock(n.Bucket, foci.ObjectID(n), foci.Recovery, func(cfg quorum.Config) *objectlock.Machine {
		return objectlock.NewRemove(cfg, n, base)
	})
	return err
}

// bucketHost implements bucketsetup.Host.
type bucketHost struct{ replicaHost }

func (h bucketHost) ID() foci.NodeID { return h.n.self }

func (h bucketHost) Exists(ctx context.Context, n foci.Name, timeout time.Duration) (bool, error) {
	return h.n.peer.Load().Exists(ctx, n, timeout)
}

func (h bucketHost) Change(ctx context.Context, why string, change func(*layout.Snapshot) (*layout.Layout, error)) error {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	_, err := h.n.layouts.changeLayout(ctx, true, why, change)
	return err
}

// rebalanceHost implements rebalance.Host.
type rebalanceHost struct{ n *Node }

func (h rebalanceHost) Layout() *layout.Snapshot { return h.n.layout.Load() }

func (h rebalanceHost) Own() map[foci.BackendID]*store.Backend {
	if h.n.guard.divergence() != nil { // data dropped under a wrong layout may be the only copy
		return nil
	}
	return h.n.backends.stores()
}

func (h rebalanceHost) Gone(id foci.BackendID) { h.n.backends.retire(id) }

func (h rebalanceHost) Call(ctx context.Context, q codec.Message, timeout time.Duration) (codec.Message, []byte, error) {
	return h.n.callReplica(ctx, q, timeout)
}

func (h rebalanceHost) Linked(node foci.NodeID) bool { return h.n.peer.Load().Paths().IsUp(node) }

func (h rebalanceHost) Propose(ctx context.Context, next *layout.Layout) error {
	if err := h.n.guard.divergence(); err != nil {
		return err
	}
	if l := h.Layout(); l.Epoch == next.Epoch-1 { // Otherwise the keepers refuse the proposal as stale.
		if err := groupcheck.CheckStep(ctx, inventoryTaker{h.n.layouts}, l, next); err != nil {
			return err
		}
	}
	return h.n.layouts.keeper.Load().Propose(ctx, next.Epoch-1, next)
}

func (h rebalanceHost) Rate() int64 { return h.n.backends.rates.fill.Load() }

// keeperHost implements keeper.Host.
type keeperHost struct{ ls *layoutService }

func (h keeperHost) Layout() *layout.Snapshot { return h.ls.layout.Load() }

func (h keeperHost) LostEpoch() foci.Epoch { return h.ls.lostEpoch() }

func (h keeperHost) Divergence() error { return h.ls.guard.divergence() }

func (h keeperHost) Adopt(l *layout.Layout) { h.ls.adoptCommitted(l) }

func (h keeperHost) Call(ctx context.Context, to foci.NodeID, q []byte) ([]byte, error) {
	return h.ls.callKeeper(ctx, to, q)
}

// rollbackHost implements rollback.Host.
type rollbackHost struct{ n *Node }

func (h rollbackHost) Layout() *layout.Snapshot { return h.n.layout.Load() }

func (h rollbackHost) Place(l *layout.Snapshot, id foci.BackendID) diskgen.Place {
	return listingOf(l, id).Place(disklife.Record{}) // The node has compared the directory with its record before the open.
}

func (h rollbackHost) Resolve(id foci.BackendID) { h.n.layouts.resolve(id) }

func (h rollbackHost) Report(ctx context.Context, to foci.NodeID, q *wire.Generations) (*wire.GenerationsReply, error) {
	return h.n.reportGenerations(ctx, to, q)
}

// peerHost implements peer.Host.
type peerHost struct{ n *Node }

func (h peerHost) Changed() {
	h.n.layoutChanged()
	h.n.replicas.interruptAwaits()
	h.n.hints.deliverSoon() // The new layout may make hints obsolete.
}

func (h peerHost) PeerUp(peer foci.NodeID) {
	h.n.backends.detector.Met(peer)
	if l := h.n.layout.Load(); l != nil && l.Node(peer) != nil {
		h.n.coder.Wake()
	}
	h.n.hints.deliverSoon()
}

func (h peerHost) RunSlow(in *mesh.Incoming, handler func(*mesh.Incoming)) {
	h.n.slow.start(in, handler)
}

func (h peerHost) Describe(s *report.NodeReport) { h.n.admin.describe(s) }

func (h peerHost) Task(name string, start bool) (any, error) { return h.n.admin.task(name, start) }
