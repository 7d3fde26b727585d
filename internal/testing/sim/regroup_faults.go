package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/regroup"
	"github.com/foci-store/foci/internal/testing/sim/engine"
)

// administer repeatedly starts a change of groups, or disturbs the running change.
func (c *cluster) administer() {
	if c.faultsEnded {
		return
	}
	c.After(c.UpTo(200*time.Millisecond), c.administer)
	if c.Now < c.keepersDownUntil || c.ambush != nil && c.ambush.key != "" {
		return
	}
	l := c.layouts[c.epoch]
	switch k := c.Rand.IntN(40); {
	case k == 0 || k < 3 && l.regroup == nil:
		c.killGroup(l.set[c.Rand.IntN(len(l.set))])
	case l.regroup == nil:
		if k < 14 { // Tombstones are destroyed only between changes.
			c.changeGroups(c.drawSet(), c.regrouping.dead)
		}
	case k < 3:
		c.cancelChange()
	case k == 3:
		c.changeGroups(c.drawSet(), c.regrouping.dead)
	case k < 7:
		n := c.involvedNode()
		c.crashFor(n, n.unsyncedKept(), c.UpTo(50*time.Millisecond))
	}
}

// drawSet picks one to five groups that are not dead.
func (c *cluster) drawSet() (set []foci.Group) {
	size := []int{1, 1, 2, 2, 3, 3, 3, 3, 3, 4, 5, 5}[c.Rand.IntN(12)]
	for _, i := range c.Rand.Perm(c.groups) {
		if g := foci.Group(i + 1); len(set) < size && !slices.Contains(c.regrouping.dead, g) {
			set = append(set, g)
		}
	}
	slices.Sort(set)
	return set
}

// involvedNode picks a node that may hold records of the bucket.
func (c *cluster) involvedNode() *node {
	l := c.layouts[c.epoch]
	groups := l.set
	if l.regroup != nil {
		groups = l.regroup.Involved
	}
	return c.nodes[l.owners[c.Rand.IntN(ranges)][groups[c.Rand.IntN(len(groups))]]]
}

// changeGroups starts a change, or gives the running change another target. It reports whether it could.
func (c *cluster) changeGroups(target, absent []foci.Group) bool {
	return c.apply(func(next *layout, e foci.Epoch) bool {
		if len(next.moves) > 0 || c.lostDirectories() > 0 || next.regroup == nil && slices.Equal(target, next.set) {
			return false
		}
		state, err := regroup.Start(next.set, target, absent, nil)
		if next.regroup == nil {
			next.regroup, next.regrouped = &groupChange{}, e
		} else {
			running := next.regroup.Change
			if c.mutant == StepWhileUnsettled {
				running.Previous = nil
			}
			state, err = running.Redirect(target, absent, nil)
		}
		if err == nil {
			c.enterStage(next, e, state)
		}
		return err == nil
	})
}

// cancelChange makes the running change return to its original groups.
func (c *cluster) cancelChange() {
	c.apply(func(next *layout, e foci.Epoch) bool {
		state, err := next.regroup.Cancel(c.regrouping.dead, nil)
		if err != nil {
			return false
		}
		if c.Regroup.Reversed++; next.unsettled() != 0 && !slices.Equal(state.Groups, next.set) {
			c.Regroup.Undone++
		}
		c.enterStage(next, e, state)
		return true
	})
}

// killGroup stops a group's nodes and replaces or drops the group, if the bucket survives that. Half of the dead groups
// return later with their old records.
func (c *cluster) killGroup(g foci.Group) {
	l, target := c.layouts[c.epoch], c.drawSet()
	if l.regroup != nil {
		target = l.regroup.Target
	}
	target = slices.DeleteFunc(slices.Clone(target), func(have foci.Group) bool { return have == g })
	n := c.nodes[l.owners[0][g]]
	if len(c.regrouping.dead) > 0 || len(l.set) < 3 || len(target) == 0 || l.owners[1][g] != n.at {
		return
	}
	if c.regrouping.dead = []foci.Group{g}; !c.changeGroups(target, c.regrouping.dead) {
		c.regrouping.dead = nil
		return
	}
	c.killNode(n)
}

// killNode stops the node of a dead group.
func (c *cluster) killNode(n *node) {
	n.crash(n.unsyncedKept())
	clear(n.hints.stored)
	if n.dead = true; c.Chance(0.5) {
		c.After(c.UpTo(2*time.Second), c.reviveGroup)
	}
}

// reviveGroup restarts the dead group.
func (c *cluster) reviveGroup() {
	c.regrouping.dead = nil
	for _, n := range c.nodes {
		if n.dead {
			n.dead = false
			n.start()
		}
	}
}

// healGroups restarts the dead group only if a canceled change has left the bucket on that group.
func (c *cluster) healGroups() {
	final := c.members()
	if r := c.layouts[c.epoch].regroup; r != nil {
		final = r.Target
	}
	if s := c.layouts[c.epoch].coding.scheme; s != nil && s.State == erasure.Expanding {
		final = s.Keep
	}
	if dead := c.regrouping.dead; len(dead) > 0 && slices.Contains(final, dead[0]) {
		c.reviveGroup()
	}
}

// toleratedLosses returns how many lost directories can be refilled in every set that the running change may reach.
func (c *cluster) toleratedLosses() int {
	switch size, dead := c.smallestSet(), len(c.regrouping.dead); {
	case c.coding.flips: // A wrong shard counts as a loss.
		return c.codedTolerance(size) - dead - 1
	case c.codes:
		return c.codedTolerance(size) - dead
	default:
		return size/2 - dead
	}
}

// smallestSet returns the size of the smallest set of groups that the running change may reach.
func (c *cluster) smallestSet() int {
	l := c.layouts[c.epoch]
	size := min(len(l.set), len(l.sources()))
	if r := l.regroup; r != nil {
		size = min(size, len(r.From), len(r.Target))
	}
	if s := l.coding.scheme; s != nil && s.State == erasure.Leaving { // The change may have been canceled on its way there.
		size = min(size, len(s.Keep))
	}
	return size
}

// mayReceive reports whether a change of groups allows a token range of group g to move to a node. The source of
// another transfer is excluded, because a sweep for one group would drop the records of the other.
func (c *cluster) mayReceive(l *layout, to engine.Endpoint, tokenRange int, g foci.Group) bool {
	return !c.regroups || !c.nodes[to].dead && !slices.Contains(c.regrouping.dead, g) && !l.isSource(to, tokenRange)
}
