package chunkgc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	promptEvery  = 2 * time.Second  // interval at which changed objects are examined
	retryAfter   = 30 * time.Second // delay after an object's chunks could not be released
	leadStart    = 10 * time.Second // time that other groups wait for a bucket's lead group, to avoid duplicate work
	maxWatched   = 1 << 16          // limit on the watched objects of one backend
	objectWindow = 8                // number of objects or uploads that are processed at a time
	scanPause    = 20               // the pause before an object is examined again is at least this factor times the duration of its scan
)

var (
	errRestoreRunning = foci.Errorf(foci.Busy, "a backup is being restored")
	errStillKept      = foci.Errorf(foci.Busy, "another replica still keeps the content, or an unfinished upload uses it")
)

// watchlist holds the objects of one backend that may have manifest records to release.
type watchlist struct {
	mu       sync.Mutex
	objects  map[foci.ID]watched
	complete bool  // complete is false if the list may lack objects, so that the index must be scanned.
	nextScan int64 // nextScan is the earliest time of that scan, in Unix nanoseconds.
}

// watched is an object on a watchlist. The times are in Unix nanoseconds.
type watched struct {
	due      int64 // when to examine the object
	earliest int64 // earliest is a lower bound on the due field. A write can bring the due time forward, but not below this bound.
	deferred bool  // the lead group has had its head start
}

func (w *watchlist) set(id foci.ID, o watched) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, known := w.objects[id]; known || len(w.objects) < maxWatched {
		w.objects[id] = o
	} else {
		w.complete = false
	}
}

// take removes the objects that are due or have changed, and returns them.
func (w *watchlist) take(changed []foci.ID, now int64) map[foci.ID]watched {
	due := map[foci.ID]watched{}
	for _, id := range changed {
		if o, known := w.objects[id]; known {
			o.due = min(o.due, o.earliest)
			w.objects[id] = o
		} else {
			due[id] = watched{}
		}
	}
	for id, o := range w.objects {
		if o.due <= now {
			due[id] = o
			delete(w.objects, id)
		}
	}
	return due
}

// pass is one examination of a backend's expired manifest records.
type pass struct {
	*Collector
	group     foci.Group
	backend   *store.Backend
	list      *watchlist
	requested bool         // an administrator waits for the pass, which therefore reports its results
	ready     func() error // ready runs Collector.checkReady at most once.
}

// releaseExpired releases the uploads of the manifest records that the node's backends have stopped keeping. A
// requested pass examines every object with history, whether or not it is due.
func (c *Collector) releaseExpired(ctx context.Context, requested bool) {
	ready := wait.OnceValue(func() error { return c.checkReady(ctx) })
	lists := map[*store.Backend]*watchlist{}
	c.cfg.Host.Own(func(lb *layout.Backend, b *store.Backend) {
		list := c.lists[b]
		if list == nil {
			list = &watchlist{objects: map[foci.ID]watched{}}
		}
		lists[b] = list
		p := pass{Collector: c, group: lb.Group, backend: b, list: list, requested: requested, ready: ready}
		p.run(ctx)
	})
	c.lists = lists
}

// checkReady returns an error unless claims may be removed. They must not be removed during a restore,
// because a manifest record that uses the upload may still be waiting to be restored.
func (c *Collector) checkReady(ctx context.Context) error {
	restoring, err := c.cfg.Host.Restoring(ctx, timeout)
	if err == nil && restoring {
		return errRestoreRunning
	}
	return err
}

func (p *pass) run(ctx context.Context) {
	var eg errgroup.Group
	eg.SetLimit(objectWindow)
	defer func() { _ = eg.Wait() }() // the goroutines return no error
	start := func(id foci.ID, o watched) {
		eg.Go(func() error {
			p.examine(ctx, id, o)
			return nil
		})
	}
	changed, all := p.backend.Garbage().TakeChanged()
	p.list.complete = p.list.complete && all
	if now := p.cfg.Now(); !p.requested && (p.list.complete || now < p.list.nextScan) {
		for id, o := range p.list.take(changed, now) {
			start(id, o)
		}
		return
	}
	clear(p.list.objects)
	p.list.complete = true
	began := time.Now()
	defer func() { p.list.nextScan = p.cfg.Now() + int64(max(retryAfter, time.Since(began))) }()
	for after, last := (ring.TokenRange{Last: math.MaxUint64}).IDs(); after != last && ctx.Err() == nil; {
		ids, next, err := p.backend.Garbage().WithHistory(after, last)
		if err != nil {
			_ = eg.Wait() // the goroutines use the list
			p.list.complete = false
			p.blocked(p.requested, err)
			return
		}
		for _, id := range ids {
			start(id, watched{})
		}
		after = next
	}
}

