package coder

import (
	"sync"
	"time"

	"github.com/foci-store/foci/internal/core/backoff"
)

// stalls holds the pauses of a backend whose disk refuses writes. Shrinking frees space and may use the disk's reserve, so it
// continues while the disk is too full for the other conversions.
type stalls struct{ shrinking, growing stall }

// of returns the stall that applies to a task.
func (s *stalls) of(t *task) *stall {
	if t.Entry.Shard.IsFull() {
		return &s.shrinking
	}
	return &s.growing
}

// stall pauses one kind of conversion after the disk has refused its result. Each record has its own delay too, but a large
// backlog always has records that are due.
type stall struct {
	mu    sync.Mutex
	until time.Time
	delay time.Duration // delay is the length of the last pause, or 0 if the last write has succeeded.
}

// isActive reports whether conversions must wait.
func (s *stall) isActive(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return now.Before(s.until)
}

// refused begins a pause that is longer than the previous pause. It reports whether this is the first pause since a successful write.
func (s *stall) refused(now time.Time) (first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Before(s.until) { // A concurrent write has begun the pause.
		return false
	}
	first = s.delay == 0
	s.delay = backoff.Policy{First: settleTime, Max: maxDelay}.Next(s.delay)
	s.until = now.Add(s.delay)
	return first
}

// stored notes that the disk has accepted a write.
func (s *stall) stored() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.until, s.delay = time.Time{}, 0
}
