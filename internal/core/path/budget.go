package path

import (
	"time"

	"github.com/foci-store/foci"
)

const (
	// hedgeShare is the refill ratio: every hedgeShare bytes of ordinary reads add one byte to the budget.
	hedgeShare = 32

	// The budget counts bytes. Each read also has a fixed cost, so that small reads are limited too.
	readCost = 128 << 10

	// maxBudget allows enough hedged chunk reads to detect a slow disk.
	maxBudget = evidence * (readCost + foci.MaxPayload)
	// refillTime is the time after the last late read at which the budget is full again. A past overload then does not
	// delay later reads.
	refillTime = 30 * time.Second
)

// budget is a token bucket that limits the hedged content reads of a process. A hedge helps if one disk is slow. If all disks are
// saturated, a hedge only adds load, and the budget then holds that load to a small share. The zero value is a full budget.
type budget struct {
	spent    int
	now      time.Duration // now is the start of the latest operation.
	wantedAt time.Duration // wantedAt is the approximate time when a hedge was last granted or refused.
}

// refill must be called at the start of each operation. It fills a budget that has been unused for [refillTime].
func (b *budget) refill(now time.Duration) {
	b.now = now
	if now-b.wantedAt >= refillTime {
		b.spent = 0
	}
}

func (b *budget) earn(cost int) { b.spent = max(b.spent-cost/hedgeShare, 0) }

// SpendHedge reports whether the budget allows a hedge that reads the given number of content bytes, and charges for
// the hedge if so.
func (m *Machine) SpendHedge(bytes int) bool {
	m.budget.wantedAt = m.budget.now
	cost := readCost + bytes
	if m.budget.spent+cost > maxBudget {
		return false
	}
	m.budget.spent += cost
	return true
}
