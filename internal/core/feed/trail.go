package feed

import (
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// trail records the token ranges in which a group may have unread or lost records. A [GroupCursor] records that only
// for the whole group. That is too coarse, because one machine can have backends in every group. Excluding whole groups
// would then stop the Through time, or cause a gap, although every range has a quorum.
//
// A trail is not saved. After a restart, the cursor's flags apply to the whole ring.
type trail struct {
	layout Layout // layout is the layout of the last round that examined the group, or nil.
	epoch  foci.Epoch
	// givenUp holds the ranges that each backend has given up since it was last drained.
	givenUp map[foci.BackendID][]wire.TokenRange
	// unknown holds the ranges that may have had an owner or a disk that the follower has never read.
	unknown []wire.TokenRange
	// resumed holds the backends that have not been drained since the trail began. A saved position can be older than the
	// cursor's epoch, so their unread records may be in any range.
	resumed map[foci.BackendID]bool
	lost    []wire.TokenRange // lost holds the ranges in which the group is suspect.
}

func wholeRing() []wire.TokenRange { return ring.Outside(nil) }

// union returns the tokens of all lists as a minimal ascending list.
func union(lists ...[]wire.TokenRange) []wire.TokenRange {
	return ring.Outside(ring.Outside(slices.Concat(lists...)))
}

// newTrail initializes a trail from a cursor.
func newTrail(g *GroupCursor) *trail {
	t := &trail{epoch: g.Epoch, givenUp: map[foci.BackendID][]wire.TokenRange{}, resumed: map[foci.BackendID]bool{}}
	for _, k := range g.Backends {
		t.resumed[k.Backend] = true
	}
	if g.Shrunk {
		t.unknown = wholeRing()
	}
	if g.Suspect {
		t.lost = wholeRing()
	}
	return t
}

// extend records the changes of owners up to layout l. The group's cursors must be those from before the round.
func (t *trail) extend(g *GroupCursor, l Layout, epoch foci.Epoch) {
	before, since := t.layout, t.epoch
	t.layout, t.epoch = l, epoch
	if since == epoch || before == nil && since != 0 && !l.Switched(since) {
		return
	}
	if before == nil || l.SwitchedTwice(since) {
		t.unknown = wholeRing()
		return
	}
	for _, b := range before.Backends(g.Group) {
		notOwned := ring.Outside(before.Owned(g.Group, b.ID))
		if given := ring.Outside(slices.Concat(notOwned, l.Owned(g.Group, b.ID))); len(given) > 0 {
			t.givenUp[b.ID] = union(t.givenUp[b.ID], given)
		}
	}
	for _, k := range g.Backends {
		if k.Log == (wire.LogCursor{}) && l.Switched(since) { // An owner without a cursor cannot report that its disk was replaced.
			t.unknown = union(t.unknown, before.Owned(g.Group, k.Backend), t.givenUp[k.Backend])
		}
	}
}

// unread returns the ranges in which a former owner may have unread records.
func (t *trail) unread() []wire.TokenRange {
	return union(append(slices.Collect(maps.Values(t.givenUp)), t.unknown)...)
}

// heldBy returns the ranges in which a backend may have unread records.
func (t *trail) heldBy(g foci.Group, b foci.BackendID) []wire.TokenRange {
	if t.resumed[b] {
		return wholeRing()
	}
	return union(t.layout.Owned(g, b), t.givenUp[b], t.unknown)
}

// restart forgets the former owners of a group that is drained. It returns the ranges in which those owners may have
// had records that the follower will never read.
func (t *trail) restart() []wire.TokenRange {
	missed := t.unread()
	if len(t.resumed) > 0 {
		missed = wholeRing()
	}
	clear(t.givenUp)
	clear(t.resumed)
	t.unknown = nil
	return missed
}

// leavesEnough reports whether enough groups count for every token. The need argument is the required number. The
// argument lacking has one element for each group, with the disjoint ranges in which the group does not count.
func leavesEnough(lacking [][]wire.TokenRange, need int) bool {
	var firsts, lasts []uint64
	for _, a := range slices.Concat(lacking...) {
		firsts, lasts = append(firsts, a.First), append(lasts, a.Last)
	}
	slices.Sort(firsts)
	slices.Sort(lasts)
	mostLacking := 0
	for i, first := range firsts {
		ended, _ := slices.BinarySearch(lasts, first)
		mostLacking = max(mostLacking, i+1-ended)
	}
	return len(lacking)-mostLacking >= need
}
