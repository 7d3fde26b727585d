package runner

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/remote/job"
)

const (
	// saveInterval is the time between two saves of a job that is active, and idleSaveInterval is that of an idle job.
	// An idle job must save too, because readers compute the lag from the saved times.
	saveInterval     = 2 * time.Second
	idleSaveInterval = 5 * time.Second
	// awakeSaveInterval is how often an idle job on a single server writes its state while the disks are awake anyway.
	// Without these writes, a feed would resume from a very old cursor after a crash, and could report a gap.
	awakeSaveInterval = time.Hour
	// maxText limits a reason or an activity in the status, in bytes.
	maxText = 300
	// maxMemo limits a worker's memo, in bytes.
	maxMemo = 64 << 10
)

// recordsWrite describes a write of the retry records.
type recordsWrite struct {
	revision uint64
	errors   uint64 // errors is the job's total of failed attempts at that time.
	at       time.Time
}

// saveRegularly confirms the run and saves the state until ctx ends.
func (r *run) saveRegularly(ctx context.Context) {
	savedAt, failed := time.Now(), false
	for wait.For(ctx, tick) {
		r.mu.Lock()
		interval := idleSaveInterval
		if savedAt.Before(r.activeAt.Add(saveInterval)) { // Allow one more interval, because Through advances past a delivery only with the next batch.
			interval = saveInterval
		}
		r.mu.Unlock()
		if time.Since(savedAt) < interval {
			continue
		}
		savedAt = time.Now()
		r.confirm(ctx)
		err := r.save(ctx)
		if err != nil && !failed && ctx.Err() == nil {
			r.log.Warn("cannot save the position of a job", "err", err)
		}
		failed = err != nil
	}
}

// save writes the retry records if they have changed, and then the state.
func (r *run) save(ctx context.Context) error {
	r.saving.Lock()
	defer r.saving.Unlock()
	r.mu.Lock()
	now, through := time.Now(), r.state.Through
	records, revision := r.driver.checkpoint(now)
	if r.state.Saved = now; r.state.Through.After(through) {
		r.state.Progressed = now
	}
	r.problems.summarize(r, now)
	state := r.state
	state.InMemory = !state.Stopped && r.Disks != nil && r.Disks.MaySleep()
	if state.Through.After(r.confirmedAt) { // Deliveries after confirmedAt may have gone to the destination's former address.
		state.Through = r.confirmedAt
	}
	r.mu.Unlock()

	var err error
	if revision != 0 {
		err = r.store.SaveFailures(ctx, r.job.ID, r.fence, records)
		r.mu.Lock()
		if r.savedRecords = (recordsWrite{revision, state.Errors, now}); err != nil {
			r.savedRecords = recordsWrite{}
		}
		r.mu.Unlock()
	}
	if err == nil {
		err = r.saveState(ctx, &state)
	}
	if errors.As(err, new(foci.Fenced)) {
		r.end(errLost)
	}
	return err
}

// saveState writes the state, or only keeps it in memory if the write would needlessly keep the disks awake. The caller
// holds r.saving.
func (r *run) saveState(ctx context.Context, state *job.State) error {
	// Readers use the state in memory only if its wall-clock time is later than that of the stored state. After the clock
	// was set back, the state must therefore be written.
	age := state.Saved.Round(0).Sub(r.stored.Saved.Round(0))
	isIdle := state.InMemory && age > 0 && r.stored.DiffersOnlyInTime(*state)
	if !isIdle || age >= awakeSaveInterval && !r.Disks.IsAsleep() {
		if err := r.store.SaveState(ctx, r.job.ID, r.fence, state); err != nil {
			return err
		}
		r.stored = *state
	}
	if state.InMemory {
		peer.Of(r.Client).KeepJobState(r.job.ID, state)
	}
	return nil
}

// step names a part of a run that can fail. The status shows the problem of the first step that has one.
type step int

const (
	bucketStep step = iota
	openStep
	feedStep
	deliverStep
	compareStep
	watchStep
	steps
)

// problems holds the reasons for which a job as a whole cannot proceed.
type problems struct {
	texts [steps]string
	// inherited is when the previous run's problem began. A problem that appears before inheritUntil counts as a
	// continuation of the previous run's problem, so that a job counts as stuck even if it moves between nodes.
	inherited, inheritUntil time.Time
}

func (p *problems) inherit(saved *job.State, now time.Time) {
	if now.Sub(saved.Saved) < job.AbandonedAfter {
		p.inherited, p.inheritUntil = saved.ProblemSince, now.Add(job.AbandonedAfter)
	}
	saved.Problem, saved.ProblemSince = "", time.Time{}
}

// summarize stores the first problem in the state, and logs the beginning and the end of a series of problems.
func (p *problems) summarize(r *run, now time.Time) {
	s := &r.state
	s.Problem = ""
	for _, text := range p.texts {
		if s.Problem == "" {
			s.Problem = text
		}
	}
	switch {
	case s.Problem == "" && !s.ProblemSince.IsZero():
		s.ProblemSince = time.Time{}
		r.log.Info("a job proceeds again")
	case s.Problem != "" && s.ProblemSince.IsZero():
		if s.ProblemSince = now; !p.inherited.IsZero() && now.Before(p.inheritUntil) {
			s.ProblemSince = p.inherited
		}
		r.log.Warn("a job cannot proceed", "err", s.Problem)
	}
}

// hasProblem reports whether a step is failing.
func (r *run) hasProblem(s step) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.problems.texts[s] != ""
}

// report shows a step's error in the status. A nil error clears the step's problem.
func (r *run) report(s step, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	text := r.reasonOf(err)
	if (text == "") != (r.problems.texts[s] == "") {
		r.activeAt = time.Now()
	}
	r.problems.texts[s] = text
}

// reasonOf returns an error's text for the status, or "" for nil.
func (r *run) reasonOf(err error) string {
	if err == nil {
		return ""
	}
	if text := clip(peer.Of(r.Client).Layout().ErrorText(err)); text != "" {
		return text
	}
	return "unknown error"
}

// clip returns a text as one line of bounded length.
func clip(text string) string {
	if len(text) > maxText {
		text = text[:maxText] + "..."
	}
	return strings.Join(strings.Fields(strings.ToValidUTF8(text, "")), " ")
}

// progress implements [Progress].
type progress struct{ r *run }

func (p progress) Memo() json.RawMessage {
	p.r.mu.Lock()
	defer p.r.mu.Unlock()
	return p.r.state.Memo
}

func (p progress) SaveMemo(ctx context.Context, memo json.RawMessage) error {
	if len(memo) > maxMemo || len(memo) > 0 && !json.Valid(memo) {
		return foci.Errorf(foci.Invalid, "a job's memo must be JSON of at most %d bytes", maxMemo)
	}
	p.r.mu.Lock()
	p.r.state.Memo = append(json.RawMessage(nil), memo...)
	p.r.mu.Unlock()
	return p.r.save(ctx)
}

func (p progress) Report(activity string) {
	activity = clip(activity)
	p.r.mu.Lock()
	defer p.r.mu.Unlock()
	p.r.activeAt = time.Now()
	p.r.state.Activity, p.r.state.Progressed = activity, p.r.activeAt
}
