package node

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
)

// takingOver returns the backends that take over ranges from the backends that a change removes. Healing may have
// started those moves before the change.
func takingOver(next *layout.Layout, c *layout.Change) (targets []foci.BackendID) {
	removed := slices.Clone(c.Remove)
	for i := range next.Backends {
		if b := &next.Backends[i]; slices.Contains(c.RemoveNodes, b.Node) {
			removed = append(removed, b.ID)
		}
	}
	for _, t := range next.Transfers() {
		if slices.Contains(removed, t.From) {
			targets = append(targets, t.To)
		}
	}
	return targets
}
