package feed

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
)

// gapPatience is how long the follower delays a gap while a sound group, which is a group that is not suspect, may still be
// drained.
const gapPatience = 30 * time.Second

// moveCursors moves the cursors of a group past this round's pages.
func (r *Round) moveCursors(g *GroupCursor) {
	for i, b := range r.layout.Backends(g.Group) {
		if p := r.pages[source{g.Group, b.ID}]; p != nil {
			g.Backends[i].Log, g.Backends[i].Spent = p.Cursor, p.Drained && !b.Owns
		}
	}
}

// drained reports whether every backend of a group was drained in this round, and returns the group's watermark sum.
func (r *Round) drained(g *GroupCursor) (sum uint64, ok bool) {
	for _, k := range g.Backends {
		p := r.pages[source{g.Group, k.Backend}]
		if p == nil || !p.Drained {
			return 0, false
		}
		sum += p.Watermarks
	}
	return sum, true
}

func (g *GroupCursor) rebase(e foci.Epoch, watermarks uint64) {
	g.Epoch, g.Watermarks, g.Shrunk = e, watermarks, false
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
		g.rebase(r.Config().Plan.Epoch, sum)
	}
	if lost {
		g.Suspect, r.noticed[g.Group] = true, true
	}
}

// holders returns the number of groups that intersect every quorum.
func (r *Round) holders() uint8 {
	n := len(r.f.cursor.Groups)
	return uint8(n - n/2)
}

// conclude advances the time Through if a quorum of groups is drained. It reports a gap if too few of those groups are sound.
func (r *Round) conclude(now time.Duration) {
	f, c := r.f, &r.f.cursor
	var drained, sound, maybeSound uint8
	for i := range c.Groups {
		switch _, ok := r.drained(&c.Groups[i]); {
		case ok && c.Groups[i].Suspect:
			drained++
		case ok:
			drained, sound = drained+1, sound+1
		case !c.Groups[i].Suspect:
			maybeSound++
		}
	}
	if int(drained) < r.quorum() && (drained == 0 || !mutant.On(mutant.ThroughByOneGroup)) {
		return
	}
	// A quorum of an even set of groups contains a quorum of each neighboring odd set, so the lower number covers both.
	if need := min(c.Holders, r.holders()); sound < need && (sound < drained || !mutant.On(mutant.ThroughByOneGroup)) {
		if f.shortSince == 0 {
			f.shortSince = now
		}
		if sound+maybeSound >= need && now-f.shortSince < gapPatience {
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
