package membership

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// env is the state shared by all parts of Members: the view, and fields that do
// not change after Start.
type env struct {
	cfg   Config
	log   *slog.Logger
	mesh  *mesh.Mesh // set by Start
	ctx   context.Context
	stop  context.CancelFunc
	tasks sync.WaitGroup

	view     view
	counters counters
}

// isMember reports whether this process has a route that other nodes track.
// Transport clients do not.
func (e *env) isMember() bool { return !e.cfg.Node.IsZero() }

// Layout returns the current layout, or nil if the process has none.
func (e *env) Layout() *layout.Snapshot { return e.cfg.Layout.Load() }

// epoch returns the epoch of the current layout, or 0 if there is none.
func (e *env) epoch() foci.Epoch { return e.cfg.Layout.Epoch() }

// pause sleeps for d. It returns false if the process stops first.
func (e *env) pause(d time.Duration) bool { return wait.For(e.ctx, d) }

// Alone reports whether no link is up.
func (e *env) Alone() bool { return len(e.linksUp()) == 0 }

// linksUp returns the links that are up, in random order.
func (e *env) linksUp() []*mesh.Link {
	var up []*mesh.Link
	for _, l := range e.mesh.Peers() {
		if l.Up() {
			up = append(up, l)
		}
	}
	rand.Shuffle(len(up), func(a, b int) { up[a], up[b] = up[b], up[a] })
	return up
}

// peersUp returns randomly chosen peers whose links are up. It returns no more than the given
// number of peers.
func (e *env) peersUp(limit int) []foci.NodeID {
	up := e.linksUp()
	ids := make([]foci.NodeID, min(limit, len(up)))
	for i := range ids {
		ids[i] = up[i].Node()
	}
	return ids
}
