package store

import (
	"errors"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/sums"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Stats describes the contents and state of a backend. The node fills in ID, Group, Dir and Hung.
type Stats = report.BackendReport

// Backend is an open backend directory. It is safe for concurrent use.
type Backend struct {
	opts   Options
	id     foci.BackendID
	format int // format of the directory when it was opened
	log    *slog.Logger
	lock   io.Closer
	queue  *queue
	ended  chan struct{} // closed when no more batches will be committed

	// The parts, which own their state and locks. See the package comment.
	reader
	health     health
	history    historyPolicy
	seals      sealer
	watermarks WatermarkStore
	garbage    Garbage
	promises   PromiseStore
	hints      HintStore
	dir        Directory
	ranges     Ranges
	compaction Compaction
	integrity  Integrity
	forms      Forms
	compliance complianceDates

	sums    *sums.Sets
	syncs   latency.Histogram
	closing chan struct{} // closed by Close
	close   sync.Once

	raisingFloor atomic.Bool // raisingFloor is set while [Backend.storeFloorSteps] runs
}

// maxOpenSegments is how many segments are kept open for reading.
const maxOpenSegments = 512

// Open opens the backend's directory, creating it if needed, and replays the records that the index
// lacks. A backend with a damaged log still opens, but it fails all requests with NotReady and
// reports the reason in its Stats.
//
// It fails with Denied for a directory of another cluster or backend, with
// Busy when another process has it open, and with ReadOnly when it cannot be
// written to.
func Open(o Options) (*Backend, error) {
	if err := o.fill(); err != nil {
		return nil, err
	}
	l, err := lock(&o)
	if err != nil {
		return nil, err
	}
	b := &Backend{opts: o, lock: l, queue: newQueue(&o), ended: make(chan struct{}), closing: make(chan struct{})}
	b.SetRates(o.ScrubRate, o.CompactRate)
	b.hints.init(o.MaxHints)
	if err := b.open(); err != nil {
		_ = l.Close()
		return nil, err
	}
	return b, nil
}

func (b *Backend) open() error {
	who, err := identify(&b.opts)
	if err != nil {
		return err
	}
	b.id, b.format = who.Backend, who.Format
	b.dir.identity.Store(&who)
	b.log = b.opts.Logger.With("backend", b.id.Short())
	b.files = segment.NewFiles(b.opts.FS, b.opts.segmentsDir(), maxOpenSegments)
	b.connectParts()
	b.visible.watermarks.Store(new(index.Watermarks))
	b.ranges.forgotten.Store(new(index.Forgotten))
	l, err := b.ranges.readForgotten()
	if err != nil {
		return err
	}
	b.ranges.forgottenFile.Store(l)
	if err := b.promises.load(); err != nil {
		return err
	}
	b.sums = sums.NewSets(sums.Config{
		FS: b.opts.FS, Dir: b.opts.Dir, Backend: b.id, Key: digest.KeyOf(b.opts.Cluster), Log: b.log,
		Scan: b.scanStates, Objects: func() uint64 { return b.visible.totals.load().Objects },
	})
	a := b.startOpenAttempt()
	select {
	case r := <-a.done:
		err := b.finishOpen(r)
		if err != nil {
			a.files.CutAll()
		}
		return err
	case <-a.files.Full():
		return b.openFull(a)
	}
}

// finishOpen continues [Open] with the result of the attempt to open the index.
func (b *Backend) finishOpen(r openResult) error {
	switch {
	case r.err == nil:
		b.install(r.replayer, r.committer.manifest.Len())
		b.start(r)
	case r.index != nil && foci.KindOf(r.err) == foci.Corrupt:
		if r.replayer != nil {
			b.install(r.replayer, r.replayer.segments)
		}
		b.markLogDamaged(r.index, r.err)
	case r.index != nil:
		r.index.Close()
		return foci.Errorf(foci.ReadOnly, "open backend %s: %w", b.opts.Dir, r.err)
	default:
		return r.err
	}
	return nil
}

// markLogDamaged makes the backend fail all requests with NotReady.
func (b *Backend) markLogDamaged(x *index.Index, err error) {
	b.index = x
	b.notReady = &foci.Error{
		Kind: foci.NotReady, Op: "open backend", Where: b.opts.Dir, Msg: "the log is damaged", Err: err,
		Fix: "restore the missing files if you have a copy; otherwise run foci backend refill " + b.id.Short(),
	}
	b.log.Error("the backend rejects all requests because its log is damaged", "err", b.notReady)
	close(b.ended)
}

func (b *Backend) start(r openResult) {
	b.sums.Start(r.replayer.meta.Cursor, r.replayer.cursorIfUnchanged(), b.opts.Buckets().Sets())
	c := r.committer
	c.plan.key = digest.KeyOf(b.opts.Cluster)
	c.adopted = sealOf(c.epoch)
	b.startScrub(c.manifest)
	for range pipelineDepth {
		c.free = append(c.free, new(commitBatch))
	}
	for range pipelineDepth {
		go c.work()
	}
	go c.watch()
	b.startCompaction(c.manifest)
}

// ID returns the backend's ID, which is stored in its directory.
func (b *Backend) ID() foci.BackendID { return b.id }

// Stats returns a snapshot of the backend's statistics.
func (b *Backend) Stats() Stats {
	t := b.visible.totals.load()
	s := Stats{
		Records: t.Records, Objects: t.Objects, Bytes: t.Bytes,
		Segments: int(b.visible.segmentCount.Load()), Queued: b.queue.len(), Damaged: b.integrity.bad.Count(), Syncs: b.syncs.Counts(),
	}
	s.Hints, s.Unhinted = b.hints.stats()
	s.Free, _ = vfs.Free(b.opts.FS, b.opts.Dir)
	s.LiveSum, s.AllSum = b.sums.Roots()
	b.integrity.addStats(&s)
	b.compaction.addStats(&s)
	b.addUsageStats(&s)
	s.KeepsHistory = b.dir.KeepsHistory()
	if b.notReady != nil {
		s.NotReady = b.notReady.Error()
	}
	if err := b.health.writeRefusal(); err != nil {
		s.ReadOnly = err.Error()
	} else if e := b.health.full.Load(); e != nil {
		s.ReadOnly = e.Error()
	}
	return s
}

// Close waits for the accepted records and closes the backend. It may be called more than once. It
// does not wait for disk space, because the next Open replays any records that the index lacks.
func (b *Backend) Close() error {
	b.queue.close()
	b.close.Do(func() { close(b.closing) })
	b.awaitEnd()
	b.compaction.awaitExit()
	b.sums.Stop()
	if s := b.integrity.scrub.Load(); s != nil {
		s.Stop()
	}
	b.life.Lock()
	defer b.life.Unlock()
	if b.closed {
		return nil
	}
	b.closed = true
	if err := b.sums.Save(); err != nil {
		b.log.Warn("cannot save the digest sums; the next start rebuilds them from the index", "err", err)
	}
	b.index.Close()
	return errors.Join(b.files.Close(), b.lock.Close())
}

// awaitEnd waits until the committer has stopped. It abandons the index if a full disk blocks the
// index.
func (b *Backend) awaitEnd() {
	for {
		b.life.RLock()
		x := b.index
		b.life.RUnlock()
		select {
		case <-b.ended:
			return
		case <-x.Full():
			x.Abandon()
			<-b.ended
			return
		case <-time.After(indexRecheckInterval): // promote may have replaced the index
		}
	}
}

// indexRecheckInterval is how often Close checks whether the index has been replaced.
const indexRecheckInterval = time.Second
