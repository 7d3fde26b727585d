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
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	// DefaultAge is how long an upload may take until an object names it.
	DefaultAge = 7 * 24 * time.Hour

	looks       = 28               // in the age of an upload: one in six hours
	margin      = 7                // chunks are looked at once they are older by this part of it, and tombstones at this age
	patience    = 30 * time.Second // for an answer, or for the freeing of a chunk
	maxRemember = 1 << 16          // uploads
)

// Config is what a Collector needs of its node.
type Config struct {
	Age time.Duration // of an upload at which no object may name it any more; 0 = DefaultAge, < 0 = nothing is freed
	// AgeOf is the least age at which the chunks of an upload that began at a time may have
	// been freed here: Age, unless that was less at an earlier start; < 0 = they were not.
	AgeOf func(began int64) time.Duration
	Log   *slog.Logger
	Now   func() int64 // wall clock, nanoseconds since 1970

	Layout func() *layout.Snapshot
	// Own calls f for each backend of the node.
	Own func(f func(*layout.Backend, *store.Backend))
	// Reachable reports whether the owner of an id in a group has an open channel.
	Reachable func(foci.Group, foci.ID) bool
	// Call asks a backend, by the recovery class.
	Call func(context.Context, codec.Message, time.Duration) (codec.Message, error)
	// Restoring reports whether a backup is being restored: that stores chunks which are old,
	// and the objects that name them later, perhaps days later if it is interrupted.
	Restoring func(context.Context, time.Duration) (bool, error)
	// Store stores a chunk in all groups of its bucket.
	Store func(context.Context, *record.Record, time.Duration) error
}

// Collector frees chunks that no object names.
type Collector struct {
	cfg              Config
	commits          commits
	freed, destroyed atomic.Uint64 // chunks, tombstones

	// unnamed are the uploads that no object named when the collector looked last: they are
	// freed the next time, so that a client that reads the content of a replaced object can end. Only
	// Run uses it.
	unnamed map[foci.UploadID]bool
}

// AgeOf is the age that a setting selects.
func AgeOf(setting time.Duration) time.Duration { return cmp.Or(setting, DefaultAge) }

// New makes the collector of a node. Nothing runs before Run.
func New(cfg Config) *Collector {
	cfg.Age = AgeOf(cfg.Age)
	return &Collector{cfg: cfg}
}

// Freed is how many chunks were freed since the node's start.
func (c *Collector) Freed() uint64 { return c.freed.Load() }

// Destroyed is how many tombstones were destroyed since then.
func (c *Collector) Destroyed() uint64 { return c.destroyed.Load() }

// Run looks for what can be freed until ctx ends.
func (c *Collector) Run(ctx context.Context) {
	if c.cfg.Age < 0 {
		return
	}
	every := time.NewTicker(max(c.cfg.Age/looks, time.Millisecond))
	defer every.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-every.C:
		}
		c.round(ctx)
	}
}

// round looks at all chunks and tombstones of the node's backends.
func (c *Collector) round(ctx context.Context) {
	before := c.unnamed
	c.unnamed = map[foci.UploadID]bool{}
	if restoring, err := c.cfg.Restoring(ctx, patience); err != nil || restoring {
		c.cfg.Log.Debug("nothing is freed now", "restoring", restoring, "err", err)
		return
	}
	now, day := c.cfg.Now(), c.cfg.Age/margin
	c.cfg.Own(func(lb *layout.Backend, b *store.Backend) {
		after, last := ring.Arc{Last: math.MaxUint64}.IDs()
		for after != last && ctx.Err() == nil {
			heads, next, err := b.Old(after, last, now-int64(c.cfg.Age+day), now-int64(day))
			if err != nil {
				c.cfg.Log.Debug("what is stored cannot be read", "backend", lb.ID.Short(), "err", err)
				return
			}
			for some := range slices.Chunk(uploadsOf(c.cfg.Layout(), lb.Group, heads), wire.MaxUploads) {
				c.collect(ctx, some, before)
			}
			c.destroy(ctx, lb.Group, heads)
			c.freeStrays(ctx, lb, b, heads)
			after = next
		}
	})
}

// upload is an upload, and those of its chunks that are looked at.
type upload struct {
	wire.Upload
	name   foci.Name
	chunks []record.Record
}

func (u *upload) object() foci.ID { return u.Object }
func (u *upload) bucket() string  { return u.name.Bucket }

// uploadsOf groups chunks by upload. The first group of a bucket frees them for all.
func uploadsOf(l *layout.Snapshot, own foci.Group, chunks []record.Record) (all []*upload) {
	at := map[foci.UploadID]int{}
	for i := range chunks {
		r := &chunks[i]
		var m record.ChunkMeta
		if r.Op != record.OpChunk || l == nil || !leads(l, own, r.Name.Bucket) || codec.Unmarshal(r.Meta, &m) != nil {
			continue
		}
		k, known := at[m.Upload]
		if !known {
			k, at[m.Upload] = len(all), len(all)
			all = append(all, &upload{Upload: wire.Upload{Object: foci.ObjectID(r.Name), Upload: m.Upload, Version: r.Version}, name: r.Name})
		}
		all[k].chunks = append(all[k].chunks, *r)
	}
	return all
}

// collect frees the chunks of those uploads that no group names, now and the last time.
func (c *Collector) collect(ctx context.Context, all []*upload, before map[foci.UploadID]bool) {
	all = c.ask(ctx, all, false)
	for i := range all {
		if len(c.unnamed) < maxRemember {
			c.unnamed[all[i].Upload.Upload] = true
		}
	}
	all = slices.DeleteFunc(all, func(u *upload) bool { return !before[u.Upload.Upload] })
	for _, u := range c.ask(ctx, all, true) {
		for i := range u.chunks {
			if err := c.free(ctx, &u.chunks[i]); err != nil {
				c.cfg.Log.Debug("a chunk is not freed yet", "object", u.name, "err", err)
				break
			}
		}
	}
}

// free writes an empty record above a chunk, as a client does that gives an upload up;
// compaction then destroys the chunk.
func (c *Collector) free(ctx context.Context, chunk *record.Record) error {
	empty := emptied(chunk)
	err := c.cfg.Store(ctx, &empty, patience)
	if err == nil {
		c.freed.Add(1)
	}
	return err
}

// ask returns those uploads that no owner of their objects names.
func (c *Collector) ask(ctx context.Context, all []*upload, refuse bool) []*upload {
	return agreed(ctx, c, c.cfg.Layout(), all, func(t wire.Target, about []*upload) codec.Message {
		q := &wire.Uploads{Target: t, Refuse: refuse}
		for _, u := range about {
			q.Uploads = append(q.Uploads, u.Upload)
		}
		return q
	})
}

// commits counts the heads that name old uploads and are being stored.
type commits struct {
	mu      sync.Mutex
	running int
	begun   uint64
}

func (c *commits) begin() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running++
	c.begun++
}

func (c *commits) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.running--
}

// quiet returns how many have begun, and whether all of them have ended.
func (c *commits) quiet() (begun uint64, is bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.begun, c.running == 0
}
