package topology

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
)

// Safety describes the present redundancy of a cluster.
type Safety struct {
	// Access is the availability of the worst bucket. Bucket names that bucket, or else the bucket that tolerates the
	// fewest failures. Bucket is empty for the default groups.
	Access Access
	Bucket string
	// Tolerance has the lowest count of any bucket for each kind of failure. The counts are never negative. They are
	// lower bounds on the further failures after which every acknowledged write can still be read.
	Tolerance layout.Tolerance
	// Disks counts the disks of the layout, and Working counts those that serve all of their objects.
	Disks, Working int
	// Reduced reports that a disk with data has failed, rejects writes, or is known to lack data.
	Reduced bool
}

// Safety computes the failures that the cluster tolerates now. The disks argument maps all backends that share a disk
// to the same value. It need not list every backend. Where a fact is unknown, the result errs towards fewer failures.
func (s *ClusterState) Safety(disks map[foci.BackendID]uint64) Safety {
	c := &safetyCheck{stopCheck: stopCheck{ClusterState: s}, places: PlacesOf(s.Nodes), damaged: map[foci.BackendID]bool{}}
	c.findHandicaps()
	c.findDisks(disks)
	var all Safety
	var least layout.Tolerance // least is the tolerance of all.Bucket.
	for i, buckets := range byPlacement(s.Layout) {
		access, t := c.access(buckets[0]), c.tolerance(buckets[0])
		if i == 0 {
			all.Tolerance = t
		}
		order := cmp.Or(cmp.Compare(all.Access, access), cmp.Compare(t.Disks, least.Disks), cmp.Compare(t.Machines, least.Machines), cmp.Compare(t.Nodes, least.Nodes))
		if i == 0 || order < 0 {
			all.Access, all.Bucket, least = access, buckets[0], t
		}
		all.Tolerance = all.Tolerance.Min(t)
	}
	c.countDisks(&all)
	for i := range s.Nodes { // A node without a known place may share its machine with any other node.
		if n := &s.Nodes[i]; n.Node != nil && len(n.Node.Backends) > 0 {
			all.Tolerance.MachinesKnown = all.Tolerance.MachinesKnown && n.Node.Machine != ""
			all.Tolerance.ZonesKnown = all.Tolerance.ZonesKnown && n.Node.Zone != ""
		}
	}
	return all
}

// countDisks sets the fields Disks, Working and Reduced.
func (c *safetyCheck) countDisks(all *Safety) {
	l, isOut := c.Layout, map[foci.BackendID]bool{}
	for i := range l.Backends {
		b := &l.Backends[i]
		h, isIdle := c.handicaps[b.ID], !b.Disk.IsZero() && len(b.Points) == 0
		if isIdle && b.IsExtra() { // The node may not have created the backend yet.
			continue
		}
		isOut[b.DiskID()] = isOut[b.DiskID()] || h&(unavailable|lagging) != 0
		if !isIdle && (c.damaged[b.ID] || h != 0 && (h != takingOver || c.rebuilds(l.MoveTo(b.ID)))) {
			all.Reduced = true
		}
	}
	all.Disks = len(isOut)
	for _, out := range isOut {
		if !out {
			all.Working++
		}
	}
}

// rebuilds reports whether a move restores lost replicas. Any other move leaves the old owners' copies in place.
func (c *safetyCheck) rebuilds(m *layout.Move) bool {
	return slices.ContainsFunc(m.TokenRanges, func(r layout.TokenRange) bool { return r.Owner == m.To || c.handicaps[r.Owner]&unavailable != 0 })
}

// HasQuorum reports whether enough backends respond for every object of a bucket, or of the default groups if bucket is empty.
func (s *ClusterState) HasQuorum(bucket string) bool {
	c := &stopCheck{ClusterState: s}
	c.findHandicaps()
	return !c.anyHas(unavailable) || s.Layout.Tolerance(s.Layout.GroupsOf(bucket), c.without(unavailable)).Nodes >= 0
}

// anyHas reports whether some backend has one of the handicaps.
func (c *stopCheck) anyHas(mask handicap) bool {
	for _, h := range c.handicaps {
		if h&mask != 0 {
			return true
		}
	}
	return false
}

// safetyCheck is one call of [ClusterState.Safety].
type safetyCheck struct {
	stopCheck
	places  layout.Places
	disks   map[foci.BackendID]uint64
	damaged map[foci.BackendID]bool
}

// findDisks records the disk and the damage of each backend. If the disk of a working backend is unknown, all backends
// of its machine count as sharing one disk. The machines without a name count as one machine.
func (c *safetyCheck) findDisks(known map[foci.BackendID]uint64) {
	unknown := map[string]uint64{}
	for _, b := range c.Layout.Backends {
		if machine := c.places[b.Node].Machine; known[b.ID] == 0 && c.handicaps[b.ID]&unavailable == 0 && len(b.Points) > 0 {
			unknown[machine] = cmp.Or(unknown[machine], uint64(len(unknown)+1))
		}
	}
	c.disks = map[foci.BackendID]uint64{}
	for _, b := range c.Layout.Backends {
		c.disks[b.ID] = cmp.Or(unknown[c.places[b.Node].Machine], known[b.ID])
	}
	for i := range c.Nodes {
		if n := c.Nodes[i].Node; n != nil {
			for j := range n.Backends {
				b := &n.Backends[j]
				c.damaged[b.ID] = b.Damaged > 0 || b.IndexWrong != "" || b.LostRecords > 0
			}
		}
	}
}

// tolerance returns the further failures that a bucket survives, in every step of a running change of its groups.
func (c *safetyCheck) tolerance(bucket string) layout.Tolerance {
	h := c.without(unavailable | merging | readOnly | keyless)
	h.Disks, h.Places = c.disks, c.places
	var lacking []foci.BackendID
	for id, has := range c.handicaps {
		// A damaged record may be one of the copies that formed its write's quorum, and the other groups may lack the
		// record.
		h.Failed[id] = h.Failed[id] || c.damaged[id]
		if has&incomplete != 0 && c.Layout.SchemeOf(bucket) != nil {
			lacking = append(lacking, id)
		}
	}
	t := c.Layout.BucketTolerance(bucket, h, lacking)
	if c.Layout.RegroupOf(bucket) != nil {
		for _, groups := range c.quorumSets(bucket) {
			t = t.Min(c.Layout.Tolerance(groups, h))
		}
	}
	if t.Nodes < 0 { // All counts become negative together.
		return layout.Tolerance{MachinesKnown: t.MachinesKnown, ZonesKnown: t.ZonesKnown}
	}
	return t
}
