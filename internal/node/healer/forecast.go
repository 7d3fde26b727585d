package healer

import (
	"sync"
	"time"

	"github.com/foci-store/foci/internal/cluster/healplan"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
)

const (
	// A forecast costs CPU time for each backend and bucket, so the cache time of the result grows with the number of
	// backends and buckets.
	reusePerBackend = 50 * time.Millisecond
	reusePerBucket  = 5 * time.Millisecond
	// forecastEvery is the age at which a keeper renews its forecast without a request.
	forecastEvery = 10 * time.Minute
	// Each second that a forecast takes beyond slowForecast keeps the result cached for slowFactor more seconds.
	slowForecast = 2 * time.Second
	slowFactor   = 50
)

// forecast is one run of a [healplan.Forecaster]. It has its own goroutine, so that it never delays a repair.
type forecast struct {
	former *[]status.HealingGap // former is the result of the previous run, or nil.

	done    chan struct{} // done is closed when the fields below are set.
	gaps    []status.HealingGap
	expires time.Time // expires is the time after which a request starts a new forecast.
}

// result returns the newest result, or nil if the first run has not finished.
func (f *forecast) result() *[]status.HealingGap {
	if f.isDone() {
		return new(f.gaps)
	}
	return f.former
}

func (f *forecast) isDone() bool {
	select {
	case <-f.done:
		return true
	default:
		return false
	}
}

// renewForecast starts a forecast from the round's observation, if a forecast is due.
func (w *watch) renewForecast(running *sync.WaitGroup, l *layout.Snapshot, isAsked bool) {
	next, seen := &forecast{done: make(chan struct{})}, w.observed
	if f := w.forecast; f != nil {
		if !f.isDone() || time.Now().Before(f.expires) || !isAsked && time.Since(f.expires) < forecastEvery {
			return
		}
		next.former = f.result()
	}
	w.forecast = next
	running.Go(func() { next.run(&w.forecaster, l, seen) })
}

func (f *forecast) run(forecaster *healplan.Forecaster, l *layout.Snapshot, seen *healplan.Observation) {
	defer close(f.done)
	began := time.Now()
	for _, g := range forecaster.Forecast(l, seen) {
		f.gaps = append(f.gaps, status.HealingGap{
			Reason: string(g.Reason), Group: g.Group, Backend: g.Backend, Node: peer.NodeName(l, g.Node), Why: g.Text, Excess: g.Excess,
		})
	}
	reuse := reusePerBackend*time.Duration(len(l.Backends)) + reusePerBucket*time.Duration(len(l.Buckets))
	f.expires = time.Now().Add(reuse + slowFactor*max(0, time.Since(began)-slowForecast))
}
