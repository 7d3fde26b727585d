package compactor

import (
	"errors"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/destroyed"
	"github.com/foci-store/foci/internal/storage/health"
	"github.com/foci-store/foci/internal/storage/hints"
	"github.com/foci-store/foci/internal/storage/history"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/space"
)

// compactor reclaims disk space one segment at a time. Its goroutine starts when the backend
// begins to accept writes. For each segment it:
//
//  1. Classifies every record as dead, to be copied, or to be dropped.
//  2. Copies the needed records to the end of the log, through the normal commit queue.
//  3. Marks the segment as being removed in the manifest.
//  4. Deletes the index rows of the dropped records.
//  5. Flushes the index, deletes the file and updates the manifest.
//
// Before step 3, the segment still has all its records. After step 3, a replay skips the segment. Compaction can
// therefore be interrupted at any point. If the disk has no room for step 2, [sweep.shrinkToFit] shortens the segment
// first.
type compactor struct {
	opts    *Config
	log     *slog.Logger
	reader  *reader.Reader
	health  *health.Monitor
	disk    *space.Disk
	queue   *commit.Queue
	hints   *hints.Store
	history *history.Policy
	closing <-chan struct{}

	destroyed *destroyed.List
	search    destroyedSearch

	thorough *atomic.Bool // thorough points to the field of the same name in [Controls].
	// lastEligible, if not zero, is the newest segment that the running compaction may rewrite.
	lastEligible uint64
	// newestAtStart is the newest sealed segment at the start of the running round.
	newestAtStart uint64

	manifest   *segment.Manifest
	chooser    compaction.Chooser
	backlog    compaction.Backlog
	originals  Originals
	inFlight   inFlightCopies
	task       *pace.Task
	turns      *pace.Loop
	began      time.Time
	lastLogged string // the interruption that was logged last; empty if none

	hasMoved  atomic.Bool // hasMoved reports that [Controls.ReclaimMoved] has requested a pass.
	reclaimMu sync.Mutex  // reclaimMu is held while the file that records that request is created or removed.

	awaitsRepair []uint64 // awaitsRepair holds the excluded segments whose damaged records are being repaired.

	runRequests   chan chan<- error // receives requests for a full compaction, each with a channel for the result
	wakeup        chan struct{}     // signals that the disk has become full or a segment was sealed
	asyncRequests chan struct{}     // like runRequests, but the caller does not wait for the end
	ended         chan struct{}

	mu      sync.Mutex                    // guards the fields below
	damaged []uint64                      // damaged holds the segments from [Controls.ReplaceDamaged] until they are passed to the chooser.
	waiting map[uint64]compaction.Waiting // waiting holds the argument of [Controls.Tidy] until it is passed to the chooser.
	stats   Stats
	kept    compaction.Kept
}

// Tuning values that are not configurable.
const (
	compactEvery   = 5 * time.Second
	recheckHistory = time.Minute // delay before a skipped segment is checked again, unless its garbage grows
	IndexSlack     = 8 << 20     // space left for the index on a full disk
)

func (k *compactor) wake() {
	wait.Signal(k.wakeup)
}

