package layout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/foci-store/foci"
)

// groupPair holds two groups in ascending order.
type groupPair [2]foci.Group

func pairOf(a, b foci.Group) groupPair { return groupPair{min(a, b), max(a, b)} }

// hasDisks reports whether automatic placement has placed some backend. Groups then share disks, so one failure can
// leave every group incomplete.
func (ms *Members) hasDisks() bool {
	return slices.ContainsFunc(ms.Backends, func(b Backend) bool { return b.IsMain() })
}

// RangesByOwner returns the token ranges that each backend owns.
func (ms *Members) RangesByOwner() map[foci.BackendID][]TokenRange {
	byGroup, owned := make(map[foci.Group][]TokenRange), make(map[foci.BackendID][]TokenRange)
	for i := range ms.Backends {
		b := &ms.Backends[i]
		for _, p := range b.Points {
			byGroup[b.Group] = append(byGroup[b.Group], TokenRange{From: p, Owner: b.ID})
		}
	}
	for _, all := range byGroup {
		slices.SortFunc(all, func(a, b TokenRange) int { return cmp.Compare(a.From, b.From) })
		for i, a := range all {
			a.End = all[(i+1)%len(all)].From
			owned[a.Owner] = append(owned[a.Owner], a)
		}
	}
	return owned
}

// byLeavingShare sorts groups in place, so that the groups with the most data on leaving disks come last.
func (ms *Members) byLeavingShare(groups []foci.Group) []foci.Group {
	owned, leaving := ms.RangesByOwner(), make(map[foci.Group]float64)
	for i := range ms.Backends {
		if !ms.Backends[i].Leaving {
			continue
		}
		for _, b := range ms.BackendsOn(ms.Backends[i].ID) {
			for _, a := range owned[b.ID] {
				leaving[b.Group] += a.onRing().Fraction()
			}
		}
	}
	slices.SortStableFunc(groups, func(a, b foci.Group) int { return cmp.Compare(leaving[a], leaving[b]) })
	return groups
}

// sharedDisks returns the disks on which two groups have the same token range. A moving range counts for its old and
// its new owner, because the move may still be canceled or undone.
func (l *Layout) sharedDisks() map[groupPair][]foci.BackendID {
	held := l.RangesByOwner()
	for _, m := range l.Moves {
		for _, a := range m.TokenRanges {
			if m.Switched == 0 {
				held[m.To] = append(held[m.To], a)
			} else if a.Owner != m.To {
				held[a.Owner] = append(held[a.Owner], a)
			}
		}
	}
	shared, byDisk := make(map[groupPair][]foci.BackendID), make(map[foci.BackendID][]*Backend)
	for i := range l.Backends {
		b := &l.Backends[i]
		for _, other := range byDisk[b.DiskID()] {
			if pair := pairOf(b.Group, other.Group); b.Group != other.Group && overlap(ringRanges(held[b.ID]), ringRanges(held[other.ID])) {
				shared[pair] = append(shared[pair], b.DiskID())
			}
		}
		byDisk[b.DiskID()] = append(byDisk[b.DiskID()], b)
	}
	return shared
}

// disjointSets returns the sets of groups that must keep each token range on different disks, apart from the steps of
// a running change.
func (l *Layout) disjointSets() [][]foci.Group {
	sets := make(map[uint32][]foci.Group)
	add := func(groups []foci.Group) { sets[setNumber(groups)] = groups }
	// The planner ignores a group that has left in the running change, so that group must not block a rebuild.
	addRemaining := func(bucket string, groups []foci.Group) {
		if rest := without(groups, without(groups, l.GroupsOf(bucket))); len(rest) > 1 || len(groups) == 1 {
			add(rest)
		}
	}
	addRemaining("", l.DefaultGroups)
	if l.DefaultErasure != nil {
		add(l.DefaultErasure.Groups)
	}
	for name, b := range l.Buckets {
		if !b.FollowsDefault && (!slices.Equal(b.Groups, l.DefaultGroups) || l.isStaying(name)) {
			addRemaining(name, b.Groups)
		}
		if b.Creating != nil {
			add(b.Creating.Groups)
		}
	}
	if r := l.Regroup; r != nil {
		add(r.Target)
	}
	return slices.SortedFunc(maps.Values(sets), slices.Compare)
}

