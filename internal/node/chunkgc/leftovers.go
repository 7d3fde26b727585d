package chunkgc

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/core/objectlock"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
)

// Deleted data leaves emptied chunks, reference records, lock records and erasures. ADR 0172 explains why they may be
// destroyed. Each kind takes the same three steps in the bucket's lead group:
//
//  1. Ask every group whether the item is unneeded.
//  2. Do what must precede the destruction: remove the reference record of a chunk's upload, or give all replicas an object's base.
//  3. Let every group raise its watermark and destroy the item. A lock record is removed by compare-and-set after this step.
//
// A removed record leaves a tombstone, which is destroyed like any other.

const (
	// removeWindow is the number of records that are removed at a time. The removals share their disks' flushes.
	removeWindow = 32
	// pauseFactor leaves three quarters of the time to the clients.
	pauseFactor = 3
)

// cleanup is one search for the leftover records of a backend.
type cleanup struct {
	*Collector
	group   foci.Group
	backend *store.Backend
	scan    *store.LeftoverScan
	// isIncomplete reports that some work must be tried again, even if the backend's log does not change.
	isIncomplete bool
}

// sweepLeftovers destroys the leftover records of a backend, at most once in a grace period.
func (c *Collector) sweepLeftovers(ctx context.Context, lb *layout.Backend, b *store.Backend, task *pace.Task) error {
	grace := c.cfg.Age / margin
	p := cleanup{Collector: c, group: lb.Group, backend: b, scan: b.Garbage().BeginLeftovers(grace, c.cfg.Age+grace)}
	if p.scan == nil {
		return nil
	}
	for !p.scan.Done() {
		var found store.Leftovers
		err := task.Do(ctx, func() (_ int64, err error) {
			found, err = p.scan.Next()
			return 0, err
		})
		if err != nil {
			return err
		}
		p.paced(ctx, func() {
			p.destroyChunks(ctx, found.Chunks)
			p.destroyErasures(ctx, found.Erasures)
		})
	}
	for after, isFirst := (foci.Name{}), true; isFirst || after != (foci.Name{}); isFirst = false {
		var found []store.LockRecord
		err := task.Do(ctx, func() (_ int64, err error) {
			found, after, err = p.scan.LockRecords(after, wire.MaxRemoved)
			return 0, err
		})
		if err != nil {
			return err
		}
		p.paced(ctx, func() { p.removeLocks(ctx, found) })
	}
	p.scan.Finish(!p.isIncomplete)
	return nil
}

// paced runs a step, and then pauses if the disk has clients. A step cannot use the disk's scheduler, because the step
// waits for other replicas. Only the local disk is checked, because the step and the clients put about the same load on
// the other replicas' disks.
func (p *cleanup) paced(ctx context.Context, step func()) {
	began := time.Now()
	step()
	if p.backend.Device().HasClients() {
		wait.For(ctx, pauseFactor*time.Since(began))
	}
}

// destroy takes the three steps for emptied chunks or erasures. The prepare function performs step 2.
func (p *cleanup) destroy(ctx context.Context, l *layout.Snapshot, all []*tombstone, of wire.Leftover, prepare func(*tombstone) error) {
	for some := range slices.Chunk(all, store.LeftoverStep) {
		ready := p.each(p.confirmed(ctx, l, some, wire.Removed{Of: of}), prepare)
		gone := p.confirmed(ctx, l, ready, wire.Removed{Of: of, Destroy: true})
		p.destroyed.Add(uint64(len(gone)))
		p.isIncomplete = p.isIncomplete || len(gone) < len(some)
	}
}

// each calls the do function for all items concurrently, and returns the items for which the call succeeds.
func (p *cleanup) each(all []*tombstone, do func(*tombstone) error) (done []*tombstone) {
	var eg errgroup.Group
	eg.SetLimit(removeWindow)
	errs := make([]error, len(all))
	for i, t := range all {
		eg.Go(func() error {
			errs[i] = do(t)
			return errs[i]
		})
	}
	if err := eg.Wait(); err != nil {
		p.cfg.Log.Debug("cannot remove a leftover record yet", "err", err)
		p.isIncomplete = true
	}
	for i, t := range all {
		if errs[i] == nil {
			done = append(done, t)
		}
	}
	return done
}

