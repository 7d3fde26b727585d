package metrics

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foci-store/foci/internal/remote/job"
)

// slowJobs has one job without lag, and takes the given time to report it.
type slowJobs time.Duration

func (s slowJobs) Jobs(ctx context.Context) ([]job.Status, error) {
	select {
	case <-time.After(time.Duration(s)):
		return []job.Status{{Name: "photos"}}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestScrapesDoNotWaitForAQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r jobReader
		for i, c := range []struct {
			takes    time.Duration
			readable bool
			age      time.Duration
		}{
			{time.Second, false, 0},
			{time.Hour, true, time.Minute + 2*jobsWait},
			{time.Hour, false, 0},
			{time.Millisecond, true, 0},
		} {
			began := time.Now()
			all, age, readable := r.read(slowJobs(c.takes))
			if time.Since(began) > jobsWait || readable != c.readable || age != c.age || (len(all) == 1) != readable {
				t.Errorf("scrape %d took %v: %d jobs of age %v, readable %t; want %+v", i, time.Since(began), len(all), age, readable, c)
			}
			<-time.After(time.Minute) // The clock is virtual.
		}
	})
}
