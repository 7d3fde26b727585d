package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/jobwindow"
	"github.com/foci-store/foci/internal/remote/job"
)

// This file converts between a window and the stored form of its position and its records.

const (
	// maxPending is the number of undelivered changes at which a job stops reading its feed.
	maxPending = 8192
	// maxRecordBytes has room for about 10,000 failing keys.
	maxRecordBytes = 6 << 20
	// recordsRefresh applies if a job has more than fewRecords retry records. If only their reasons and attempt counts
	// have changed, the records are written at this interval.
	recordsRefresh = 30 * time.Second
	fewRecords     = 100
)

// newFollower continues from the state that the run has claimed. The target identifies the destination's address.
func newFollower(ctx context.Context, r *run, target string) (*follower, error) {
	now, s := time.Now(), &r.state
	p := positionOf(s)
	failures, err := r.store.Failures(ctx, r.job.ID)
	var lost jobwindow.Comparison // lost describes the changes that neither the feed nor a record will deliver.
	switch {
	case errors.Is(err, job.ErrDamaged):
		lost = jobwindow.Comparison{Since: r.job.Start.Time, Reason: "the retry records were damaged"}
	case err != nil:
		return nil, err
	}
	if s.Start != r.job.Start.Number {
		p = jobwindow.Position{Cursor: string(r.job.Start.Cursor), CursorTime: r.job.Start.Time}
		s.Memo = nil
		if r.job.Start.Number > 1 {
			lost = jobwindow.Comparison{Since: cmp.Or(s.CursorTime, r.job.Created), Reason: "the job was started again"}
		} else if r.job.Kind == job.Mirror {
			lost = jobwindow.Comparison{Since: r.job.Start.Time, Reason: "the mirror is new"}
		}
	} else if r.job.Kind == job.Mirror && target != "" && target != s.Target {
		lost = jobwindow.Comparison{Since: r.job.Created, Reason: "the destination has changed"}
		s.Memo = nil
	}

	cfg := jobwindow.Config[job.Change]{Concurrency: Concurrency, MaxTask: MaxChanges, MaxPending: maxPending, MaxRecordBytes: maxRecordBytes, Order: byVersion}
	if r.job.Kind == job.Notification {
		cfg.Gap = gapOf
	}
	// The first save overwrites the state that shows the loss, so that save must include the comparison or the gap event.
	switch {
	case !lost.Needed():
	case r.job.Kind == job.Mirror:
		p.Comparison, p.NextComparison = lost, jobwindow.Comparison{}
	default:
		failures = withGap(failures, lost, now)
	}
	var graceEnd time.Time
	if s.Start != 0 && (!s.Settled || s.Rechecking) {
		graceEnd = now.Add(grace)
	}
	f := &follower{run: r, window: jobwindow.New(cfg, p, recordsOf(failures), graceEnd, now), cursor: client.ChangeCursor(p.Cursor)}
	f.room, f.due = sync.NewCond(&r.mu), sync.NewCond(&r.mu)
	return f, nil
}

func byVersion(a, b job.Change) int {
	return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Nonce, b.Nonce))
}

func gapOf(from, to time.Time) job.Change {
	return job.Change{Time: from.UnixNano(), GapEnd: to.UnixNano()}
}

// withGap adds a gap event to retry records.
func withGap(all []job.Failure, lost jobwindow.Comparison, now time.Time) []job.Failure {
	i := slices.IndexFunc(all, func(f job.Failure) bool { return f.Key == jobwindow.GapKey })
	if i < 0 {
		i, all = len(all), append(all, job.Failure{Key: jobwindow.GapKey, Reason: lost.Reason, Failed: now, Since: lost.Since})
	}
	all[i].Changes = append(all[i].Changes, gapOf(lost.Since, now))
	return all
}

func recordsOf(failures []job.Failure) []jobwindow.Record[job.Change] {
	all := make([]jobwindow.Record[job.Change], len(failures))
	for i, f := range failures {
		all[i] = jobwindow.Record[job.Change](f)
	}
	return all
}

func positionOf(s *job.State) jobwindow.Position {
	p := jobwindow.Position{Cursor: string(s.Cursor), CursorTime: s.CursorTime, Asked: s.CompareSeen}
	of := func(c *job.Comparison) jobwindow.Comparison {
		return jobwindow.Comparison{Since: c.Since, Reason: c.Reason, Position: c.Position, Checked: c.Checked}
	}
	if c := s.Comparison; c != nil {
		if p.Comparison = of(c); c.Next != nil {
			p.NextComparison = of(c.Next)
		}
	}
	return p
}

func storedComparison(c jobwindow.Comparison, next *job.Comparison) *job.Comparison {
	if !c.Needed() {
		return nil
	}
	return &job.Comparison{Since: c.Since, Reason: c.Reason, Position: c.Position, Checked: c.Checked, Next: next}
}

func (f *follower) checkpoint(now time.Time) (records []job.Failure, revision uint64) {
	p, revision := f.window.Checkpoint()
	status, s := f.window.Status(), &f.state
	s.Cursor, s.CursorTime, s.CompareSeen, s.Rechecking = client.ChangeCursor(p.Cursor), p.CursorTime, p.Asked, p.Rechecking
	s.Comparison = storedComparison(p.Comparison, storedComparison(p.NextComparison, nil))
	s.Through, s.Pending, s.Failing, s.FailingSince = f.through(), status.Pending, status.Failing, status.FailingSince
	if status.Running == 0 && s.Comparison == nil {
		s.Activity = ""
	}
	switch problem := &f.problems.texts[deliverStep]; {
	case status.Error != "" && !status.Down && status.ErrorKey != jobwindow.GapKey:
		*problem = fmt.Sprintf("cannot deliver %q: %s", foci.Clip(status.ErrorKey), status.Error)
	case status.Error != "":
		*problem = "the destination is not accepting deliveries: " + status.Error
	case status.Full:
		*problem = "too many keys are failing, and the job cannot record them all, so its position in the change feed has stopped advancing"
	default:
		*problem = ""
	}
	last := f.savedRecords
	outdated := s.Failing > 0 && s.Errors != last.errors && (s.Failing <= fewRecords || now.Sub(last.at) >= recordsRefresh)
	if revision == last.revision && !outdated {
		return nil, 0
	}
	for _, r := range f.window.Records() {
		records = append(records, job.Failure(r))
	}
	return records, revision
}
