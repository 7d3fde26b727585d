package membership

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/lockorder"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

const (
	minFetchTimeout = 2 * time.Second // limits of layouts.fetchTimeout
	maxFetchTimeout = 32 * time.Second
	maxSearched     = 32 // maximum number of random peers asked in one round
	// claimEvery is the minimum interval between searches triggered by requests
	// that name a newer epoch.
	claimEvery = 5 * time.Second
)

// searchBackoff sets the delay between the rounds of a layout search.
var searchBackoff = backoff.Policy{First: 100 * time.Millisecond, Max: 10 * time.Second}

// layouts keeps the layout in Config.Layout up to date.
type layouts struct {
	*env
	keepLinks func()            // links to the nodes of a newly adopted layout
	exchange  func(foci.NodeID) // queues an exchange of routes and layout with a peer
	// wakeWatchers responds to the transport clients that wait for a change.
	wakeWatchers func()

	fetching chan struct{} // capacity 1; acts as a lock while a peer's layout is fetched
	needed   chan struct{} // capacity 1; signals a new waiter

	// fetchTimeout is the timeout of the next fetch, and is guarded by the fetching lock. The timeout adapts, because
	// the layout of a large cluster has several megabytes, and many peers may fetch it from one node at once.
	fetchTimeout time.Duration

	// adopting serializes adoption, so that an older layout is never persisted
	// after a newer one.
	adopting lockorder.WaitMutex[lockorder.Adoption]

	mu lockorder.Mutex[lockorder.Leaf]

	// Guarded by mu.
	waiting   []layoutWaiter // callers that wait for a newer layout
	searching bool           // a goroutine is asking peers for their layouts
	lastClaim time.Duration  // when a request last caused a search; 0 = never
}

// layoutWaiter is a caller that waits for a layout with at least the given epoch. notify is
// called once with that layout, or never if the deadline passes first.
type layoutWaiter struct {
	epoch    foci.Epoch
	deadline time.Duration // deadline, measured on Host.Clock
	notify   func(*layout.Snapshot)
}

// NoLayout returns the error for an action that needs a layout before one is
// known.
func NoLayout() error {
	return &foci.Error{Kind: foci.NotReady, Msg: "no layout is known yet", Fix: "create a layout with foci init, or wait for a cluster member to send its layout"}
}

// isNewLayout reports whether a peer's layout is newer than ours, or has the same
// epoch but different content, which indicates divergence. sum is the checksum
// of the peer's layout, or 0 if unknown.
func (l *layouts) isNewLayout(epoch foci.Epoch, sum uint64) bool {
	current := l.cfg.Layout.Load()
	return epoch > l.epoch() || current != nil && epoch == current.Epoch && sum != 0 && sum != current.Sum()
}

// Adopt makes v the current layout if it is newer.
func (l *layouts) Adopt(v *layout.Layout) error {
	l.adopting.Lock()
	defer l.adopting.Unlock()
	if current := l.cfg.Layout.Load(); v.Epoch < max(l.epoch(), 1) || current != nil && current.Layout == v {
		return nil
	}
	if want := l.mesh.Cluster(); want != "" && v.Cluster != want {
		return foci.Errorf(foci.Denied, "the layout belongs to cluster %q, but this cluster is %q", v.Cluster, want)
	}
	if v.IsReduced() {
		return layout.ErrReduced
	}
	s, err := layout.NewSnapshot(v)
	if err != nil {
		return err
	}
	if !l.isNewLayout(s.Epoch, s.Sum()) {
		return nil
	}
	if err := l.cfg.Host.Adopted(s); err != nil {
		return err
	}
	if l.cfg.Layout.Adopt(s) {
		event.Of(l.log, event.Layout).Info("layout adopted", "epoch", s.Epoch)
		l.keepLinks()
		l.notifyWaiters(s)
		l.cfg.Paths.RoutesChanged()
		l.cfg.Host.Changed()
		l.wakeWatchers()
		for _, id := range l.peersUp(maxSearched) { // the exchange announces the new epoch
			l.exchange(id)
		}
	}
	return nil
}

// fetch fetches a peer's layout if it is new. Only one fetch runs at a time,
// because the next peer usually has the same layout.
func (l *layouts) fetch(from *mesh.Link, epoch foci.Epoch, sum uint64) error {
	// A member that stores nothing, such as a separate S3 gateway, must not be able to turn object lock off by
	// sending a layout.
	if s := l.Layout(); s != nil && s.Node(l.cfg.Node) != nil && s.Node(from.Peer().Node) == nil && s.HasObjectLock() {
		return nil
	}
	if from.Peer().Role != foci.RoleData {
		sum = 0 // a member that stores nothing may have cached an obsolete layout
	}
	if !l.isNewLayout(epoch, sum) {
		return nil
	}
	l.fetching <- struct{}{}
	defer func() { <-l.fetching }()
	if !l.isNewLayout(epoch, sum) {
		return nil
	}
	text, err := l.download(from)
	if err != nil {
		return err
	}
	parsed, err := layout.Parse(text)
	if err != nil || sum == 0 && parsed.Epoch <= l.epoch() {
		return err
	}
	return l.Adopt(parsed)
}

