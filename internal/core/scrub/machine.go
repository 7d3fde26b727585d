package scrub

import (
	"time"

	"github.com/foci-store/foci/internal/core/mutant"
)

// The limits of a scrub.
const (
	DefaultEvery = 14 * 24 * time.Hour // default interval between the starts of two passes
	Share        = 0.05                // fraction of the disk's measured rate and time to use when no limit is configured
	AssumedRate  = 100 << 20           // bytes per second assumed for a disk that could not be measured

	targetFraction = 0.9       // fraction of the period in which a pass should finish
	minPace        = 256 << 10 // minimum bytes per second, if the limit allows, so that a small log is read quickly

	yieldInterval = 20 * time.Millisecond // how often a waiting step checks for regular work
	maxYield      = time.Second           // longest time that a step yields to regular work
	saveEach      = 5 * time.Minute       // how often the position is saved
)

// Config sets the period and rate limit of a scrub.
type Config struct {
	Every time.Duration // Every is the interval between passes. 0 means DefaultEvery; negative means only on request.
	Rate  int64         // Rate is the limit in bytes per second. 0 means Share of the measured rate.
}

// Do is the kind of a [Step].
type Do uint8

// The kinds of steps.
const (
	Wait      Do = iota // wait until Step.Until, or until a pass is requested
	Begin               // call Begun with the extent of the log
	ReadLog             // read and verify some records at State.At
	CheckRows           // compare some rows at State.Rows
)

// Step is the shell's next action.
type Step struct {
	Do    Do
	Until time.Duration // Until is when a Wait ends. 0 means no timeout.
}

// Machine is the scrub of one backend. Times are durations since the Unix epoch.
type Machine struct {
	cfg       Config
	state     State
	measured  int64         // measured is the disk's rate in bytes per second, or 0 if unknown.
	nextStep  time.Duration // earliest time of the next step
	lastPause time.Duration // length of the pause after the last step
	waited    time.Duration // time spent yielding to regular work since that step
	wanted    bool          // a pass was requested
	saved     time.Duration // when the state was last saved
	changed   bool          // changed reports whether the state has changed since it was saved.
	urgent    bool          // urgent reports whether the state must be saved immediately.
}

// New resumes a scrub from its saved state. No step runs before firstStep.
func New(cfg Config, s State, firstStep time.Duration) *Machine {
	if cfg.Every == 0 {
		cfg.Every = DefaultEvery
	}
	return &Machine{cfg: cfg, state: s, nextStep: firstStep, saved: firstStep}
}

// State returns the state.
func (m *Machine) State() State { return m.state }

// Measured records the disk's measured read rate in bytes per second.
func (m *Machine) Measured(rate int64) { m.measured = rate }

// SetRate changes Config.Rate.
func (m *Machine) SetRate(rate int64) { m.cfg.Rate = rate }

// Ask requests an immediate pass. It does nothing if a requested pass is already running.
func (m *Machine) Ask() {
	if m.state.Phase == Idle || !m.state.Asked {
		m.wanted, m.nextStep = true, 0
	}
}

// Asked reports whether a pass was requested and has not finished yet.
func (m *Machine) Asked() bool { return m.wanted || m.state.Phase != Idle && m.state.Asked }

// Limit returns the maximum read rate in bytes per second.
func (m *Machine) Limit() int64 {
	switch {
	case m.cfg.Rate > 0:
		return m.cfg.Rate
	case m.measured > 0:
		return max(int64(Share*float64(m.measured)), 1)
	}
	return Share * AssumedRate
}

// NextPass returns when the next scheduled pass begins, or 0 if none is scheduled or one is running.
func (m *Machine) NextPass() time.Duration {
	switch {
	case m.state.Phase != Idle || m.cfg.Every < 0:
		return 0
	case m.state.Pass == 0:
		return m.nextStep
	}
	return m.state.Began + m.cfg.Every
}

// Late reports whether the rate limit will prevent the current pass from finishing within its
// period.
func (m *Machine) Late(now time.Duration) bool {
	return m.state.Phase != Idle && !m.state.Asked && m.cfg.Every > 0 &&
		(m.needed(now) > float64(m.Limit()) || now > m.state.Began+m.cfg.Every)
}

