package console

import (
	"context"
	"sync"
	"time"
)

const (
	// demandSpan is how long a source is polled after a page last read it.
	demandSpan = 5 * time.Second
	// firstWait is how long a page waits for a source that was idle. After that, the page shows the
	// previous reading or a loading state, and a live update completes the page.
	firstWait = 400 * time.Millisecond
	// pollTimeout is how long a node may take to respond to a poll.
	pollTimeout = 3 * time.Second
)

// reading is the latest result of a source. Value is shared between requests and must not be modified.
type reading[T any] struct {
	Value T         // Value is the result of the last successful poll.
	Err   error     // Err is the error of the last poll, or nil.
	At    time.Time // At is when the last poll ended, or zero before the first poll has ended.
}

// Loading reports whether the first poll is still running.
func (r reading[T]) Loading() bool { return r.At.IsZero() }

// maxReadingAge is the age after which a reading is no longer shown. It is longer than the slowest poll.
const maxReadingAge = 10 * time.Second

// current clears the value of a stale reading. A reading is stale if the last poll failed or the source was idle. The
// first poll after a pause takes seconds if a node hangs, and the page must not show the healthy cluster of an hour ago
// meanwhile.
func current[T any](r reading[T]) reading[T] {
	if time.Since(r.At) > maxReadingAge {
		return reading[T]{}
	}
	if r.Err != nil {
		return reading[T]{Err: r.Err, At: r.At}
	}
	return r
}

// source is a value that the monitor polls while a page shows it.
type source[T any] struct {
	interval time.Duration
	wake     chan struct{} // wake ends the idle wait of the polling goroutine.
	updated  signal
	fetch    func(context.Context) (T, error)

	mu     sync.Mutex
	last   reading[T] // guarded by mu
	wanted time.Time  // wanted is when the get method was last called; guarded by mu.
	polled time.Time  // polled is the start time of the poll that produced the latest reading; guarded by mu.
	woken  time.Time  // woken is when the get method last ended an idle period; guarded by mu.
}

// newSource returns a source whose goroutine calls fetch at most once per interval, and only while the
// source is being read. The context of fetch ends after the longer of interval and pollTimeout.
func newSource[T any](m *monitor, interval time.Duration, fetch func(context.Context) (T, error)) *source[T] {
	s := &source[T]{interval: interval, wake: make(chan struct{}, 1), fetch: fetch}
	m.running.Go(func() {
		for m.ctx.Err() == nil {
			if !s.inDemand() {
				pause(m.ctx, time.Hour, s.wake)
				continue
			}
			began := time.Now()
			s.poll(m.ctx)
			pause(m.ctx, interval-time.Since(began), nil)
		}
	})
	return s
}

// poll takes a new reading. A page calls it directly if the page must show a change that the user has just made.
func (s *source[T]) poll(ctx context.Context) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, max(s.interval, pollTimeout))
	defer cancel()
	value, err := s.fetch(ctx)
	s.setFrom(began, value, err)
}

// get returns the latest reading, and keeps the source polling. If the source was idle, get waits
// briefly for a new reading.
func (s *source[T]) get(ctx context.Context) reading[T] {
	updated := s.updated.wait()
	if wait := s.demand(); wait > 0 {
		pause(ctx, wait, updated)
	}
	return s.peek()
}

// demand keeps the source polling. It returns how long a reader should wait for a new reading.
func (s *source[T]) demand() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if now.Sub(s.wanted) > demandSpan {
		s.woken = now
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
	s.wanted = now
	if s.woken.Sub(s.last.At) < s.interval {
		return 0
	}
	return firstWait - now.Sub(s.woken)
}

// peek returns the latest reading, without waiting and without causing a poll.
func (s *source[T]) peek() reading[T] {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last
}

func (s *source[T]) inDemand() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.wanted) <= demandSpan
}

func (s *source[T]) set(value T, err error) { s.setFrom(time.Now(), value, err) }

// setFrom stores the result of a poll, unless a poll that began later has already stored its result.
func (s *source[T]) setFrom(began time.Time, value T, err error) {
	defer s.updated.notify()
	s.mu.Lock()
	defer s.mu.Unlock()
	if began.Before(s.polled) {
		return
	}
	s.polled, s.last.Err, s.last.At = began, err, time.Now()
	if err == nil {
		s.last.Value = value
	}
}

// signal wakes any number of goroutines. The zero value is ready to use.
type signal struct {
	mu sync.Mutex
	c  chan struct{} // guarded by mu
}

// wait returns a channel that the next call of notify closes.
func (s *signal) wait() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.c == nil {
		s.c = make(chan struct{})
	}
	return s.c
}

func (s *signal) notify() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.c != nil {
		close(s.c)
		s.c = nil
	}
}
