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
		r := newCollector(nil).jobReader
		for i, c := range []struct {
			takes    time.Duration
			readable bool
			age      time.Duration
		}{
			{time.Second, false, 0},
			{time.Hour, true, time.Minute + 2*readWait},
			{time.Hour, false, 0},
			{time.Millisecond, true, 0},
		} {
			began := time.Now()
			all, age, readable := r.read(slowJobs(c.takes).Jobs)
			if time.Since(began) > readWait || readable != c.readable || age != c.age || (len(all) == 1) != readable {
				t.Errorf("scrape %d took %v: %d jobs of age %v, readable %t; want %+v", i, time.Since(began), len(all), age, readable, c)
			}
			<-time.After(time.Minute) // The clock is virtual.
		}
	})
}

func TestFrequentScrapesShareACheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, checks := newCollector(nil).findingReader, 0
		for scrape := range 8 {
			got, _, _ := r.read(func(context.Context) (map[string]int, error) {
				checks++
				return map[string]int{"disk": checks}, nil
			})
			if want := 1 + scrape/4; got["disk"] != want {
				t.Errorf("scrape %d has the result of check %d, want %d", scrape, got["disk"], want)
			}
			<-time.After(findingsInterval / 4)
		}
	})
}