// needed returns the rate, in bytes per second, that finishes the pass on time.
func (m *Machine) needed(now time.Duration) float64 {
	left := m.state.Began + time.Duration(targetFraction*float64(m.cfg.Every)) - now
	if m.cfg.Every < 0 || m.state.Asked {
		return float64(m.Limit())
	}
	return float64(m.state.Total-m.state.Done) / max(left, time.Second).Seconds()
}

// Next returns the next step. busy reports whether the backend has regular work.
func (m *Machine) Next(now time.Duration, busy bool) Step {
	if m.state.Began > now { // the clock was set back
		m.state.Began = now
	}
	switch {
	case now < m.nextStep:
		return Step{Wait, m.nextStep}
	case m.wanted:
		return Step{Do: Begin}
	case m.state.Phase == Idle:
		next := m.NextPass()
		if m.cfg.Every < 0 || next > now {
			return Step{Wait, next}
		}
		return Step{Do: Begin}
	case busy && m.waited < m.yieldLimit(now):
		wait := min(yieldInterval, m.yieldLimit(now)-m.waited)
		m.waited += wait
		return Step{Wait, now + wait}
	case m.state.Phase == Rows:
		return Step{Do: CheckRows}
	}
	return Step{Do: ReadLog}
}

// yieldLimit returns how long a step may yield to regular work: at most as long as the pause before
// the step. Continuous work therefore at most doubles the length of a pass. With a fixed wait, the
// scrub could never finish an index that grows faster than its rows are checked.
func (m *Machine) yieldLimit(now time.Duration) time.Duration {
	if !m.state.Asked && m.needed(now) > float64(m.Limit())/2 {
		return 0
	}
	if mutant.On(mutant.ScrubsPatiently) {
		return maxYield
	}
	return min(m.lastPause, maxYield)
}

// Begun starts a pass. end is the position at which the log ends, and total is the log's size in
// bytes.
func (m *Machine) Begun(now time.Duration, end Place, total int64) {
	m.state = State{
		Pass: m.state.Pass + 1, Phase: Log, Asked: m.wanted, Began: now, Ended: m.state.Ended,
		End: end, Total: total,
	}
	m.wanted, m.changed, m.urgent = false, true, true
}

// Outcome is the result of a step.
type Outcome struct {
	Took    time.Duration
	Bytes   int64  // log bytes by which the position advanced
	Cost    int64  // approximate bytes read elsewhere
	Records uint64 // number of records verified
	Bad     uint64 // number of those records that are corrupt
	Last    bool   // the phase is done
}

// Read records that the log was read up to the given position.
func (m *Machine) Read(now time.Duration, to Place, o Outcome) {
	m.state.At = to
	m.state.Done = min(m.state.Done+o.Bytes, m.state.Total)
	if o.Last {
		m.state.Phase, m.state.Done = Rows, m.state.Total
	}
	m.stepped(now, &o)
}

// Checked records that the rows before the given cursor were compared.
func (m *Machine) Checked(now time.Duration, to Cursor, o Outcome) {
	m.state.Rows = to
	if o.Last {
		m.state.Phase, m.state.Ended, m.urgent = Idle, now, true
	}
	m.stepped(now, &o)
}

// stepped accounts for a step and schedules the next step.
func (m *Machine) stepped(now time.Duration, o *Outcome) {
	m.state.Records += o.Records
	m.state.Bad += o.Bad
	m.waited, m.changed = 0, true
	m.urgent = m.urgent || o.Bad > 0
	limit := float64(m.Limit())
	pace := min(max(m.needed(now), minPace), limit)
	pause := max(float64(o.Bytes)/pace, float64(o.Bytes+o.Cost)/limit)
	if m.cfg.Rate == 0 {
		pause = max(pause, o.Took.Seconds()*(1/Share-1))
	}
	if mutant.On(mutant.ScrubsFreely) {
		pause = 0
	}
	m.lastPause = time.Duration(pause * float64(time.Second))
	m.nextStep = now + m.lastPause
}

// Unsaved reports whether the state should be saved now.
func (m *Machine) Unsaved(now time.Duration) bool {
	return m.changed && (m.urgent || now-m.saved >= saveEach)
}

// Changed reports whether the state has changed since it was saved.
func (m *Machine) Changed() bool { return m.changed }

// Saved records an attempt to save the state. If ok is false, saving is retried later.
func (m *Machine) Saved(now time.Duration, ok bool) {
	m.saved, m.urgent, m.changed = now, false, !ok
}
