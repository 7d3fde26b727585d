package scrubber

import (
	"context"
	"hash/maphash"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/scrub"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// FileName is the name of the file in a backend's directory that stores the scrub position.
const FileName = "scrub"

// DelayFor returns the time between a backend's start and its first scrub step: a minute, or the scrub period if that
// is shorter. An empty backend waits a day, so that the scrub does not compete with the first uploads.
func DelayFor(every time.Duration, isEmpty bool) time.Duration {
	const day = 24 * time.Hour
	switch {
	case isEmpty && (every == 0 || every > day):
		return day
	case every > 0:
		return min(every, time.Minute)
	}
	return time.Minute
}

// Config configures the Scrubber of one backend.
type Config struct {
	scrub.Config
	Delay   time.Duration // from Start to the first step, unless a pass is requested
	FS      vfs.FS
	Dir     string // the backend's directory
	Backend foci.BackendID
	Log     *slog.Logger
	Now     func() int64   // the clock, in nanoseconds since 1970
	Damage  *damage.List   // receives the damaged records
	Files   *segment.Files // the backend's segment files; use them only between Source.Use and Source.Done
	Device  *pace.Device
	// MaxSuspects is the number of records that one extra scan of the index can check; 0: [DefaultSuspects].
	MaxSuspects int
	Source      Source
	// MaySleep, if not nil, reports whether the disk may spin down between two passes. It must not block.
	MaySleep func() bool
}

// Source gives a Scrubber access to the log and the index of a running backend.
type Source interface {
	// Use keeps the index and the segment files open until Done is called. It fails if the backend
	// is closed.
	Use() error
	Done()
	// Index returns the index. Call it only between Use and Done.
	Index() *index.Index
	// Segments returns the log's segments in order. The last segment is still growing.
	Segments() []segment.Entry
	// Visible returns the position up to which the log has been applied to the index.
	Visible() segment.Pos
	// IndexDamaged reports to the backend that its index disagrees with its log.
	IndexDamaged(err error)
	// Dropped reports whether the log record at loc may lack an index row on purpose, because its
	// transaction was dropped by compaction, forgotten or destroyed.
	Dropped(rec *segment.Record, loc segment.Loc) (bool, error)
	// Forgotten reports whether the backend has given up the record's token range or bucket. It does not read the index.
	Forgotten(rec *segment.Record, loc segment.Loc) bool
	// MayBeDestroyed reports whether garbage collection may have deleted the record's row. It does not read the index.
	MayBeDestroyed(rec *segment.Record) bool
}

// Scrubber scrubs one backend.
type Scrubber struct {
	cfg       Config
	wall      time.Duration // the clock at the start
	begun     time.Time     // start time, with a monotonic clock reading
	requested chan struct{} // signals a requested pass; capacity 1
	relisted  chan struct{} // signals that the list of damaged records may have changed; capacity 1
	stop      chan struct{}
	once      sync.Once
	ended     sync.WaitGroup

	// Used only by the scrub goroutine:
	task       *pace.Task
	turns      *pace.Loop
	limit      int64  // limit is the rate limit at the beginning of the step.
	window     []byte // window holds the bytes of a log step.
	buf        []byte // buf holds one block of a payload.
	savedList  []byte // savedList is the encoded list of damaged records that the position file holds.
	seed       maphash.Seed
	sums       map[uint64]*segmentSums
	comparison *comparison // comparison is nil until the log has been read.

	mu          sync.Mutex // guards the fields below
	m           *scrub.Machine
	indexDamage string // describes the index damage; empty if none was found
}

// New returns a Scrubber for a backend and loads its saved position. Nothing runs before Start.
func New(cfg Config) *Scrubber {
	s := &Scrubber{cfg: cfg, requested: make(chan struct{}, 1), relisted: make(chan struct{}, 1), stop: make(chan struct{})}
	s.task, s.seed = cfg.Device.NewTask(pace.Low, nil), maphash.MakeSeed()
	s.turns = s.task.Loop(s.stop)
	s.reset()
	s.wall, s.begun = time.Duration(cfg.Now()), time.Now()
	s.m = scrub.New(cfg.Config, s.load(), s.wall+cfg.Delay)
	s.savedList = cfg.Damage.Append(nil)
	return s
}

// Start starts the scrub goroutine.
func (s *Scrubber) Start() { s.ended.Go(s.run) }

// Stop waits for the current step, stops the goroutine and saves the position. It may be called
// without Start.
func (s *Scrubber) Stop() {
	first := false
	s.once.Do(func() { first = true; close(s.stop) })
	s.ended.Wait()
	if first && s.changed() {
		s.save()
	}
}

// SaveDamage makes an idle scrubber save the list of damaged records if the list has changed. A running pass saves the
// list with its position.
func (s *Scrubber) SaveDamage() {
	wait.Signal(s.relisted)
}

func (s *Scrubber) changed() bool {
	if !slices.Equal(s.savedList, s.cfg.Damage.Append(nil)) {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.m.Changed()
}

// Ask requests an immediate pass.
func (s *Scrubber) Ask() {
	s.mu.Lock()
	s.m.Ask()
	s.mu.Unlock()
	wait.Signal(s.requested)
}

// SetRate changes the configured Rate. The change also applies to a running pass.
func (s *Scrubber) SetRate(rate int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.m.SetRate(rate)
}

// Status describes a scrub.
type Status struct {
	scrub.State
	Limit int64         // rate limit in bytes per second; 0 if there is none
	Late  bool          // the pass has exceeded its period, or the rate limit is too low to finish within the period
	Next  time.Duration // start of the next scheduled pass, since 1970; 0 if a pass is running or none is scheduled
	Wrong string        // describes the index damage; empty if none was found since the start

	Wanted bool // a requested pass has not finished yet
}

// Status returns the current state of the scrub.
func (s *Scrubber) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Status{State: s.m.State(), Limit: s.m.Limit(), Late: s.m.Late(s.now()), Next: s.m.NextPass(), Wrong: s.indexDamage, Wanted: s.m.Asked()}
}

// now is the time since 1970. It does not jump with the clock.
func (s *Scrubber) now() time.Duration { return s.wall + time.Since(s.begun) }

func (s *Scrubber) run() {
	for {
		s.mu.Lock()
		now := s.now()
		s.m.AllowSleep(s.cfg.MaySleep != nil && s.cfg.MaySleep())
		step, state, unsaved := s.m.Next(now), s.m.State(), s.m.Unsaved(now)
		s.limit = s.m.Limit()
		s.mu.Unlock()
		if unsaved {
			s.save()
		}
		if !s.do(step, &state) {
			return
		}
	}
}

// do runs one step. It returns false if the scrubber must stop.
func (s *Scrubber) do(step scrub.Step, state *scrub.State) bool {
	if step.Do == scrub.Wait {
		return s.pause(step.Until)
	}
	s.task.SetPriority(pace.Low)
	if step.Hurry {
		s.task.SetPriority(pace.Normal)
	}
	defer s.turns.Release()
	if !s.turns.Next(0) || s.cfg.Source.Use() != nil {
		return false
	}
	defer s.cfg.Source.Done()
	var applyResult func(now time.Duration)
	switch step.Do {
	case scrub.Begin:
		applyResult = s.begin()
	case scrub.ReadLog:
		to, o := s.readLog(state)
		applyResult = func(now time.Duration) { s.m.Read(now, to, o) }
	default:
		o := s.compare(state.End)
		applyResult = func(now time.Duration) {
			s.m.Checked(now, o)
			if o.Last {
				s.report()
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	applyResult(s.now())
	return true
}

// compare performs one step of the comparison of the index with the log.
func (s *Scrubber) compare(end scrub.Place) scrub.Outcome {
	if s.comparison == nil {
		s.comparison, s.window = s.newComparison(end), nil
	}
	o := s.comparison.step()
	if o.Last {
		s.forgetRemoved()
		s.reset()
	}
	return o
}

// reset frees the memory of a pass.
func (s *Scrubber) reset() { s.sums, s.comparison = map[uint64]*segmentSums{}, nil }

const (
	minStepBytes = 64 << 10 // minStepBytes is the size of a step under a low rate limit.
	maxStepBytes = 8 << 20  // maxStepBytes limits the memory of a log step.
)

// exceedsRate reports whether a step has read as much as the rate limit allows in a second.
func (s *Scrubber) exceedsRate(bytes int64) bool {
	return s.limit > 0 && bytes >= max(s.limit, minStepBytes)
}

// stepBytes returns the number of bytes that the next step reads from the log.
func (s *Scrubber) stepBytes() int64 {
	bytes := min(s.task.StepBytes(), maxStepBytes)
	if s.exceedsRate(bytes) {
		return max(s.limit, minStepBytes)
	}
	return bytes
}

// begin measures the size of the log.
func (s *Scrubber) begin() func(time.Duration) {
	s.reset()
	end := s.cfg.Source.Visible()
	total := int64(0)
	for _, e := range s.cfg.Source.Segments() {
		switch {
		case e.State != segment.Live || e.Number > end.Segment:
		case e.Number == end.Segment:
			total += int64(end.Offset)
		default:
			total += int64(e.Sealed)
		}
	}
	s.forgetRemoved()
	s.cfg.Damage.Recount()
	return func(now time.Duration) {
		s.m.Begun(now, scrub.Place(end), total)
		s.cfg.Log.Debug("scrub begins", "pass", s.m.State().Pass, "bytes", total, "limit", s.m.Limit())
		if s.m.Late(now) {
			s.cfg.Log.Warn("the scrub cannot finish within its period; raise the scrub rate or lengthen the period", "bytes", total, "limit", s.m.Limit(), "every", s.cfg.Every)
		}
	}
}

// forgetRemoved drops the bad records of segments that have been removed.
func (s *Scrubber) forgetRemoved() {
	live := map[uint64]bool{}
	for _, e := range s.cfg.Source.Segments() {
		live[e.Number] = e.State == segment.Live
	}
	listed, _ := s.cfg.Damage.All()
	for i := range listed {
		if n := listed[i].Segment; !live[n] {
			s.cfg.Damage.Forget(n)
		}
	}
}

// report logs the outcome of a pass; mu is held.
func (s *Scrubber) report() {
	st := s.m.State()
	level := slog.LevelInfo
	if st.Bad > 0 || s.indexDamage != "" {
		level = slog.LevelError
	}
	s.cfg.Log.Log(context.Background(), level, "scrub done", "pass", st.Pass,
		"records", st.Records, "bytes", st.Total, "bad", st.Bad, "took", (st.Ended - st.Began).Round(time.Second))
}

// pause waits until the given time (forever if 0) or until a pass is requested. It returns
// false if the scrubber is stopping.
func (s *Scrubber) pause(until time.Duration) bool {
	var due <-chan time.Time
	if until > 0 {
		t := time.NewTimer(until - s.now())
		defer t.Stop()
		due = t.C
	}
	select {
	case <-due:
		return true
	case <-s.requested:
		return true
	case <-s.relisted:
		if s.changed() {
			s.save()
		}
		return true
	case <-s.stop:
		return false
	}
}

// damaged notes a disagreement between the index and the log, and reports the first such finding to the backend.
func (s *Scrubber) damaged(err error) {
	s.mu.Lock()
	first := s.indexDamage == ""
	if first {
		s.indexDamage = err.Error()
	}
	s.mu.Unlock()
	if first {
		s.cfg.Source.IndexDamaged(err)
	}
}
