package chunkgc

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/claims"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	// DefaultAge is the default time within which an upload must be completed.
	DefaultAge = 7 * 24 * time.Hour

	roundsPerAge    = 28               // rounds per Age: every six hours by default
	margin          = 7                // chunks are examined at Age + Age/margin, tombstones at Age/margin
	timeout         = 30 * time.Second // timeout of one request, or of freeing one chunk
	maxUnreferenced = 1 << 16          // limit on the uploads that a requested sweep remembers
)

// Host is the node that a [Collector] runs on. Its methods may be called concurrently.
type Host interface {
	// Layout returns the node's current layout, or nil if it has none yet.
	Layout() *layout.Snapshot
	// Own calls f for each backend on which it is safe to collect. There is no such backend while the node's layout may
	// have diverged from the cluster's.
	Own(f func(*layout.Backend, *store.Backend))
	// AgeOf returns the minimum age at which the chunks of an upload may have been freed, given the upload's start
	// time. That age is Config.Age, unless an earlier run of the node had a shorter setting. A negative result means
	// never.
	AgeOf(began int64) time.Duration
	// Reachable reports whether there is an open channel to the owner of id in group g.
	Reachable(g foci.Group, id foci.ID) bool
	// Call sends q to the backend that q names as its target, and waits up to timeout for the
	// response. The request uses the recovery traffic class. The error is the backend's or the
	// transport's.
	Call(ctx context.Context, q codec.Message, timeout time.Duration) (codec.Message, error)
	// Restoring reports whether a backup is being restored. A restore stores old chunks before the
	// objects that reference them, possibly days before if the restore is interrupted. Nothing is
	// freed in a round in which Restoring returns true or an error.
	Restoring(ctx context.Context, timeout time.Duration) (bool, error)
	// Store writes a chunk to all groups of its bucket.
	Store(ctx context.Context, chunk *record.Record, timeout time.Duration) error
	// Uploads returns the operations on reference records, in the given traffic class.
	Uploads(foci.Class) peer.Uploads
	// Settle lets the replicas of a versioned object decide which of its records are versions.
	Settle(ctx context.Context, n foci.Name, timeout time.Duration) error
	// ReadAll reads an object from all groups, so that every replica gets the newest base.
	ReadAll(ctx context.Context, n foci.Name, timeout time.Duration) error
	// RemoveLock runs [objectlock.NewRemove].
	RemoveLock(n foci.Name, base foci.Version) error
}

// Config configures a [Collector].
type Config struct {
	Host Host
	Log  *slog.Logger
	// Age is the time after which an upload can no longer be completed. Zero means DefaultAge;
	// negative disables collection.
	Age time.Duration
	// Now returns the wall clock in Unix nanoseconds.
	Now func() int64
}

// Collector frees unreferenced chunks and destroys old tombstones.
type Collector struct {
	cfg              Config
	freed, destroyed atomic.Uint64 // number of chunks freed and of tombstones destroyed
	failures         atomic.Uint64 // failures counts the requests of [agreed] that have failed.

	holders    holders
	admissions admissions
	requests   requests
	lists      map[*store.Backend]*watchlist // Only Collector.runPrompt uses the map.
}

// AgeOf returns the upload age for a setting: DefaultAge if the setting is zero.
func AgeOf(setting time.Duration) time.Duration { return cmp.Or(setting, DefaultAge) }

// New returns a Collector. It frees nothing until Run is called.
func New(cfg Config) *Collector {
	cfg.Age = AgeOf(cfg.Age)
	c := &Collector{cfg: cfg}
	c.admissions.records, c.requests.wake = map[manifestKey]int{}, make(chan struct{}, 1)
	return c
}

// Freed returns the number of chunks freed since the node started.
func (c *Collector) Freed() uint64 { return c.freed.Load() }

// Destroyed returns the number of tombstones, emptied chunks and erasures destroyed since the node started.
func (c *Collector) Destroyed() uint64 { return c.destroyed.Load() }

// Run collects garbage periodically until ctx ends.
func (c *Collector) Run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	if c.cfg.Age < 0 {
		return
	}
	tasks.Go(func() { c.runPrompt(ctx) })
	// The first round comes early. Otherwise a machine that runs for only a few hours at a time would never have a round.
	const firstRound = 10 * time.Minute
	every := time.NewTicker(min(firstRound, c.interval()))
	defer every.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-every.C:
		}
		every.Reset(c.interval())
		c.round(ctx)
	}
}

// interval returns the time between two rounds.
func (c *Collector) interval() time.Duration { return max(c.cfg.Age/roundsPerAge, time.Millisecond) }

// runPrompt releases expired manifest records and serves requests until ctx ends.
func (c *Collector) runPrompt(ctx context.Context) {
	every := time.NewTicker(min(promptEvery, c.interval()))
	defer every.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.requests.wake:
			c.serveRequest(ctx)
		case <-every.C:
			c.releaseExpired(ctx, false)
		}
	}
}

