package scrub

import (
	"time"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/rate"
)

// These constants limit a scrub.
const (
	DefaultEvery = 14 * 24 * time.Hour // default interval between the starts of two passes

	logPercent   = 80 // logPercent is the part of the period in which a pass should read the log.
	rowsPercent  = 85 // rowsPercent is the part of the period after which the index comparison counts as behind schedule.
	slackPercent = 1  // slackPercent is the part of the period by which a pass is allowed to lag behind its schedule.

	minPace  = 256 << 10       // minimum bytes per second, if the limit allows, so that a small log is read quickly
	saveEach = 5 * time.Minute // how often the position is saved
)

// Config sets the period and rate limit of a scrub.
type Config struct {
	Every time.Duration // Every is the interval between passes. 0 means DefaultEvery; negative means only on request.
	Rate  int64         // Rate is the limit in bytes per second. 0 means no limit.
}

// Do is the kind of a [Step].
type Do uint8

// These are the kinds of steps.
const (
	Wait      Do = iota // wait until Step.Until, or until a pass is requested
	Begin               // call Begun with the extent of the log
	ReadLog             // read and verify some records at State.At
	CheckRows           // continue to compare the index with the log
)

// Step is the shell's next action.
type Step struct {
	Do    Do
	Until time.Duration // Until is when a Wait ends. 0 means no timeout.
	Hurry bool          // Hurry reports that the step needs more than the lowest priority.
}

// Machine is the scrub of one backend. Times are durations since the Unix epoch.
type Machine struct {
	cfg       Config
	state     State
	nextStep  time.Duration // earliest time of the next step
	stepBegan time.Duration // stepBegan is the time of the last call of Next.
	wanted    bool          // a pass was requested
	saved     time.Duration // when the state was last saved
	changed   bool          // changed reports whether the state has changed since it was saved.
	urgent    bool          // urgent reports whether the state must be saved immediately.
	maySleep  bool          // maySleep is the argument of the last AllowSleep.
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

// SetRate changes Config.Rate.
func (m *Machine) SetRate(rate int64) { m.cfg.Rate = rate }

// AllowSleep sets whether the disk may spin down between passes. A pass on such a disk does not pause, because pauses
// would keep the disk spinning for most of the period. The pass keeps the lowest priority.
func (m *Machine) AllowSleep(maySleep bool) { m.maySleep = maySleep }

// Ask requests an immediate pass. It does nothing if a requested pass is already running.
func (m *Machine) Ask() {
	if m.state.Phase == Idle || !m.state.Asked {
		m.wanted, m.nextStep = true, 0
	}
}

// Asked reports whether a pass was requested and has not finished yet.
func (m *Machine) Asked() bool { return m.wanted || m.state.Phase != Idle && m.state.Asked }

// Limit returns the maximum read rate in bytes per second, or 0 if there is none.
func (m *Machine) Limit() int64 { return m.cfg.Rate }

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

// Late reports whether the current pass has exceeded its period, or the rate limit will make the pass exceed its period.
func (m *Machine) Late(now time.Duration) bool {
	if m.state.Phase == Idle || m.cfg.Every < 0 {
		return false
	}
	left := m.state.Began + m.cfg.Every - now
	return left < 0 || m.cfg.Rate > 0 && float64(m.state.Total-m.state.Done) > float64(m.cfg.Rate)*left.Seconds()
}

// isScheduled reports whether the current pass spreads its work over the period.
func (m *Machine) isScheduled() bool { return !m.state.Asked && m.cfg.Every > 0 }

// due returns the time at which a scheduled pass should take its next step.
func (m *Machine) due() time.Duration {
	if m.state.Phase == Rows {
		return m.state.Began + m.cfg.Every/100*rowsPercent
	}
	part := float64(m.state.Done) / float64(max(m.state.Total, 1))
	return m.state.Began + time.Duration(part*float64(m.cfg.Every/100*logPercent))
}

// hurries reports whether the current pass was requested or is behind its schedule.
func (m *Machine) hurries(now time.Duration) bool {
	return !m.isScheduled() || now > m.due()+m.cfg.Every/100*slackPercent && !mutant.On(mutant.ScrubsPatiently)
}

// Next returns the next step.
func (m *Machine) Next(now time.Duration) Step {
	m.stepBegan = now
	if m.state.Began > now { // the clock was set back
		m.state.Began = now
	}
	switch {
	case now < m.nextStep:
		return Step{Do: Wait, Until: m.nextStep}
	case m.wanted:
		return Step{Do: Begin, Hurry: true}
	case m.state.Phase == Idle:
		next := m.NextPass()
		if m.cfg.Every < 0 || next > now {
			return Step{Do: Wait, Until: next}
		}
		return Step{Do: Begin}
	case m.state.Phase == Rows:
		return Step{Do: CheckRows, Hurry: m.hurries(now)}
	}
	return Step{Do: ReadLog, Hurry: m.hurries(now)}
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

// Checked records a step of the comparison.
func (m *Machine) Checked(now time.Duration, o Outcome) {
	if o.Last {
		m.state.Phase, m.state.Ended, m.urgent = Idle, now, true
	}
	m.stepped(now, &o)
}

// stepped accounts for a step and schedules the next step.
func (m *Machine) stepped(now time.Duration, o *Outcome) {
	m.state.Records += o.Records
	m.state.Bad += o.Bad
	m.changed = true
	m.urgent = m.urgent || o.Bad > 0
	m.nextStep = now
	if m.state.Phase == Log && m.isScheduled() && !m.maySleep {
		m.nextStep = max(now, min(m.due(), now+rate.Cost(o.Bytes, minPace)))
	}
	if m.cfg.Rate > 0 && !mutant.On(mutant.ScrubsFreely) {
		m.nextStep = max(m.nextStep, m.stepBegan+rate.Cost(o.Bytes+o.Cost, m.cfg.Rate))
	}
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