// examine releases an object's expired manifest records, and decides when to examine the object again.
func (p *pass) examine(ctx context.Context, id foci.ID, o watched) {
	began := time.Now()
	x, err := p.backend.Garbage().ExpiredManifests(id)
	now := p.cfg.Now()
	next := watched{due: x.Due, earliest: now + int64(scanPause*time.Since(began))}
	lead := isLeadGroup(p.cfg.Host.Layout(), p.group, x.Name.Bucket)
	switch {
	case err != nil, len(x.Manifests) == 0 && !x.Undecided:
	case !lead && !o.deferred && !p.requested:
		next = watched{due: now + int64(leadStart), earliest: now + int64(leadStart), deferred: true}
	default:
		if err = p.release(ctx, id, &x, lead); x.Undecided {
			next.due = now + int64(max(retryAfter, scanPause*time.Since(began)))
		}
	}
	if err != nil {
		p.cfg.Log.Debug("cannot free the chunks of a replaced object yet", "object", x.Name, "err", err)
		if errors.Is(err, errStillKept) {
			// The content may be live: this replica can have missed a newer manifest record with the same chunks.
			x.Retained++
			p.requests.disputed.Store(true)
		} else {
			p.blocked(p.requested, fmt.Errorf("%q: %w", x.Name.String(), err))
		}
		next.due = now + int64(min(retryAfter, p.interval()))
	}
	if x.Retained > 0 && lead && p.requested {
		p.report(func(r *Report) { r.Retained += x.Retained })
	}
	if next.due != 0 {
		p.list.set(id, next)
	}
}

// release releases the given manifest records of an object, and tries to decide the undecided ones.
func (p *pass) release(ctx context.Context, id foci.ID, x *store.Expired, lead bool) (err error) {
	if p.cfg.Host.Layout().RegroupOf(x.Name.Bucket) != nil {
		return errRegrouping
	}
	if err := p.ready(); err != nil {
		return err
	}
	for _, g := range p.cfg.Host.Layout().GroupsOf(x.Name.Bucket) {
		if !p.cfg.Host.Reachable(g, id) {
			return foci.Errorf(foci.Unreachable, "group %d is unreachable, and every group must confirm that content is unused", g)
		}
	}
	if x.Undecided {
		err = p.cfg.Host.Settle(ctx, x.Name, timeout)
	}
	for _, v := range x.Manifests {
		manifests, failed := p.backend.Garbage().Manifests(id, v)
		if failed == nil {
			failed = p.releaseManifest(ctx, id, x.Name, manifests)
		}
		if failed != nil {
			if err == nil || !errors.Is(failed, errStillKept) {
				err = failed
			}
			continue
		}
		p.backend.Garbage().Release(id, v)
		if lead && p.requested {
			p.report(func(r *Report) { r.Released++ })
		}
	}
	return err
}

func (p *pass) releaseManifest(ctx context.Context, id foci.ID, n foci.Name, manifests record.ManifestList) error {
	var eg errgroup.Group
	eg.SetLimit(objectWindow)
	for i := range manifests {
		eg.Go(func() error {
			// If another manifest record of the object references the upload, that record's expiry releases the claim.
			if kept, err := p.backend.Garbage().ReferencesUpload(id, manifests[i].Upload); kept || err != nil {
				return err
			}
			return p.reclaim(ctx, n, &manifests[i])
		})
	}
	return eg.Wait()
}

// reclaim removes an object's claim on an upload, and frees the chunks if no other object uses them.
func (c *Collector) reclaim(ctx context.Context, n foci.Name, m *record.Manifest) error {
	uploads, u := c.cfg.Host.Uploads(foci.Recovery), claims.Upload{Bucket: n.Bucket, ID: m.Upload}
	heldUntil := c.cfg.Now() - int64(c.cfg.Age)
	if c.cfg.Age < 0 { // Uploads never expire.
		heldUntil = 0
	}
	outcome, freed, err := uploads.Reclaim(ctx, n, m, heldUntil)
	if err == nil && outcome == claims.Released { // the other claims may belong to copies that failed
		var origin foci.Name
		var dead bool
		if origin, err = uploads.Origin(ctx, u); err == nil {
			dead, _, err = c.drain(ctx, u, foci.ObjectID(origin), heldUntil)
		}
		if dead {
			outcome, freed, err = uploads.Reclaim(ctx, n, m, heldUntil)
		}
	}
	switch {
	case freed:
		c.freed.Add(uint64(m.Chunks()))
	case errors.Is(err, foci.NotFound): // no group has the first chunk, so only the sweep can find the other chunks
		return nil
	case err == nil && outcome == claims.Kept:
		return errStillKept
	}
	return err
}

// drain removes an upload's claims until it finds a claim that is in use, and reports whether the upload is dead. The
// holder result is the object that uses that claim, or zero. drain writes nothing if the first claim is in use.
func (c *Collector) drain(ctx context.Context, u claims.Upload, origin foci.ID, heldUntil int64) (dead bool, holder foci.ID, err error) {
	uploads := c.cfg.Host.Uploads(foci.Recovery)
	rec, err := uploads.Read(ctx, u)
	if err != nil || rec.IsDead() {
		return err == nil, holder, err
	}
	for _, claim := range rec.Claims {
		object := cmp.Or(claim.Object, origin)
		if used, err := uploads.Referenced(ctx, u, object); used || err != nil {
			return false, object, err
		}
		outcome, err := uploads.Release(ctx, u, claims.Release{Object: object, Origin: object == origin, HeldUntil: heldUntil})
		if err != nil || outcome != claims.Released {
			return outcome == claims.Dead, holder, err
		}
	}
	return false, holder, nil
}
