package node

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/bucketusage"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/quota"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	// idlePrefixes limits how many idle prefixes one poll queues for a refresh because their usage is outdated.
	idlePrefixes = 200
	// maxPartListings limits the concurrent calls of a [PartCounter].
	maxPartListings = 16
)

// PartCounter returns the size of the parts of the open multipart uploads in the buckets with a prefix.
type PartCounter func(ctx context.Context, prefix string) (int64, error)

// CountPartsWith lets the quotas of prefixes see the uploads that the counters miss; see [quota.Total.NeedsParts].
func (n *Node) CountPartsWith(f PartCounter) { n.replicas.quotas.prefixes.countParts.Store(&f) }

// prefixGuard keeps the [quota.Account] of each prefix with a quota. Two goroutines keep the accounts fresh:
//
//   - Once per second, [prefixGuard.poll] asks all nodes for the prefixes with recent writes, and marks the accounts of
//     all other prefixes as still current.
//   - [prefixGuard.run] refreshes the accounts that a poll or a waiting write has requested.
type prefixGuard struct {
	*env
	call       bucketusage.Call
	countParts atomic.Pointer[PartCounter]
	began      time.Time // began is the zero of the accounts' clock.
	queue      *refreshQueue
	listings   *semaphore.Weighted

	mu       sync.Mutex // mu guards the fields below.
	accounts map[string]*quota.Account
	written  map[string]time.Time // written holds the time of this node's last write to each recently used prefix.
}

func newPrefixGuard(e *env, call bucketusage.Call) *prefixGuard {
	return &prefixGuard{
		env: e, call: call, began: time.Now(), queue: newRefreshQueue(), listings: semaphore.NewWeighted(maxPartListings),
		accounts: map[string]*quota.Account{}, written: map[string]time.Time{},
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
		if err := g.account(prefix).Check(time.Since(g.began), prefix, l.PrefixQuotas[prefix].Limit(), w); err != nil {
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

// request queues a refresh of a bucket's prefixes; see [refreshQueue.request].
func (g *prefixGuard) request(bucket string) (ended []chan struct{}) {
	return g.queue.request(g.use(g.layout.Load(), bucket)...)
}

// limitFor returns the limit that the quotas of prefixes leave to a bucket. It may wait for a refresh.
func (g *prefixGuard) limitFor(bucket string) quota.Limit {
	l := g.layout.Load()
	prefixes := l.PrefixQuotas.Matching(strings.Clone(bucket)) // The name may share the request's memory.
	for hasWaited := false; ; hasWaited = true {
		left, isFresh := quota.Limit{}, true
		g.mu.Lock()
		for _, prefix := range prefixes {
			a := g.account(prefix)
			left, isFresh = left.Min(a.LimitFor(bucket, l.PrefixQuotas[prefix].Limit())), isFresh && a.IsFresh(time.Since(g.began))
		}
		g.mu.Unlock()
		if isFresh || hasWaited {
			return left
		}
		awaitAll(g.running, g.request(bucket))
	}
}

// poll marks the idle accounts as still current and requests a refresh of the other accounts, until ctx ends.
func (g *prefixGuard) poll(ctx context.Context) {
	hasWork := func(l *layout.Snapshot) bool { return len(l.PrefixQuotas) > 0 && len(l.BackendsOf(g.self)) > 0 }
	for g.layout.Await(ctx, hasWork) && wait.For(ctx, quotaRefresh) {
		l := g.layout.Load()
		if !hasWork(l) {
			continue
		}
		polled := time.Since(g.began)
		written, isComplete := bucketusage.WrittenPrefixes(ctx, g.usageRequest(l))
		g.queue.request(g.review(l, polled, written, isComplete)...)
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
		case !isComplete: // A node that has not responded may have seen a write, so the prefix's next write waits for a refresh.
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
	var listing sync.WaitGroup
	defer listing.Wait()
	for wait.For(ctx, minRoundPause) {
		select {
		case <-ctx.Done():
		case <-g.queue.woken:
			var collecting sync.WaitGroup
			for some := range slices.Chunk(g.beginRound(), wire.MaxBuckets) {
				collecting.Go(func() { g.refresh(ctx, some, &listing) })
			}
			collecting.Wait()
		}
	}
}

// beginRound returns the prefixes whose refresh begins. The caller must call [prefixGuard.endRefresh] for each of them.
func (g *prefixGuard) beginRound() []string {
	prefixes := g.queue.begin()
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, prefix := range prefixes {
		g.account(prefix).BeginRefresh()
	}
	return prefixes
}

// endRefresh gives an account its new figures. If buckets is nil, the refresh has failed, and the account keeps its figures.
func (g *prefixGuard) endRefresh(prefix string, began time.Duration, buckets quota.Buckets, parts int64) {
	if buckets != nil {
		g.mu.Lock()
		g.account(prefix).Refresh(began, buckets, parts)
		g.mu.Unlock()
	}
	g.queue.end(prefix)
}

func (g *prefixGuard) usageRequest(l *layout.Snapshot) bucketusage.Request {
	return bucketusage.Request{Layout: l, Call: g.call, IsDown: g.peer.Load().IsDown}
}

// refresh collects the counters of some prefixes. It lists parts in the background, so that one tenant's uploads delay no other tenant.
func (g *prefixGuard) refresh(ctx context.Context, prefixes []string, listing *sync.WaitGroup) {
	began := time.Since(g.began)
	found, err := bucketusage.CollectPrefixes(ctx, g.usageRequest(g.layout.Load()), prefixes)
	// The creation of a bucket can make the requests stale, and its first write follows at once.
	for foci.KindOf(err) == foci.StaleLayout && time.Since(g.began) < began+quotaTimeout && wait.For(ctx, adoptionRetry) {
		found, err = bucketusage.CollectPrefixes(ctx, g.usageRequest(g.layout.Load()), prefixes)
	}
	l, count := g.layout.Load(), g.countParts.Load()
	for _, prefix := range prefixes {
		total := found[prefix].Total()
		if count == nil || !total.NeedsParts(l.PrefixQuotas[prefix].Limit()) {
			g.endRefresh(prefix, began, found[prefix], 0)
			continue
		}
		listing.Go(func() {
			parts, err := g.listParts(ctx, *count, prefix)
			if err != nil {
				parts = max(parts, total.UnlistedParts())
			}
			g.endRefresh(prefix, began, found[prefix], parts)
		})
	}
}

func (g *prefixGuard) listParts(ctx context.Context, count PartCounter, prefix string) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, quotaTimeout)
	defer cancel()
	if err := g.listings.Acquire(ctx, 1); err != nil {
		return 0, err
	}
	defer g.listings.Release(1)
	return count(ctx, prefix)
}
