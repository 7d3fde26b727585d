package path

import "github.com/foci-store/foci"

const (
	// hedgeShare is the number of bytes of ordinary work that pay for one byte of hedged work.
	hedgeShare = 32

	// The budget counts bytes. Each request also has a fixed cost, so that small requests are limited too.
	lookupCost = 16 << 10
	readCost   = 128 << 10

	// maxBudget allows enough hedged chunk reads to detect a slow disk.
	maxBudget = evidence * (readCost + foci.MaxPayload)
)

// budget is a token bucket that limits all hedges of a process. A hedge helps if one disk is slow. If all disks are
// saturated, a hedge only adds load, and the budget then holds that load to a small share. The zero value is a full budget.
type budget struct{ spent int }

func (b *budget) earn(cost int) { b.spent = max(b.spent-cost/hedgeShare, 0) }

// SpendHedge reports whether the budget allows a hedge that reads bytes of content, and charges for the hedge if so.
// Zero bytes stand for a lookup.
func (m *Machine) SpendHedge(bytes int) bool {
	cost := lookupCost
	if bytes > 0 {
		cost = readCost + bytes
	}
	if m.budget.spent+cost > maxBudget {
		return false
	}
	m.budget.spent += cost
	return true
}
