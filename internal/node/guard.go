package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/version"
)

// quorumGuard tracks the conditions that take a whole node out of quorum: a skewed clock, a layout
// that may have diverged from the cluster's, and a layout that is older than the node's disks.
type quorumGuard struct {
	*env
	skew     atomic.Pointer[version.ClockSkew] // non-nil while the clock is skewed
	diverged atomic.Pointer[diverged]          // non-nil while the layout may have diverged from the cluster's
	// diskEpoch is set when a backend is given a layout that is older than an epoch that the backend has used. It is
	// the highest such used epoch.
	diskEpoch atomic.Uint64
}

// watchEvery is the interval between clock checks. Pings refresh the offsets of the other nodes'
// clocks about once a second.
const watchEvery = 500 * time.Millisecond

// watchClock compares this node's clock with those of the other storage nodes until ctx ends. While
// its clock is skewed, the node is out of quorum.
func (qg *quorumGuard) watchClock(ctx context.Context) {
	mayChange := func(l *layout.Snapshot) bool { return !l.HasOneNode() || qg.skew.Load() != nil }
	for qg.layout.Await(ctx, mayChange) && wait.For(ctx, watchEvery) {
		qg.checkClock()
	}
}

func (qg *quorumGuard) checkClock() {
	var now *version.ClockSkew
	if a, skewed := version.Watch(qg.clockOffsets()); skewed {
		now = &a
	}
	switch previous := qg.skew.Swap(now); {
	case now != nil && previous == nil:
		event.Of(qg.log, event.Role).Error("this node is out of quorum: its clock is wrong", "why", now.Err())
	case now == nil && previous != nil:
		event.Of(qg.log, event.Role).Warn("this node is back in quorum: its clock agrees with the others")
	}
}

// clockOffsets returns the known clock offsets of the layout's other storage nodes, and the number
// of storage nodes including this node.
func (qg *quorumGuard) clockOffsets() (others []version.Offset, total int) {
	s := qg.layout.Load()
	if s == nil {
		return nil, 0
	}
	p, seen := qg.peer.Load(), map[foci.NodeID]bool{}
	for i := range s.Backends {
		node := s.Backends[i].Node
		if seen[node] {
			continue
		}
		seen[node] = true
		if o, known := p.Paths().ClockOffset(node); known {
			others = append(others, o)
		}
	}
	if !seen[qg.self] {
		return nil, 0 // a node without backends takes no part in quorums
	}
	return others, len(seen)
}

// diverged records why this node's layout may have diverged from the cluster's. Such a node is out of
// quorum.
type diverged struct {
	err   error
	other foci.Epoch // epoch of the rejected layout
}

// divergence returns why this node's layout may have diverged from the cluster's, or nil.
//
// The node's layout also counts as diverged if the disks have used a newer layout. Changes to such a layout would reuse
// the lost epochs. The disks would eventually accept a layout that does not describe them, and would drop the data that
// it does not assign to them.
func (qg *quorumGuard) divergence() error {
	if p := qg.diverged.Load(); p != nil {
		return p.err
	}
	if e := qg.missingEpoch(); e != 0 {
		return olderLayoutError(foci.NotReady, qg.layout.Epoch(), e)
	}
	return nil
}

func olderLayoutError(kind foci.Kind, own, disks foci.Epoch) *foci.Error {
	return &foci.Error{
		Kind: kind, Msg: fmt.Sprintf("the node has the layout of epoch %d, but its disks have used the layout of epoch %d", own, disks),
		Fix: "start a node that has the newer layout, or see foci doctor",
	}
}

// missingEpoch returns the epoch that the disks have used if the node's layout is older, and otherwise 0.
func (qg *quorumGuard) missingEpoch() foci.Epoch {
	if e := foci.Epoch(qg.diskEpoch.Load()); e > qg.layout.Epoch() {
		return e
	}
	return 0
}

// noteDiskEpoch keeps the node out of quorum until it has a layout of at least the epoch that a backend has used. The
// argument named given is the epoch of the layout that the backend is about to adopt.
func (qg *quorumGuard) noteDiskEpoch(used, given foci.Epoch) {
	for known := qg.diskEpoch.Load(); used > given && uint64(used) > known; known = qg.diskEpoch.Load() {
		if qg.diskEpoch.CompareAndSwap(known, uint64(used)) {
			event.Of(qg.log, event.Role).Warn("this node is out of quorum until it has the layout that its disks have used", "epoch", given, "disks", used)
		}
	}
}

// markDiverged takes the node out of quorum because its layout may have diverged. It returns false if a
// divergence was already recorded.
func (qg *quorumGuard) markDiverged(err error, other foci.Epoch) bool {
	if !qg.diverged.CompareAndSwap(nil, &diverged{err, other}) {
		return false
	}
	event.Of(qg.log, event.Role).Error("this node is out of quorum: its layout may differ from the cluster's", "epoch", qg.layout.Epoch(), "other", other, "err", err)
	return true
}
