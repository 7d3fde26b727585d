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
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/backendstats"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/sums"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Stats describes the contents and state of a backend.
type Stats = backendstats.Stats

// Backend is an open backend directory. It is safe for concurrent use.
type Backend struct {
	opts   Options
	id     foci.BackendID
	format int // format of the directory when it was opened
	log    *slog.Logger
	lock   io.Closer
	index  *index.Index
	files  *segment.Files
	queue  *queue
	ended  chan struct{} // closed when no more batches will be committed

	// The parts, which own their state and locks. See the package comment.
	promises   PromiseStore
	hints      HintStore
	dir        Directory
	ranges     Ranges
	compaction Compaction
	integrity  Integrity

	life    sync.RWMutex // held for reading while index and files are used
	closed  bool
	closing chan struct{} // closed by Close
	close   sync.Once

	watermarks atomic.Pointer[index.Watermarks]
	epoch      atomic.Uint64
	segments   atomic.Uint64
	syncs      latency.Histogram

	sightings    sightings
	visibleBatch atomic.Uint64 // number of the newest batch in the index
	totals       sharedTotals
	live         sharedLive
	sums         *sums.Sets
	dropped      atomic.Pointer[[]segment.Horizon] // horizons of the history that compaction may have dropped
	unlogged     atomic.Pointer[seal]              // the newest seal that could not be written to the log; nil: none

	visibleSegment atomic.Uint64 // all records in segments with lower numbers are in the index
	visibleBytes   atomic.Uint64 // indexed bytes of visibleSegment

	notReady error                      // the log is damaged; set once, by Open
	stopped  atomic.Pointer[foci.Error] // why the backend is read-only until it is reopened
	full     atomic.Pointer[foci.Error] // why the last batch could not be written
	inMemory atomic.Pointer[foci.Error] // why writes are rejected after a start on a full disk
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
	b.files = segment.NewFiles(b.opts.FS, b.segmentsDir(), maxOpenSegments)
	b.connectParts()
	b.watermarks.Store(new(index.Watermarks))
	b.ranges.forgotten.Store(new(index.Forgotten))
	l, err := b.ranges.readLeft()
	if err != nil {
		return err
	}
	b.ranges.left.Store(l)
	if err := b.promises.load(); err != nil {
		return err
	}
	b.sums = sums.NewSets(sums.Config{
		FS: b.opts.FS, Dir: b.opts.Dir, Backend: b.id, Key: digest.KeyOf(b.opts.Cluster), Log: b.log,
		Scan: b.states, Objects: func() uint64 { return b.totals.load().Objects },
	})
	a := b.attempt()
	select {
	case r := <-a.done:
		err := b.opened(r)
		if err != nil {
			a.files.CutAll()
		}
		return err
	case <-a.files.Full():
		return b.openFull(a)
	}
}

// opened continues [Open] with the result of the attempt to open the index.
func (b *Backend) opened(r recovered) error {
	switch {
	case r.err == nil:
		b.install(r.replayer, r.committer.manifest.Len())
		b.start(r)
	case r.index != nil && foci.KindOf(r.err) == foci.Corrupt:
		if r.replayer != nil {
			b.install(r.replayer, r.replayer.segments)
		}
		b.damaged(r.index, r.err)
	case r.index != nil:
		r.index.Close()
		return foci.Errorf(foci.ReadOnly, "open backend %s: %w", b.opts.Dir, r.err)
	default:
		return r.err
	}
	return nil
}

// damaged makes the backend fail all requests with NotReady.
func (b *Backend) damaged(x *index.Index, err error) {
	b.index = x
	b.notReady = &foci.Error{
		Kind: foci.NotReady, Op: "open backend", Where: b.opts.Dir, Msg: "the log is damaged", Err: err,
		Fix: "restore the missing files if you have a copy; a replaced disk is a new backend and needs a new layout",
	}
	b.log.Error("backend does not answer", "err", b.notReady)
	close(b.ended)
}

func (b *Backend) start(r recovered) {
	b.sums.Start(r.replayer.meta.Cursor, r.replayer.unchanged(), b.opts.Buckets().Sets())
	c := r.committer
	c.plan.key = digest.KeyOf(b.opts.Cluster)
	c.adopted = sealOf(c.epoch)
	b.startScrub(c.manifest)
	c.back = make(chan *commitBatch, movingBatches)
	for range movingBatches {
		c.free = append(c.free, new(commitBatch))
	}
	for range movingBatches {
		go c.work()
	}
	go c.watch()
	b.startCompaction(c.manifest)
}

