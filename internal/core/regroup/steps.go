package regroup

import (
	"fmt"
	"slices"

	"github.com/foci-store/foci"
)

// Neighbors reports whether two groups have backends on the same node. It may be nil.
type Neighbors func(a, b foci.Group) bool

// Gap lists the absent groups of one token range. If a disk holds ranges of several groups, its failure makes all of
// these groups absent, but each group is absent only in the ranges that the disk held for it. The invariants only have
// to hold within each range.
type Gap []foci.Group

// In returns the change as it applies to a token range.
func (c Change) In(gap Gap) *Change {
	c.Absent = gap
	return &c
}

// Start returns the first state of a change. It fails with NoQuorum if too many groups are absent in some token range.
// Without gaps, the groups are absent in all ranges.
func Start(from, target, absent []foci.Group, near Neighbors, gaps ...Gap) (Change, error) {
	return Change{From: union(from), Groups: union(from)}.Redirect(target, absent, near, gaps...)
}

// Redirect gives a change another target or other absent groups. If the set is unsettled, Redirect undoes the last step
// when that step is unwanted or cannot be completed. It fails like [Start].
func (c Change) Redirect(target, absent []foci.Group, near Neighbors, gaps ...Gap) (Change, error) {
	c.Target, c.Absent, c.Involved = union(target), union(absent), union(c.Involved, c.From, target)
	switch g, joined := c.Stepped(); {
	case g == 0:
		if c = c.nextStep(near); c.Stage == CatchUp {
			c.Stage = Copy
		}
	case c.Unsettled() != 0 && (joined != slices.Contains(c.Target, g) || c.blocked(gaps)):
		c = c.stepTo(c.Previous)
	}
	for later := c; later.Stage != Finished; later = later.Advance(near) {
		if later.blocked(gaps) {
			return c, &foci.Error{
				Kind: foci.NoQuorum, Fix: "start the nodes that are down, or choose other groups",
				Msg: fmt.Sprintf("the change from groups %v to %v cannot finish while groups %v are down", c.Groups, c.Target, c.Absent),
			}
		}
	}
	return c, nil
}

// Cancel redirects a change to its original groups. Absent groups that have already left do not return.
func (c Change) Cancel(absent []foci.Group, near Neighbors, gaps ...Gap) (Change, error) {
	target := without(c.From, without(absent, c.Groups))
	if len(target) == 0 {
		target = c.Groups
	}
	return c.Redirect(target, absent, near, gaps...)
}

// Advance returns the state that follows a complete stage.
func (c Change) Advance(near Neighbors) Change {
	switch {
	case c.Stage == Copy:
		c.Stage = CatchUp
	case c.Stage == CatchUp:
		return c.stepTo(union(c.Groups, c.Workers()[:1]))
	case c.Stage == Merge && c.Unsettled() != 0:
		c.Stage = Inherit
	default:
		return c.nextStep(near)
	}
	return c
}

// nextStep begins the next step. The new group joins first, and only then does the replaced group leave. The number of
// replicas therefore never falls below the size of the original set or of the target, whichever is smaller.
func (c Change) nextStep(near Neighbors) Change {
	c.Previous = nil
	joining, leaving := without(c.Target, c.Groups), without(c.Groups, c.Target)
	switch {
	case len(joining) > 0 && len(c.Groups) <= min(max(len(c.From), len(c.Target)), foci.MaxGroups-1):
		c.Stage = CatchUp
	case len(leaving) > 0:
		first := slices.MaxFunc(leaving, func(a, b foci.Group) int { return c.urgency(a, near) - c.urgency(b, near) })
		return c.stepTo(without(c.Groups, []foci.Group{first}))
	default:
		c.Stage = Finished
	}
	return c
}

// urgency ranks the leaving groups. Absent groups leave first, and then the groups that would fail together
// with another group.
func (c *Change) urgency(g foci.Group, near Neighbors) int {
	switch {
	case slices.Contains(c.Absent, g):
		return 2
	case near != nil && slices.ContainsFunc(c.Groups, func(other foci.Group) bool { return other != g && near(g, other) }):
		return 1
	}
	return 0
}

func (c Change) stepTo(groups []foci.Group) Change {
	c.Previous, c.Groups, c.Stage = c.Groups, groups, Merge
	return c
}

// blocked reports whether the current stage needs an absent group.
func (c *Change) blocked(gaps []Gap) bool {
	if len(gaps) > 0 {
		return slices.ContainsFunc(gaps, func(gap Gap) bool { return c.In(gap).blocked(nil) })
	}
	present, workers := len(without(c.Groups, c.Absent)), c.Workers()
	if len(c.Previous) == 0 { // A copy needs every joining group and n−q+1 sources.
		return len(without(workers, c.Absent)) < len(workers) || 2*present < len(c.Groups)
	}
	return 2*present <= len(c.Groups) || !c.Ready(func(g foci.Group) bool { return !slices.Contains(c.Absent, g) })
}
