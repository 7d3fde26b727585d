package layout

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/foci-store/foci"
)

// An operator's change of a planned disk only records the request, and starts no move. Healing asks the planner for the
// moves. Such changes can therefore follow each other while data is moving.

const switchCommand = "switch with foci layout placement automatic"

// prepareDisk checks the placement of a backend that a request adds. A backend without a group becomes a spare disk.
func (mc *memberChange) prepareDisk(b *Backend) error {
	where := "new backend of node " + b.Node.String()
	switch {
	case b.DiskFields != DiskFields{Limit: b.Limit}:
		return refuse(foci.Invalid, where, "the request sets fields that the cluster maintains", "give only the directory and the limit")
	case b.Group == 0 && !mc.IsAutomatic():
		return refuse(foci.Invalid, where, "the group is missing, and the cluster does not place its data automatically", "give a group, or "+switchCommand)
	case b.Group == 0 && b.Weight != 0:
		return refuse(foci.Invalid, where, "an automatically placed disk has no weight", "omit the weight, or give a limit instead")
	case b.Group == 0:
		b.Disk, b.Group = b.ID, SpareGroup
	case b.Limit != 0:
		return refuse(foci.Invalid, where, "a backend with a group cannot have a limit", "omit the group or the limit")
	case mc.IsPlannedGroup(b.Group), mc.IsAutomatic() && b.Group >= SpareGroup:
		return refuse(foci.Invalid, where, fmt.Sprintf("group %d is placed automatically", b.Group), "omit the group, or give a new group to keep the disk for chosen buckets")
	}
	return mc.CheckNesting(b, nil)
}

// CheckNesting fails if the directory of a new backend contains a disk's directory or lies inside it. A node measures
// and empties a disk's directory as a whole. The dirs argument overrides the directories in the layout.
func (l *Layout) CheckNesting(b *Backend, dirs map[foci.BackendID]string) error {
	contains := func(outer, inner string) bool {
		rest, err := filepath.Rel(outer, inner)
		return outer != "" && inner != "" && err == nil && filepath.IsLocal(rest)
	}
	dir := cmp.Or(dirs[b.ID], b.Dir)
	// A new backend in the directory of a vacant backend replaces that backend.
	vacant := slices.DeleteFunc(l.VacantBackends(), func(v Backend) bool { return v.Dir == b.Dir })
	for _, others := range [][]Backend{l.Backends, vacant} {
		for i := range others {
			o := &others[i]
			if o.Node != b.Node || o.ID == b.ID || !o.IsMain() && !b.IsMain() {
				continue
			}
			if other := cmp.Or(dirs[o.ID], o.Dir); contains(dir, other) || contains(other, dir) {
				return refuse(foci.Invalid, "directory "+foci.Clip(dir), "the directory overlaps "+foci.Clip(other)+", which holds another backend of the node",
					"give each disk a directory outside the directories of the other disks")
			}
		}
	}
	return nil
}

// diskFields returns the fields of a backend, which may be vacant.
func (next draft) diskFields(id foci.BackendID) (*DiskFields, error) {
	if next.IsVacant(id) {
		return &next.VacancyOf(id).DiskFields, nil
	}
	b, err := next.backend(id)
	if err != nil {
		return nil, err
	}
	return &b.DiskFields, nil
}

// refuseExtra returns the error for a request that names an extra backend instead of its disk.
func (ms *Members) refuseExtra(id, disk foci.BackendID) error {
	return refuse(foci.Invalid, ms.name(id), "the backend is only a part of disk "+disk.Short(), "name the disk instead; foci backend ls lists the disks")
}