func (b *Backend) segmentsDir() string { return b.opts.FS.PathJoin(b.opts.Dir, segmentsDir) }

// ID returns the backend's ID, which is stored in its directory.
func (b *Backend) ID() foci.BackendID { return b.id }

// enterUse keeps the index and the segment files open until leaveUse is called.
func (b *Backend) enterUse() error {
	b.life.RLock()
	switch {
	case b.closed:
		b.life.RUnlock()
		return errClosed()
	case b.notReady != nil:
		b.life.RUnlock()
		return b.notReady
	}
	return nil
}

func (b *Backend) leaveUse() { b.life.RUnlock() }

// Watermark returns the watermark of the id's range.
func (b *Backend) Watermark(id foci.ID) record.Watermark { return b.watermarks.Load().Of(id.Prefix()) }

// NewestWatermark returns the newest watermark of the ids in tokenRanges.
func (b *Backend) NewestWatermark(tokenRanges []ring.TokenRange) foci.Version {
	return b.watermarks.Load().Newest(tokenRanges)
}

// RaiseWatermarks raises the watermark to v in those parts of the token ranges that have a lower
// watermark. It also raises the gaps between those parts: a backend has many ranges, and raising
// each separately would cost an fsync and a watermark range.
func (b *Backend) RaiseWatermarks(tokenRanges []ring.TokenRange, v foci.Version) error {
	below := b.watermarks.Load().Below(tokenRanges, v)
	if len(below) == 0 {
		return nil
	}
	from, to := below[0].First, below[0].Last
	for _, a := range below {
		from, to = min(from, a.First), max(to, a.Last)
	}
	return b.RaiseWatermark(from, to, v)
}

// RaiseWatermark raises the watermark of the id prefixes from..to, inclusive. Call it before
// destroying records in that range with versions up to v. It returns when the change is durable.
// Every call changes the watermark; see [record.Watermark.Raise].
func (b *Backend) RaiseWatermark(from, to uint64, v foci.Version) error {
	if from > to || v.Time < 0 || v.Time >= foci.MaxTime {
		return foci.Errorf(foci.Invalid, "invalid watermark %v for prefixes %x to %x", v, from, to)
	}
	return b.control(item{rec: watermarkRecord(from, to, v)})
}

// Epoch is the highest layout epoch that the backend has adopted.
func (b *Backend) Epoch() foci.Epoch { return foci.Epoch(b.epoch.Load()) }

// control queues a control record and waits until it is durable. A seal is queued even while the
// index waits for space: the seal must take effect after the writes that were queued earlier.
func (b *Backend) control(it item) error {
	check := b.refusal
	if it.seal != nil {
		check = b.committerError
	}
	if err := check(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	it.done = func(_ bool, err error) { ended <- err }
	if err := b.queue.put(it); err != nil {
		return err
	}
	return <-ended
}

// Stats returns a snapshot of the backend's statistics.
func (b *Backend) Stats() Stats {
	t := b.totals.load()
	s := Stats{
		Records: t.Records, Objects: t.Objects, Bytes: t.Bytes,
		Segments: int(b.segments.Load()), Queued: b.queue.len(), Damaged: b.integrity.bad.Count(), Syncs: b.syncs.Counts(),
	}
	s.Hints, s.Unhinted = b.hints.stats()
	s.Free, _ = vfs.Free(b.opts.FS, b.opts.Dir)
	s.LiveSum, s.AllSum = b.sums.Roots()
	b.integrity.addStats(&s)
	b.compaction.addStats(&s)
	s.KeepsHistory = b.dir.KeepsHistory()
	if b.notReady != nil {
		s.NotReady = b.notReady.Error()
	}
	if err := b.refusal(); err != nil {
		s.ReadOnly = err.Error()
	} else if e := b.full.Load(); e != nil {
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
		b.log.Warn("digest sums are not saved: the next start rebuilds them from the index", "err", err)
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
		case <-time.After(awaitEndLook): // promote may have replaced the index
		}
	}
}

// awaitEndLook is how often Close checks whether the index has been replaced.
const awaitEndLook = time.Second
