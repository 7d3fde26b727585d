package sim

import (
	"slices"

	"github.com/foci-store/foci"
	production "github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
)

// This file evaluates a layout one token at a time. It shares no logic with package healplan, which works on fragments.

// allBuckets lists the buckets of a run. The empty name stands for the cluster's own buckets, which use the default groups.
var allBuckets = []string{"", bucket}

// oldOwnerAt returns the backend from which a move takes a token, and reports whether the move covers the token.
func oldOwnerAt(m *production.Move, token uint64) (foci.BackendID, bool) {
	for _, a := range m.TokenRanges {
		if onRing(a).Contains(token) {
			return a.Owner, true
		}
	}
	return foci.BackendID{}, false
}

// replica describes one token in one group.
type replica struct {
	owner *drive
	// holder is the disk that must have the acknowledged writes. It is the old owner while the owner merges, and nil if the
	// layout says that the old copy is lost.
	holder           *drive
	copying, merging *production.Move
}

func (h *healingRun) replicaAt(l *layout, g foci.Group, token uint64) replica {
	i, isCut := slices.BinarySearch(l.cuts, token)
	if !isCut {
		i = (i + len(l.cuts) - 1) % len(l.cuts)
	}
	return h.replicasOf(l, g)[i]
}

// replicasOf returns a group's replica at each cut of a layout. The replicas are zero if the layout lacks the group.
func (h *healingRun) replicasOf(l *layout, g foci.Group) []replica {
	if l.replicas[g] != nil {
		return l.replicas[g]
	}
	all := make([]replica, len(l.cuts))
	for i, token := range l.cuts {
		owner, _ := l.full.Ring.OwnerAt(g, token)
		d := h.driveOf(owner.Backend)
		all[i] = replica{owner: d, holder: d}
	}
	for i := range l.full.Moves {
		m := &l.full.Moves[i]
		if m.Group != g {
			continue
		}
		for k, token := range l.cuts {
			r := &all[k]
			switch old, ok := oldOwnerAt(m, token); {
			case !ok:
			case m.Switched == 0:
				r.copying = m
			case old == m.To:
				r.merging, r.holder = m, nil
			default:
				r.merging, r.holder = m, h.driveOf(old)
			}
		}
	}
	l.replicas[g] = all
	return all
}

// countServing counts the groups of a set, other than the excluded group, whose owner of a token is in sync and works.
func (h *healingRun) countServing(l *layout, set []foci.Group, excluded foci.Group, token uint64, works func(*drive) bool) (n int) {
	for _, g := range set {
		if r := h.replicaAt(l, g, token); g != excluded && r.merging == nil && works(r.owner) {
			n++
		}
	}
	return n
}

// dataShards returns the number of shards that a read of the bucket may need, or 0 if enough groups hold full copies.
func (l *layout) dataShards() (most int) {
	if l.coding.scheme.HasTwoCodes() { // Only a code that uses all groups counts here; see [layout.contentDemands].
		for _, d := range l.contentDemands() {
			if len(d.set) == len(l.set) {
				most = max(most, d.needed)
			}
		}
		return most
	}
	if s := l.coding.scheme; s != nil && (s.State == erasure.Coding || s.State == erasure.Expanding) && slices.Equal(s.Groups, l.set) {
		return int(s.Code.Data)
	}
	return 0
}

// sourceSets returns the sets of groups from which a move in group g merges.
func (l *layout) sourceSets(g foci.Group) [][]foci.Group {
	var sets [][]foci.Group
	for _, name := range allBuckets {
		if r := l.full.RegroupOf(name); r != nil {
			sets = append(sets, r.MoveSets(g)...)
		} else if set := l.full.GroupsOf(name); slices.Contains(set, g) {
			sets = append(sets, set)
		}
	}
	return sets
}

// canSupply reports whether the working disks hold every acknowledged write that a move in group g needs at a token.
func (h *healingRun) canSupply(l *layout, g foci.Group, token uint64, works func(*drive) bool) bool {
	holder := h.replicaAt(l, g, token).holder
	hasOwn := holder != nil && works(holder)
	for _, set := range l.sourceSets(g) {
		sources := h.countServing(l, set, g, token, works)
		if hasOwn && slices.Contains(set, g) {
			sources++
		}
		if missing := len(set) - sources; missing >= foci.Quorum.Need(len(set)) {
			return false
		}
	}
	lacksShards := func(d demand) bool { return d.needed > 1 && h.countServing(l, d.set, g, token, works) < d.needed }
	return hasOwn || !slices.Contains(l.set, g) || !slices.ContainsFunc(l.contentDemands(), lacksShards)
}

