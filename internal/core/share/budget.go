package share

import (
	"math"
	"time"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// maxDebtors is how many principals a [Budget] remembers.
const maxDebtors = 4096

// Budget limits the rate of work that each principal causes. Members are not limited. It is a
// token bucket that may be overdrawn, so that work of any size eventually runs and can be
// charged afterwards. The owner must serialize calls.
type Budget struct {
	Rate  int // units of work that a principal earns in a second; at least 1
	Burst int // Burst is the number of units that a principal may owe.

	paid map[rights.Principal]time.Duration // paid holds the time at which each principal's debt is paid off.
}

// earning returns the time that it takes to earn n units.
func (b *Budget) earning(n int) time.Duration {
	return time.Duration(float64(n) * float64(time.Second) / float64(b.Rate))
}

// Spend charges a peer with n units of work.
func (b *Budget) Spend(w Who, n int, now time.Duration) {
	if w.Member || n <= 0 {
		return
	}
	paid, known := b.paid[w.Principal]
	if !known {
		b.makeRoom(now)
	}
	b.paid[w.Principal] = max(paid, now) + b.earning(n)
}

// Overdrawn reports whether further work for a peer must wait.
func (b *Budget) Overdrawn(w Who, now time.Duration) bool {
	return !w.Member && b.paid[w.Principal]-now > b.earning(b.Burst) && !mutant.On(mutant.NeverOverdrawn)
}

// makeRoom makes room for one more principal. At the limit it forgets the principals without
// debt, or else the one with the least. A flood of new names therefore cannot erase a large
// debt.
func (b *Budget) makeRoom(now time.Duration) {
	if b.paid == nil {
		b.paid = map[rights.Principal]time.Duration{}
	}
	if len(b.paid) < maxDebtors {
		return
	}
	least, soonest := rights.Principal(""), time.Duration(math.MaxInt64)
	for p, paid := range b.paid {
		if paid <= now {
			delete(b.paid, p)
		}
		if paid < soonest {
			least, soonest = p, paid
		}
	}
	delete(b.paid, least)
}