func (k *compactor) work() {
	defer close(k.ended)
	every := time.NewTicker(compactEvery)
	defer every.Stop()
	var historyLimits history.HistoryLimitWatch
	for {
		k.turns.Release()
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
		if k.history.HistoryLimitsChanged(&historyLimits) {
			k.chooser.Reconsider()
		}
		if requested && k.thorough.Swap(false) {
			// Exclude later segments from the pass. The pass has such a low garbage threshold that it would otherwise
			// never end under load.
			k.chooser.Least, k.lastEligible = min(k.opts.CompactGarbage, thoroughGarbage), max(k.reader.Visible().Segment(), 1)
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
			full := !k.disk.HasRoomFor(segment.MaxRecordBytes)
			k.updateStats(func(c *Stats) {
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
	k.includeRepaired()
	k.markDamaged()
	if err := k.resume(); err != nil {
		return err
	}
	defer k.disk.NoteRoom()
	if err := k.sealIfFull(); err != nil { // other segments may still be removable
		k.log.Debug("cannot seal the open segment of a full disk", "err", err)
	}
	k.beginReclaim()
	k.beginTidy()
	k.newestAtStart = max(k.reader.Visible().Segment(), 1) - 1
	for {
		s, ok, err := k.choose()
		if err != nil {
			return err
		}
		if !ok {
			k.endReclaim()
			return nil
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
	k.turns.Release() // Another backend's compaction may need the device while this backend waits.
	select {
	case k.opts.Turn <- struct{}{}:
		defer func() { <-k.opts.Turn }()
	case <-k.closing:
		return reader.Closed()
	}
	k.updateStats(func(c *Stats) { c.Running = number })
	err := work()
	k.turns.Release()
	k.updateStats(func(c *Stats) { c.Running, c.Paused = 0, "" })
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
	k.updateStats(func(c *Stats) { c.Why = err.Error() })
	return nil
}

func (k *compactor) updateStats(change func(*Stats)) {
	k.mu.Lock()
	defer k.mu.Unlock()
	change(&k.stats)
}

// choose returns the segment that is compacted next.
func (k *compactor) choose() (_ compaction.Segment, ok bool, err error) {
	if err := k.stopped(); err != nil {
		return compaction.Segment{}, false, err
	}
	k.publishKept()
	all, _, live := k.segments()
	k.updateStats(func(c *Stats) { c.Left = len(k.chooser.Excluded()) })
	if k.lastEligible != 0 {
		all = slices.DeleteFunc(all, func(s compaction.Segment) bool { return s.Number > k.lastEligible })
	}
	space := k.space()
	s, pending, ok := k.chooser.Choose(time.Since(k.began), all, space)
	switch backlogged := k.backlog.Urgent(pending, live, uint64(k.opts.SegmentBytes)); {
	case space.Tight:
		k.task.SetPriority(pace.Reclaim)
	case backlogged:
		k.task.SetPriority(pace.Backlog)
	default:
		k.task.SetPriority(pace.Normal)
	}
	return s, ok, nil
}

// segments returns the sealed segments whose records are all in the index, the total size of
// the log, and its live bytes.
func (k *compactor) segments() (sealed []compaction.Segment, total, alive uint64) {
	entries := k.manifest.Entries()
	live := k.reader.Visible().Live()
	visible := k.reader.Visible().Segment()
	for i := range entries {
		e := &entries[i]
		total += uint64(e.Sealed)
		alive += live[e.Number].Bytes
		if e.Sealed > 0 && e.State == segment.Live && e.Number < visible {
			sealed = append(sealed, compaction.Segment{Number: e.Number, Bytes: uint64(e.Sealed) - segment.HeaderSize, Live: live[e.Number].Bytes})
		}
	}
	return sealed, total + k.reader.Visible().Offset(), alive
}

// space returns the disk space that compaction may use: all free space except IndexSlack.
// Compaction may use the reserve, because it frees more than it writes.
func (k *compactor) space() compaction.Space {
	total, free, ok := k.disk.Usage()
	if !ok {
		return compaction.Space{Free: math.MaxInt64}
	}
	return compaction.Space{
		Free:    free - min(free, IndexSlack),
		Tight:   free < uint64(k.disk.Reserve()+2*k.opts.SegmentBytes),
		Crowded: free < total/3,
		Steps:   free > stepSlack,
		// Scattered deletes can use up the reserve before any segment has much garbage.
		Critical: free < uint64(k.disk.Reserve()/2) || k.lastEligible != 0 && !k.disk.HasRoom(),
	}
}

// stopped returns an error if compaction cannot run at the moment.
func (k *compactor) stopped() error {
	select {
	case <-k.closing:
		return reader.Closed()
	default:
	}
	return k.health.CompactionRefusal()
}

var errTooLittleGarbage = errors.New("too little of the segment can be reclaimed yet")
