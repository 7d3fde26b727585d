package rebalance

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestRate: pulls that run at a time bring no more together than the rate allows.
func TestRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rate, pulls, size = 1 << 20, 100, 64 << 10
		p := pace{rate: func() int64 { return rate }}
		began := time.Now()
		var all sync.WaitGroup
		for range maxPulls {
			all.Go(func() {
				for range pulls / maxPulls {
					if err := p.throttle(t.Context(), size, time.Millisecond); err != nil {
						t.Error(err)
					}
				}
			})
		}
		all.Wait()
		want := pulls * size * time.Second / rate
		if took := time.Since(began); took > want || took < want-paceSlack {
			t.Errorf("%d bytes took %v at %d bytes a second, want %v", pulls*size, took, rate, want)
		}
	})
}

// TestRestWithoutRate is in proportion to the work, and ends with the context.
func TestRestWithoutRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := pace{}
		began := time.Now()
		for range 10 {
			if err := p.throttle(t.Context(), 1<<40, time.Second); err != nil {
				t.Error(err)
			}
		}
		if took, want := time.Since(began), 10*idleRatio*time.Second; took > want || took < want-paceSlack {
			t.Errorf("rested %v after 10 s of work, want %v", took, want)
		}
		ctx, cancel := context.WithCancelCause(t.Context())
		ended := errors.New("ended")
		cancel(ended)
		if err := p.throttle(ctx, 1, time.Hour); !errors.Is(err, ended) {
			t.Errorf("got %v", err)
		}
	})
}
