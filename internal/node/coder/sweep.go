package coder

import (
	"context"
	"time"

	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
)

const (
	// maxSwept limits the records that a sweep holds in memory.
	maxSwept = maxQueued / 2
	// Under an unchanged layout, the pause before the next sweep is sweepIdleRatio times the last sweep's reading time.
	sweepIdleRatio = 10
	maxSweepPause  = time.Hour
)

// sweeper fills a queue with the records that a backend has to convert. It belongs to one goroutine.
type sweeper struct {
	queue *queue
	forms *store.Forms
	turns *pace.Task

	stamp string       // stamp identifies the layout of the last sweep, unless that sweep has failed; see [stampOf].
	sweep *store.Sweep // sweep is nil unless a sweep is running.
	took  time.Duration
	next  time.Time // next is the earliest time for another sweep under the same layout.
}

// reset abandons the sweep, and empties the queue.
func (s *sweeper) reset() {
	s.stamp, s.sweep = "", nil
	s.queue.beginSweep()
}

// isDue reports whether a sweep must begin.
func (s *sweeper) isDue(stamp string, now time.Time) bool {
	untried, hasDropped := s.queue.state()
	return s.stamp != stamp || s.sweep == nil && untried == 0 && hasDropped && !now.Before(s.next)
}

// begin starts a sweep for the records that the want function selects; see [store.SweepOptions].
func (s *sweeper) begin(stamp string, want func(*store.HeldRecord) bool) {
	s.queue.beginSweep()
	s.stamp, s.took = stamp, 0
	s.sweep = s.forms.Sweep(store.SweepOptions{Want: want, Count: s.queue.count, MaxHeld: s.queue.capacity / 2})
}

// advance continues the sweep until the queue has a batch of records that have had no attempt, but for no longer than
// one round.
func (s *sweeper) advance(ctx context.Context) error {
	for began := time.Now(); s.sweep != nil && time.Since(began) < roundTime; {
		if untried, _ := s.queue.state(); untried >= min(maxCensusRecords, s.queue.capacity/2) {
			break
		}
		page, took, err := step(ctx, s.turns, s.sweep)
		if err != nil {
			s.stamp, s.sweep = "", nil
			return err
		}
		s.took += took
		if s.sweep.IsCounted() {
			s.queue.swept(s.stamp, page, s.sweep.IsDone())
		}
		if s.sweep.IsDone() {
			s.sweep, s.next = nil, time.Now().Add(min(max(sweepIdleRatio*s.took, roundTime), maxSweepPause))
		}
	}
	return nil
}

// step runs one step of a sweep when the disk's scheduler allows.
func step(ctx context.Context, turns *pace.Task, s *store.Sweep) (page []store.HeldRecord, took time.Duration, err error) {
	if ctx.Err() != nil {
		return nil, 0, context.Cause(ctx)
	}
	err = turns.Do(ctx, func() (_ int64, err error) {
		began := time.Now()
		page, err = s.Step()
		took = time.Since(began)
		return 0, err
	})
	return page, took, err
}
