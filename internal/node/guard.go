package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/protocol/version"
)

// quorumGuard tracks the two conditions that take a whole node out of quorum: a skewed clock, and a
// layout that may have diverged from the cluster's.
type quorumGuard struct {
	*env
	skew     atomic.Pointer[version.ClockSkew] // non-nil while the clock is skewed
	diverged atomic.Pointer[diverged]          // non-nil while the layout may have diverged from the cluster's
}

// watchEvery is the interval between clock checks. Pings refresh the offsets of the other nodes'
// clocks about once a second.
const watchEvery = 500 * time.Millisecond

// watchClock compares this node's clock with those of the other storage nodes until ctx ends. While
// its clock is skewed, the node is out of quorum.
func (qg *quorumGuard) watchClock(ctx context.Context) {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			qg.checkClock()
		}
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
func (qg *quorumGuard) divergence() error {
	if p := qg.diverged.Load(); p != nil {
		return p.err
	}
	return nil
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
