package rebalance

import (
	"context"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/core/rate"
)

const (
	// idleRatio is the ratio of idle time to the time spent storing a pull's records, when no rate is
	// configured. The idle time protects regular requests on both nodes. With a ratio of 3, the p99
	// latency of regular requests was 2.5 times their latency without a move.
	idleRatio = 7

	// throttledIDs is the number of objects per pull when no rate is configured. Regular requests on both
	// nodes wait behind a pull. Their p99 latency, relative to that without a move, was 3 times with 64
	// objects, 1.7 times with 16, and 1.5 times with 8.
	throttledIDs = 8

	// headCost is the number of bytes that each object is charged on top of its content, to account for
	// its CPU time.
	headCost = 512

	// paceSlack limits bursts: a pace that has fallen behind its schedule catches up by at most this much.
	paceSlack = 20 * time.Millisecond
)

// pace throttles the filling of one backend, or the dropping of its data. Concurrent pulls share
// one pace.
type pace struct {
	rate func() int64 // bytes per second; nil or 0 = idle according to idleRatio

	mu      sync.Mutex // guards limiter
	limiter rate.Limiter
}

// NewPace returns a throttle like that of a move, for other background work; see [pace.throttle] and [Host.Rate].
func NewPace(rate func() int64) func(ctx context.Context, bytes int64, took time.Duration) error {
	return (&pace{rate: rate}).throttle
}

func (p *pace) limit() int64 {
	if p.rate == nil {
		return 0
	}
	return p.rate()
}

// batchSize returns the maximum number of objects per pull.
func (p *pace) batchSize() int {
	if p == nil || p.limit() > 0 {
		return idsPerPull
	}
	return throttledIDs
}

// throttle sleeps after a unit of work, given the number of bytes copied and the time that the work took.
// A nil pace does not sleep.
func (p *pace) throttle(ctx context.Context, bytes int64, took time.Duration) error {
	if p == nil {
		return context.Cause(ctx)
	}
	d := idleRatio * took
	if limit := p.limit(); limit > 0 {
		d = rate.Cost(bytes, limit)
	}
	p.mu.Lock()
	d = p.limiter.Charge(time.Now(), d) - paceSlack
	p.mu.Unlock()
	if d <= 0 {
		return context.Cause(ctx)
	}
	return pause(ctx, d)
}
