package layout

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
)

// HealingEditor changes the policy and the maintenance entries, and makes the changes that healing decides on. The edits
// do not check whether a change is safe for the data; package healplan does.
type HealingEditor struct{ base *Layout }

// EditHealing returns the [HealingEditor] whose edits start from l.
func (l *Layout) EditHealing() HealingEditor { return HealingEditor{l} }

// edit applies a change to a new draft.
func (ed HealingEditor) edit(change func(next draft) error) (*Layout, error) {
	next := newDraft(ed.base)
	if err := change(next); err != nil {
		return nil, err
	}
	next.dropUnusedBackends()
	return next.validated()
}

// SetPolicy replaces the policy. A policy that turns healing off cancels the copying moves of healing. If the new policy
// enables healing, healing may repeat the moves that an operator has canceled.
func (ed HealingEditor) SetPolicy(p HealingPolicy) (*Layout, error) {
	return ed.edit(func(next draft) error {
		next.Policy = &p
		for i := range next.Vacancies {
			next.Vacancies[i].Canceled = false
		}
		if !p.Enabled {
			next.Moves = slices.DeleteFunc(next.Moves, func(m Move) bool { return m.isHealingCopy() })
		}
		return nil
	})
}

// BeginMaintenance suspends healing for a node, or for the cluster if the ID is zero. It replaces an earlier entry for the same node.
func (ed HealingEditor) BeginMaintenance(node foci.NodeID, d time.Duration) (*Layout, error) {
	return ed.edit(func(next draft) error {
		if !node.IsZero() && !slices.Contains(next.NodeIDs(), node) {
			return refuse(foci.NotFound, "node "+node.String(), "not in the layout", "list the nodes", "foci layout show")
		}
		next.Maintenance = slices.DeleteFunc(next.Maintenance, func(m Maintenance) bool { return m.Node == node })
		next.Maintenance = append(next.Maintenance, Maintenance{Node: node, Since: next.Epoch, Left: d})
		return nil
	})
}

// EndMaintenance ends the maintenance of a node, or every maintenance if the ID is zero. It succeeds if there is no such entry.
func (ed HealingEditor) EndMaintenance(node foci.NodeID) (*Layout, error) {
	return ed.edit(func(next draft) error {
		next.Maintenance = slices.DeleteFunc(next.Maintenance, func(m Maintenance) bool { return node.IsZero() || m.Node == node })
		return nil
	})
}

// ShortenMaintenance lowers the remaining time of a maintenance, and ends the maintenance if no time is left.
func (ed HealingEditor) ShortenMaintenance(node foci.NodeID, left time.Duration) (*Layout, error) {
	return ed.edit(func(next draft) error {
		i := slices.IndexFunc(next.Maintenance, func(m Maintenance) bool { return m.Node == node })
		switch {
		case i < 0:
			return refuse(foci.NotFound, "maintenance", "no such maintenance is in effect", "list the maintenance of the cluster and its nodes", "foci healing")
		case left <= 0:
			next.Maintenance = slices.Delete(next.Maintenance, i, i+1)
		default:
			next.Maintenance[i].Left = min(left, next.Maintenance[i].Left)
		}
		return nil
	})
}

// Hold sets [Move.Held] in the copying moves of healing to the given backends.
func (ed HealingEditor) Hold(targets []foci.BackendID, isHeld bool) (*Layout, error) {
	return ed.edit(func(next draft) error {
		for _, id := range targets {
			m, err := next.moveTo(id)
			if err != nil {
				return err
			}
			m.Held = isHeld
		}
		return nil
	})
}

// Keep ends the draining of backends that work again. Each backend keeps the ranges that it still owns.
func (ed HealingEditor) Keep(ids ...foci.BackendID) (*Layout, error) {
	return ed.edit(func(next draft) error {
		for _, id := range ids {
			if !next.isIn(id, Draining) {
				return refuse(foci.Invalid, next.name(id), "healing is not draining this backend", "")
			}
			next.endDraining(id)
		}
		return nil
	})
}

// ReplaceKeeper makes another node a keeper in place of a node that is down.
func (ed HealingEditor) ReplaceKeeper(old, successor foci.NodeID) (*Layout, error) {
	return ed.edit(func(next draft) error {
		next.pinKeepers()
		i := slices.Index(next.Keepers, old)
		if i < 0 {
			return refuse(foci.Invalid, "node "+old.String(), "the node is not a keeper", "")
		}
		// The first keeper has further duties, so the position goes to a node that already is a keeper.
		next.Keepers = append(slices.Delete(next.Keepers, i, i+1), successor)
		return nil
	})
}

