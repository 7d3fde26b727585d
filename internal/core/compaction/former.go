package compaction

import (
	"slices"

	"github.com/foci-store/foci"
)

// MaxFormer limits the former history limits that are remembered for one bucket.
const MaxFormer = 64

// Former is a past history limit, which has since been replaced by a higher limit. History that expired under a former
// limit stays expired, because some of its records or chunks may be gone.
type Former struct {
	HistoryLimit
	// Ended is a time after which no replica applied the history limit. It is 0 while a replica may still apply the limit.
	Ended int64 `json:"ended,omitempty"`
	// Versioned reports that the bucket had versioning when the history limit ended.
	Versioned bool `json:"versioned,omitempty"`
}

// Cut returns a Cut below which an object's history may have been dropped under the former limit. The versioned
// argument reports whether the object's base is a versioned record.
func (f Former) Cut(now int64, versioned bool) Cut {
	// A versioned object cannot use a fixed cut: deleting the version at the cut would move the cut back permanently.
	if f.Ended == 0 || f.Versioned && versioned {
		return f.HistoryLimit.Cut(max(now, f.Ended))
	}
	return f.Droppable(f.Ended)
}

// Droppable returns the Cut below which a replica may drop records and free chunks. Unlike [HistoryLimit.Cut], it does
// not count bases that are far ahead of the clock. If it did, those bases could push older records out of the history.
// After the limit is raised, [Former.Cut] would mistake the bases for writes made after the raise, and readers would
// trust history that has been dropped.
func (r HistoryLimit) Droppable(now int64) Cut {
	c := r.Cut(now)
	c.last = now + int64(foci.MaxClockAhead)
	return c
}

// Until returns the history limit's final age cutoff. Content that was replaced later did not expire under the limit.
func (f Former) Until() int64 { return f.Ended - int64(f.Age) }

// covers reports whether all history that expired under g also expired under f. Both must have ended.
func (f Former) covers(g Former) bool {
	return f.Versions <= g.Versions && f.Until() >= g.Until() && f.Ended >= g.Ended && (!g.Versioned || f.Versioned && f.Age <= g.Age)
}

// AddFormer returns a copy of a list of ended history limits with f added. It omits a limit that another limit covers.
// If the list would exceed MaxFormer, the two oldest limits are merged into one that covers both.
func AddFormer(all []Former, f Former) []Former {
	all = slices.Clone(all)
	if slices.ContainsFunc(all, func(g Former) bool { return g.covers(f) }) {
		return all
	}
	if all = append(slices.DeleteFunc(all, f.covers), f); len(all) > MaxFormer {
		a, b := all[0], all[1]
		all[1] = Former{HistoryLimit{min(a.Versions, b.Versions), min(a.Age, b.Age)}, max(a.Ended, b.Ended), a.Versioned || b.Versioned}
		all = all[1:]
	}
	return all
}

// Keeps reports whether r keeps all history that other keeps.
func (r HistoryLimit) Keeps(other HistoryLimit) bool {
	return r.Versions >= other.Versions && r.Age >= other.Age
}

// Newest returns the cut that drops the most history, or the first such cut. The list must not be empty.
func Newest(cuts []Cut) *Cut {
	newest := &cuts[0]
	for i := range cuts {
		if newest.at.Less(cuts[i].at) {
			newest = &cuts[i]
		}
	}
	return newest
}
