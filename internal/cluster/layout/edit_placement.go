package layout

import (
	"maps"
	"math"
	"slices"

	"github.com/foci-store/foci"
)

// MakeAutomatic hands all groups to the planner, except for the pinned groups, and turns healing on. Each backend of
// those groups becomes a disk, and keeps its token ranges. In an automatic cluster, MakeAutomatic adds the groups that
// are not pinned anymore.
func (ed MemberEditor) MakeAutomatic() (*Layout, error) {
	next, pinned := newDraft(ed.base), ed.base.pinnedGroups()
	for i := range next.Backends {
		b := &next.Backends[i]
		if pinned[b.Group] || ed.base.IsPlanned(b) {
			continue
		}
		if err := ed.base.checkAdoption(b); err != nil {
			return nil, err
		}
		b.Disk = b.DiskID()
		b.Leaving = b.IsMain() && next.Nodes[slices.Index(next.NodeIDs(), b.Node)].Leaving
	}
	if !slices.ContainsFunc(next.Backends, func(b Backend) bool { return b.IsMain() }) {
		kept, _ := ed.base.PinnedBuckets() // The list includes removed buckets, which keep their groups.
		fix := "choose another default code with foci layout erasure"
		if len(kept) > 0 {
			fix = "move such a bucket to the default groups, for example with " + GroupsCommand(kept[0], GroupList(next.DefaultGroups))
		}
		return nil, refuse(foci.PreconditionFailed, "layout", "every group stores a bucket that has groups of its own, so nothing is left for automatic placement", fix)
	}
	for i := range next.Vacancies {
		if v := &next.Vacancies[i]; v.State == Vacant && !pinned[v.Group] {
			v.Disk = v.ID
		}
	}
	if !next.IsAutomatic() {
		next.Automatic = &Automatic{Replicas: len(next.DefaultGroups)}
	}
	if policy := next.HealingPolicy(); !policy.Enabled {
		policy.Enabled = true
		next.Policy = &policy
	}
	return next.validated()
}

// checkAdoption fails while a backend takes part in an operator's change. Only the moves record such a change, so the
// planner would undo it, for example by filling a backend that is being removed.
func (l *Layout) checkAdoption(b *Backend) error {
	switch {
	case b.Group >= SpareGroup && !b.isIdle():
		return refuse(foci.PreconditionFailed, l.name(b.ID), "the backend's group is reserved for the moves of foci layout spread",
			"finish those moves with foci layout spread --wait, or remove the backend")
	case l.Regroup != nil:
		return refuse(foci.PreconditionFailed, "layout", "a change of groups is running", "wait for the change", "foci layout groups --wait")
	case slices.ContainsFunc(l.Moves, func(m Move) bool { return m.To == b.ID && !m.Healing && m.Birth.IsZero() }):
		return refuse(foci.PreconditionFailed, l.name(b.ID), "data is still moving to this backend",
			"wait until foci layout show lists no moves, or end them with foci backend cancel")
	}
	return nil
}

// isPinned reports whether a list of groups lacks one of the default groups. Such a list means that an operator has
// chosen the bucket's disks.
func (l *Layout) isPinned(groups []foci.Group) bool { return len(without(l.DefaultGroups, groups)) > 0 }

// pinnedGroups returns the groups that must stay on their disks. A group that the planner has placed before is never
// pinned, because it shares its disks with other groups.
func (l *Layout) pinnedGroups() map[foci.Group]bool {
	placements, pinned := l.Placements(), make(map[foci.Group]bool)
	if l.DefaultErasure != nil {
		placements = append(placements, *l.DefaultErasure)
	}
	for _, p := range placements {
		for _, g := range p.Groups {
			pinned[g] = pinned[g] || l.isPinned(p.Groups)
		}
	}
	for i := range l.Backends {
		if b := &l.Backends[i]; !b.Disk.IsZero() {
			delete(pinned, b.Group)
		}
	}
	return pinned
}

// PinnedBuckets returns the names of the buckets that have groups of their own. A bucket is in the kept list if
// [MemberEditor.MakeAutomatic] leaves one of its groups manual. It is in the released list if MakeAutomatic hands one
// of its groups to the planner. A bucket can be in both lists.
func (l *Layout) PinnedBuckets() (kept, released []string) {
	pinned := l.pinnedGroups()
	for _, name := range slices.Sorted(maps.Keys(l.Buckets)) {
		groups := l.TargetOf(name).Groups
		if !l.isPinned(groups) {
			continue
		}
		if slices.ContainsFunc(groups, func(g foci.Group) bool { return pinned[g] }) {
			kept = append(kept, name)
		}
		if slices.ContainsFunc(groups, func(g foci.Group) bool { return !pinned[g] && !l.IsPlannedGroup(g) }) {
			released = append(released, name)
		}
	}
	return kept, released
}

// MakeManual ends automatic placement, and leaves the data where it is. Rebuilds continue, the planner's other copying
// moves end, and disks without token ranges leave the layout. Each backend's weight is set to match its share of the
// ring, so that the next change of a group moves little data.
func (ed MemberEditor) MakeManual() (*Layout, error) {
	if i := slices.IndexFunc(ed.base.Backends, func(b Backend) bool { return b.Leaving }); i >= 0 {
		return nil, refuse(foci.PreconditionFailed, ed.base.name(ed.base.Backends[i].ID), "the disk is still being removed",
			"wait with foci layout placement --wait, or keep the disk with foci backend cancel")
	}
	next := newDraft(ed.base)
	next.Automatic = nil
	for i := range next.Nodes {
		next.Nodes[i].Place = Place{}
	}
	next.dropCopies(func(m *Move, a TokenRange) bool {
		return ed.base.IsPlannedGroup(m.Group) && !next.isIn(a.Owner, Draining)
	})
	final, err := next.Forecast().Ring()
	if err != nil {
		return nil, err
	}
	groups, weights := next.groups(), make(map[foci.BackendID]float64)
	for g := range groups {
		shares := maps.Collect(final.Shares(g))
		for o, share := range shares {
			weights[o.Backend] = share * DefaultWeight * float64(len(shares))
		}
	}
	for i := range next.Backends {
		if b := &next.Backends[i]; ed.base.IsPlanned(b) && weights[b.ID] > 0 {
			b.Weight = uint32(max(1, math.Round(weights[b.ID])))
		}
	}
	next.dropUnusedBackends()
	if !slices.Equal(next.KeeperIDs(), ed.base.KeeperIDs()) {
		next.Keepers = slices.Clone(ed.base.KeeperIDs())
	}
	next.Vacancies = slices.DeleteFunc(next.Vacancies, func(v Vacancy) bool {
		_, err := next.backend(v.ID)
		return err != nil && (v.State != Vacant || !groups[v.Group]) // Only a vacant disk with a group can return.
	})
	return next.validated()
}
