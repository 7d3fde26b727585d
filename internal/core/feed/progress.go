package feed

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// gapPatience is how long the follower waits to drain further sound owners before it reports a gap. An owner is sound if
// its group is not suspect.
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

// rebase notes that the follower has accounted for a group's former owners under this round's layout.
func (r *Round) rebase(g *GroupCursor) {
	g.Epoch, r.f.layouts[g.Group] = r.Config().Plan.Epoch, r.layout
}

// examine marks a group as suspect if the group may have lost records that the follower has not read.
//
// A new owner receives every record of its range, except for the tombstones that were destroyed earlier. Those remain only in
// the former owner's log. After two switches, the follower may never have heard of a former owner.
func (r *Round) examine(g *GroupCursor) {
	lost := false
	for _, k := range g.Backends {
		p := r.pages[source{g.Group, k.Backend}]
		lost = lost || p != nil && p.Lost
	}
	if sum, drained := r.drained(g); drained {
		missedOwner := (g.Shrunk || r.layout.SwitchedTwice(g.Epoch)) && !mutant.On(mutant.FormerOwnersIgnored)
		lost = lost || g.Epoch == 0 && sum != 0 || missedOwner && sum != g.Watermarks
		g.Watermarks, g.Shrunk = sum, false
		r.rebase(g)
	} else if r.formerOwnersDrained(g) {
		r.rebase(g)
	}
	if lost {
		g.Suspect, r.noticed[g.Group] = true, true
	}
}

// formerOwnersDrained reports whether this round has drained every backend that gave up a token range after the group's
// epoch. The watermark sum of an incomplete group is unknown, so it cannot reveal what an unread former owner has destroyed.
func (r *Round) formerOwnersDrained(g *GroupCursor) bool {
	before := r.f.layouts[g.Group]
	switch {
	case g.Epoch == 0:
		return false
	case !r.layout.Switched(g.Epoch):
		return true
	case g.Shrunk || before == nil || r.layout.SwitchedTwice(g.Epoch):
		return false
	}
	for _, k := range g.Backends {
		if r.isDrained(g.Group, k.Backend) {
			continue
		}
		owned := r.layout.Owned(g.Group, k.Backend)
		everOwned := slices.Concat(owned, before.Owned(g.Group, k.Backend))
		gaveUp := !slices.Equal(ring.Outside(owned), ring.Outside(everOwned))
		// An owner without a cursor could not report a later replacement of its disk.
		if gaveUp || len(owned) > 0 && k.Log == (wire.LogCursor{}) {
			return false
		}
	}
	return true
}

// holders returns the number of groups that intersect every quorum.
func (r *Round) holders() uint8 {
	n := len(r.f.cursor.Groups)
	return uint8(n - n/2)
}

// conclude advances the time Through if a quorum of each token range's owners is drained. It reports a gap if too few of
// those owners are sound.
func (r *Round) conclude(now time.Duration) {
	f, c := r.f, &r.f.cursor
	var examined, sound []foci.Group
	maybeSound := 0
	for _, g := range c.Groups {
		if !g.Suspect {
			maybeSound++
		}
		if g.Epoch != r.Config().Plan.Epoch { // A former owner may have unread records.
			continue
		}
		examined = append(examined, g.Group)
		if !g.Suspect {
			sound = append(sound, g.Group)
		}
	}
	// A quorum of an even set of groups contains a quorum of each neighboring odd set, so the lower number covers both.
	needDrained, need := r.quorum(), int(min(c.Holders, r.holders()))
	if mutant.On(mutant.ThroughByOneGroup) && len(sound) == len(examined) {
		needDrained, need = 1, 1
	}
	if !r.layout.Covers(examined, needDrained, r.isDrained) {
		return
	}
	if !r.layout.Covers(sound, need, r.isDrained) {
		if f.shortSince == 0 {
			f.shortSince = now
		}
		if maybeSound >= need && now-f.shortSince < gapPatience {
			return
		}
		r.batch.Gap = true
	}
	// The sound groups may have responded before a loss that this round has noticed, so they do not make up for that loss yet.
	for i := range c.Groups {
		c.Groups[i].Suspect = r.noticed[c.Groups[i].Group] && !r.batch.Gap
	}
	through := r.beganWall
	for _, o := range f.open {
		if !mutant.On(mutant.ThroughPassesOpen) {
			through = min(through, o.clear)
		}
	}
	c.Through, c.Holders, f.shortSince = through, r.holders(), 0
}