// download requests a peer's encoded layout. If the request times out, the next request gets twice the timeout. The
// caller holds the fetching lock.
func (l *layouts) download(from *mesh.Link) ([]byte, error) {
	ctx, cancel := context.WithTimeout(l.ctx, l.fetchTimeout)
	defer cancel()
	began := l.cfg.Host.Clock()
	r, err := from.Call(ctx, foci.State, wire.MethodLayout, nil, nil)
	if err != nil {
		if ctx.Err() != nil {
			l.fetchTimeout = min(2*l.fetchTimeout, maxFetchTimeout)
		}
		return nil, err
	}
	l.fetchTimeout = min(max(2*(l.cfg.Host.Clock()-began), minFetchTimeout), maxFetchTimeout)
	return r.Body, nil
}

// NeedLayout asks peers for a layout of at least the given epoch, and calls notify once with
// that layout. deadline is a time on Host.Clock. If the deadline passes first, notify is not
// called.
func (l *layouts) NeedLayout(epoch foci.Epoch, deadline time.Duration, notify func(*layout.Snapshot)) {
	l.add(layoutWaiter{epoch, deadline, notify})
	wait.Signal(l.needed)
	if s := l.Layout(); s != nil {
		l.notifyWaiters(s)
	}
	l.SearchLayout()
}

// AwaitLayout waits for a layout with at least the given epoch. It fails with StaleLayout if no such
// layout arrives before the deadline, which is a time on Host.Clock.
func (l *layouts) AwaitLayout(ctx context.Context, epoch foci.Epoch, deadline time.Duration) error {
	adopted := make(chan struct{})
	l.NeedLayout(epoch, deadline, func(*layout.Snapshot) { close(adopted) })
	late := time.NewTimer(max(deadline-l.cfg.Host.Clock(), 0))
	defer late.Stop()
	select {
	case <-adopted:
		return nil
	case <-ctx.Done():
		return foci.Errorf(foci.Canceled, "the wait for the layout of epoch %d was canceled: %w", epoch, context.Cause(ctx))
	case <-late.C:
	case <-l.ctx.Done():
	}
	return foci.Errorf(foci.StaleLayout, "no node sent the layout of epoch %d", epoch)
}

// ClaimLayout records that a request named a newer layout. The sender may be
// wrong or hostile, so requests trigger at most one search per claimEvery.
// Regular exchanges with other members also find a newer layout.
func (l *layouts) ClaimLayout() {
	if l.mayClaimSearch(l.cfg.Host.Clock()) {
		l.SearchLayout()
	}
}

// SearchLayout starts a search for a newer layout, unless one is running.
func (l *layouts) SearchLayout() {
	if l.ctx.Err() == nil && l.beginSearch() {
		l.tasks.Go(l.search)
	}
}

// search polls peers for their layout while there are waiters. It backs off
// exponentially, and a new waiter resets the backoff.
func (l *layouts) search() {
	for pause := searchBackoff.First; ; pause = searchBackoff.Next(pause) {
		for _, id := range l.peersUp(maxSearched) {
			l.exchange(id)
		}
		if !l.pause(searchBackoff.First) || l.endSearchIfIdle(l.cfg.Host.Clock()) {
			return
		}
		rest := time.NewTimer(pause - searchBackoff.First)
		select {
		case <-l.needed:
			pause = 0
		case <-rest.C:
		case <-l.ctx.Done():
		}
		rest.Stop()
	}
}

func (l *layouts) add(w layoutWaiter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = append(l.waiting, w)
}

// notifyWaiters passes s to every waiter whose required epoch s has reached.
func (l *layouts) notifyWaiters(s *layout.Snapshot) {
	var ready []layoutWaiter
	l.mu.Lock()
	l.waiting = slices.DeleteFunc(l.waiting, func(w layoutWaiter) bool {
		if w.epoch > s.Epoch {
			return false
		}
		ready = append(ready, w)
		return true
	})
	l.mu.Unlock()
	for _, w := range ready {
		w.notify(s)
	}
}

// mayClaimSearch reports whether a request that names a newer epoch may start a layout search.
// It returns true at most once per claimEvery.
func (l *layouts) mayClaimSearch(now time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lastClaim != 0 && now-l.lastClaim < claimEvery {
		return false
	}
	l.lastClaim = max(now, 1)
	return true
}

// beginSearch marks a search as running. It returns false if one was already running.
func (l *layouts) beginSearch() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.searching {
		return false
	}
	l.searching = true
	return true
}

// endSearchIfIdle drops the waiters whose deadline has passed. If no waiter is left, it marks
// the search as finished and returns true.
func (l *layouts) endSearchIfIdle(now time.Duration) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = slices.DeleteFunc(l.waiting, func(w layoutWaiter) bool { return w.deadline <= now })
	l.searching = len(l.waiting) > 0
	return !l.searching
}
