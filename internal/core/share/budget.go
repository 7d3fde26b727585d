package share

import (
	"math"
	"time"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// maxDebtors is how many principals a [Budget] remembers.
const maxDebtors = 4096

// Budget limits the rate of work that each principal causes. Members are not limited. It is a token
// bucket that may be overdrawn, so that work of any size eventually runs and can be charged after
// it is done. The owner must serialize calls.
type Budget struct {
	Rate  int // units of work allowed per principal and second; at least 1
	Burst int // Burst is the number of units by which a principal may run ahead of Rate.

	paid map[rights.Principal]time.Duration // paid holds, for each principal, the time by which Rate covers all work charged so far.
}

// earning returns the time that n units of work take at the configured Rate.
func (b *Budget) earning(n int) time.Duration {
	return time.Duration(float64(n) * float64(time.Second) / float64(b.Rate))
}

// Spend charges n units of work to a peer.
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

// makeRoom makes room for one more principal. At the limit it forgets the principals without debt,
// or, if there are none, the principal with the smallest debt. A flood of new names therefore
// cannot erase a large debt.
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
