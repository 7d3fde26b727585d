package membership

import (
	"bytes"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/lockorder"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

const (
	maxWatchers  = 8192                   // default limit on pending watches; one principal may use an eighth of it, and a quarter is reserved for members
	respondEvery = 200 * time.Millisecond // minimum interval between rounds of responses
)

// watchers holds the pending watches of transport clients. A watch costs memory but no goroutine,
// and other nodes do not know about it.
type watchers struct {
	*env
	quota  *quota
	kick   chan struct{} // capacity 1; signals that something has changed
	parked chan struct{} // capacity 1; signals that a watch has become pending

	mu lockorder.Mutex[lockorder.Watches]

	// Guarded by mu.
	slots   *share.Pool // slots for pending watches, shared among principals
	waiting map[*watcher]struct{}
	ups     route.UpLog
	closed  bool
}

type watcher struct {
	in       *mesh.Incoming
	query    wire.Watch
	deadline time.Time
	slot     *share.Part
}

func (w *watchers) init(e *env, q *quota) {
	w.env, w.quota, w.kick = e, q, make(chan struct{}, 1)
	w.parked = make(chan struct{}, 1)
	w.slots, w.waiting = share.New(e.cfg.Limits.Scale(maxWatchers)), map[*watcher]struct{}{}
}

// serve handles a watch. It responds immediately if something has changed, and
// otherwise at the next change or when the watch expires.
func (w *watchers) serve(in *mesh.Incoming, q *wire.Watch) {
	if !w.quota.admit(in) {
		return
	}
	n := &watcher{in: in, query: *q, deadline: time.Now().Add(q.Wait)}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.closed:
		in.Fail(foci.Errorf(foci.Closed, "this node is shutting down"))
	case w.hasChanged(&n.query):
		w.respond(n)
	default:
		w.park(n)
	}
}

// park stores a watch request, which gets its response when something changes. It fails the request
// with Busy if the client's principal has used up its share of pending watches. The caller holds
// mu.
func (w *watchers) park(n *watcher) {
	who := n.in.From.Who()
	n.slot = w.slots.Join(who)
	defer w.slots.Leave(n.slot)
	if !w.slots.Take(n.slot, 1) {
		n.in.Fail(&foci.Error{
			Kind: foci.Busy, Msg: "too many clients are watching this node: " + w.slots.Why(n.slot, 1), RetryAfter: 10 * time.Second,
			Fix: "watch another node, or fewer at a time",
		})
		return
	}
	w.waiting[n] = struct{}{}
	wait.Signal(w.parked)
}

// unpark removes a pending watch; mu is held.
func (w *watchers) unpark(n *watcher) {
	delete(w.waiting, n)
	w.slots.Give(n.slot, 1)
}

// hasChanged reports whether anything has changed since the state described by q; mu
// is held.
func (w *watchers) hasChanged(q *wire.Watch) bool {
	if w.ups.Count() != q.Ups || w.epoch() != q.Epoch {
		return true
	}
	if len(q.Authorities) > 0 && !bytes.Equal(q.Authorities, w.cfg.Renewal.Authorities()) {
		return true
	}
	return w.view.differs(q.Sums)
}

// respond responds to a watch, which ends the watch. The caller holds mu.
func (w *watchers) respond(n *watcher) {
	a := wire.Watched{
		Epoch: w.epoch(), Ups: w.ups.Count(), Up: w.ups.Since(n.query.Ups), Authorities: w.cfg.Renewal.Authorities(),
	}
	a.Sums, a.Routes = w.view.since(n.query.Sums)
	a.Locations = w.locationsOf(a.Routes, a.Up...)
	w.counters.watched.Add(1)
	w.quota.reply(n.in, &a)
}

// linkUp records that a link came up.
func (w *watchers) linkUp(id foci.NodeID) {
	w.mu.Lock()
	w.ups.Add(id)
	w.mu.Unlock()
	w.wake()
}

// wake makes the run goroutine respond to the watches that are out of date.
func (w *watchers) wake() {
	wait.Signal(w.kick)
}

// run responds to watches until the process ends.
func (w *watchers) run() {
	var tick <-chan time.Time // tick is nil while no watch is pending.
	var announced []byte      // the digest of authorities last sent to watchers
	for {
		select {
		case <-w.ctx.Done():
			return
		case <-w.kick:
			w.respondToDue(true, time.Now())
			if !w.pause(respondEvery) {
				return
			}
		case <-w.parked:
		case now := <-tick:
			tick = nil
			trusted := w.cfg.Renewal.Authorities()
			w.respondToDue(!bytes.Equal(trusted, announced), now)
			announced = trusted
		}
		if tick == nil && w.hasPending() {
			tick = time.After(time.Second)
		}
	}
}

func (w *watchers) hasPending() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.waiting) > 0
}

// respondToDue responds to watches that have expired or were canceled. If the changed argument is true, it
// also responds to watches that are out of date.
func (w *watchers) respondToDue(changed bool, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for n := range w.waiting {
		if n.in.Canceled() || now.After(n.deadline) || changed && w.hasChanged(&n.query) {
			w.unpark(n)
			w.respond(n)
		}
	}
}

// close fails all pending watches, so that they do not delay shutdown.
func (w *watchers) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	for n := range w.waiting {
		w.unpark(n)
		n.in.Fail(foci.Errorf(foci.Closed, "this node is shutting down"))
	}
}

// Watchers returns the number of pending watches.
func (w *watchers) Watchers() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.waiting)
}

func (v *view) differs(sums []uint64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.routes.Differs(sums)
}

// since compares a client's route digest (sums) with this node's digest. A digest is a list of checksums, each of which
// covers some of the routes. The results are this node's digest, and the routes under each checksum that differs from
// the client's checksum.
func (v *view) since(sums []uint64) (ours []uint64, routes []wire.Route) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.routes.Differs(sums) {
		routes = v.routes.Since(sums)
	}
	return v.routes.Digest(), routes
}
