package engine

import (
	"math/rand/v2"
	"time"
)

// World holds the virtual clock, the random source and the event queue. Events run in time
// order. Events with equal times run in the order in which they were scheduled.
type World struct {
	Now  time.Duration
	Rand *rand.Rand
	Ran  int // events that have run

	queue   events
	serial  uint64
	pending int // number of queued events, excluding background events
}

// New creates a world at time 0. The same seed with different streams gives independent random
// sequences.
func New(seed, stream uint64) *World {
	return &World{Rand: rand.New(rand.NewPCG(seed, stream))}
}

// After schedules f to run after the duration d.
func (w *World) After(d time.Duration, f func()) {
	w.pending++
	w.schedule(d, f, false)
}

// Background schedules f like After, but [World.Settled] does not wait for f. Use it for events
// that repeat forever.
func (w *World) Background(d time.Duration, f func()) { w.schedule(d, f, true) }

func (w *World) schedule(d time.Duration, f func(), background bool) {
	w.serial++
	w.queue.push(event{w.Now + max(d, 0), w.serial, background, f})
}

// Run runs events until the queue is empty or keepRunning returns false.
func (w *World) Run(keepRunning func() bool) {
	for len(w.queue) > 0 && keepRunning() {
		e := w.queue.pop()
		if !e.background {
			w.pending--
		}
		w.Now = e.at
		w.Ran++
		e.run()
	}
}

// Settled reports whether only background events remain.
func (w *World) Settled() bool { return w.pending == 0 }

// Next returns the time of the next event. The queue must not be empty.
func (w *World) Next() time.Duration { return w.queue[0].at }

// Chance returns true with probability p.
func (w *World) Chance(p float64) bool { return w.Rand.Float64() < p }

// Between returns a random duration between lo and hi.
func (w *World) Between(lo, hi time.Duration) time.Duration {
	return lo + time.Duration(w.Rand.Int64N(int64(hi-lo)+1))
}

// UpTo returns a random duration in [0, d).
func (w *World) UpTo(d time.Duration) time.Duration { return time.Duration(w.Rand.Int64N(int64(d))) }
