package node

import (
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
)

// maxReads limits how many slow requests are served concurrently. Each runs on a goroutine that may
// wait for a disk.
const maxReads = 128

// maxReports limits how many status requests are served concurrently.
const maxReports = 32

// slots is a concurrency limit. Each principal may use only a share of the slots.
type slots struct {
	full foci.Error // error returned when no slot is free

	mu   sync.Mutex
	pool *share.Pool // guarded by mu
}

// newSlots returns a pool with the given number of slots. When no slot is free, the error starts with
// msg and suggests waiting for retryAfter.
func newSlots(limit int64, msg string, retryAfter time.Duration) *slots {
	return &slots{
		full: foci.Error{Kind: foci.Busy, Msg: msg, RetryAfter: retryAfter},
		pool: share.New(limit),
	}
}

func readSlots(limit int64) *slots {
	return newSlots(limit, "too many reads are running on this node", 20*time.Millisecond)
}

// take acquires a slot, or fails with Busy.
func (s *slots) take(who share.Who) (*share.Part, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	slot := s.pool.Join(who)
	defer s.pool.Leave(slot)
	if !s.pool.Take(slot, 1) {
		full := s.full
		full.Msg += ": " + s.pool.Why(slot, 1)
		return nil, &full
	}
	return slot, nil
}

// release gives a slot back.
func (s *slots) release(slot *share.Part) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pool.Give(slot, 1)
}
