// Package layouts converts the layout of an earlier release to the current format.
//
// A node with such a layout runs its mesh and its keeper, but refuses writes. It proposes the result of [Next]
// until the keepers have committed a migrated layout. The migration is an ordinary layout change, so it resumes after a
// crash, and reaches a node that was down. It is never applied only in memory, because the committed layout
// also keeps old binaries from starting.
//
// The package has no state, goroutines or locks.
package layouts

import "github.com/foci-store/foci/internal/cluster/layout"

// Why describes the migration in the layout's history.
const Why = "migration of the layout after an upgrade"

// healsFrom is the first format whose new clusters had healing on by default.
const healsFrom = 4

// Next returns the migrated successor of a layout whose field Unmigrated is set. The migration moves no data.
// Next fails with [layout.ErrReduced] for a layout that lacks some of its cluster's settings.
func Next(old *layout.Layout) (*layout.Layout, error) {
	if old.IsReduced() {
		return nil, layout.ErrReduced
	}
	return old.Migrated(func(next *layout.Layout) {
		// Healing stays off until the operator of an older cluster turns it on, because healing moves data.
		// From format 7 on, a layout lacks the field Initial, and a missing policy means that healing is on.
		if old.IsBefore090() && old.Policy == nil && old.Unmigrated.Initial < healsFrom {
			off := old.HealingPolicy()
			off.Enabled = false
			next.Policy = &off
		}
	})
}
