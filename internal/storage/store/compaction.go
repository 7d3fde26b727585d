package store

import (
	"errors"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Compaction controls a backend's compactor and reports its statistics. It is usable before the
// compactor has started.
type Compaction struct {
	id      foci.BackendID
	reader  *reader
	health  *health
	running atomic.Pointer[compactor] // nil until the backend accepts writes
	rate    atomic.Int64              // Options.CompactRate, unless SetRates has changed it
	// thorough makes the next requested compaction use thoroughGarbage; see [Compaction.BeThorough].
	thorough atomic.Bool
}

// compactor reclaims disk space one segment at a time. Its goroutine starts when the backend
// begins to accept writes. For each segment it:
//
//  1. Classifies every record as dead, to be copied, or to be dropped.
//  2. Copies the needed records to the end of the log, through the normal commit queue.
//  3. Marks the segment as being removed in the manifest.
//  4. Deletes the index rows of the dropped records.
//  5. Flushes the index, deletes the file and updates the manifest.
//
// Nothing is lost before step 3, and a replay skips the segment after step 3. Compaction can
// therefore be interrupted at any point. If the disk has no room for step 2, [sweep.shrinkToFit]
// shortens the segment first.
type compactor struct {
	opts    *Options
	log     *slog.Logger
	reader  *reader
	health  *health
	queue   *queue
	hints   *HintStore
	history *historyPolicy
	closing <-chan struct{}

	watermarks *WatermarkStore
	destroyed  *destroyedList
	search     destroyedSearch

	thorough *atomic.Bool // Compaction.thorough
	// lastEligible, if not zero, is the newest segment that the running compaction may rewrite.
	lastEligible uint64
	// newestAtStart is the newest sealed segment at the start of the running round.
	newestAtStart uint64

	manifest   *segment.Manifest
	chooser    compaction.Chooser
	backlog    compaction.Backlog
	originals  originals
	inFlight   inFlightCopies
	limiter    compactionPace
	began      time.Time
	reads      uint64    // foreground read count at the last check
	idleAt     time.Time // when the backend counts as idle if no more requests arrive
	lastLogged string    // the interruption that was logged last; empty if none

	runRequests   chan chan<- error // receives requests for a full compaction, each with a channel for the result
	wakeup        chan struct{}     // signals that the disk has become full or a segment was sealed
	asyncRequests chan struct{}     // like runRequests, but the caller does not wait for the end
	ended         chan struct{}

	mu    sync.Mutex // guards stats
	stats CompactionStats
}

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

// Tuning values that are not configurable.
const (
	compactEvery   = 5 * time.Second
	recheckHistory = time.Minute // delay before a skipped segment is checked again, unless its garbage grows
	indexSlack     = 8 * mib     // space left for the index on a full disk
)

func (b *Backend) startCompaction(m *segment.Manifest) {
	k := &compactor{
		opts: &b.opts, log: b.log, reader: &b.reader, health: &b.health, queue: b.queue,
		hints: &b.hints, history: &b.history, closing: b.closing, thorough: &b.compaction.thorough,
		watermarks: &b.watermarks, destroyed: b.garbage.destroyed,
		manifest: m, began: time.Now(), limiter: compactionPace{rate: &b.compaction.rate},
		chooser:     compaction.Chooser{Least: b.opts.CompactGarbage, Recheck: recheckHistory},
		runRequests: make(chan chan<- error), wakeup: make(chan struct{}, 1), asyncRequests: make(chan struct{}, 1), ended: make(chan struct{}),
	}
	k.originals.opts, k.originals.log, k.originals.manifest = &b.opts, b.log, m
	k.originals.read()
	k.inFlight.changed.L = &k.inFlight.mu
	b.compaction.running.Store(k)
	k.wakeup <- struct{}{} // check at startup, so that a node that restarts often still compacts
	go k.work()
}

// Run compacts every segment with enough garbage, and returns when none remains. It also
// retries segments that were skipped earlier.
//
// Kinds of errors: ReadOnly, NotReady, Closed.
func (cp *Compaction) Run() error {
	if err := cp.reader.enterUse(); err != nil {
		return err
	}
	k := cp.running.Load()
	cp.reader.leaveUse()
	if k == nil {
		return cp.health.writeRefusal()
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
	if err := cp.health.writeRefusal(); err != nil {
		return err
	}
	k := cp.running.Load()
	if k == nil {
		return foci.Errorf(foci.NotReady, "backend %s is starting", cp.id.Short())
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

func (k *compactor) wake() {
	select {
	case k.wakeup <- struct{}{}:
	default:
	}
}

func (k *compactor) work() {
	defer close(k.ended)
	every := time.NewTicker(compactEvery)
	defer every.Stop()
	var retentions retentionWatch
	for {
		var result chan<- error
		requested := false
		select {
		case <-k.closing:
			return
		case result = <-k.runRequests:
			k.chooser.Reconsider()
		case <-k.asyncRequests:
			requested = true
			k.chooser.Reconsider()
		case <-k.wakeup:
		case <-every.C:
		}
		if retentions.changed(k.opts.Buckets()) {
			k.chooser.Reconsider()
		}
		if requested && k.thorough.Swap(false) {
			// The pass leaves out later segments. With so low a threshold, it would not end under load.
			k.chooser.Least, k.lastEligible = min(k.opts.CompactGarbage, thoroughGarbage), max(k.reader.visible.segment.Load(), 1)
		}
		if err := k.sealIfFreed(result != nil || requested); err != nil {
			k.log.Debug("cannot seal the open segment", "err", err)
		}
		var err error
		if result != nil || requested || !k.opts.NoCompaction {
			err = k.compactAll()
		}
		if k.lastEligible != 0 {
			k.chooser.Least, k.lastEligible = k.opts.CompactGarbage, 0
		}
		if requested {
			full := !k.health.hasRoomFor(maxRecordBytes)
			k.updateStats(func(c *CompactionStats) {
				c.Full = full
				c.Asked = len(k.asyncRequests) > 0 // another request may have arrived meanwhile
				if err == nil {
					c.Ended = k.opts.Now()
				}
			})
		}
		if result != nil {
			result <- err
		}
		k.searchDestroyed()
	}
}

// compactAll compacts segments until no segment has enough garbage.
func (k *compactor) compactAll() error {
	if err := k.stopped(); err != nil {
		return err
	}
	if err := k.resume(); err != nil {
		return err
	}
	defer k.health.noteRoom()
	if err := k.sealIfFull(); err != nil { // other segments may still be removable
		k.log.Debug("cannot seal the open segment of a full disk", "err", err)
	}
	k.newestAtStart = max(k.reader.visible.segment.Load(), 1) - 1
	for {
		s, ok, err := k.choose()
		if err != nil || !ok {
			return err
		}
		if err := k.attempt(s.Number, func() error { return k.compact(s) }); err != nil {
			return err
		}
	}
}

// attempt calls the work function, which processes the given segment. It returns shutdown and
// temporary errors. After any other error, such as a read error, it marks the segment as skipped
// and returns nil.
func (k *compactor) attempt(number uint64, work func() error) error {
	k.updateStats(func(c *CompactionStats) { c.Running = number })
	k.limiter.resume()
	err := work()
	k.updateStats(func(c *CompactionStats) { c.Running, c.Paused = 0, "" })
	switch kind := foci.KindOf(err); {
	case err == nil:
		k.lastLogged = ""
		return nil
	case kind == foci.Closed:
		return err
	case kind == foci.ReadOnly || kind == foci.Busy || kind == foci.NotReady:
		if why := err.Error(); why != k.lastLogged { // log once, or a full disk would flood the log and the event list
			k.lastLogged = why
			k.log.Warn("compaction is interrupted", "segment", number, "err", err)
		}
		return err
	}
	k.log.Error("cannot compact a segment; compaction skips the segment", "segment", number, "err", err)
	k.chooser.Exclude(number, err.Error())
	k.updateStats(func(c *CompactionStats) { c.Why = err.Error() })
	return nil
}

func (k *compactor) updateStats(change func(*CompactionStats)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	change(&k.stats)
}

// choose returns the segment that is compacted next.
func (k *compactor) choose() (_ compaction.Segment, ok bool, err error) {
	if err := k.stopped(); err != nil {
		return compaction.Segment{}, false, err
	}
	all, _, live := k.segments()
	k.updateStats(func(c *CompactionStats) { c.Left = len(k.chooser.Excluded()) })
	if k.lastEligible != 0 {
		all = slices.DeleteFunc(all, func(s compaction.Segment) bool { return s.Number > k.lastEligible })
	}
	space := k.space()
	s, pending, ok := k.chooser.Choose(time.Since(k.began), all, space)
	k.limiter.urgent = space.Tight
	k.limiter.backlogged = k.backlog.Urgent(pending, live, uint64(k.opts.SegmentBytes))
	return s, ok, nil
}

// segments returns the sealed segments whose records are all in the index, the total size of
// the log, and its live bytes.
func (k *compactor) segments() (sealed []compaction.Segment, total, alive uint64) {
	entries := k.manifest.Entries()
	live := k.reader.visible.live.clone()
	visible := k.reader.visible.segment.Load()
	for i := range entries {
		e := &entries[i]
		total += uint64(e.Sealed)
		alive += live[e.Number].Bytes
		if e.Sealed > 0 && e.State == segment.Live && e.Number < visible {
			sealed = append(sealed, compaction.Segment{Number: e.Number, Bytes: uint64(e.Sealed) - segment.HeaderSize, Live: live[e.Number].Bytes})
		}
	}
	return sealed, total + k.reader.visible.offset.Load(), alive
}

// space returns the disk space that compaction may use: all free space except indexSlack.
// Compaction may use the reserve, because it frees more than it writes.
func (k *compactor) space() compaction.Space {
	free, ok := vfs.Free(k.opts.FS, k.opts.Dir)
	if !ok {
		return compaction.Space{Free: math.MaxInt64}
	}
	return compaction.Space{
		Free:  free - min(free, indexSlack),
		Tight: free < uint64(max(k.opts.ReserveBytes, 0)+2*k.opts.SegmentBytes),
		Steps: free > stepSlack && k.opts.allows(feature.Recovery),
		// Scattered deletes can use up the reserve before any segment has much garbage.
		Critical: free < uint64(max(k.opts.ReserveBytes, 0)/2) || k.lastEligible != 0 && !k.health.hasRoom(),
	}
}

// stopped returns an error if compaction cannot run at the moment.
func (k *compactor) stopped() error {
	select {
	case <-k.closing:
		return errClosed()
	default:
	}
	if e := k.health.stopped.Load(); e != nil {
		return e
	}
	if why := k.reader.index.Trouble(); why != "" {
		return k.health.indexTrouble(why)
	}
	if k.reader.index.IsFull() {
		return k.health.noSpace(indexFullMessage)
	}
	return nil
}

// awaitExit waits for the compactor to exit. Backend.closing must already be closed.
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

// addStats fills in the compaction fields of s.
func (cp *Compaction) addStats(s *Stats) {
	c := cp.Stats()
	s.LogBytes, s.LiveBytes, s.Compacts, s.Paused = c.Log, c.Live, c.Running, c.Paused
	s.Copied, s.Freed, s.Dropped, s.Left = c.Copied, c.Freed, c.Dropped, c.Left
}

var errTooLittleGarbage = errors.New("too little of the segment can be reclaimed yet")
