package feed

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// gapPatience is how long the follower waits for more sound owners to be drained before it reports a gap. An owner is
// sound if its group is not suspect in the token range.
const gapPatience = 30 * time.Second

// moveCursors moves the cursors of a group past this round's pages.
func (r *Round) moveCursors(g *GroupCursor) {
	for i, b := range r.layout.Backends(g.Group) {
		if p := r.pages[source{g.Group, b.ID}]; p != nil {
			g.Backends[i].Log, g.Backends[i].Spent = p.Cursor, p.Drained && !b.Owns
		}
	}
}

func (r *Round) isDrained(g foci.Group, b foci.BackendID) bool {
	p := r.pages[source{g, b}]
	return p != nil && p.Drained
}

// drained reports whether every backend of a group was drained in this round, and returns the group's watermark sum.
func (r *Round) drained(g *GroupCursor) (sum uint64, ok bool) {
	for _, k := range g.Backends {
		if !r.isDrained(g.Group, k.Backend) {
			return 0, false
		}
		sum += r.pages[source{g.Group, k.Backend}].Watermarks
	}
	return sum, true
}

// undrained returns the token ranges whose owner in a group was not drained in this round.
func (r *Round) undrained(g *GroupCursor) (all []wire.TokenRange) {
	for _, k := range g.Backends {
		if !r.isDrained(g.Group, k.Backend) {
			all = append(all, r.layout.Owned(g.Group, k.Backend)...)
		}
	}
	return all
}

// examine marks a group as suspect if the group may have lost records that the follower has not read.
//
// A new owner receives every record of its range, except for the tombstones that were destroyed earlier. Those
// tombstones remain only in the former owner's log. If a range has changed owners twice, the follower may never have
// heard of a former owner.
func (r *Round) examine(g *GroupCursor) {
	t := r.f.trails[g.Group]
	var lost []wire.TokenRange
	for _, k := range g.Backends {
		if p := r.pages[source{g.Group, k.Backend}]; p != nil && p.Lost {
			lost = union(lost, t.heldBy(g.Group, k.Backend))
		}
		if r.isDrained(g.Group, k.Backend) {
			delete(t.givenUp, k.Backend)
			delete(t.resumed, k.Backend)
		}
	}
	if sum, drained := r.drained(g); drained {
		missed := t.restart()
		missedOwner := (g.Shrunk || r.layout.SwitchedTwice(g.Epoch)) && !mutant.On(mutant.FormerOwnersIgnored)
		if g.Epoch == 0 && sum != 0 || missedOwner && sum != g.Watermarks {
			lost = union(lost, missed)
		}
		g.Watermarks, g.Shrunk, g.Epoch = sum, false, t.epoch
	} else if r.formerOwnersDrained(g) {
		g.Epoch = t.epoch
	}
	if len(lost) > 0 {
		g.Suspect, t.lost, r.noticed[g.Group] = true, union(t.lost, lost), lost
	}
}

// formerOwnersDrained reports whether the follower has drained every backend that gave up a token range after the
// group's epoch. The check is needed while a group is only partly drained. The group's watermark sum is then unknown,
// so the sum cannot reveal that an unread former owner has destroyed tombstones.
func (r *Round) formerOwnersDrained(g *GroupCursor) bool {
	if g.Epoch != 0 && !r.layout.Switched(g.Epoch) {
		return true
	}
	// An owner without a cursor could not report a later replacement of its disk.
	isUnreadOwner := func(k BackendCursor) bool {
		return k.Log == (wire.LogCursor{}) && len(r.layout.Owned(g.Group, k.Backend)) > 0
	}
	return !g.Shrunk && len(r.f.trails[g.Group].unread()) == 0 && !slices.ContainsFunc(g.Backends, isUnreadOwner)
}

// holders returns the number of groups that intersect every quorum.
func (r *Round) holders() uint8 {
	n := len(r.f.cursor.Groups)
	return uint8(n - n/2)
}

// conclude advances the Through time if a quorum of each token range's owners is drained. It reports a gap if too few
// of those owners are sound.
func (r *Round) conclude(now time.Duration) {
	f, c := r.f, &r.f.cursor
	var unread, suspect, unsound [][]wire.TokenRange // These lists have one element for each group.
	for i := range c.Groups {
		g := &c.Groups[i]
		t, lacking := f.trails[g.Group], r.undrained(g)
		if g.Epoch != t.epoch {
			lacking = union(lacking, t.unread())
		}
		unread, suspect, unsound = append(unread, lacking), append(suspect, t.lost), append(unsound, union(lacking, t.lost))
	}
	// The number of groups may have changed since the time in Through. Take a set with an even number of groups, and a
	// second set with one group more or one group fewer. Each quorum of the first set contains a quorum of the second.
	// The lower number of holders is therefore enough for both sets.
	needDrained, need := r.quorum(), int(min(c.Holders, r.holders()))
	if mutant.On(mutant.ThroughByOneGroup) && leavesEnough(suspect, len(suspect)) {
		needDrained, need = 1, 1
	}
	if !leavesEnough(unread, needDrained) {
		return
	}
	if !leavesEnough(unsound, need) {
		if f.shortSince == 0 {
			f.shortSince = now
		}
		if leavesEnough(suspect, need) && now-f.shortSince < gapPatience {
			return
		}
		r.batch.Gap = true
		clear(r.noticed)
	}
	// The sound groups may have responded before a loss that this round has noticed, so their responses cannot
	// compensate for that loss yet.
	for i := range c.Groups {
		g := &c.Groups[i]
		lost := r.noticed[g.Group]
		g.Suspect, f.trails[g.Group].lost = len(lost) > 0, lost
	}
	through := r.beganWall
	for _, o := range f.open {
		if !mutant.On(mutant.ThroughPassesOpen) {
			through = min(through, o.clear)
		}
	}
	c.Through, c.Holders, f.shortSince = through, r.holders(), 0
}
