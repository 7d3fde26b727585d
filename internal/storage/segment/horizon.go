package segment

import "slices"

// Horizon describes the history that compaction may have dropped. For each object, find the newest base that meets two
// conditions: its time is at most Until, and the object has at least Keep newer bases. All records below that base may
// be gone.
type Horizon struct {
	Until int64 // nanoseconds since 1970
	Keep  int   // bases; at most MaxKeep
}

// These constants limit the horizons.
const (
	MaxHorizons = 8
	MaxKeep     = 1 << 20
)

// follows reports whether h may follow g in a list: both Keep and Until must be larger.
func (h Horizon) follows(g Horizon) bool { return g.Keep < h.Keep && g.Until < h.Until }

// addHorizon returns a copy of the list with h added. A horizon is omitted if another horizon covers it, that is, has
// an equal or lower Keep and an equal or later Until. If the list would exceed MaxHorizons, the two horizons with the
// lowest Keep are merged into one that covers both.
func addHorizon(all []Horizon, h Horizon) []Horizon {
	out := append(slices.Clone(all), h)
	slices.SortFunc(out, func(a, b Horizon) int { return a.Keep - b.Keep })
	for i := 1; i < len(out); {
		switch a, b := out[i-1], out[i]; {
		case a.Keep == b.Keep:
			out[i-1].Until = max(a.Until, b.Until)
			out = slices.Delete(out, i, i+1)
		case b.Until <= a.Until:
			out = slices.Delete(out, i, i+1)
		default:
			i++
		}
	}
	for len(out) > MaxHorizons {
		out[0].Until = out[1].Until
		out = slices.Delete(out, 1, 2)
	}
	return out
}

// Horizons returns the horizons of the history that may have been dropped. The caller must not
// modify the result.
func (m *Manifest) Horizons() []Horizon {
	if all := m.horizons.Load(); all != nil {
		return *all
	}
	return nil
}

// Horizons returns the horizons of the history that may have been dropped from the log. The caller
// must not modify the result.
func (c *Chain) Horizons() []Horizon { return c.list.horizons }
