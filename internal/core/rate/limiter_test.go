package rate

import (
	"testing"
	"time"
)

func TestAllowKeepsTheBurstAndTheRate(t *testing.T) {
	var l Limiter
	now := time.Unix(1e9, 0)
	for _, step := range []struct {
		idle time.Duration
		want int
	}{{0, 20}, {49 * time.Millisecond, 0}, {time.Millisecond, 1}, {time.Second / 2, 10}, {time.Hour, 20}} {
		now = now.Add(step.idle)
		allowed := 0
		for range 100 {
			if l.Allow(now, 20) {
				allowed++
			}
		}
		if allowed != step.want {
			t.Errorf("%d events are allowed after %v, want %d", allowed, step.idle, step.want)
		}
	}
}

func TestDebtAccumulatesAndIdleTimeEarnsNoCredit(t *testing.T) {
	var l Limiter
	now := time.Unix(1e9, 0)
	for _, step := range []struct{ idle, want time.Duration }{{0, time.Minute}, {time.Second, 119 * time.Second}, {time.Hour, time.Minute}} {
		now = now.Add(step.idle)
		if debt := l.Charge(now, Cost(60<<30, 1<<30)); debt != step.want || l.Debt(now) != debt {
			t.Errorf("after %v, Charge returns %v and Debt returns %v, want %v", step.idle, debt, l.Debt(now), step.want)
		}
	}
}
