package layout

import (
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Members is the part of a layout that lists the nodes, their backends with the ring points, and the keepers.
type Members struct {
	Nodes    []Node
	Backends []Backend
	// Keepers are the nodes that agree on the next layout. If the list is empty,
	// [Members.KeeperIDs] chooses defaults.
	Keepers []foci.NodeID
}

// Node is a server process.
type Node struct {
	ID    foci.NodeID     `json:"id"`
	Name  string          `json:"name"` // unique display name
	Addrs []route.Address `json:"addrs"`
	// Leaving marks a node that is removed once it has no backends. A leaving node
	// cannot be a keeper.
	Leaving bool `json:"leaving,omitempty"`
	// Place is where the node last ran. Only an automatic cluster records it.
	Place Place `json:"place,omitzero"`
	// SparedAt is the last epoch at which a loss of data was accepted for a move that was waiting for one of the node's
	// extra backends. The node keeps every directory that might belong to that backend.
	SparedAt foci.Epoch `json:"spared_at,omitempty"`
}

// Backend is one directory on one disk of a node.
type Backend struct {
	ID     foci.BackendID `json:"id"`
	Node   foci.NodeID    `json:"node"`
	Group  foci.Group     `json:"group"`
	Weight uint32         `json:"weight"`        // the backend's share of the load is proportional to its weight
	Dir    string         `json:"dir,omitempty"` // an empty directory at this path becomes this backend when the node first starts
	Points []Point        `json:"points"`
	// Birth is the disk generation of the directory that holds this backend. Claim, FinishMove and RecordGeneration set
	// it; zero means the backend's first directory.
	Birth foci.Birth `json:"birth,omitzero"`
	DiskFields
}

func (ms *Members) clone() Members {
	c := Members{Nodes: slices.Clone(ms.Nodes), Backends: slices.Clone(ms.Backends), Keepers: slices.Clone(ms.Keepers)}
	for i := range c.Nodes {
		c.Nodes[i].Addrs = slices.Clone(c.Nodes[i].Addrs)
	}
	for i := range c.Backends {
		c.Backends[i].Points = slices.Clone(c.Backends[i].Points)
	}
	return c
}

func (ms *Members) backend(id foci.BackendID) (*Backend, error) {
	for i := range ms.Backends {
		if ms.Backends[i].ID == id {
			return &ms.Backends[i], nil
		}
	}
	return nil, refuse(foci.NotFound, "backend "+id.String(), "not in the layout", "list the backends", "foci layout show")
}

// name describes a backend for error messages by its ID and node name.
func (ms *Members) name(id foci.BackendID) string {
	s := "backend " + id.String()
	if b, err := ms.backend(id); err == nil {
		for i := range ms.Nodes {
			if ms.Nodes[i].ID == b.Node {
				return s + " of node " + ms.Nodes[i].Name
			}
		}
	}
	return s
}

// groups returns the groups that have a backend that is not idle. The caller may modify the result.
func (ms *Members) groups() map[foci.Group]bool {
	all := make(map[foci.Group]bool)
	for i := range ms.Backends {
		if b := &ms.Backends[i]; !b.isIdle() {
			all[b.Group] = true
		}
	}
	return all
}

// GroupsForCode returns the groups for a request that names a code but no groups. If the cluster has exactly one group
// for each shard, all groups are the only choice. Otherwise the result is the fallback.
func (ms *Members) GroupsForCode(c record.Code, fallback []foci.Group) []foci.Group {
	all := ms.groups()
	for _, r := range ms.Reservations() {
		delete(all, r.Group)
	}
	if len(all) == c.Shards() {
		return slices.Sorted(maps.Keys(all))
	}
	return fallback
}

// hasNodeOf reports whether two layouts share a node. It distinguishes clusters
// of the same name whose layouts have no lineage.
func (ms *Members) hasNodeOf(other *Members) bool {
	known := make(map[foci.NodeID]bool, len(ms.Nodes))
	for i := range ms.Nodes {
		known[ms.Nodes[i].ID] = true
	}
	return slices.ContainsFunc(other.Nodes, func(n Node) bool { return known[n.ID] })
}
