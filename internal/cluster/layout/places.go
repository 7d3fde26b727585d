package layout

import (
	"slices"

	"github.com/foci-store/foci"
)

// Place is where a node runs. Each node reports its place. A node can move to another machine together with its
// disks, so a report takes precedence over [Node.Place].
type Place struct {
	Machine string `json:"machine,omitempty"`
	Zone    string `json:"zone,omitempty"`
}

// Places holds the places of the nodes that have reported a machine.
type Places map[foci.NodeID]Place

// Domain is a failure domain. Nodes in the same domain can fail together.
type Domain struct {
	Kind string      // Kind is "zone" or "machine". It is empty for a node whose place is unknown.
	Name string      // Name is the name of the zone or the machine.
	node foci.NodeID // node is set if the place is unknown.
}

// MachineOf returns a node's machine. A node without a report has a separate machine.
func (ps Places) MachineOf(n foci.NodeID) Domain {
	if name := ps[n].Machine; name != "" {
		return Domain{Kind: "machine", Name: name}
	}
	return Domain{node: n}
}

// ZoneOf returns a node's zone, or its machine if the node reports no zone.
func (ps Places) ZoneOf(n foci.NodeID) Domain {
	if name := ps[n].Zone; name != "" {
		return Domain{Kind: "zone", Name: name}
	}
	return ps.MachineOf(n)
}

// known reports whether any node has a machine, and whether any node has a zone.
func (ps Places) known() (machines, zones bool) {
	for _, p := range ps {
		machines, zones = machines || p.Machine != "", zones || p.Zone != ""
	}
	return machines, zones
}

// NodeIDs returns the IDs of all nodes.
func (ms *Members) NodeIDs() []foci.NodeID {
	ids := make([]foci.NodeID, len(ms.Nodes))
	for i := range ms.Nodes {
		ids[i] = ms.Nodes[i].ID
	}
	return ids
}

// Crowding counts the pairs of nodes that share a machine, and the pairs that share a zone.
func (ps Places) Crowding(nodes []foci.NodeID) (machines, zones int) {
	for i, a := range nodes {
		for _, b := range nodes[:i] {
			if ps.MachineOf(a) == ps.MachineOf(b) {
				machines++
			}
			if ps.ZoneOf(a) == ps.ZoneOf(b) {
				zones++
			}
		}
	}
	return machines, zones
}

// SpreadKeepers returns the list of keepers with one keeper replaced. The replacement lowers the number of keepers that
// share a machine or, failing that, a zone. It returns nil if no replacement helps, or if the place of a keeper is
// unknown. Only nodes with a place become keepers.
func (ms *Members) SpreadKeepers(ps Places) (best []foci.NodeID) {
	keepers := ms.KeeperIDs()
	if slices.ContainsFunc(keepers, func(n foci.NodeID) bool { return ps[n].Machine == "" }) {
		return nil
	}
	machines, zones := ps.Crowding(keepers)
	for _, candidate := range ms.candidates(len(ms.Nodes)) {
		if ps[candidate].Machine == "" || slices.Contains(keepers, candidate) {
			continue
		}
		for i := range slices.Backward(keepers) { // The first keeper proposes the change, so it is replaced last.
			next := slices.Clone(keepers)
			next[i] = candidate
			if m, z := ps.Crowding(next); m < machines || m == machines && z < zones {
				best, machines, zones = next, m, z
			}
		}
	}
	return best
}

// SpreadFirstKeepers chooses keepers on separate machines and zones for a new cluster. The layout must not be in use yet.
func (ms *Members) SpreadFirstKeepers(ps Places) {
	for better := ms.SpreadKeepers(ps); better != nil; better = ms.SpreadKeepers(ps) {
		ms.Keepers = better
	}
}

// Spread returns a layout with the keepers of [Members.SpreadKeepers].
func (ed KeeperEditor) Spread(ps Places) (*Layout, error) {
	next := newDraft(ed.base)
	if next.Keepers = ed.base.SpreadKeepers(ps); next.Keepers == nil {
		return nil, refuse(foci.Invalid, "layout", "no other choice of keepers would cover more machines or zones", "add a node on another machine")
	}
	return next.validated()
}
