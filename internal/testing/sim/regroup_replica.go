package sim

import (
	"slices"

	"github.com/foci-store/foci"
)

// sweep drops the records that remain from a group's earlier membership. The before argument is the epoch of the layout
// from which the node has just switched. The sweep at the end of a change is often skipped, because in production it
// may not finish before the next change begins.
func (n *node) sweep(before foci.Epoch) {
	l := n.layouts[n.epoch]
	for tokenRange := range ranges {
		g, due := l.groupOf(n.at, tokenRange), before < l.regrouped
		for _, m := range l.moves {
			if m.tokenRange == tokenRange && (m.to == n.at || m.from == n.at) {
				// Unlike a real backend, a node may come from another group.
				g, due = m.group, due || m.to == n.at && m.from != m.to && before < m.began
			}
		}
		switch {
		case g == 0, n.mutant == LeftoversKept, n.mutant == JoinerUnswept && l.regroup != nil:
		case due && !l.retains(g) && (l.regroup != nil || n.Chance(0.5)),
			n.mutant == LeaverSwept && l.retains(g) && !slices.Contains(l.set, g):
			n.Regroup.Swept += n.disk.dropRecords(tokenRange)
		}
	}
}
