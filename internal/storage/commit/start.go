package commit

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/health"
	"github.com/foci-store/foci/internal/storage/history"
	"github.com/foci-store/foci/internal/storage/promises"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/recovery"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/space"
	"github.com/foci-store/foci/internal/storage/sums"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Buckets provides the per-bucket settings of a layout.
type Buckets interface {
	// AsOf returns the epoch of the layout that the settings come from.
	AsOf() foci.Epoch
	// VersioningOf returns the versioning state of a bucket.
	VersioningOf(bucket string) record.Versioning
}

// Config holds the committer's settings and the parts of the backend that the committer uses.
type Config struct {
	FS              vfs.FS
	Dir             string
	Key             digest.Key
	SegmentBytes    int64
	MaxBatchRecords int
	MaxBatchBytes   int64
	Now             func() int64
	Buckets         func() Buckets

	Queue     *Queue
	Sealer    *Sealer
	Reader    *reader.Reader
	Health    *health.Monitor
	Disk      *space.Disk
	Directory *datadir.Dir
	Promises  *promises.Store
	Manifests *history.ManifestTracker
	Sums      *sums.Sets
	Syncs     *latency.Histogram // Syncs receives the fsync latency of each batch.

	// Changed, if not nil, is called when a new transaction becomes visible. It must not block.
	Changed func(foci.ID, foci.Version)
	// Stored is called when a new transaction or a new form of a transaction becomes visible. It must not block.
	Stored func(*record.Record)
	// Written is called with each batch after its fsync. It must not block or retain the batch.
	Written func(*segment.Batch)
	// WakeCompactor is called when the disk is full or a segment has been sealed. It must not block.
	WakeCompactor func()
	// Ended is closed by the committer when no more batches will be committed.
	Ended chan struct{}
}

// Start starts the workers and the watcher, which continue the recovered log. These goroutines take over the plan and
// the files of r, and exit when the queue is closed and empty.
func Start(config Config, r *recovery.State) {
	c := newCommitter(&config)
	c.plan, c.nextNumber = r.Plan, 1
	c.manifest, c.end, c.writer = r.Log.Manifest, r.Log.End, r.Log.Writer
	c.prev, c.sealed, c.needsNoop = r.Log.Newest, r.Log.Sealed, r.Log.Writer != nil
	c.watermarks, c.epoch, c.adopted = r.Meta.Watermarks, r.Meta.Epoch, sealOf(r.Meta.Epoch)
	for range PipelineDepth {
		c.free = append(c.free, new(commitBatch))
	}
	for range PipelineDepth {
		go c.work()
	}
	go c.watch()
}

// newCommitter returns a committer that is connected to the other parts but has no log to write yet.
func newCommitter(o *Config) *committer {
	return &committer{
		opts: o, queue: o.Queue, reader: o.Reader, health: o.Health, disk: o.Disk, dir: o.Directory,
		promises: o.Promises, seals: o.Sealer, ended: o.Ended, returned: make(chan *commitBatch, PipelineDepth),
		applier: &applier{
			opts: o, queue: o.Queue, health: o.Health, visible: o.Reader.Visible(), sums: o.Sums, dir: o.Directory, manifests: o.Manifests,
		},
	}
}
