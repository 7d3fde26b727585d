package sim

import "slices"

// Refills can be added to a seed to run the same workload with repeated refills, and without links or relays.
const Refills = 2 * Feeds

// replaceDisks replaces the disks of two or more groups, one at a time, after the other faults have ended. No client
// reads in the meantime, so each new disk inherits the doubts of the earlier disks.
func (c *cluster) replaceDisks() error {
	c.replacesDisks = true
	if err := c.awaitLayout(); err != nil {
		return err
	}
	tokenRange, order := c.Rand.IntN(ranges), c.Rand.Perm(len(c.members()))
	count := max(2, 1+c.Rand.IntN(len(order)))
	for i := 0; i < count && c.toleratedLosses() > 0; i++ {
		n := c.owners(tokenRange)[order[i]]
		n.crash(n.unsyncedKept())
		n.loseDirectory()
		n.start()
		if err := c.awaitLayout(); err != nil {
			return err
		}
		c.Refilled++
	}
	return nil
}

// awaitLayout runs until all nodes are up and the layout has settled.
func (c *cluster) awaitLayout() error {
	limit, until := c.Ran+maxSteps, c.Now+maxDrain
	pending := func() bool { return c.isLayoutChanging() || c.isAnyNodeDown() }
	c.Run(func() bool { return pending() && c.coding.err == nil && c.Ran < limit && c.Now < until })
	if l := c.layouts[c.epoch]; c.coding.err == nil && pending() {
		return livenessError("at %v, the layout has not settled: moves %+v, change %+v, coding %+v", c.Now, l.moves, l.regroup, l.coding.scheme)
	}
	return c.coding.err
}

// isLayoutChanging reports whether a refill, a move, a change of groups or a conversion is unfinished.
func (c *cluster) isLayoutChanging() bool {
	l := c.layouts[c.epoch]
	s := l.coding.scheme
	return len(l.moves) > 0 || l.regroup != nil || s != nil && !s.IsSteady() || c.lostDirectories() > 0
}

// isAnyNodeDown reports whether a node has yet to restart. A crash may have been scheduled before the faults ended.
func (c *cluster) isAnyNodeDown() bool {
	return slices.ContainsFunc(c.nodes, func(n *node) bool { return !n.up && !n.dead })
}
