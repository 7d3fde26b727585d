package route

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// MaxAhead is how far an incarnation, in milliseconds since 1970, may be ahead of the
// receiver's clock. It tolerates a clock that is off by a time zone, and limits the damage of a
// forged incarnation to one day.
const MaxAhead = 24 * time.Hour

// MaxCounter is the highest counter of an entry. A node that changes its entry a thousand times a second reaches this
// limit after 34 years. The counter restarts at 1 each time the node starts.
const MaxCounter = 1 << 40

// Latest returns the highest incarnation that a process accepts at time now. now is in
// nanoseconds since 1970.
func Latest(now int64) foci.Incarnation {
	return foci.Incarnation(max(now, 0)/int64(time.Millisecond)) + foci.Incarnation(MaxAhead/time.Millisecond)
}

// Plausible reports whether an incarnation is within bounds. Every incarnation from a peer is
// checked, in route entries, hello, welcome and beacons, so that a forged incarnation cannot
// take over a node's ID permanently.
func Plausible(inc foci.Incarnation, now int64) bool { return inc <= Latest(now) }

// inBounds reports whether the incarnation and the counter of an entry's version are within their
// bounds.
func inBounds(v wire.RouteVersion, now int64) bool {
	return (Plausible(v.Incarnation, now) || mutant.On(mutant.AnyRouteIncarnation)) &&
		(v.Counter <= MaxCounter || mutant.On(mutant.AnyRouteCounter))
}

// MaxStarts is how many earlier incarnations a node remembers.
const MaxStarts = 8

// NextIncarnation returns the incarnation for a node's next start. It is above every past incarnation that is within
// bounds, and not below the clock. The result named "reset" reports that the last incarnation was out of bounds and was
// ignored. In that case the clock was far ahead at the previous start or is far behind now.
func NextIncarnation(past []foci.Incarnation, now int64) (next foci.Incarnation, reset bool) {
	next = foci.Incarnation(max(now, 0) / int64(time.Millisecond))
	for _, p := range past {
		reset = p >= Latest(now) && !mutant.On(mutant.AnyStoredIncarnation)
		if !reset {
			next = max(next, p+1)
		}
	}
	return next, reset
}

// AddStart appends an incarnation to the remembered list. A node whose clock is behind starts with its previous
// incarnation plus one. Such an incarnation replaces the list's last entry, so that many restarts with a wrong clock do
// not push the older entries out of the list.
func AddStart(past []foci.Incarnation, inc foci.Incarnation) []foci.Incarnation {
	out := slices.Clone(past)
	if n := len(out); n > 0 && inc == out[n-1]+1 {
		out = out[:n-1]
	}
	out = append(out, inc)
	return out[max(0, len(out)-MaxStarts):]
}
