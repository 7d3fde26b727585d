package share

import (
	"math"
	"time"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/rate"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// maxDebtors is how many principals a [Budget] remembers.
const maxDebtors = 4096

// Budget limits the rate of work that each principal causes. Members are not limited. The budget is a token bucket that
// may be overdrawn, so that work of any size eventually runs and can be charged after it is done. The owner must
// serialize calls.
type Budget struct {
	Rate  int // units of work allowed per principal and second; at least 1
	Burst int // Burst is the number of units by which a principal may run ahead of Rate.

	paid map[rights.Principal]rate.Limiter
}

// instant converts a reading of the owner's clock for a [rate.Limiter].
func instant(now time.Duration) time.Time { return time.Time{}.Add(now) }

// earning returns the time that n units of work take at the configured Rate.
func (b *Budget) earning(n int) time.Duration { return rate.Cost(int64(n), int64(b.Rate)) }

// Spend charges n units of work to a peer.
func (b *Budget) Spend(w Who, n int, now time.Duration) {
	if w.Member || n <= 0 {
		return
	}
	limiter, known := b.paid[w.Principal]
	if !known {
		b.makeRoom(now)
	}
	limiter.Charge(instant(now), b.earning(n))
	b.paid[w.Principal] = limiter
}

// Overdrawn reports whether further work for a peer must wait.
func (b *Budget) Overdrawn(w Who, now time.Duration) bool {
	limiter := b.paid[w.Principal]
	return !w.Member && limiter.Debt(instant(now)) > b.earning(b.Burst) && !mutant.On(mutant.NeverOverdrawn)
}

// makeRoom makes room for one more principal. At the limit it forgets the principals without debt,
// or, if there are none, the principal with the smallest debt. A flood of new names therefore
// cannot erase a large debt.
func (b *Budget) makeRoom(now time.Duration) {
	if b.paid == nil {
		b.paid = map[rights.Principal]rate.Limiter{}
	}
	if len(b.paid) < maxDebtors {
		return
	}
	least, smallest := rights.Principal(""), time.Duration(math.MaxInt64)
	for p, limiter := range b.paid {
		debt := limiter.Debt(instant(now))
		if debt == 0 {
			delete(b.paid, p)
		}
		if debt < smallest {
			least, smallest = p, debt
		}
	}
	delete(b.paid, least)
}