// pinKeepers names the keepers explicitly. The default keepers depend on the list of backends, so a vacancy
// could otherwise appoint a node that is down.
func (ms *Members) pinKeepers() { ms.Keepers = slices.Clone(ms.KeeperIDs()) }

// Failure describes why healing moves a backend's ranges away.
type Failure struct {
	Cause     Cause
	IsRetired bool // IsRetired sets [Vacancy.Retired].
	IsRelapse bool // IsRelapse means that the backend's previous failure was recent, so the count of failures continues.
}

// beginDraining records that a backend is to give up all its ranges.
func (next draft) beginDraining(b *Backend, f Failure) {
	next.pinKeepers()
	v := next.VacancyOf(b.ID)
	if v == nil {
		next.Vacancies = append(next.Vacancies, Vacancy{ID: b.ID, Node: b.Node, Group: b.Group, Weight: b.Weight, Dir: b.Dir, DiskFields: b.DiskFields})
		v = &next.Vacancies[len(next.Vacancies)-1]
	}
	if v.State != Draining {
		if !f.IsRelapse {
			v.Failures = 0
		}
		v.Failures++
	}
	v.State, v.Cause, v.Retired = Draining, f.Cause, v.Retired || f.IsRetired
}

// endDraining cancels the moves with which healing copies from a draining backend. It does so only if the backend still
// owns ranges or belongs to a planned disk.
func (next draft) endDraining(id foci.BackendID) {
	b, err := next.backend(id)
	if err != nil || len(b.Points) == 0 && b.Disk.IsZero() || !next.isIn(id, Draining) {
		return
	}
	next.dropCopies(func(m *Move, a TokenRange) bool { return m.Healing && a.Owner == id })
	// An operator's removal of another backend may have taken over healing's moves. Cancel them, or this backend would
	// count as removed too.
	if next.IsGivingUpAll(b) && !next.IsBeingRemoved(b) {
		next.dropCopies(func(_ *Move, a TokenRange) bool { return a.Owner == id })
	}
	v := next.VacancyOf(id)
	v.State, v.Retired, v.Canceled = Filled, false, false
}

// markCanceled records that an operator is canceling the copying moves of healing in a group.
func (next draft) markCanceled(g foci.Group) {
	for i := range next.Moves {
		m := &next.Moves[i]
		if m.Group != g || !m.isHealingCopy() {
			continue
		}
		if next.isIn(m.To, Returning) {
			next.VacancyOf(m.To).Canceled = true
		}
		for _, a := range m.TokenRanges {
			if next.isIn(a.Owner, Draining) {
				next.VacancyOf(a.Owner).Canceled = true
			}
		}
	}
}

// advanceHealing adapts the vacancies and the maintenance entries to the draft's nodes, backends and moves. It runs for every new layout.
func (next draft) advanceHealing() {
	if len(next.Vacancies)+len(next.Maintenance) == 0 {
		return
	}
	staying, groups := make(map[foci.NodeID]bool), next.groups()
	for i := range next.Nodes {
		staying[next.Nodes[i].ID] = !next.Nodes[i].Leaving
	}
	next.Maintenance = slices.DeleteFunc(next.Maintenance, func(m Maintenance) bool {
		_, isListed := staying[m.Node]
		return !isListed && !m.Node.IsZero()
	})
	for i := range next.Vacancies {
		next.advanceVacancy(&next.Vacancies[i])
	}
	next.Vacancies = slices.DeleteFunc(next.Vacancies, func(v Vacancy) bool {
		hasSuccessor := func(b Backend) bool { return v.Dir != "" && b.Node == v.Node && b.Dir == v.Dir }
		isMain := v.Disk == v.ID && !v.Leaving // An extra backend never returns.
		canReturn := groups[v.Group] && (v.Disk.IsZero() || isMain) || isMain && next.IsAutomatic()
		return v.State == Vacant && (!staying[v.Node] || !canReturn || slices.ContainsFunc(next.Backends, hasSuccessor))
	})
}

func (next draft) advanceVacancy(v *Vacancy) {
	b, err := next.backend(v.ID)
	switch {
	case err != nil:
		v.State = Vacant
	case v.State == Returning && !next.hasMoveTo(v.ID):
		v.State = Filled
	}
	if err == nil {
		v.Weight, v.DiskFields = b.Weight, b.DiskFields
	}
	v.PastSwitch = v.State == Draining && (v.PastSwitch || next.IsSwitchedSource(v.ID))
}
