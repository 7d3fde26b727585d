package layout

import (
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/placement"
	"github.com/foci-store/foci/internal/protocol/record"
)

// In an automatic cluster, a request names a number of replicas or a code. It takes three steps and one commit:
//
//  1. [Layout.GroupsFor] chooses the groups. Some of them may not exist yet.
//  2. [Layout.WithGroups] lets the planner place the new groups.
//  3. The edit for explicit groups runs on the result.

// ReplicasFor returns how many default replicas a default code needs. The users and the settings then keep their quorum
// whenever a coded bucket keeps its quorum and its content, and they survive the loss of all parity shards.
func ReplicasFor(c record.Code) int {
	failures := min(int(c.Parity), c.Shards()-foci.Quorum.Need(c.Shards()))
	return max(2*failures+1, int(c.Parity)+1)
}

// IsPinned reports whether an operator has chosen a bucket's disks. That is true for every bucket of a manual cluster.
func (l *Layout) IsPinned(bucket string) bool {
	own := without(l.TargetOf(bucket).Groups, l.TargetOf("").Groups)
	return !l.IsAutomatic() || slices.ContainsFunc(own, func(g foci.Group) bool { return !l.IsPlannedGroup(g) })
}

// GroupsFor chooses the groups for n replicas or shards in an automatic cluster. The "from" argument lists the groups
// that hold the data now, and is empty for a new bucket.
//
// It prefers the default groups, and then the groups of other buckets, because each further group costs backends. A single
// replica gets a group that no redundant bucket uses, because such a group cannot be rebuilt.
func (l *Layout) GroupsFor(n int, from []foci.Group) ([]foci.Group, error) {
	switch disks := l.countDisks(l.mayGainSlots); {
	case n < 1 || n > foci.MaxGroups:
		return nil, foci.Errorf(foci.Invalid, "%d replicas, want 1 to %d", n, foci.MaxGroups)
	case n > disks:
		return nil, refuse(foci.Invalid, "", fmt.Sprintf("%d replicas or shards need %d disks, but the cluster has %d", n, n, disks),
			"add disks with foci node add or foci backend add, or choose fewer replicas or shards")
	}
	candidates, solitary := l.reusableGroups()
	if n == 1 {
		candidates = solitary
	}
	if n == 1 || len(from) == 1 { // See [Layout.collisions].
		from = nil
	}
	var chosen []foci.Group
	shared := l.sharedDisks()
	for _, g := range candidates {
		collides := func(other foci.Group) bool { return shared[pairOf(g, other)] != nil }
		if len(chosen) < n && !slices.ContainsFunc(slices.Concat(chosen, from), collides) {
			chosen = append(chosen, g)
		}
	}
	// An idle main backend may still hold records of its dropped group, so a new group never gets that group's number.
	members := slices.Concat(l.Backends, l.VacantBackends())
	for g := foci.Group(1); len(chosen) < n; g++ {
		if !slices.ContainsFunc(members, func(b Backend) bool { return b.Group == g }) {
			chosen = append(chosen, g)
		}
	}
	return sortedGroups(chosen), nil
}

// reusableGroups returns the default groups followed by the other planned groups of redundant buckets. It also returns
// the planned groups that hold only single replicas.
func (l *Layout) reusableGroups() (redundant, solitary []foci.Group) {
	for _, set := range l.disjointSets() {
		if len(set) == 1 {
			solitary = append(solitary, set...)
		} else {
			redundant = append(redundant, set...)
		}
	}
	defaults := sortedGroups(l.TargetOf("").Groups)
	planned := func(groups []foci.Group) []foci.Group {
		return slices.DeleteFunc(slices.Compact(sortedGroups(without(groups, defaults))), func(g foci.Group) bool { return !l.IsPlannedGroup(g) })
	}
	return slices.Concat(defaults, planned(redundant)), planned(without(solitary, redundant))
}

func (l *Layout) mayGainSlots(disk *Backend) bool { return !disk.Leaving && !l.isIn(disk.ID, Draining) }

// countDisks counts the planned disks for which the counts function returns true. Each manual default group counts as
// one more disk.
func (l *Layout) countDisks(counts func(*Backend) bool) int {
	n := len(slices.DeleteFunc(slices.Clone(l.TargetOf("").Groups), l.IsPlannedGroup))
	for i := range l.Backends {
		if b := &l.Backends[i]; b.IsMain() && counts(b) {
			n++
		}
	}
	return n
}

// DefaultGroupsFor returns the default groups for a wanted number of replicas, as far as the disks allow. A shortage of
// disks reduces the present number of groups only if an operator has accepted the reduction.
func (l *Layout) DefaultGroupsFor(replicas int) ([]foci.Group, error) {
	groups := sortedGroups(l.TargetOf("").Groups)
	if n := min(replicas, l.countDisks(l.mayGainSlots)); n > len(groups) {
		return l.GroupsFor(n, groups)
	}
	n := max(1, min(replicas, l.countDisks(func(b *Backend) bool { return !b.Leaving || !b.MayLower })))
	if n >= len(groups) {
		return groups, nil
	}
	return sortedGroups(l.byLeavingShare(groups)[:n]), nil
}

// NextDefaultGroups returns the target for [GroupEditor.AdjustDefaults]. It returns nil if the default groups have the
// right size, or while a change of groups is running.
func (l *Layout) NextDefaultGroups() []foci.Group {
	if !l.IsAutomatic() || l.Regroup != nil {
		return nil
	}
	target, err := l.DefaultGroupsFor(l.Automatic.Replicas)
	if err != nil || SameGroups(target, l.DefaultGroups) {
		return nil
	}
	return target
}

