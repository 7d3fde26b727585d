package topology

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/inspect"
)

// PresentGuests returns a copy of the members outside the layout, without the machines that have been removed. The nodes
// remember a removed machine for a while, but only by its ID, which means nothing to a user. A gateway that is down stays
// in the list, because a gateway is never in the layout.
func PresentGuests(guests []inspect.NodeStatus) []inspect.NodeStatus {
	return slices.DeleteFunc(slices.Clone(guests), func(n inspect.NodeStatus) bool {
		return n.Role == foci.RoleData && !n.Up && !n.ClockRefused
	})
}
