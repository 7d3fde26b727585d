package importer

import (
	"math"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/sorted"
)

// planner decides what an import does with one key. It performs no I/O.
type planner struct {
	origin    origin
	overwrite bool
	now       int64 // now is a time before Foci's state was read. A write that the planner has not seen is later.
	margin    int64 // margin is the amount by which the source's time must exceed the time of a write in Foci to count as newer.
	cleared   int64 // cleared is the time before which deletions in Foci do not count, because the bucket was empty.
}

// supersedes reports whether the source's version may replace or hide a write by another client.
func (p *planner) supersedes(e *entry, h *held) bool {
	return p.overwrite || e.time-p.margin > h.changed
}

// action is the decision about a key in an unversioned bucket.
type action uint8

const (
	copyObject    action = iota // copyObject copies the source's object.
	refreshObject               // refreshObject compares only the tags, because Foci has the content.
	keepObject                  // keepObject leaves a newer write in Foci alone.
)

// object decides about a key in an unversioned bucket. h is nil if Foci has no record of the key.
func (p *planner) object(e *entry, h *held) action {
	switch {
	case h == nil, h.tombstone && (h.cursor.Time < p.cleared || p.supersedes(e, h)):
		return copyObject
	case h.tombstone:
		return keepObject
	case h.sameContent(e) && (!h.ours || h.fingerprint == e.fingerprint()):
		return refreshObject
	case h.untouched(), p.overwrite, !h.appended && p.supersedes(e, h):
		return copyObject
	}
	return keepObject
}

// step pairs one of the source's versions with its copy.
type step struct {
	*entry
	copy  *held        // copy is nil if Foci lacks the version.
	newID foci.Version // newID is the ID for a missing version. It is zero if no ID gives the source's order.
}

// plan is the decision about a key in a versioned bucket.
type plan struct {
	steps     []step  // steps has the source's versions, oldest first.
	leftovers []*held // leftovers are the copies whose originals are gone, oldest first.
	newer     *held   // newer is another client's write that stays current, or nil.
}

// idSpacing separates the IDs of versions that have the same time at the source.
const idSpacing = int64(time.Microsecond)

// versions decides about a key in a versioned bucket. Both lists are ordered oldest first. New IDs are above the floor
// argument.
func (p *planner) versions(key string, source []entry, have []held, floor int64) plan {
	pl, foreign := match(source, have)
	next := nextCopies(pl.steps)
	previous, leftovers := floor, pl.leftovers
	for i := range pl.steps {
		s := &pl.steps[i]
		if s.copy != nil {
			previous = max(previous, s.copy.cursor.Time)
			continue
		}
		for ; next[i] == math.MaxInt64 && len(leftovers) > 0 && leftovers[0].written <= s.time; leftovers = leftovers[1:] {
			previous = max(previous, leftovers[0].cursor.Time)
		}
		at := below(min(next[i], p.now), previous, max(s.time, previous+idSpacing))
		ceiling := next[i]
		if foreign != nil && !p.supersedes(s.entry, foreign) && previous <= foreign.cursor.Time {
			at, ceiling = below(foreign.cursor.Time, previous, at), min(ceiling, foreign.cursor.Time)
		}
		if at < ceiling {
			s.newID, previous = p.id(key, at, s.entry), at
		}
	}
	if len(source) == 0 || foreign == nil || foreign.cursor.Time < previous {
		return pl
	}
	switch last := &pl.steps[len(source)-1]; {
	case foreign.sameContent(last.entry):
	case p.overwrite: // The source's current version is added again, above the other client's write.
		last.copy, last.newID = nil, p.id(key, foreign.cursor.Time+idSpacing, last.entry)
	default:
		pl.newer = foreign
	}
	return pl
}

func (p *planner) id(key string, at int64, e *entry) foci.Version {
	return foci.Version{Time: at, Nonce: p.origin.stamp(key, at, e.fingerprint())}
}

// below returns the wanted time if it is below the ceiling. Otherwise it returns a time just below the ceiling, with
// room left for further versions. That time is always later than the previous argument.
func below(ceiling, previous, wanted int64) int64 {
	if wanted < ceiling {
		return wanted
	}
	return max(previous+1, ceiling-int64(time.Millisecond))
}

// match finds the copies of the source's versions. It also returns the newest version that another client wrote.
func match(source []entry, have []held) (pl plan, foreign *held) {
	candidates := make(map[uint32][]int, len(have))
	for i := range have {
		candidates[have[i].fingerprint] = append(candidates[have[i].fingerprint], i)
	}
	matched := make([]bool, len(have))
	pl.steps = make([]step, len(source))
	for i := range source {
		s := &pl.steps[i]
		s.entry = &source[i]
		for _, j := range candidates[s.fingerprint()] {
			if have[j].hasTimeOf(s.entry) {
				s.copy, matched[j] = &have[j], true
			}
		}
	}
	for i := range pl.steps { // A delete marker has no metadata, so it loses its time if it needs a later ID.
		s := &pl.steps[i]
		for _, j := range candidates[s.fingerprint()] {
			if h := &have[j]; !matched[j] && h.ours && h.marker && s.marker && h.cursor.Time > s.time {
				s.copy, matched[j] = h, true
			}
		}
	}
	originals := matchMirrored(pl.steps, have)
	for i := range have {
		switch h := &have[i]; {
		case matched[i] && !h.extended, originals[i]:
		case h.ours:
			pl.leftovers = append(pl.leftovers, h)
		default:
			foreign = h
		}
	}
	return pl, foreign
}

// nextCopies returns for each step the lowest ID time among the copies of later versions, or math.MaxInt64.
func nextCopies(steps []step) []int64 {
	next, lowest := make([]int64, len(steps)), int64(math.MaxInt64)
	for i, s := range slices.Backward(steps) {
		if next[i] = lowest; s.copy != nil {
			lowest = min(lowest, s.copy.cursor.Time)
		}
	}
	return next
}

// oldestFirst orders the versions of one key, given in the order of the source's listing. S3 lists them newest
// first, and that order overrides their times. Some stores list all delete markers apart from the other versions,
// so oldestFirst merges the markers and the other versions by time.
func oldestFirst(listed []entry) []entry {
	seen := make(map[string]bool, len(listed))
	listed = slices.DeleteFunc(listed, func(e entry) bool { // A page may repeat versions if the key has changed.
		repeated := seen[e.id]
		seen[e.id] = true
		return repeated
	})
	split := slices.IndexFunc(listed, func(e entry) bool { return e.marker != listed[0].marker })
	if split > 0 && !slices.ContainsFunc(listed[split:], func(e entry) bool { return e.marker == listed[0].marker }) {
		listed = mergeByTime(listed[:split], listed[split:])
	}
	if i := slices.IndexFunc(listed, func(e entry) bool { return e.latest }); i > 0 {
		latest := listed[i]
		listed = slices.Insert(slices.Delete(listed, i, i+1), 0, latest)
	}
	slices.Reverse(listed)
	return listed
}

// mergeByTime merges two lists that are ordered newest first. If times are equal, the first list comes first.
func mergeByTime(a, b []entry) []entry {
	return sorted.Merge(a, b, func(x, y *entry) bool { return x.time > y.time })
}
