package share

import (
	"maps"
	"time"

	"github.com/foci-store/foci/internal/core/rights"
)

// Budget bounds the rate of work that each principal causes; members have no bound. It is a token
// bucket that holds one second of work and may be overdrawn, so that work of any size is done in the
// end. It is a pure value without locks: its owner guards it.
type Budget struct {
	each time.Duration                      // in which one unit of work is earned
	paid map[rights.Principal]time.Duration // the time at which its work will be paid for
}

// NewBudget returns a budget of so many units of work a second, at least one.
func NewBudget(rate int) *Budget {
	return &Budget{each: time.Second / time.Duration(rate), paid: map[rights.Principal]time.Duration{}}
}

// Spend charges a peer with n units of work.
func (b *Budget) Spend(w Who, n int, now time.Duration) {
	if w.Member || n <= 0 {
		return
	}
	paid, known := b.paid[w.Principal]
	if full := now - time.Second; !known || paid < full {
		paid = full
	}
	b.paid[w.Principal] = paid + time.Duration(n)*b.each
}

// Overdrawn reports whether further work for a peer must wait.
func (b *Budget) Overdrawn(w Who, now time.Duration) bool {
	return !w.Member && b.paid[w.Principal] > now
}

// Prune forgets the principals whose buckets are full again.
func (b *Budget) Prune(now time.Duration) {
	maps.DeleteFunc(b.paid, func(_ rights.Principal, paid time.Duration) bool { return paid <= now-time.Second })
}
