package layout

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/regroup"
	"github.com/foci-store/foci/internal/core/ring"
)

// outage describes the hardware for which a change of groups does not wait.
type outage struct {
	absent []foci.Group
	failed []foci.BackendID // failed is empty if the groups are absent in all token ranges.
}

// IsAbsent reports whether the change does not wait for a backend of group g.
func (r *Regroup) IsAbsent(g foci.Group, id foci.BackendID) bool {
	return slices.Contains(r.Absent, g) && (len(r.Down) == 0 || slices.Contains(r.Down, id))
}

// recordOutage sets [Regroup.Down], and returns the absent groups of each token range. The result is empty if whole
// groups are absent.
func (next draft) recordOutage(o outage) (gaps []regroup.Gap) {
	r := next.Regroup
	r.Down = nil
	if len(o.failed) == 0 || !next.hasDisks() {
		return nil
	}
	owners, err := ring.New(next.ringBackends())
	if err != nil {
		return nil // The validation reports the error.
	}
	for _, b := range next.Backends {
		if slices.Contains(o.absent, b.Group) && slices.Contains(o.failed, b.ID) && !b.isIdle() {
			r.Down = append(r.Down, b.ID)
		}
	}
	if len(r.Down) == 0 {
		return nil
	}
	for at := range owners.Ranges() {
		gap := r.gapAt(owners, at.From, o.absent)
		if !slices.ContainsFunc(gaps, func(known regroup.Gap) bool { return slices.Equal(known, gap) }) {
			gaps = append(gaps, gap)
		}
	}
	return gaps
}

// gapAt returns the absent groups in which the owner of the given token is down.
func (r *Regroup) gapAt(owners *ring.Ring, token uint64, absent []foci.Group) regroup.Gap {
	return slices.DeleteFunc(slices.Clone(absent), func(g foci.Group) bool {
		o, _ := owners.OwnerAt(g, token)
		return !slices.Contains(r.Down, o.Backend)
	})
}

// isStageComplete reports whether the current stage of the change of groups is complete in every token range.
func (l *Layout) isStageComplete() bool {
	r := l.Regroup
	if len(r.Down) == 0 {
		return r.Ready(func(g foci.Group) bool { return l.coversGroup(r.Done, g) })
	}
	owners, err := ring.New(l.ringBackends())
	if err != nil {
		return false
	}
	isDone := make(map[foci.BackendID]bool, len(r.Done))
	for _, id := range r.Done {
		isDone[id] = true
	}
	for _, m := range l.Moves { // The next owner of a range has yet to do the work.
		for _, a := range m.TokenRanges {
			delete(isDone, a.Owner)
		}
	}
	for at := range owners.Ranges() {
		done := func(g foci.Group) bool {
			o, _ := owners.OwnerAt(g, at.From)
			return isDone[o.Backend]
		}
		if !r.In(r.gapAt(owners, at.From, r.Absent)).Ready(done) {
			return false
		}
	}
	return true
}

// coversGroup reports whether ids lists every backend of group g that owns or gains token ranges.
func (l *Layout) coversGroup(ids []foci.BackendID, g foci.Group) bool {
	return !slices.ContainsFunc(l.Backends, func(b Backend) bool {
		return b.Group == g && !slices.Contains(ids, b.ID) && (!b.isIdle() || l.hasMoveTo(b.ID) || l.IsSwitchedSource(b.ID))
	})
}

// neighbors implements [regroup.Neighbors]. Planned groups are spread over all nodes, so they are neighbors only if a
// node owns the same token range in both.
func (ms *Members) neighbors(a, b foci.Group) bool {
	pair := Members{Backends: slices.DeleteFunc(slices.Clone(ms.Backends), func(o Backend) bool { return o.Group != a && o.Group != b })}
	owned := pair.RangesByOwner()
	for i := range pair.Backends {
		for j := range i {
			x, y := &pair.Backends[i], &pair.Backends[j]
			isManual := x.Disk.IsZero() && y.Disk.IsZero()
			if x.Node == y.Node && x.Group != y.Group && (isManual || overlap(ringRanges(owned[x.ID]), ringRanges(owned[y.ID]))) {
				return true
			}
		}
	}
	return false
}

// yieldsToRegroup reports whether a move ends when a change of groups begins. That is true for the planner's copying
// moves, unless they rebuild a failed disk. The planner starts them again afterwards.
func (l *Layout) yieldsToRegroup(m Move) bool {
	return m.isHealingCopy() && l.IsPlannedGroup(m.Group) && !slices.ContainsFunc(m.TokenRanges, func(a TokenRange) bool {
		owner, err := l.backend(a.Owner)
		return err != nil || l.isIn(owner.ID, Draining) || l.isIn(owner.DiskID(), Draining)
	})
}
