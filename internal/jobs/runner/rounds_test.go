package runner

import (
	"testing"
	"time"

	"github.com/foci-store/foci/internal/remote/job"
)

func TestRoundIsDue(t *testing.T) {
	now := time.Unix(1e9, 0)
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	const interval = 30 * time.Minute
	for name, c := range map[string]struct {
		state job.State
		asked time.Time
		due   bool
	}{
		"a new job":                      {due: true},
		"within the interval":            {state: job.State{CursorTime: ago(time.Minute)}},
		"after the interval":             {state: job.State{CursorTime: ago(interval)}, due: true},
		"a request":                      {job.State{CursorTime: now}, now, true},
		"a clock that is slightly ahead": {state: job.State{CursorTime: ago(-time.Second)}},
		"a clock that was years ahead":   {state: job.State{CursorTime: now.AddDate(9, 0, 0)}, due: true},
		"soon after a crash":             {state: job.State{Attempts: job.Attempts{Count: 1, At: ago(time.Second)}}},
		"later after a crash":            {state: job.State{Attempts: job.Attempts{Count: 1, At: ago(time.Minute)}}, due: true},
		"after many failures":            {state: job.State{Attempts: job.Attempts{Count: 99, At: ago(interval - 1)}}},
		"an interval after failures":     {state: job.State{Attempts: job.Attempts{Count: 99, At: ago(interval)}}, due: true},
		"a request that has failed":      {job.State{Attempts: job.Attempts{Count: 1, At: now, Asked: now}}, now, false},
		"a request after a failure":      {job.State{Attempts: job.Attempts{Count: 9, At: now, Asked: ago(1)}}, now, true},
	} {
		if due := isDue(&c.state, interval, c.asked, now); due != c.due {
			t.Errorf("%s: due is %t", name, due)
		}
	}
}