// WithGroups returns a layout in which all groups of a model have token ranges. The result has the epoch of l, and is
// the base for the edit that uses the groups. The new groups and their first use are therefore committed together, and
// healing never sees the groups unused.
//
// A moving range occupies both its old and its new disk. If such ranges are the only reason for
// having too few disks, the error wraps [ErrChanging].
func (l *Layout) WithGroups(m *Model) (*Layout, error) {
	if l.HasGroups(m.GroupIDs) {
		return l, nil
	}
	next := newDraft(l)
	err := next.fillGroups(m)
	if err == nil {
		next.Epoch = l.Epoch
		return next.Layout, nil
	}
	// A temporary failure must not have the kind Invalid, because a restore would then give up the bucket's redundancy.
	if len(l.Moves) > 0 && m.fillsAfterMoves() {
		return nil, &foci.Error{
			Kind: foci.NotReady, Msg: "the replicas or shards cannot be placed while data is moving between the disks",
			Fix: "first wait for the placement", Command: "foci layout placement --wait", Err: foci.Cause(ErrChanging), RetryAfter: changingRetry,
		}
	}
	kind := foci.Invalid
	if slices.ContainsFunc(m.Disks, func(d placement.Disk) bool { return d.IsDown }) {
		kind = foci.NoQuorum
	}
	return nil, refuse(kind, "", "the replicas or shards cannot be placed: "+err.Error(),
		"start the nodes that are down, add disks, or choose fewer replicas or shards")
}

// fillsAfterMoves reports whether the planner can place the new groups once the running moves have finished.
func (m *Model) fillsAfterMoves() bool {
	settled := *m.Cluster
	settled.Ranges = slices.Clone(m.Ranges)
	for i := range settled.Ranges {
		settled.Ranges[i].Moving = nil
	}
	_, err := settled.Fill()
	return err == nil
}

// WithoutBalancing returns a layout of the same epoch without the moves that only even out the disks. The planner starts
// such moves again, so an operator's request need not wait for them.
func (l *Layout) WithoutBalancing() *Layout {
	next := newDraft(l)
	next.cancelBalancing()
	next.Epoch = l.Epoch
	return next.Layout
}

// HasGroups reports whether all given groups have token ranges.
func (ms *Members) HasGroups(groups []foci.Group) bool {
	placed := ms.groups()
	return !slices.ContainsFunc(groups, func(g foci.Group) bool { return !placed[g] })
}

// AdjustDefaults places the new groups of [Layout.NextDefaultGroups], and begins the change to that target. The model
// must include the target. The change does not wait for the model's disks that are down.
func (ed GroupEditor) AdjustDefaults(m *Model, target []foci.Group) (*Layout, error) {
	var absent []foci.Group
	var failed []foci.BackendID
	for _, b := range ed.base.Backends {
		if m.Disks[m.DiskOf(b.ID)].IsDown && !b.isIdle() && slices.Contains(slices.Concat(ed.base.DefaultGroups, target), b.Group) {
			absent, failed = append(absent, b.Group), append(failed, b.ID)
		}
	}
	base, err := ed.base.WithGroups(m)
	if err != nil {
		return nil, err
	}
	if err := base.checkNewGroups("", target, absent); err != nil {
		return nil, err
	}
	return newDraft(base).startRegroup(base, "", target, outage{absent, failed})
}

// UnusedPlannedGroups returns the groups that [GroupEditor.DropUnused] drops.
func (l *Layout) UnusedPlannedGroups() []foci.Group {
	return slices.DeleteFunc(l.UnusedGroups(), func(g foci.Group) bool { return !l.IsPlannedGroup(g) })
}

// DropUnused takes the unused planned groups off the ring. Their extra backends leave, and their main backends become idle.
func (ed GroupEditor) DropUnused() (*Layout, error) {
	unused := ed.base.UnusedPlannedGroups()
	if len(unused) == 0 {
		return nil, refuse(foci.Invalid, "layout", "all planned groups are in use", "no action is needed")
	}
	next := newDraft(ed.base)
	next.Moves = slices.DeleteFunc(next.Moves, func(m Move) bool { return slices.Contains(unused, m.Group) })
	for i := range next.Backends {
		if b := &next.Backends[i]; slices.Contains(unused, b.Group) {
			b.Points = nil
		}
	}
	next.dropUnusedBackends()
	next.switchWholeRing()
	return next.validated()
}

// IsSwept reports whether the layout proves that no backend has records that it does not retain; see [Catalog.Retains].
func (l *Layout) IsSwept() bool {
	return l.Regrouped == 0 || l.IsAutomatic() && l.Automatic.Swept == l.Regrouped
}

// RecordSweep records that all backends of an automatic cluster have swept for the given value of [Catalog.Regrouped].
func (ed GroupEditor) RecordSweep(regrouped foci.Epoch) (*Layout, error) {
	if !ed.base.IsAutomatic() || ed.base.IsSwept() || ed.base.Regrouped != regrouped {
		return nil, foci.Errorf(foci.Conflict, "the layout has changed since the backends confirmed their sweep")
	}
	next := newDraft(ed.base)
	next.Automatic = new(*next.Automatic)
	next.Automatic.Swept = regrouped
	return next.validated()
}

// wantReplicas records an operator's choice of the default replicas, so that healing does not undo it.
func (next draft) wantReplicas(n int) error {
	if !next.IsAutomatic() {
		return nil
	}
	if p := next.DefaultErasure; p != nil && n < min(ReplicasFor(p.Code), next.Automatic.Replicas) {
		return refuse(foci.Invalid, "default replicas",
			fmt.Sprintf("users and settings need %d replicas to survive the failures that the default erasure code %v survives", ReplicasFor(p.Code), p.Code),
			"first choose another default", "foci layout erasure")
	}
	next.Automatic = new(*next.Automatic)
	next.Automatic.Replicas = n
	next.chooseReplicas(n)
	return nil
}
