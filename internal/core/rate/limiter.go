// Package rate limits the rate of work. It implements a token bucket whose only state is one timestamp, which is
// known as the generic cell rate algorithm (GCRA).
//
// The cost of work is a duration, so a caller can change its rate at any time, or charge the time that the work
// took. Unlike golang.org/x/time/rate, the package has no lock and accepts work that is larger than the burst.
//
// The caller serializes the calls, supplies the time, and uses a [Limiter] in one of three ways:
//
//   - To refuse excess events, call [Limiter.Allow].
//   - To slow work down, call [Limiter.Charge], and sleep for the part of the debt that exceeds the burst.
//   - If the cost is known only afterwards, compare [Limiter.Debt] with the burst first, and charge later.
package rate

import "time"

// Cost returns the time that n units of work take at a positive rate.
func Cost(n, perSecond int64) time.Duration {
	return time.Duration(float64(n) * float64(time.Second) / float64(perSecond))
}

// Limiter tracks how far work has run ahead of its rate. The zero Limiter has no debt.
type Limiter struct {
	paid time.Time // paid is the time at which the debt reaches zero.
}

// Debt returns how long it takes until all charged work is paid off. Idle time earns no credit.
func (l *Limiter) Debt(now time.Time) time.Duration { return max(0, l.paid.Sub(now)) }

// Charge adds the cost of some work, and returns the new debt.
func (l *Limiter) Charge(now time.Time, cost time.Duration) time.Duration {
	debt := l.Debt(now) + cost
	l.paid = now.Add(debt)
	return debt
}

// Allow reports whether one more event fits the rate, and if so counts the event. A burst may have as many events as
// the perSecond argument.
func (l *Limiter) Allow(now time.Time, perSecond int64) bool {
	cost := Cost(1, perSecond)
	if l.Debt(now) > time.Second-cost {
		return false
	}
	l.Charge(now, cost)
	return true
}