// round examines the old chunks and tombstones of the node's backends.
func (c *Collector) round(ctx context.Context) {
	if restoring, err := c.cfg.Host.Restoring(ctx, timeout); err != nil || restoring {
		c.cfg.Log.Debug("chunk garbage collection is skipped", "restoring", restoring, "err", err)
		return
	}
	c.checkHolders(ctx)
	now, grace := c.cfg.Now(), c.cfg.Age/margin
	c.cfg.Host.Own(func(lb *layout.Backend, b *store.Backend) {
		task := b.Device().NewTask(pace.Low, nil)
		err := c.sweepChunks(ctx, lb, b, task, now-int64(c.cfg.Age+grace))
		if err == nil {
			err = c.sweepTombstones(ctx, lb, b, task, now-int64(grace))
		}
		if err == nil {
			err = c.sweepLeftovers(ctx, lb, b, task)
		}
		if err != nil {
			c.cfg.Log.Debug("cannot read the stored objects", "backend", lb.ID.Short(), "err", err)
		}
	})
}

// sweepChunks frees a backend's unreferenced chunks whose version time is at most maxTime.
func (c *Collector) sweepChunks(ctx context.Context, lb *layout.Backend, b *store.Backend, task *pace.Task, maxTime int64) error {
	for scan := b.Garbage().OldChunks(maxTime); !scan.Done() && ctx.Err() == nil; {
		swept := b.Ranges().SweptAt()
		var chunks []record.Record
		err := task.Do(ctx, func() (_ int64, err error) {
			chunks, err = scan.Next()
			return 0, err
		})
		if err != nil {
			return err
		}
		uploads := slices.DeleteFunc(uploadsOf(c.cfg.Host.Layout(), lb.Group, chunks), c.holders.has)
		for some := range slices.Chunk(uploads, wire.MaxUploads) {
			c.collect(ctx, b, some)
		}
		c.freeStrays(ctx, lb, b, swept, chunks)
	}
	return nil
}

// sweepTombstones destroys a backend's tombstones whose version time is at most maxTime.
func (c *Collector) sweepTombstones(ctx context.Context, lb *layout.Backend, b *store.Backend, task *pace.Task, maxTime int64) error {
	for after, last := (ring.TokenRange{Last: math.MaxUint64}).IDs(); after != last && ctx.Err() == nil; {
		var tombstones []record.Record
		err := task.Do(ctx, func() (_ int64, err error) {
			tombstones, after, err = b.Garbage().OldTombstones(after, last, maxTime)
			return 0, err
		})
		if err != nil {
			return err
		}
		c.destroy(ctx, lb.Group, tombstones)
	}
	return nil
}

// upload groups the chunks of one upload that the collector is examining.
type upload struct {
	wire.Upload
	name   foci.Name
	chunks []record.Record
}

func (u *upload) object() foci.ID { return u.Object }
func (u *upload) bucket() string  { return u.name.Bucket }

// key identifies the upload. Clients choose upload IDs, so two buckets may have the same ID.
func (u *upload) key() claims.Upload {
	return claims.Upload{Bucket: u.name.Bucket, ID: u.Upload.Upload}
}

// uploadsOf groups chunks by upload. It skips the buckets whose garbage another group collects.
func uploadsOf(l *layout.Snapshot, own foci.Group, chunks []record.Record) (all []*upload) {
	at := map[claims.Upload]int{}
	for i := range chunks {
		r := &chunks[i]
		var m record.ChunkMeta
		if r.Op != record.OpChunk || l == nil || !isLeadGroup(l, own, r.Name.Bucket) || codec.Unmarshal(r.Meta, &m) != nil {
			continue
		}
		key := claims.Upload{Bucket: r.Name.Bucket, ID: m.Upload}
		k, known := at[key]
		if !known {
			k, at[key] = len(all), len(all)
			all = append(all, &upload{Upload: wire.Upload{Object: foci.ObjectID(r.Name), Upload: m.Upload, Version: r.Version}, name: r.Name})
		}
		all[k].chunks = append(all[k].chunks, *r)
	}
	return all
}

// collect frees the chunks of the uploads that nothing references.
func (c *Collector) collect(ctx context.Context, b *store.Backend, all []*upload) {
	// The objects that created these uploads do not reference them, but copies of those objects may. A restore may have
	// begun since the round began.
	all = c.ask(ctx, all)
	if len(all) > 0 && c.checkReady(ctx) == nil {
		c.sweep(ctx, b, all, c.cfg.Now()-int64(c.cfg.Age), new(sync.Map), false)
	}
}

// free overwrites a chunk with an empty record, as a client does when it aborts an upload.
// Compaction then reclaims the space.
func (c *Collector) free(ctx context.Context, chunk *record.Record) error {
	empty := emptied(chunk)
	err := c.cfg.Host.Store(ctx, &empty, timeout)
	if err == nil {
		c.freed.Add(1)
	}
	return err
}

// ask queries the owners of each upload's object, and returns the uploads that no owner references.
func (c *Collector) ask(ctx context.Context, all []*upload) []*upload {
	return agreed(ctx, c, c.cfg.Host.Layout(), all, func(t wire.Target, items []*upload) codec.Message {
		q := &wire.Uploads{Target: t}
		for _, u := range items {
			q.Uploads = append(q.Uploads, u.Upload)
		}
		return q
	})
}
