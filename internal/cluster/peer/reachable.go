package peer

import (
	"log/slog"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// reachable logs when peers become unreachable and when they recover. Only
// onPeer uses it, so it needs no lock.
type reachable struct {
	log   *slog.Logger
	peers map[foci.NodeID]sighting
}

// sighting records the last change in a peer's reachability.
type sighting struct {
	up    bool
	lost  bool // the peer is down but was reachable earlier
	since time.Time
}

// maxSightings bounds the map of peers. Without a bound, peers that never
// return would accumulate.
const maxSightings = 4096

func (r *reachable) observe(e *mesh.PeerEvent, name string) {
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
	if r.peers == nil || len(r.peers) == maxSightings {
		r.peers = map[foci.NodeID]sighting{}
	}
	r.peers[e.Peer.Node] = sighting{e.Up, known && last.up && !e.Up || last.lost && !e.Up, time.Now()}
}
