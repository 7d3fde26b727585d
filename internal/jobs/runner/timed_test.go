package runner_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/remote/job"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// Pause implements runner.Timed.
func (w *worker) Pause(time.Time) time.Duration { return cmp.Or(w.pause, w.env.Job.Interval) }

func TestWorkerChoosesWhenRoundsBegin(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := newRig(t)
		f := r.bucket(t, "timed")
		f.pause = time.Second
		f.define(job.Backup) // The job's interval is an hour.
		r.start(t, "n1")
		f.await("a second round", func(s *job.Status) bool { return s.Delivered >= 2 })
	})
}
