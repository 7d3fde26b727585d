package rebalance

import (
	"context"
	"sync"
	"time"
)

const (
	// restShare is how many times longer than it takes to store what a pull has brought a
	// backend rests after it, unless the configuration has a rate: both sides do regular
	// work, too. With 3 the p99 of that was 2.5 times as long as without moves.
	restShare = 7

	// restedIDs is how many objects a pull brings before such a rest: regular requests wait for
	// it on both sides. With 64 their p99 was three times as long as without moves, with 16 it
	// was 1.7 times, with 8 it is 1.5 times.
	restedIDs = 8

	// headCost is what an object counts for the rate, besides its content, in bytes: each
	// takes the time of a processor.
	headCost = 512

	// paceSlack is how much time without pulls is made up for.
	paceSlack = 20 * time.Millisecond
)

// pace bounds how fast one backend is filled, or forgets. Pulls that run at a time share it.
type pace struct {
	rate func() int64 // bytes a second; nil or 0: by restShare

	mu   sync.Mutex // guards next
	next time.Time
}

func (p *pace) limit() int64 {
	if p.rate == nil {
		return 0
	}
	return p.rate()
}

// most is how many objects one pull may bring.
func (p *pace) most() int {
	if p == nil || p.limit() > 0 {
		return idsAPull
	}
	return restedIDs
}

// rest waits after a piece of work: so many bytes were brought, and it took so long. Without
// a pace it does not.
func (p *pace) rest(ctx context.Context, bytes int64, took time.Duration) error {
	if p == nil {
		return context.Cause(ctx)
	}
	d := restShare * took
	if rate := p.limit(); rate > 0 {
		d = time.Duration(float64(bytes) / float64(rate) * float64(time.Second))
	}
	p.mu.Lock()
	now := time.Now()
	if least := now.Add(-paceSlack); p.next.Before(least) {
		p.next = least
	}
	p.next = p.next.Add(d)
	d = p.next.Sub(now)
	p.mu.Unlock()
	if d <= 0 {
		return context.Cause(ctx)
	}
	return pause(ctx, d)
}
