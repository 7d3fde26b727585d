package node

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/beacon"
)

// CheckClock compares the node's clock with the others' now.
func (n *Node) CheckClock() { n.guard.checkClock() }

// ClockOffsets are the clocks of other storing nodes that the node knows.
func (n *Node) ClockOffsets() []version.Offset {
	others, _ := n.guard.clockOffsets()
	return others
}

// KeepHint keeps a hint in the node's only backend, and has it delivered.
func (n *Node) KeepHint(g foci.Group, id foci.ID, done func(error)) {
	for _, b := range n.backends.list() {
		b.Hints().Add(store.Hint{Group: g, ID: id}, foci.Version{}, share.Who{Member: true}, func(err error) {
			n.hints.deliverSoon()
			done(err)
		})
	}
}

// MakeSettled makes the directory of a backend in that of a node, as one that has voted.
func MakeSettled(cfg *Config, id foci.BackendID) error {
	b, err := store.Open(store.Options{FS: cfg.FS, Dir: filepath.Join(cfg.Dir, "backend-"+id.Short()), Cluster: cfg.Cluster, ID: id})
	if err != nil {
		return err
	}
	return errors.Join(b.Directory().ClearNew(), b.Close())
}

// Seal has the node's backends refuse every store of its layout, as those that wait
// while a newer one is adopted.
func (n *Node) Seal() error {
	e := n.layout.Epoch()
	for _, b := range n.backends.list() {
		if err := b.Adopt(e, func(uint64) foci.Epoch { return e + 1 }); err != nil {
			return err
		}
	}
	return nil
}

// OwnBackend returns a backend that the node serves; nil if it does not serve that.
func (n *Node) OwnBackend(id foci.BackendID) *store.Backend { return n.backends.find(id).Backend }

// Reinitialize opens a backend in its emptied directory, as if the node ended before the layout
// gives it the place of the former one.
func (n *Node) Reinitialize(id foci.BackendID) error {
	turn := n.backends.stateOf(id).turn
	turn <- struct{}{}
	defer func() { <-turn }()
	_, err := n.disks.reinitialize(n.running, id, false)
	return err
}

// InQuorum reports whether the node serves a backend and lets it take part in quorums.
func (n *Node) InQuorum(id foci.BackendID) bool {
	return n.backends.find(id).Backend != nil && n.backends.detector.Refusal(id) == nil
}

// Adopt has the node work by a layout, as if another node had told it.
func (n *Node) Adopt(l *layout.Layout) error { return n.peer.Load().Adopt(l) }

// Collects reports whether the node looks for what its backends need no more.
func (n *Node) Collects() (yes bool) {
	n.backends.eachTrusted(func(*layout.Backend, *store.Backend) { yes = true })
	return yes
}

// Awaiting returns the number of requests that wait for an object to change.
func (n *Node) Awaiting() int { return n.replicas.awaiting.Len() }

// SearchLocks searches a bucket's lock records once. The returned function responds from that search.
func (n *Node) SearchLocks(bucket string) (found func() bool) {
	locked := n.layouts.readLockRecords(bucket)
	return func() bool { return n.layouts.currentCompliance(bucket, locked).Found }
}

// SetFirstQuorum sets the time from which the node waits for reports of a rollback.
func (n *Node) SetFirstQuorum(at time.Time) { n.readiness.firstQuorum.Store(&at) }

// EpochOf returns the layout epoch that a served backend has adopted.
func (n *Node) EpochOf(id foci.BackendID) foci.Epoch { return n.backends.find(id).Epoch() }

// Propose commits the successor of the node's layout, as a backend does that ends a stage of its move.
func (n *Node) Propose(ctx context.Context, next *layout.Layout) error {
	return rebalanceHost{n}.Propose(ctx, next)
}

// RecoveryProgress returns the progress of a backend's recovery, as healing sees it.
func (n *Node) RecoveryProgress(id foci.BackendID) string {
	return n.admin.describeDisks().Backends[id].Progress
}

// KeepsExtra reports whether the node has decided to keep the files of a former extra backend.
func (n *Node) KeepsExtra(id foci.BackendID) bool { return n.backends.stateOf(id).isKept.Load() }

// Beacons returns the counts of received multicast packets by outcome.
func (n *Node) Beacons() beacon.Counters { return n.beacon.Counters() }
