package node

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/bucketusage"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/quota"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// idlePrefixes limits the outdated prefixes without recent writes whose refresh one poll requests.
	idlePrefixes = 200
	// minRoundPause limits the rate of the rounds of refreshes.
	minRoundPause = 50 * time.Millisecond
	// maxPartListings limits the concurrent calls of a [PartCounter].
	maxPartListings = 16
)

// PartCounter returns the size of the parts of the open multipart uploads in the buckets with a prefix. After an error, the
// result is the size that it has found so far.
type PartCounter func(ctx context.Context, prefix string) (int64, error)

// CountPartsWith lets the quotas of prefixes see the uploads that the counters miss; see [quota.Total.NeedsParts].
func (n *Node) CountPartsWith(f PartCounter) { n.replicas.quotas.prefixes.countParts.Store(&f) }

// prefixGuard keeps the [quota.Account] of each prefix with a quota. Two goroutines keep the accounts fresh:
//
//   - Once per second, [prefixGuard.poll] asks all nodes for the prefixes with recent writes, and confirms the other accounts.
//   - [prefixGuard.run] refreshes the accounts that a poll or a waiting write has requested.
type prefixGuard struct {
	*env
	call       bucketusage.Call
	countParts atomic.Pointer[PartCounter]
	began      time.Time     // began is the zero of the accounts' clock.
	woken      chan struct{} // woken starts a round of refreshes.

	mu       sync.Mutex // mu guards the fields below.
	accounts map[string]*quota.Account
	written  map[string]time.Time // written holds the time of this node's last write to each recently used prefix.
	due      map[string]bool      // due holds the prefixes of the next round.
	next     chan struct{}        // next is closed when the next round has ended.
}

func newPrefixGuard(e *env, call bucketusage.Call) *prefixGuard {
	return &prefixGuard{
		env: e, call: call, began: time.Now(), woken: make(chan struct{}, 1),
		accounts: map[string]*quota.Account{}, written: map[string]time.Time{}, due: map[string]bool{}, next: make(chan struct{}),
	}
}

// account returns the account of a prefix. The caller must hold g.mu.
func (g *prefixGuard) account(prefix string) *quota.Account {
	if g.accounts[prefix] == nil {
		g.accounts[prefix] = new(quota.Account)
	}
	return g.accounts[prefix]
}

// use returns the prefixes of a bucket, and makes all nodes refresh them for a while.
func (g *prefixGuard) use(l *layout.Snapshot, bucket string) []string {
	prefixes := l.PrefixQuotas.Matching(bucket)
	if len(prefixes) == 0 {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for i := range prefixes {
		prefixes[i] = strings.Clone(prefixes[i]) // The name may share the request's memory.
		g.written[prefixes[i]] = time.Now()
	}
	return prefixes
}

// recentlyWritten returns the sorted prefixes that were used within [quota.ReportTime].
func (g *prefixGuard) recentlyWritten() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.written, func(_ string, at time.Time) bool { return time.Since(at) > quota.ReportTime })
	return slices.Sorted(maps.Keys(g.written))
}

// admit checks a write against the quotas of its prefixes, and counts the write unless isTrial is set. See [quota.Account.Check].
func (g *prefixGuard) admit(l *layout.Snapshot, prefixes []string, w quota.Write, isTrial bool) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, prefix := range prefixes {
		if err := g.account(prefix).Check(time.Since(g.began), prefix, quota.PrefixLimit(l.PrefixQuotas[prefix]), w); err != nil {
			return err
		}
	}
	if !isTrial {
		for _, prefix := range prefixes {
			g.account(prefix).Add(w)
		}
	}
	return nil
}

// request adds prefixes to the next round, and returns a channel that is closed when that round has ended.
func (g *prefixGuard) request(prefixes []string) <-chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, prefix := range prefixes {
		g.due[prefix] = true
	}
	select {
	case g.woken <- struct{}{}:
	default:
	}
	return g.next
}

// await returns when a new round has refreshed the prefixes of a bucket, or has failed.
func (g *prefixGuard) await(bucket string) {
	select {
	case <-g.request(g.use(g.layout.Load(), bucket)):
	case <-g.running.Done():
	}
}

