package layout

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// Claim assigns a new, empty directory to a backend whose directory was lost. generation is
// the disk generation of the new directory. The backend keeps its token ranges, refills them
// from the other groups, and stays out of quorum until the refill is complete. The layout
// records the refill as a move that is already switched. A running move to the backend
// restarts.
//
// Claim fails if the backend's group is the only group of some bucket, unless acceptLoss is
// true. acceptLoss also has the effect of [Layout.AcceptLoss].
//
// Unlike [Layout.SwitchMove], a claim may overlap a switched move of another group. Both
// backends are then out of quorum, and each must be in sync before it counts as a source for
// the other.
func (l *Layout) Claim(id foci.BackendID, generation foci.Birth, acceptLoss bool) (*Layout, error) {
	next := l.next()
	b, err := next.backend(id)
	switch {
	case err != nil:
		return nil, err
	case generation.IsZero():
		return nil, refuse(foci.Invalid, next.name(id), "the claim does not identify the new directory", "include the birth (disk generation) of the new directory")
	case b.Birth == generation:
		return nil, refuse(foci.Invalid, next.name(id), "nothing to claim: the directory is already assigned to this backend", "no action is needed")
	}
	b.Birth = generation
	lost := next.markCopiesLost(id)
	group, _ := next.members(b.Group)
	owned, err := ring.Owned(group, slices.IndexFunc(group, func(b ring.Backend) bool { return b.ID == id }))
	if err != nil {
		return nil, err
	}
	if len(owned) > 0 {
		if err := next.refill(b, owned); err != nil {
			return nil, err
		}
		if m, err := next.moveTo(id); err == nil && acceptLoss {
			m.Accepted = true
		}
		lost = true
	}
	if set, alone := next.isOnlyGroup(b.Group); lost && alone && !acceptLoss {
		return nil, refuse(foci.Invalid, next.name(id), "the content of its directory is lost: "+set+" has no other group", "use --accept-loss to continue with an empty directory")
	}
	next.dropUnusedBackends()
	return next.validated()
}

// AcceptLoss lets a move finish even though too few of its old owners remain.
// Data that only the missing owners held is lost.
func (l *Layout) AcceptLoss(to foci.BackendID) (*Layout, error) {
	next := l.next()
	m, err := next.moveTo(to)
	if err != nil {
		return nil, err
	}
	if m.Accepted && !m.AwaitAll {
		return nil, refuse(foci.Invalid, next.name(to), "data loss has already been accepted for this backend", "run foci layout show to see the progress")
	}
	m.Accepted, m.AwaitAll = true, false
	return next.validated()
}

// GiveUp stops waiting for an old owner that will never return. The backends that take over the old
// owner's ranges become their owners immediately and refill from the other groups. Data that these
// backends had not yet copied and that no other group holds is lost. GiveUp fails if nothing is
// moving from the backend, and fails with Busy while another group has a switched move in the same
// ranges.
func (l *Layout) GiveUp(id foci.BackendID) (*Layout, error) {
	next := l.next()
	if _, err := next.backend(id); err != nil {
		return nil, err
	}
	var tokenRanges []TokenRange
	for i := range next.Moves {
		m := &next.Moves[i]
		if m.To == id || !slices.ContainsFunc(m.TokenRanges, func(a TokenRange) bool { return a.Owner == id }) {
			continue
		}
		if m.Switched == 0 {
			if err := next.switchOwners(m); err != nil {
				return nil, err
			}
		}
		m.Began, m.Switched = next.Epoch, next.Epoch
		tokenRanges = append(tokenRanges, m.TokenRanges...)
	}
	if len(tokenRanges) == 0 {
		return nil, refuse(foci.Invalid, next.name(id), "no data is moving from this backend", "first move its data to other backends with foci backend remove")
	}
	next.markCopiesLost(id)
	next.recordSwitch(tokenRanges)
	next.dropUnusedBackends()
	return next.validated()
}

// markCopiesLost marks a backend as unavailable as a source in the switched moves
// of other backends. It reports whether any range was affected.
func (l *Layout) markCopiesLost(id foci.BackendID) (lost bool) {
	for i := range l.Moves {
		m := &l.Moves[i]
		for j := range m.TokenRanges {
			if m.Switched != 0 && m.To != id && m.TokenRanges[j].Owner == id {
				m.TokenRanges[j].Owner, lost = m.To, true
			}
		}
	}
	return lost
}

// refill makes a backend copy everything that it owns from other replicas, by recording a move
// that is already switched.
//
// If the backend was taking over further token ranges, refill switches those ranges too, and
// their old owners remain sources. That switch fails if another group is changing owners in
// the same ranges. refill then cancels the takeover instead of waiting, because the other
// group's backend may also be lost and be waiting for this backend.
func (l *Layout) refill(b *Backend, owned []ring.Range) error {
	m, err := l.moveTo(b.ID)
	if err == nil && m.Switched == 0 {
		if err := l.switchOwners(m); foci.KindOf(err) == foci.Busy {
			l.cancelCopies(b.Group)
		} else if err != nil {
			return err
		}
		group, _ := l.members(b.Group)
		if owned, err = ring.Owned(group, slices.IndexFunc(group, func(o ring.Backend) bool { return o.ID == b.ID })); err != nil {
			return err
		}
		m, err = l.moveTo(b.ID)
	}
	if err != nil {
		l.Moves = append(l.Moves, Move{Group: b.Group, To: b.ID})
		m = &l.Moves[len(l.Moves)-1]
	}
	m.Birth, m.Began, m.Switched = b.Birth, l.Epoch, l.Epoch
	for _, r := range subtractRanges(owned, m.TokenRanges) {
		m.TokenRanges = append(m.TokenRanges, TokenRange{From: Point(r.From), End: Point(r.To), Owner: b.ID})
	}
	slices.SortFunc(m.TokenRanges, func(a, b TokenRange) int { return cmp.Compare(a.From, b.From) })
	l.recordSwitch(m.TokenRanges)
	return nil
}

// subtractRanges subtracts the second list of ranges from the first. Each element of the second list must
// lie within one element of the first.
func subtractRanges(ranges []ring.Range, tokenRanges []TokenRange) []ring.Range {
	var out []ring.Range
	for _, r := range ranges {
		var in []ring.Range
		for _, a := range tokenRanges {
			if r.Contains(uint64(a.From)) {
				in = append(in, a.onRing())
			}
		}
		if len(in) == 0 {
			out = append(out, r)
			continue
		}
		if r.From == r.To { // the range is the whole ring, so it can start at any of the token ranges
			r = ring.Range{From: in[0].From, To: in[0].From}
		}
		slices.SortFunc(in, func(a, b ring.Range) int { return cmp.Compare(a.From-r.From, b.From-r.From) })
		at := r.From
		for _, a := range in {
			if a.From != at {
				out = append(out, ring.Range{From: at, To: a.From})
			}
			at = a.To
		}
		if at != r.To {
			out = append(out, ring.Range{From: at, To: r.To})
		}
	}
	return out
}

// isOnlyGroup reports whether g is the only default group or the only group of some bucket. It also returns
// a description of the affected buckets for an error message.
func (l *Layout) isOnlyGroup(g foci.Group) (string, bool) {
	only := []foci.Group{g}
	if slices.Equal(l.SourcesOf(""), only) {
		return "default_groups", true
	}
	name := ""
	for bucket := range l.Buckets {
		if slices.Equal(l.SourcesOf(bucket), only) && (name == "" || bucket < name) {
			name = bucket
		}
	}
	return "bucket " + name, name != ""
}