func (p *cleanup) destroyChunks(ctx context.Context, chunks []record.Record) {
	l := p.cfg.Host.Layout()
	var all []*tombstone
	strays := wire.Removed{Target: wire.Target{Epoch: l.Epoch, Group: p.group}, Destroy: true}
	for i := range chunks {
		r := &chunks[i]
		item := wire.Tombstone{Object: r.ID, Version: r.Version}
		var place record.ChunkMeta
		switch {
		case !slices.Contains(l.GroupsOf(r.Name.Bucket), p.group): // No other group will ask about the chunk.
			strays.Objects = append(strays.Objects, item)
		case isLeadGroup(l, p.group, r.Name.Bucket) && codec.Unmarshal(r.Meta, &place) == nil:
			all = append(all, &tombstone{Tombstone: item, name: r.Name, upload: place.Upload})
		}
	}
	if reply, err := p.Removed(l, p.backend, &strays); err != nil || slices.Contains(reply.Yes, false) {
		p.isIncomplete = true
	}
	p.destroy(ctx, l, all, wire.Tombstones, func(t *tombstone) error { // Remove the reference record first: without the chunks, nothing could find that record again.
		return p.cfg.Host.Uploads(foci.Recovery).Remove(ctx, claims.Upload{Bucket: t.name.Bucket, ID: t.upload}, t.Version, p.cfg.Age)
	})
}

func (p *cleanup) destroyErasures(ctx context.Context, objects []store.Erasures) {
	l := p.cfg.Host.Layout()
	var all []*tombstone
	for _, o := range objects {
		if !isLeadGroup(l, p.group, o.Name.Bucket) {
			continue
		}
		id := foci.ObjectID(o.Name)
		for _, v := range o.IDs {
			all = append(all, &tombstone{Tombstone: wire.Tombstone{Object: id, Version: v}, name: o.Name})
		}
	}
	for some := range slices.Chunk(all, store.LeftoverStep) {
		reads := map[foci.Name]func() error{} // Each object is read once, after its erasures are confirmed.
		for _, t := range some {
			reads[t.name] = wait.OnceValue(func() error { return p.cfg.Host.ReadAll(ctx, t.name, timeout) })
		}
		p.destroy(ctx, l, some, wire.Erasures, func(t *tombstone) error { return reads[t.name]() })
	}
}

// removeLocks removes a lock record if no group has the version that it locks. Most versions still exist, and ruling
// those out costs only one request for each batch.
func (p *cleanup) removeLocks(ctx context.Context, records []store.LockRecord) {
	l := p.cfg.Host.Layout()
	var all []*tombstone
	for _, r := range records {
		object, version, ok := objectlock.ParseKey(r.Name.Key)
		if ok && isLeadGroup(l, p.group, r.Name.Bucket) {
			all = append(all, &tombstone{Tombstone: wire.Tombstone{Object: object, Version: version}, name: r.Name, base: r.Base})
		}
	}
	// A failed request looks the same as a response that the version exists. A failure must therefore cause another
	// scan. A refusal because of a move needs no such handling: the move ends with a new epoch, which changes the
	// backend's log and so triggers a scan.
	failures := p.failures.Load()
	all = p.confirmed(ctx, l, all, wire.Removed{Of: wire.LockedVersions})
	all = p.confirmed(ctx, l, all, wire.Removed{Of: wire.LockedVersions, Destroy: true})
	p.isIncomplete = p.isIncomplete || failures != p.failures.Load()
	// The removal fails for a version that was never stored, until its lock has ended.
	p.each(all, func(t *tombstone) error { return p.cfg.Host.RemoveLock(t.name, t.base) })
}
