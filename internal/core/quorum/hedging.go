package quorum

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
)

// Budget limits the hedges of all operations of a process. It covers only hedges that read content. A request costs no
// budget if the request that it replaces has failed or waits for an unreachable node.
type Budget interface {
	// SpendHedge reports whether the budget allows a hedge that reads the given number of content bytes, and charges
	// for the hedge if so.
	SpendHedge(bytes int) bool
	// IsBusy reports whether the disk that owns a token in group g has completed other requests within the given time.
	IsBusy(g foci.Group, token uint64, within time.Duration) bool
	// IsDown reports whether no path leads to the node that owns a token in group g.
	IsDown(g foci.Group, token uint64) bool
}

// Hedging holds the settings that refine [Config.Hedge]. With the zero value, every late request is hedged.
type Hedging struct {
	Budget Budget // Budget may be nil.
	Token  uint64 // Token is the prefix of the object's ID, which selects the replicas.
	// Escape is how long an operation waits after the budget has refused a hedge. The operation then hedges anyway,
	// because the replica may be hung. It waits longer for a replica that is merely busy.
	Escape time.Duration
	// Measured reports that a healthy replica completes its response within Config.Hedge.
	Measured bool
	// Bytes is the number of content bytes that a hedge of an [Any] operation reads. If it is zero, the hedge needs no budget.
	Bytes int
}

// maxHedgeSkips limits how many hedging delays are skipped while a response is arriving. It bounds
// the delay caused by a group that only trickles bytes.
const maxHedgeSkips = 8

// maxEscapeDoublings limits how often the wait for a busy replica is doubled. A single read can hang on a working disk.
const maxEscapeDoublings = 4

// HedgeGate decides when an operation may send a hedge that is due. The zero value is ready for use.
type HedgeGate struct {
	escapeAt  time.Duration // escapeAt is when a refused hedge is sent anyway, or 0 if no hedge has been refused.
	doublings int
}

// Pass reports whether the operation may now send a hedge that reads the given number of content bytes. If not, the
// operation must call Pass again at [HedgeGate.EscapeAt], and may also call Pass earlier. The argument named "late"
// lists the groups that the operation waits for.
func (g *HedgeGate) Pass(c *Config, now time.Duration, bytes int, late []foci.Group) bool {
	h := &c.Hedging
	maybeHung := func(group foci.Group) bool { return !h.Budget.IsBusy(group, h.Token, h.Escape) }
	isReachable := func(group foci.Group) bool { return !h.Budget.IsDown(group, h.Token) }
	switch {
	case h.Budget == nil || bytes == 0:
	case len(late) > 0 && !slices.ContainsFunc(late, isReachable):
	case h.Budget.SpendHedge(bytes):
	case g.escapeAt == 0:
		g.escapeAt = now + g.wait(c, now)
		return false
	case now < g.escapeAt:
		return false
	case g.doublings < maxEscapeDoublings && len(late) > 0 && !slices.ContainsFunc(late, maybeHung):
		g.doublings++
		g.escapeAt = now + g.wait(c, now)
		return false
	}
	*g = HedgeGate{}
	return true
}

// EscapeAt returns the time at which a refused hedge passes.
func (g *HedgeGate) EscapeAt() time.Duration { return g.escapeAt }

// Patience returns for how long, and how many times, an arriving response postpones a hedge.
func (g *HedgeGate) Patience(c *Config, now time.Duration) (wait time.Duration, times int) {
	switch {
	case g.escapeAt != 0:
		return g.wait(c, now), maxHedgeSkips
	case c.Hedging.Measured:
		return c.Hedge, 1
	}
	return c.Hedge, maxHedgeSkips
}

// wait returns how long to wait before trying again to hedge without the budget. It leaves most of the remaining time
// to the next group.
func (g *HedgeGate) wait(c *Config, now time.Duration) time.Duration {
	return max(min(c.Hedging.Escape<<g.doublings, (c.Deadline-now)/3), time.Millisecond)
}
