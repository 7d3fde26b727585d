package node

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/protocol/version"
)

// watchEvery is the interval between clock checks. Pings refresh the offsets of the other nodes'
// clocks about once a second.
const watchEvery = 500 * time.Millisecond

// watchClock compares this node's clock with those of the other storage nodes until ctx ends. While
// its clock is skewed, the node is out of quorum.
func (n *Node) watchClock(ctx context.Context) {
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			n.checkClock()
		}
	}
}

func (n *Node) checkClock() {
	var now *version.ClockSkew
	if a, skewed := version.Watch(n.clockOffsets()); skewed {
		now = &a
	}
	switch was := n.skew.Swap(now); {
	case now != nil && was == nil:
		event.Of(n.log, event.Role).Error("this node is out of quorum: its clock is wrong", "why", now.Err())
	case now == nil && was != nil:
		event.Of(n.log, event.Role).Warn("this node is back in quorum: its clock agrees with the others")
	}
}

// clockOffsets returns the known clock offsets of the layout's other storage nodes, and the number
// of storage nodes including this node.
func (n *Node) clockOffsets() (others []version.Offset, of int) {
	s := n.layout.Load()
	if s == nil {
		return nil, 0
	}
	p, seen := n.peer.Load(), map[foci.NodeID]bool{}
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
	if !seen[n.id.Node] {
		return nil, 0 // a node without backends takes no part in quorums
	}
	return others, len(seen)
}
