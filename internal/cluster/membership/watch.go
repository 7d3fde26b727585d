package membership

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

const (
	watchAfter = 500 * time.Millisecond // initial delay, so that short commands never start a watch
	watchAgain = time.Second            // delay after a failed watch
	watchSlack = 5 * time.Second        // added to the requested wait to form the timeout
)

// watch keeps a transport client up to date by long polling: one node responds
// when something changes. No node has to dial the client, and the other nodes
// need not know about it.
type watch struct {
	*env
	learn func(from *mesh.Identity, entries []wire.Route)
	fetch func(*mesh.Link, foci.Epoch, uint64) error // fetches a node's layout if it is newer than ours
	retry func(foci.NodeID)                          // dials a node that is reachable again
}

// run watches a random node, and picks a node again after each failure, until
// the process stops.
func (w *watch) run() {
	if !w.pause(watchAfter) {
		return
	}
	for {
		for _, id := range w.peersUp(1) {
			err := w.pollNode(id)
			if w.ctx.Err() != nil {
				return
			}
			w.log.Debug("watch failed", "peer", id, "err", err)
		}
		if !w.pause(watchAgain/2 + rand.N(watchAgain)) {
			return
		}
	}
}

// pollNode long-polls one node until a request fails.
func (w *watch) pollNode(id foci.NodeID) error {
	l := w.mesh.Peer(id)
	if l == nil {
		return foci.Errorf(foci.NoRoute, "no channel to the node") // the node left after it was chosen
	}
	q := wire.Watch{Epoch: w.epoch(), Sums: w.view.digest()}
	for {
		q.Wait = (wire.MaxWatch*2/3 + rand.N(wire.MaxWatch/3)).Round(time.Millisecond)
		ctx, cancel := context.WithTimeout(w.ctx, q.Wait+watchSlack)
		r, err := l.Call(ctx, foci.State, wire.MethodWatch, q.Append(nil), nil)
		cancel()
		if err != nil {
			if e, ok := errors.AsType[*foci.Error](err); ok && e.RetryAfter > 0 {
				w.pause(e.RetryAfter)
			}
			return err
		}
		var a wire.Watched
		if err := codec.Unmarshal(r.Header, &a); err != nil {
			return err
		}
		w.cfg.Renewal.Observe(a.Authorities)
		peer := l.Peer()
		w.learn(&peer, a.Routes)
		w.learnLocations(&peer, a.Locations)
		for _, up := range a.Up {
			w.retry(up)
		}
		if err := w.fetch(l, a.Epoch, 0); err != nil {
			return err
		}
		// Send the node's own digest back. Our digest may cover newer routes, and the node would then
		// respond to every watch immediately.
		q = wire.Watch{Epoch: a.Epoch, Sums: a.Sums, Ups: a.Ups, Authorities: a.Authorities}
	}
}
