package peer

import (
	"log/slog"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// reachabilityLog logs when peers become unreachable and when they recover. Only
// onPeer uses it, so it needs no lock.
type reachabilityLog struct {
	log   *slog.Logger
	peers map[foci.NodeID]peerStatus
}

// peerStatus records the last change in a peer's reachability.
type peerStatus struct {
	up    bool
	lost  bool // the peer is down but was reachable earlier
	since time.Time
}

// maxTrackedPeers bounds the map of peers. Without a bound, peers that never
// return would accumulate.
const maxTrackedPeers = 4096

func (r *reachabilityLog) observe(e *mesh.PeerEvent, name string) {
	last, known := r.peers[e.Peer.Node]
	if e.Up == last.up && known || !e.Up && e.State != link.Down {
		return // no change, or the link is only suspected to be down
	}
	switch since := time.Since(last.since).Round(time.Millisecond); {
	case e.Up && last.lost:
		r.log.Warn("peer reachable again", "peer", name, "after", since)
	case e.Up && known:
		r.log.Info("peer reached", "peer", name, "after", since)
	case e.Up:
	case known:
		r.log.Warn("peer unreachable", "peer", name, "err", e.Err)
	default: // at startup, other nodes may still be starting too
		r.log.Info("peer not reached yet", "peer", name, "err", e.Err)
	}
	if r.peers == nil || len(r.peers) == maxTrackedPeers {
		r.peers = map[foci.NodeID]peerStatus{}
	}
	r.peers[e.Peer.Node] = peerStatus{e.Up, known && last.up && !e.Up || last.lost && !e.Up, time.Now()}
}

// IsFirstUp reports whether a node is in the layout, and no node that precedes it is up. It lets one node take on work
// that is wasteful, but harmless, if two nodes do it.
func (p *Peer) IsFirstUp(self foci.NodeID) bool {
	l := p.Layout()
	if l == nil {
		return false
	}
	for i := range l.Nodes {
		if id := l.Nodes[i].ID; id == self || p.Paths().IsUp(id) {
			return id == self
		}
	}
	return false
}
