package topology

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/route"
)

// PresentGuests returns the members outside the layout, as the lists of an automatic cluster show them. It omits data nodes
// that are down, because the mesh remembers a removed machine for a while. A gateway that is down stays in the list, because
// no other list shows gateways. A member without a name is named after its host, because an ID means nothing to a user.
func PresentGuests(guests []peer.NodeStatus) (present []peer.NodeStatus) {
	for _, n := range guests {
		if n.Role == foci.RoleData && !n.Up && !n.ClockRefused {
			continue
		}
		if n.Name == n.ID.Short() && len(n.Addrs) > 0 {
			if addr, err := route.ParseAddress(n.Addrs[0]); err == nil {
				n.Name = addr.Host
			}
		}
		present = append(present, n)
	}
	return present
}
