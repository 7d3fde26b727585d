package store

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// compactConfig holds the compactor's settings and the parts of the backend that the compactor uses.
type compactConfig struct {
	FS             vfs.FS
	Dir            string
	ID             foci.BackendID
	SegmentBytes   int64
	CompactGarbage int  // CompactGarbage is the percentage of garbage from which a segment is compacted.
	NoCompaction   bool // NoCompaction makes the compactor run only on request.
	Now            func() int64
	Allows         func(feature.Level) bool
	Log            *slog.Logger

	Reader    *reader
	Health    *health
	Disk      *diskSpace
	Queue     *queue
	Hints     *HintStore
	History   *historyPolicy
	Destroyed *destroyedList
	Limiter   *compactionPace
	Load      *foregroundLoad
	Closing   <-chan struct{} // Closing stops the compactor when it is closed.
}

// Compaction controls a backend's compactor and reports its statistics. It is safe for concurrent use, and is usable
// before the compactor has started.
type Compaction struct {
	opts compactConfig

	running atomic.Pointer[compactor] // nil until the backend accepts writes
	// thorough makes the next requested compaction use thoroughGarbage; see [Compaction.BeThorough].
	thorough atomic.Bool
}

// newCompaction returns the controls of a compactor that has not started.
func newCompaction(c compactConfig) *Compaction { return &Compaction{opts: c} }

// CompactionStats reports the current compaction activity and the totals since the backend was
// opened.
type CompactionStats struct {
	Log     uint64 // bytes of all segments
	Live    uint64 // the part of Log that is current object content
	Asked   bool   // a compaction requested by Request has not finished
	Ended   int64  // when the last requested compaction finished, in Unix nanoseconds; 0: never
	Running uint64 // the segment being compacted; 0: none
	Paused  string // why compaction is throttled; empty at full speed
	Copied  uint64 // bytes rewritten
	Dropped uint64 // history records dropped
	Freed   uint64 // bytes of segments that were removed
	Removed uint64 // segments removed
	Left    int    // segments that cannot be compacted because of read errors
	Why     string // the latest such error
	Full    bool   // the disk had no room for a large record when the last requested compaction ended
}

// Start starts the compactor's goroutine. Call it once, when the committer is running.
func (cp *Compaction) Start(m *segment.Manifest) {
	o := &cp.opts
	k := &compactor{
		opts: o, log: o.Log, reader: o.Reader, health: o.Health, disk: o.Disk, queue: o.Queue,
		hints: o.Hints, history: o.History, destroyed: o.Destroyed, closing: o.Closing, thorough: &cp.thorough,
		manifest: m, began: time.Now(), limiter: o.Limiter,
		chooser:     compaction.Chooser{Least: o.CompactGarbage, Recheck: recheckHistory},
		runRequests: make(chan chan<- error), wakeup: make(chan struct{}, 1), asyncRequests: make(chan struct{}, 1), ended: make(chan struct{}),
	}
	k.originals.opts, k.originals.log, k.originals.manifest = o, o.Log, m
	k.originals.read()
	k.inFlight.changed.L = &k.inFlight.mu
	cp.running.Store(k)
	k.wakeup <- struct{}{} // check at startup, so that a node that restarts often still compacts
	go k.work()
}

// HasStarted reports whether [Compaction.Start] has been called.
func (cp *Compaction) HasStarted() bool { return cp.running.Load() != nil }

// Manifest returns the manifest that was passed to [Compaction.Start]. The compactor must have started.
func (cp *Compaction) Manifest() *segment.Manifest { return cp.running.Load().manifest }

// Originals returns the segments that may hold the originals of copies. The compactor must have started.
func (cp *Compaction) Originals() *originals { return &cp.running.Load().originals }

// Run compacts every segment with enough garbage, and returns when none remains. It also
// retries segments that were skipped earlier.
//
// Kinds of errors: ReadOnly, NotReady, Closed.
func (cp *Compaction) Run() error {
	if err := cp.opts.Reader.enterUse(); err != nil {
		return err
	}
	k := cp.running.Load()
	cp.opts.Reader.leaveUse()
	if k == nil {
		return cp.opts.Health.writeRefusal()
	}
	ended := make(chan error, 1)
	select {
	case k.runRequests <- ended:
	case <-k.ended:
		return errClosed()
	}
	return <-ended
}

// Request starts the same work as Run but does not wait for it.
//
// Kinds of errors: ReadOnly, NotReady, Closed.
func (cp *Compaction) Request() error {
	if err := cp.opts.Health.writeRefusal(); err != nil {
		return err
	}
	k := cp.running.Load()
	if k == nil {
		return foci.Errorf(foci.NotReady, "backend %s is starting", cp.opts.ID.Short())
	}
	k.updateStats(func(c *CompactionStats) {
		c.Asked = true
		select {
		case k.asyncRequests <- struct{}{}:
		default:
		}
	})
	return nil
}

// thoroughGarbage is the garbage threshold of a thorough compaction, in percent.
const thoroughGarbage = 5

// BeThorough makes the next [Compaction.Request] also rewrite segments that have little garbage.
func (cp *Compaction) BeThorough() { cp.thorough.Store(true) }

// wake notifies the compactor that the disk is full or a segment was sealed.
func (cp *Compaction) wake() {
	if k := cp.running.Load(); k != nil {
		k.wake()
	}
}

// awaitExit waits for the compactor to exit. The channel [compactConfig.Closing] must already be closed.
func (cp *Compaction) awaitExit() {
	if k := cp.running.Load(); k != nil {
		<-k.ended
	}
}

// Stats returns a snapshot of the compaction statistics.
func (cp *Compaction) Stats() (s CompactionStats) {
	k := cp.running.Load()
	if k == nil {
		return s
	}
	k.mu.Lock()
	s = k.stats
	k.mu.Unlock()
	_, s.Log, s.Live = k.segments()
	return s
}

// IsTight reports whether the disk is nearly full.
func (cp *Compaction) IsTight() bool {
	k := cp.running.Load()
	return k != nil && k.space().Tight
}
