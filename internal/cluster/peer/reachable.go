package peer

import (
	"log/slog"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// reachable logs which peers are unreachable, and when they are reachable again. onPeer
// alone uses it, so it needs no lock.
type reachable struct {
	log   *slog.Logger
	peers map[foci.NodeID]sighting
}

// sighting is when a peer became reachable, or unreachable.
type sighting struct {
	up    bool
	lost  bool // it was reachable before
	since time.Time
}

// maxSightings bounds the peers that are remembered: those that never return would stay.
const maxSightings = 4096

func (r *reachable) observe(e *mesh.PeerEvent, name string) {
	last, known := r.peers[e.Peer.Node]
	if e.Up == last.up && known || !e.Up && e.State != link.Down {
		return // nothing new, or a suspicion
	}
	switch since := time.Since(last.since).Round(time.Millisecond); {
	case e.Up && last.lost:
		r.log.Warn("peer reachable again", "peer", name, "after", since)
	case e.Up && known:
		r.log.Info("peer reached", "peer", name, "after", since)
	case e.Up:
	case known:
		r.log.Warn("peer unreachable", "peer", name, "err", e.Err)
	default: // at the start others may be starting, too
		r.log.Info("peer not reached yet", "peer", name, "err", e.Err)
	}
	if r.peers == nil || len(r.peers) == maxSightings {
		r.peers = map[foci.NodeID]sighting{}
	}
	r.peers[e.Peer.Node] = sighting{e.Up, known && last.up && !e.Up || last.lost && !e.Up, time.Now()}
}
