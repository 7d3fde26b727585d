package jobwindow

import (
	"slices"
	"time"
)

// Comparison is a comparison of a mirror's whole source with its destination.
type Comparison struct {
	// Since is a lower bound for the acknowledgement times of the changes that only this comparison will find.
	Since time.Time
	// Reason is empty if no comparison is needed.
	Reason string
	// Position is where the comparison resumes, and Checked counts the keys that it has submitted.
	Position string
	Checked  uint64
}

// Needed reports whether c stands for a comparison.
func (c Comparison) Needed() bool { return c.Reason != "" }

// Ask handles the request that an administrator made at the given time, unless the window has already seen that
// request. All failing keys are retried, and a mirror gets a comparison. Ask reports whether the request was new.
func (w *Window[C]) Ask(asked, now time.Time) bool {
	if !asked.After(w.head.Asked) {
		return false
	}
	if w.isMirror() {
		w.Lost(earlier(asked, now), "a comparison was requested", now)
	}
	if !w.recheck.inGrace(now) {
		for _, e := range slices.Clone(w.delayed) {
			w.hasten(e, now)
		}
	}
	w.head.Asked = asked
	w.addCandidate()
	return true
}

// BeginComparison returns the comparison to run or to resume, if any. No comparison runs during a grace period, because
// a former runner could overwrite a key that the comparison has already checked.
func (w *Window[C]) BeginComparison(now time.Time) (Comparison, bool) {
	if w.recheck.inGrace(now) {
		return Comparison{}, false
	}
	w.comparing = w.head.Comparison.Needed()
	return w.head.Comparison, w.comparing
}

// Comparison returns the unfinished comparison without beginning it.
func (w *Window[C]) Comparison() Comparison { return w.head.Comparison }

// CanCheck reports whether the window has room for another key of a comparison. Checks have their own limit, so that a
// backlog in the feed cannot starve them.
func (w *Window[C]) CanCheck() bool {
	return len(w.queues[checkLane]) < 8*w.cfg.Concurrency && w.checks < (w.cfg.MaxPending+1)/2
}

// Check adds a key that the running comparison has found.
func (w *Window[C]) Check(key string) {
	w.add(key, item[C]{full: true, since: w.head.Comparison.Since}, checkLane)
	w.head.Comparison.Checked++
}

// Reached reports that the running comparison has submitted all keys before position.
func (w *Window[C]) Reached(position string) {
	w.head.Comparison.Position = position
	w.addCandidate()
}

// Compared reports that the running comparison has submitted all keys.
func (w *Window[C]) Compared() {
	w.head.Comparison, w.head.NextComparison, w.comparing = w.head.NextComparison, Comparison{}, false
	w.addCandidate()
}

// recheck holds the keys that a former runner may overwrite.
type recheck struct {
	at     time.Time // at is the end of the grace period.
	cursor string    // cursor is the feed position that checkpoints keep until all of the keys are submitted.
	since  time.Time // since is no later than the earliest change that the former runner can undo.
	seen   map[string]bool
	keys   []string
	bytes  int
}

func (r *recheck) inGrace(now time.Time) bool { return r != nil && now.Before(r.at) }

func (r *recheck) remember(key string, now time.Time) {
	if r.inGrace(now) && !r.seen[key] {
		r.seen[key], r.keys, r.bytes = true, append(r.keys, key), r.bytes+recheckSize(key)
	}
}

func recheckSize(key string) int { return len(key) + 64 }

// submitRechecks queues the remembered keys after the grace period, as far as they fit.
func (w *Window[C]) submitRechecks(now time.Time) {
	r := w.recheck
	if r == nil || r.inGrace(now) {
		return
	}
	for r.seen = nil; len(r.keys) > 0 && w.CanCheck(); r.keys = r.keys[1:] {
		w.add(r.keys[0], item[C]{full: true, since: r.since}, checkLane)
		r.bytes -= recheckSize(r.keys[0])
	}
	if len(r.keys) == 0 {
		w.recheck, w.head.Rechecking = nil, false
		w.addCandidate()
	}
}
