package membership

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// locationsOf returns the locations (IP addresses) to send for the nodes of some routes, and for the further nodes
// whose IDs are given. Because locations travel with routes, a process that learns of a restart also learns where to
// find the node.
func (e *env) locationsOf(routes []wire.Route, more ...foci.NodeID) []wire.Location {
	var all []wire.Location
	seen := map[foci.NodeID]bool{}
	add := func(id foci.NodeID) {
		if !seen[id] {
			seen[id] = true
			all = append(all, e.view.shareable(e.mesh.Locations(id))...)
		}
	}
	for i := range routes {
		add(routes[i].Node)
	}
	for _, id := range more {
		add(id)
	}
	return all[:min(len(all), wire.MaxLocations)]
}

// learnLocations takes the locations that a member has sent, and passes them to the mesh. Call it after merging the
// routes of the same message.
func (e *env) learnLocations(from *mesh.Identity, locations []wire.Location) {
	for _, l := range locations {
		if l.Node != e.cfg.Node && e.view.fits(l) {
			e.mesh.AddLocation(from, l)
		}
	}
}

func (v *view) shareable(locations []wire.Location) []wire.Location {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.routes.Shareable(locations)
}

func (v *view) fits(l wire.Location) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.routes.Fits(l)
}
