package compactor

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/destroyed"
	"github.com/foci-store/foci/internal/storage/health"
	"github.com/foci-store/foci/internal/storage/hints"
	"github.com/foci-store/foci/internal/storage/history"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/space"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Config holds the compactor's settings and the parts of the backend that the compactor uses.
type Config struct {
	FS             vfs.FS
	Dir            string
	ID             foci.BackendID
	SegmentBytes   int64
	CompactGarbage int  // CompactGarbage is the percentage of a segment that must be garbage for compaction.
	NoCompaction   bool // NoCompaction makes the compactor run only on request.
	Now            func() int64
	Log            *slog.Logger

	Reader    *reader.Reader
	Health    *health.Monitor
	Disk      *space.Disk
	Queue     *commit.Queue
	Hints     *hints.Store
	History   *history.Policy
	Destroyed *destroyed.List
	Damage    *damage.List
	Damaged   func() // Damaged asks for the repair of the records in Damage. It must not block.
	Device    *pace.Device
	Rate      func() int64    // Rate returns the limit in bytes per second; see [pace.Device.NewTask].
	Closing   <-chan struct{} // Closing is closed to stop the compactor.

	// Turn is a semaphore of capacity 1, which a backend holds while it compacts a segment. The backends of a disk
	// share the semaphore, because two concurrent compactions would both rely on the same free space.
	Turn chan struct{}
}

// Controls starts and wakes a backend's compactor, requests compactions, and reports the statistics. It is safe for
// concurrent use, and is usable before the compactor has started.
type Controls struct {
	opts Config

	running atomic.Pointer[compactor] // nil until the backend accepts writes
	// thorough makes the next requested compaction use thoroughGarbage; see [Controls.BeThorough].
	thorough atomic.Bool
}

// New returns the controls of a compactor that has not started.
func New(c Config) *Controls { return &Controls{opts: c} }

// Stats reports the current compaction activity and the totals since the backend was
// opened.
type Stats struct {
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
func (cp *Controls) Start(m *segment.Manifest) {
	o := &cp.opts
	k := &compactor{
		opts: o, log: o.Log, reader: o.Reader, health: o.Health, disk: o.Disk, queue: o.Queue,
		hints: o.Hints, history: o.History, destroyed: o.Destroyed, closing: o.Closing, thorough: &cp.thorough,
		manifest: m, began: time.Now(), task: o.Device.NewTask(pace.Normal, o.Rate),
		chooser:     compaction.Chooser{Least: o.CompactGarbage, Recheck: recheckHistory},
		runRequests: make(chan chan<- error), wakeup: make(chan struct{}, 1), asyncRequests: make(chan struct{}, 1), ended: make(chan struct{}),
	}
	k.turns = k.task.Loop(o.Closing)
	k.originals.opts, k.originals.log, k.originals.manifest = o, o.Log, m
	k.originals.read()
	_, err := o.FS.Stat(k.reclaimPath())
	k.hasMoved.Store(err == nil)
	k.inFlight.changed.L = &k.inFlight.mu
	cp.running.Store(k)
	k.wakeup <- struct{}{} // check at startup, so that a node that restarts often still compacts
	go k.work()
}

// HasStarted reports whether [Controls.Start] has been called.
func (cp *Controls) HasStarted() bool { return cp.running.Load() != nil }

// Manifest returns the manifest that was passed to [Controls.Start]. The compactor must have started.
func (cp *Controls) Manifest() *segment.Manifest { return cp.running.Load().manifest }

// Originals returns the segments that may still hold records that were copied elsewhere in the log. The compactor must
// have started.
func (cp *Controls) Originals() *Originals { return &cp.running.Load().originals }

// Run compacts every segment with enough garbage, and returns when none remains. It also
// retries segments that were skipped earlier.
//
// Kinds of errors: ReadOnly, NotReady, Closed.
func (cp *Controls) Run() error {
	if err := cp.opts.Reader.Enter(); err != nil {
		return err
	}
	k := cp.running.Load()
	cp.opts.Reader.Leave()
	if k == nil {
		return cp.opts.Health.WriteRefusal()
	}
	ended := make(chan error, 1)
	select {
	case k.runRequests <- ended:
	case <-k.ended:
		return reader.Closed()
	}
	return <-ended
}

// Request starts the same work as Run but does not wait for it.
//
// Kinds of errors: ReadOnly, NotReady, Closed.
func (cp *Controls) Request() error {
	if err := cp.opts.Health.WriteRefusal(); err != nil {
		return err
	}
	k := cp.running.Load()
	if k == nil {
		return foci.Errorf(foci.NotReady, "backend %s is starting", cp.opts.ID.Short())
	}
	k.updateStats(func(c *Stats) {
		c.Asked = true
		wait.Signal(k.asyncRequests)
	})
	return nil
}

// thoroughGarbage is the garbage threshold of a thorough compaction, in percent.
const thoroughGarbage = 5

// BeThorough makes the next [Controls.Request] also rewrite segments that have little garbage.
func (cp *Controls) BeThorough() { cp.thorough.Store(true) }

// ReplaceDamaged makes the compactor rewrite a segment whose lost records have been repaired, regardless of the
// segment's amount of garbage. While the segment exists, every start and every scrub report the damage again, and
// an index rebuild would find the log damaged.
func (cp *Controls) ReplaceDamaged(number uint64) {
	k := cp.running.Load()
	if k == nil {
		return
	}
	k.mu.Lock()
	k.damaged = append(k.damaged, number)
	k.mu.Unlock()
	k.wake()
}

// Wake notifies the compactor that the disk is full or a segment was sealed.
func (cp *Controls) Wake() {
	if k := cp.running.Load(); k != nil {
		k.wake()
	}
}

// AwaitExit waits for the compactor to exit. The channel [Config.Closing] must already be closed.
func (cp *Controls) AwaitExit() {
	if k := cp.running.Load(); k != nil {
		<-k.ended
	}
}

// Stats returns a snapshot of the compaction statistics.
func (cp *Controls) Stats() (s Stats) {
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
func (cp *Controls) IsTight() bool {
	k := cp.running.Load()
	return k != nil && k.space().Tight
}