// canFinish reports whether the working disks can supply all tokens of a move.
func (h *healingRun) canFinish(l *layout, m *production.Move, works func(*drive) bool) bool {
	return !slices.ContainsFunc(l.cuts, func(token uint64) bool {
		_, covers := oldOwnerAt(m, token)
		return covers && !h.canSupply(l, m.Group, token, works)
	})
}

// hasQuorumWithout reports whether all buckets can serve a token without group g.
func (h *healingRun) hasQuorumWithout(l *layout, g foci.Group, token uint64, works func(*drive) bool) bool {
	serves := func(set []foci.Group, shards int) bool {
		needed := max(foci.Quorum.Need(len(set)), shards)
		if h.isPlanned(g) { // A bucket without a spare group pauses for the merge.
			needed = min(needed, len(set)-1)
		}
		return !slices.Contains(set, g) || h.countServing(l, set, g, token, works) >= needed
	}
	return serves(l.full.GroupsOf(""), 0) && serves(l.set, l.dataShards())
}

// toleratedHosts returns how many hosts can fail while every token still keeps the given number of replicas in a set of
// groups. If isFinal is set, the result assumes that all moves have finished. The abandoned argument is a drive, or
// nil. If that drive is merging a token, the token's old owner counts instead, because the old owner has the data.
func (h *healingRun) toleratedHosts(l *layout, set []foci.Group, needed int, isFinal bool, abandoned *drive) int {
	least := len(set)
	for _, token := range l.cuts {
		var replicas [maxNodes]int // by host
		for _, g := range set {
			r := h.replicaAt(l, g, token)
			switch {
			case r.owner == abandoned && r.merging != nil && r.holder != nil:
				r.owner = r.holder
			case isFinal && r.copying != nil:
				r.owner = h.driveOf(r.copying.To)
			}
			replicas[r.owner.host.index]++
		}
		slices.Sort(replicas[:])
		failures := 0
		for left := len(set) - replicas[maxNodes-1]; left >= needed; left -= replicas[maxNodes-1-failures] {
			failures++
		}
		least = min(least, failures)
	}
	return least
}

// gain is a token that an edit has added to a move.
type gain struct {
	token uint64
	move  *production.Move
}

// continues reports whether move m keeps the progress of the old move to the same backend. In a planned group, a move
// that is merging switches again when it gains tokens. The move's earlier tokens start over only if the target has lost
// its data.
func continues(before, after *production.Snapshot, old, m *production.Move) bool {
	if old.Switched == m.Switched {
		return true
	}
	return old.Switched != 0 && m.Switched != 0 && after.IsPlannedGroup(m.Group) && before.Backend(m.To).Birth == after.Backend(m.To).Birth
}

// gainsOf returns the tokens that begin to move between two layouts.
func gainsOf(before, after *layout) (gains []gain) {
	for i := range after.full.Moves {
		m := &after.full.Moves[i]
		old := before.full.MoveTo(m.To)
		for _, token := range after.cuts {
			_, isNew := oldOwnerAt(m, token)
			if isNew && old != nil && continues(before.full, after.full, old, m) {
				_, wasMoving := oldOwnerAt(old, token)
				isNew = !wasMoving
			}
			if isNew {
				gains = append(gains, gain{token, m})
			}
		}
	}
	return gains
}

// keepsRanges reports whether a disk owns a token that no other disk is copying.
func (h *healingRun) keepsRanges(l *layout, d *drive) bool {
	return l.uses(d.group) && slices.ContainsFunc(h.replicasOf(l, d.group), func(r replica) bool { return r.owner == d && r.copying == nil })
}

// uses reports whether a group stores a bucket, or takes part in a change of groups.
func (l *layout) uses(g foci.Group) bool {
	r := l.full.Regroup
	return slices.Contains(l.set, g) || slices.Contains(l.full.DefaultGroups, g) || r != nil && slices.Contains(r.Involved, g)
}
