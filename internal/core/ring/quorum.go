package ring

import (
	"slices"
	"sort"

	"github.com/foci-store/foci"
)

// Quorum decides whether a read of whole backends, such as a listing, has a quorum in every token range.
// All requests of the read must carry the epoch of the layout from which the Quorum was made.
type Quorum struct {
	Ring    *Ring
	Groups  []foci.Group
	Need    int                             // Need is the number of owners that must respond in each token range.
	Merging map[foci.BackendID][]TokenRange // Merging lists, in ascending order, the ranges whose new owner is still merging them.
}

// Coverage says in which token ranges a backend's response counts toward the quorum.
type Coverage uint8

const (
	// Absent means that the backend has not responded.
	Absent Coverage = iota
	// Partial is a response that counts only outside the backend's merging ranges.
	Partial
	// Complete is a response that counts for all of the backend's ranges. A backend refuses the request while it is
	// merging any range, so the response proves that the merge has ended. That holds even if the requester's layout
	// still shows the move.
	Complete
)

// Reached reports whether the responses give every token range a quorum. To learn whether a quorum is still
// possible, report every backend that has not failed as Complete.
func (q *Quorum) Reached(of func(foci.BackendID) Coverage) bool {
	var lacking []Member
	completeGroups := 0
	for _, g := range q.Groups {
		c := q.Ring.circle(g)
		if c == nil {
			continue
		}
		before := len(lacking)
		for _, o := range c.owners {
			if of(o.Backend) != Complete {
				lacking = append(lacking, Member{g, o.Backend})
			}
		}
		if len(lacking) == before {
			completeGroups++
		}
	}
	if completeGroups >= q.Need {
		return true
	}
	// The number of responses can drop only at the start of a range without a response, so check only those points.
	isShort := func(a TokenRange) bool { return q.Count(a.First, of) < q.Need }
	for _, m := range lacking {
		if slices.ContainsFunc(q.Ring.Owned(m), isShort) || slices.ContainsFunc(q.Merging[m.Backend], isShort) {
			return false
		}
	}
	return q.Count(0, of) >= q.Need
}

// Count returns the number of responses that count for an ID prefix.
func (q *Quorum) Count(prefix uint64, of func(foci.BackendID) Coverage) (n int) {
	for _, g := range q.Groups {
		if o, ok := q.Ring.OwnerAt(g, prefix); ok && q.covers(o.Backend, of(o.Backend), prefix) {
			n++
		}
	}
	return n
}

// Counts reports whether a backend's response counts for an ID prefix. During and after a move, a backend
// may hold outdated copies of objects for which its response does not count.
func (q *Quorum) Counts(m Member, c Coverage, prefix uint64) bool {
	o, ok := q.Ring.OwnerAt(m.Group, prefix)
	return ok && o.Backend == m.Backend && q.covers(m.Backend, c, prefix)
}

func (q *Quorum) covers(owner foci.BackendID, c Coverage, prefix uint64) bool {
	if c != Partial {
		return c == Complete
	}
	merging := q.Merging[owner]
	i := sort.Search(len(merging), func(i int) bool { return merging[i].Last >= prefix })
	return i == len(merging) || merging[i].First > prefix
}

// Owners returns the backends that own a token range in one of the groups. The other backends need no request.
func (q *Quorum) Owners() (owners []Member) {
	for _, g := range q.Groups {
		for o, share := range q.Ring.Shares(g) {
			if share > 0 {
				owners = append(owners, Member{g, o.Backend})
			}
		}
	}
	return owners
}