// changeDisks applies two parts of a change: the size limits of disks, and the removals of planned disks. It returns
// the rest of the change.
func (mc *memberChange) changeDisks(c *Change) (*Change, error) {
	for _, id := range slices.Concat(slices.SortedFunc(maps.Keys(c.Weights), compareIDs), c.Redraw) {
		if f, err := mc.diskFields(id); err == nil && mc.IsAutomatic() && !f.Disk.IsZero() {
			return nil, refuse(foci.Invalid, mc.name(id), "the disk is placed automatically, so its weight and its ring points cannot be set",
				"give the disk less data with foci backend limit, or switch with foci layout placement manual")
		}
	}
	if err := mc.setLimits(c.Limits); err != nil {
		return nil, err
	}
	removed, err := mc.removeNodes(c.RemoveNodes)
	if err != nil {
		return nil, err
	}
	rest := *c
	rest.Remove, rest.RemoveNodes = nil, nil
	for _, id := range append(removed, c.Remove...) {
		switch f, err := mc.diskFields(id); {
		case err != nil:
			return nil, err
		case f.Disk.IsZero() || !mc.IsAutomatic():
			rest.Remove = append(rest.Remove, id)
			for _, b := range mc.BackendsOn(id) { // A main backend cannot leave before its extra backends.
				if b.IsExtra() {
					rest.Remove = append(rest.Remove, b.ID)
				}
			}
		case f.Disk != id:
			return nil, mc.refuseExtra(id, f.Disk)
		default:
			f.Leaving = true
			mc.forgetSpace()
			mc.stopFilling(id)
		}
	}
	if c.AcceptLower {
		mc.AcceptLower()
	}
	mc.advanceHealing() // The vacancies must be updated for the removal before their backends are dropped.
	mc.dropUnusedBackends()
	return &rest, nil
}

// AcceptLower sets MayLower for all leaving disks, because the tolerance depends on their combined removal and not on
// any single disk. The layout must not be in use yet.
func (ms *Members) AcceptLower() {
	for i := range ms.Backends {
		ms.Backends[i].MayLower = ms.Backends[i].Leaving
	}
}

func (next draft) setLimits(limits map[foci.BackendID]int64) error {
	for _, id := range slices.SortedFunc(maps.Keys(limits), compareIDs) {
		switch f, err := next.diskFields(id); {
		case err != nil:
			return err
		case f.Disk.IsZero():
			return refuse(foci.Invalid, next.name(id), "only an automatically placed disk can have a limit", "use foci backend weight, or "+switchCommand)
		case f.Disk != id:
			return next.refuseExtra(id, f.Disk)
		default:
			f.Limit = limits[id]
			next.forgetSpace()
		}
	}
	return nil
}

// stopFilling ends the copying to a disk that is leaving, and lets healing repeat a canceled rebuild of the disk.
func (next draft) stopFilling(disk foci.BackendID) {
	for _, b := range next.BackendsOn(disk) {
		next.dropCopies(func(m *Move, _ TokenRange) bool { return m.To == b.ID })
		if v := next.VacancyOf(b.ID); v != nil {
			v.Canceled = false
		}
	}
}

// Cancel stops the removal of a planned disk. If the disk's node is being removed, the node stays with all its
// remaining disks. For a manual backend, and for the target of a rebuild, Cancel is [MoveEditor.CancelMove].
func (ed MemberEditor) Cancel(id foci.BackendID) (*Layout, error) {
	b, err := ed.base.backend(id)
	if err != nil || !ed.base.IsPlanned(b) {
		return ed.base.EditMoves().CancelMove(id)
	}
	if main, _ := ed.base.backend(b.Disk); !main.Leaving {
		return ed.cancelRebuildOn(b.Disk)
	}
	next := newDraft(ed.base)
	node := &next.Nodes[slices.Index(next.NodeIDs(), b.Node)]
	for i := range next.Backends {
		o := &next.Backends[i]
		if o.Disk != b.Disk && (o.Node != node.ID || !node.Leaving || !next.IsPlanned(o)) {
			continue
		}
		o.Leaving, o.MayLower = false, false
		if !next.isIn(o.ID, Draining) {
			next.dropCopies(func(_ *Move, a TokenRange) bool { return a.Owner == o.ID })
		}
	}
	if node.Leaving {
		next.pinKeepers() // Unless the layout names the keepers explicitly, the node would become a default keeper again, even if it is down.
		node.Leaving = false
	}
	next.dropUnusedBackends()
	return next.validated()
}

// cancelRebuildOn cancels a rebuild that copies to a disk. It refuses to cancel other moves, because the planner would
// start them again at once.
func (ed MemberEditor) cancelRebuildOn(disk foci.BackendID) (*Layout, error) {
	isRebuilt := func(a TokenRange) bool { return ed.base.isIn(a.Owner, Draining) }
	for _, m := range ed.base.Moves {
		if to, _ := ed.base.backend(m.To); to.Disk == disk && m.Switched == 0 && slices.ContainsFunc(m.TokenRanges, isRebuilt) {
			return ed.base.EditMoves().CancelMove(m.To)
		}
	}
	return nil, refuse(foci.Invalid, ed.base.name(disk), "the disk is not being removed, and automatic placement would repeat a canceled move",
		"name a disk that foci backend ls shows as leaving, remove a new disk with foci backend remove, or pause all moves with foci healing off")
}
