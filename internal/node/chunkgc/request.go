package chunkgc

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/store"
)

// Report describes the latest requested collection.
type Report = report.CollectionReport

const (
	maxAwaited     = 2 * compaction.DefaultAge // longest wait for history to expire
	requestTries   = 3                         // passes of one request, if some work is blocked
	requestBackoff = 300 * time.Millisecond    // delay between those passes, and margin for clock skew
)

// requests holds the state of requested collections.
type requests struct {
	mu     sync.Mutex
	next   *status.CollectRequest // next is the request that has not started yet, or nil.
	latest Report
	wake   chan struct{}

	// disputed reports that the current pass met an expired manifest record whose content is still kept elsewhere.
	// That is not a failure, but a short wait may resolve it.
	disputed atomic.Bool
}

// Request starts a collection, or queues one if a collection is running. It does not wait.
func (c *Collector) Request(q status.CollectRequest) {
	rs := &c.requests
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if c.cfg.Age < 0 {
		rs.latest = Report{Ended: time.Unix(0, c.cfg.Now()).UTC(), Blocked: 1, Why: "the node's setting retention.uploads turns garbage collection off"}
		return
	}
	if p := rs.next; p != nil { // one collection serves both requests
		if p.Abort && (!q.Abort || p.OlderThan < q.OlderThan) {
			q.Abort, q.OlderThan = true, p.OlderThan
		}
		q.Await, q.ManifestsOnly = q.Await || p.Await, q.ManifestsOnly && p.ManifestsOnly
	}
	q.Asked = c.cfg.Now()
	if !rs.latest.Running {
		rs.latest = Report{Running: true}
	}
	rs.next = &q
	wait.Signal(rs.wake)
}

// Report returns the state of the latest requested collection.
func (c *Collector) Report() Report {
	c.requests.mu.Lock()
	defer c.requests.mu.Unlock()
	return c.requests.latest
}

func (c *Collector) report(change func(*Report)) {
	c.requests.mu.Lock()
	defer c.requests.mu.Unlock()
	change(&c.requests.latest)
}

// blocked reports work that a requested collection could not do.
func (c *Collector) blocked(requested bool, err error) {
	if requested {
		c.report(func(r *Report) { r.Blocked, r.Why = r.Blocked+1, err.Error() })
	}
}

// serveRequest runs the queued collection, if there is one.
func (c *Collector) serveRequest(ctx context.Context) {
	var q *status.CollectRequest
	c.report(func(*Report) { q, c.requests.next = c.requests.next, nil })
	if q == nil {
		return
	}
	until := c.historyEnd(q)
	for try := 1; ; try++ {
		c.report(func(r *Report) { r.Blocked, r.Why, r.Retained, r.WaitingUntil = 0, "", 0, time.Time{} })
		began := c.cfg.Now()
		c.requests.disputed.Store(false)
		c.releaseExpired(ctx, true)
		if !q.ManifestsOnly {
			c.sweepNow(ctx, q)
		}
		pause := requestBackoff
		if began < until {
			pause += time.Duration(max(until-c.cfg.Now(), 0))
			c.report(func(r *Report) { r.WaitingUntil = time.Unix(0, until).UTC() })
		} else if try >= requestTries || c.Report().Blocked == 0 && !c.requests.disputed.Load() {
			break
		}
		if !wait.For(ctx, pause) {
			return
		}
	}
	if !q.ManifestsOnly { // foci gc requests a compaction next
		c.cfg.Host.Own(func(_ *layout.Backend, b *store.Backend) { b.Compaction().BeThorough() })
	}
	c.report(func(r *Report) { r.Running, r.Ended = c.requests.next != nil, time.Unix(0, c.cfg.Now()).UTC() })
}

// historyEnd returns the time until which a collection waits, so that the history of recent deletions
// expires. A backend that is short of space always waits. A collection never waits for a long history age.
func (c *Collector) historyEnd(q *status.CollectRequest) (until int64) {
	c.cfg.Host.Own(func(_ *layout.Backend, b *store.Backend) {
		if end := b.Garbage().HistoryEnd(maxAwaited); !q.ManifestsOnly && (q.Await || b.Compaction().IsTight()) {
			until = max(until, end)
		}
	})
	return min(until, q.Asked+int64(maxAwaited))
}

// sweepNow frees the unreferenced uploads that are too old to be completed, and the unreferenced uploads that request q
// asks to abort.
func (c *Collector) sweepNow(ctx context.Context, q *status.CollectRequest) {
	age := c.cfg.Age + c.cfg.Age/margin
	if q.Abort {
		age = min(age, q.OlderThan)
	}
	cutoff, ready := q.Asked-int64(age), wait.OnceValue(func() error { return c.checkReady(ctx) })
	c.cfg.Host.Own(func(lb *layout.Backend, b *store.Backend) {
		var verdicts sync.Map // verdicts maps an upload to whether it is dead.
		known := 0
		for scan := b.Garbage().OldChunks(cutoff); !scan.Done() && ctx.Err() == nil; {
			chunks, err := scan.Next()
			all := uploadsOf(c.cfg.Host.Layout(), lb.Group, chunks)
			if err == nil && len(all) > 0 {
				err = ready()
			}
			if err != nil {
				c.blocked(true, err)
				return
			}
			if known += len(all); known > maxUnreferenced {
				verdicts.Clear()
				known = len(all)
			}
			c.sweep(ctx, b, all, cutoff, &verdicts, true)
		}
	})
}

// sweep frees the given chunks of each upload that no object references. The caller has checked that the uploads are
// not in progress, or are to be aborted. The verdicts argument caches which uploads are dead.
func (c *Collector) sweep(ctx context.Context, b *store.Backend, all []*upload, heldUntil int64, verdicts *sync.Map, requested bool) {
	var eg errgroup.Group
	eg.SetLimit(objectWindow)
	for _, u := range all {
		eg.Go(func() error {
			if err := c.sweepUpload(ctx, b, u, heldUntil, verdicts, requested); err != nil {
				c.cfg.Log.Debug("cannot free an unreferenced chunk yet", "object", u.name, "err", err)
				c.blocked(requested, err)
			}
			return nil
		})
	}
	_ = eg.Wait() // the goroutines return no error
}

func (c *Collector) sweepUpload(ctx context.Context, b *store.Backend, u *upload, heldUntil int64, verdicts *sync.Map, requested bool) (err error) {
	if c.cfg.Host.Layout().RegroupOf(u.name.Bucket) != nil {
		return errRegrouping
	}
	key := u.key()
	dead, known := verdicts.Load(key)
	if !known {
		var holder foci.ID
		if dead, holder, err = c.drain(ctx, key, u.Object, heldUntil); err != nil {
			return err
		}
		if holder != (foci.ID{}) && holder != u.Object {
			c.holders.add(u, holder)
		}
		verdicts.Store(key, dead)
	}
	for i := 0; dead == true && i < len(u.chunks); i++ {
		if !b.Garbage().IsCurrentChunk(&u.chunks[i]) {
			continue
		}
		if err := c.free(ctx, &u.chunks[i]); err != nil {
			return err
		}
		if requested {
			c.report(func(r *Report) { r.Abandoned += u.chunks[i].Size })
		}
	}
	return nil
}