// limitFor returns the limit that the quotas of prefixes leave to a bucket. It may wait for a refresh.
func (g *prefixGuard) limitFor(bucket string) quota.Limit {
	l := g.layout.Load()
	prefixes := g.use(l, bucket)
	for hasWaited := false; ; hasWaited = true {
		left, isFresh := quota.Limit{}, true
		g.mu.Lock()
		for _, prefix := range prefixes {
			a := g.account(prefix)
			left, isFresh = left.Min(a.LimitFor(bucket, quota.PrefixLimit(l.PrefixQuotas[prefix]))), isFresh && a.IsFresh(time.Since(g.began))
		}
		g.mu.Unlock()
		if isFresh || hasWaited {
			return left
		}
		g.await(bucket)
	}
}

// poll confirms the idle accounts and requests a refresh of the others, until ctx ends.
func (g *prefixGuard) poll(ctx context.Context) {
	for wait.For(ctx, quotaRefresh) {
		l := g.layout.Load()
		if l == nil || len(l.PrefixQuotas) == 0 || len(l.BackendsOf(g.self)) == 0 {
			continue
		}
		polled := time.Since(g.began)
		written, isComplete := bucketusage.WrittenPrefixes(ctx, g.usageRequest(l))
		if due := g.review(l, polled, written, isComplete); len(due) > 0 {
			g.request(due)
		}
	}
}

// review applies the result of a poll, and returns the prefixes that need a refresh.
func (g *prefixGuard) review(l *layout.Snapshot, polled time.Duration, written map[string]bool, isComplete bool) (due []string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.accounts, func(prefix string, _ *quota.Account) bool { return !l.PrefixQuotas.Has(prefix) })
	idle := idlePrefixes
	if g.maySleep() { // A read of the index could wake the disks, and a waiting write needs no other node.
		idle = 0
	}
	for prefix := range l.PrefixQuotas {
		switch a := g.account(prefix); {
		case written[prefix]:
			due = append(due, prefix)
		case !isComplete: // A silent node may have seen a write, so the prefix's next write waits for a refresh.
		case a.IsFresh(polled):
			a.Confirm(polled)
		case idle > 0:
			due, idle = append(due, prefix), idle-1
		}
	}
	return due
}

// run refreshes the requested accounts until ctx ends.
func (g *prefixGuard) run(ctx context.Context) {
	for wait.For(ctx, minRoundPause) {
		select {
		case <-ctx.Done():
		case <-g.woken:
			g.round(ctx)
		}
	}
}

func (g *prefixGuard) round(ctx context.Context) {
	g.mu.Lock()
	due, ended := g.due, g.next
	g.due, g.next = map[string]bool{}, make(chan struct{})
	g.mu.Unlock()
	defer close(ended)
	var refreshing sync.WaitGroup
	for some := range slices.Chunk(slices.Sorted(maps.Keys(due)), wire.MaxBuckets) {
		refreshing.Go(func() {
			// The creation of a bucket can make the requests stale, and its first write follows at once.
			until := time.Now().Add(quotaTimeout)
			for foci.KindOf(g.refresh(ctx, some)) == foci.StaleLayout && time.Now().Before(until) && wait.For(ctx, adoptionRetry) {
			}
		})
	}
	refreshing.Wait()
}

func (g *prefixGuard) usageRequest(l *layout.Snapshot) bucketusage.Request {
	return bucketusage.Request{Layout: l, Call: g.call, IsDown: g.peer.Load().IsDown}
}

// refresh updates the accounts of some prefixes. After an error, the accounts keep their figures.
func (g *prefixGuard) refresh(ctx context.Context, prefixes []string) error {
	l, began := g.layout.Load(), time.Since(g.began)
	g.mu.Lock()
	for _, prefix := range prefixes {
		g.account(prefix).BeginRefresh()
	}
	g.mu.Unlock()
	found, err := bucketusage.CollectPrefixes(ctx, g.usageRequest(l), prefixes)
	ctx, cancel := context.WithTimeout(ctx, quotaTimeout)
	defer cancel()
	var listing errgroup.Group
	listing.SetLimit(maxPartListings)
	for prefix, buckets := range found {
		listing.Go(func() error {
			var parts int64
			if count := g.countParts.Load(); count != nil && buckets.Total().NeedsParts(quota.PrefixLimit(l.PrefixQuotas[prefix])) {
				parts, _ = (*count)(ctx, prefix) // A partial sum is a lower bound too.
			}
			g.mu.Lock()
			defer g.mu.Unlock()
			g.account(prefix).Refresh(began, buckets, parts)
			return nil
		})
	}
	_ = listing.Wait() // The functions return no errors.
	return err
}