// checkSharedDisks fails if the next layout would put two replicas or shards of an object on one disk.
//
// The survivor of two nodes is exempt; see [MemberEditor.RemoveLostPartner]. After a switch back to manual placement,
// checkSharedDisks checks only the choice of groups. Healing and [MemberEditor.Change] check their own moves, and the
// removal of lost nodes must always be possible.
func (l *Layout) checkSharedDisks(next *Layout) error {
	hasRanges := func(ms *Members, n Node) bool {
		return slices.ContainsFunc(ms.Backends, func(b Backend) bool { return b.Node == n.ID && len(b.Points) > 0 })
	}
	if len(next.Nodes) == 2 && slices.ContainsFunc(next.Nodes, func(n Node) bool { return n.Leaving && hasRanges(&l.Members, n) && !hasRanges(&next.Members, n) }) {
		return nil
	}
	added, fix := next.collisions(), "choose replicas or an erasure code without groups, so that Foci chooses the disks"
	if r := l.Regroup; r != nil && len(r.Target) == 1 && next.Regroup != nil && !SameGroups(r.Target, next.Regroup.Target) {
		// If a change to a single replica is canceled, it goes back through its earlier steps. The disk sharing that
		// those steps allowed must therefore stay allowed.
		maps.DeleteFunc(added, func(pair groupPair, _ []foci.BackendID) bool {
			return slices.Contains(pair[:], r.Target[0]) && !isSubset(pair[:], r.From)
		})
	}
	if len(added) > 0 && !next.IsAutomatic() {
		fix = "choose other groups, or " + switchCommand
		shared := l.sharedDisks()
		for pair, disks := range added {
			added[pair] = slices.DeleteFunc(disks, func(disk foci.BackendID) bool { return !slices.Contains(shared[pair], disk) })
		}
	}
	return l.refuseCollisions(added, fix)
}

// refuseCollisions fails if the next layout adds collisions, in which two groups of a bucket have the same token range
// on one disk. It ignores the collisions that l already has, so that the planner can repair them.
func (l *Layout) refuseCollisions(added map[groupPair][]foci.BackendID, fix string) error {
	if len(added) == 0 {
		return nil
	}
	known := l.collisions()
	for _, pair := range slices.SortedFunc(maps.Keys(added), func(a, b groupPair) int { return slices.Compare(a[:], b[:]) }) {
		for _, disk := range added[pair] {
			if !slices.Contains(known[pair], disk) {
				return refuse(foci.Invalid, l.name(disk),
					fmt.Sprintf("the disk would hold two replicas or shards of the same objects, in groups %d and %d", pair[0], pair[1]), fix)
			}
		}
	}
	return nil
}

// collisions returns the part of [Layout.sharedDisks] in which some bucket uses both groups.
//
// While a bucket changes from or to a single replica, that replica's group may share disks with the other groups. The
// bucket tolerates no failure before or after such a change anyway. Without this exception, a cluster of three disks
// could not make the change.
func (l *Layout) collisions() map[groupPair][]foci.BackendID {
	if !slices.ContainsFunc(l.Backends, func(b Backend) bool { return b.IsExtra() }) {
		return nil
	}
	shared := l.sharedDisks()
	if len(shared) == 0 {
		return nil
	}
	sets := l.disjointSets()
	if r := l.Regroup; r != nil && len(r.From) > 1 && len(r.Target) > 1 {
		sets = append(sets, l.Forecast().RemainingSets()...)
	}
	maps.DeleteFunc(shared, func(pair groupPair, _ []foci.BackendID) bool {
		return !slices.ContainsFunc(sets, func(set []foci.Group) bool { return isSubset(pair[:], set) })
	})
	return shared
}
