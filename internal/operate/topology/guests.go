package topology

import (
	"slices"

	"github.com/foci-store/foci/internal/cluster/inspect"
)

// PresentGuests returns a copy of the members outside the layout, omitting the members that have left. The nodes
// remember a removed machine for a while, but only by its ID, which means nothing to a user.
func PresentGuests(guests []inspect.NodeStatus) []inspect.NodeStatus {
	return slices.DeleteFunc(slices.Clone(guests), func(n inspect.NodeStatus) bool { return !n.Up && !n.ClockRefused })
}
