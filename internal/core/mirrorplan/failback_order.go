package mirrorplan

import (
	"slices"

	"github.com/foci-store/foci"
)

// In an S3 store, only the order of a key's versions shows who wrote them. A delete marker has no stamp, and a client that
// restores an old version copies its stamp.

// scan is the state of a pass over the copies, oldest first.
type scan struct {
	top  int          // top is the index of the newest source version that a scanned copy holds, or -1.
	high foci.Version // high is the highest [Remote.High] so far.
	// diverged reports that a client has written content since the copy of the version that the top field names.
	diverged bool
	// stray reports that the newest content is the mirror's copy of a deleted version, or a copy that the mirror has
	// added out of order.
	stray bool
	// frontier is the index of the newest content that needs no fetch. Clients only append, so the markers below it need
	// no fetch either.
	frontier int
}

// matchInOrder assigns the roles for a destination that chooses its own IDs.
func (r *returner) matchInOrder() {
	s := scan{top: -1}
	taken := make([]bool, len(r.Source)) // taken marks the versions whose copies are known.
	for _, c := range r.Copies {
		if c.Holds >= 0 {
			taken[c.Holds] = true
		}
	}
	for i, c := range r.Copies {
		switch {
		case !c.Marker:
			r.matchContent(&s, i)
		case c.Holds >= 0:
			r.pair(i, c.Holds)
			s.top = max(s.top, c.Holds)
		default:
			r.matchMarker(&s, i, taken)
		}
	}
	for i, c := range r.Copies[:s.frontier] {
		if c.Marker && r.roles[i] == fresh {
			r.roles[i] = ignored
		}
	}
}

func (r *returner) matchContent(s *scan, i int) {
	c := &r.Copies[i]
	if c.Holds < 0 && !c.Own || r.isRestored(s, i) {
		r.roles[i], s.diverged, s.stray = fresh, true, false
		return
	}
	s.frontier, s.high, s.stray = i, foci.Later(s.high, c.High), c.Holds < max(s.top, 0)
	if c.Holds >= 0 {
		r.pair(i, c.Holds)
	}
	if c.Holds > s.top {
		s.top, s.diverged = c.Holds, false
	}
}

// isRestored reports whether a client made a copy from an older copy. isRestored uses the times if they are known.
// Otherwise it uses the order of the copies, and two facts about the mirror. The mirror copies a version again only if
// that version is current in the source and hidden at the destination. The mirror also never lowers [Stamp.High].
func (r *returner) isRestored(s *scan, i int) bool {
	c := &r.Copies[i]
	switch {
	case !c.Own || c.Written+lastInSecond < r.Arrived:
		return false
	case c.High.Less(s.high):
		return true
	case c.Holds < 0:
		return s.diverged && r.Arrived != 0
	case !r.held[c.Holds]: // The client may have deleted the first copy.
		return s.diverged && r.Source[c.Holds].Written < r.Arrived
	}
	return r.Arrived != 0 || s.diverged || s.top > c.Holds || r.roles[i-1] == paired && r.holds[i-1] == c.Holds
}

// matchMarker pairs a delete marker with the next marker of the source, unless other content lies between them.
func (r *returner) matchMarker(s *scan, i int, taken []bool) {
	if !s.diverged {
		unsent := false
		for j := s.top + 1; j < len(r.Source) && !taken[j]; j++ {
			v := &r.Source[j]
			if v.Marker && (v.Arrived || !unsent) {
				r.pair(i, j)
				s.top = j
				return
			}
			unsent = unsent || !v.Arrived
		}
	}
	if !s.stray { // Above a stray copy, the marker is the mirror's own, added to hide that copy.
		r.roles[i] = fresh
	}
}

// Twins pairs the copies that this mirror did not write with the versions that this mirror has not copied. A copy
// matches a version if it has the same content, or if another mirror made it from that version. The callback decides
// whether a pair counts.
func (k *Key) Twins(accept func(Pair) bool) (twins []Pair) {
	owned := map[foci.Version]bool{}
	for i := range k.Copies {
		if c := &k.Copies[i]; k.Owns(c) {
			owned[c.Stamp.Version] = true
		}
	}
	byID, byContent := map[foci.Version]int{}, map[Sum][]int{}
	for j, v := range k.Source {
		if !v.Marker && !owned[v.ID] {
			byID[v.ID], byContent[v.Fingerprint] = j, append(byContent[v.Fingerprint], j)
		}
	}
	taken := make([]bool, len(k.Source))
	for i := range k.Copies {
		c := &k.Copies[i]
		if c.Marker || k.Owns(c) {
			continue
		}
		candidates := byContent[c.Fingerprint]
		for len(candidates) > 0 && taken[candidates[0]] {
			candidates = candidates[1:]
		}
		byContent[c.Fingerprint] = candidates
		if c.Stamp != nil {
			if j, ok := byID[c.Stamp.Version]; ok && k.Source[j].Sum == c.Stamp.Sum {
				candidates, taken[j] = []int{j}, false // A mirror can copy a version twice.
			}
		}
		at := slices.IndexFunc(candidates, func(j int) bool { return !taken[j] && accept(Pair{Source: j, Copy: i}) })
		if at >= 0 {
			taken[candidates[at]] = true
			twins = append(twins, Pair{Source: candidates[at], Copy: i})
		}
	}
	return twins
}
