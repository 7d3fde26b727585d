package topology

import (
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
)

// Access says whether a bucket's objects can be read and written. A higher value is worse.
type Access int

// The values of [Access].
const (
	Available Access = iota
	// Uncertain means that so many disks lack shards that some objects may be unreadable. A node knows which records
	// are lost only when it has tried to rebuild them, and forgets that at a restart.
	Uncertain
	Unwritable  // Unwritable means that some writes fail, because too many disks are full or have failed.
	Keyless     // Keyless means that requests for encrypted objects fail, because too few nodes have a master key.
	Unavailable // Unavailable means that some reads and writes fail.
)

// Access returns the access of the worst bucket. It is cheaper than [ClusterState.Safety].
func (s *ClusterState) Access() Access {
	c := &stopCheck{ClusterState: s}
	c.findHandicaps()
	return c.worstAccess()
}

func (c *stopCheck) worstAccess() (worst Access) {
	if !c.anyHas(^stopping) {
		return Available
	}
	for _, buckets := range byPlacement(c.Layout) {
		worst = max(worst, c.access(buckets[0]))
	}
	return worst
}

// access decides whether a bucket works. A merging backend is out of quorum only for some token ranges, so it counts as
// failed only together with another fault.
func (c *stopCheck) access(bucket string) Access {
	groups := c.Layout.GroupsOf(bucket)
	fails := func(fault handicap) bool {
		if !slices.ContainsFunc(c.Layout.Backends, func(b layout.Backend) bool {
			return slices.Contains(groups, b.Group) && len(b.Points) > 0 && c.handicaps[b.ID]&fault != 0
		}) {
			return false
		}
		return c.Layout.BucketTolerance(bucket, c.without(fault|unavailable|merging), nil).Nodes < 0
	}
	pauses := func(p layout.Placement) bool { return isPaused(c.Layout, p.Groups, p.Needed()) }
	switch {
	case fails(unavailable), slices.ContainsFunc(c.Layout.PlacementsOf(bucket), pauses):
		return Unavailable
	case fails(keyless):
		return Keyless
	case fails(readOnly):
		return Unwritable
	case c.Layout.SchemeOf(bucket) != nil && fails(incomplete):
		return Uncertain
	}
	return Available
}

// isPaused reports whether merges alone leave some token range without the needed groups, as when several groups take over from
// lost nodes. A planned move merges in only one group at a time, and so briefly that requests wait instead of failing.
func isPaused(l *layout.Snapshot, groups []foci.Group, needed int) bool {
	if len(l.Moves) < 2 {
		return false
	}
	for r := range l.Ring.Ranges() {
		serving := 0
		for _, g := range groups {
			if !l.Merging(g, r.From) {
				serving++
			}
		}
		if serving < min(needed, len(groups)-1) {
			return true
		}
	}
	return false
}

// linkingTime is how long a node may take after its start to get its links.
const linkingTime = 10 * time.Second

// A viewpoint is a running node together with the other running nodes that it cannot reach, either directly or through
// a relay. The node's gateway cannot use those nodes, although they respond to this process.
type viewpoint struct {
	node      foci.NodeID
	unreached []foci.NodeID
}

// viewpoints returns the distinct viewpoints that remain after the nodes have stopped. A connected cluster has none.
func (c *stopCheck) viewpoints() (all []viewpoint) {
	var running []foci.NodeID
	unlinked := map[foci.NodeID][]foci.NodeID{} // unlinked has an entry for each node that has run long enough to open its links.
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Node != nil && !slices.Contains(c.stopped, n.ID) {
			running = append(running, n.ID)
			if n.Node.Uptime > linkingTime {
				unlinked[n.ID] = n.Node.Unlinked
			}
		}
	}
	for _, from := range running {
		unreached := slices.DeleteFunc(slices.Clone(unlinked[from]), func(to foci.NodeID) bool {
			_, isSettled := unlinked[to]
			return !isSettled || slices.ContainsFunc(running, func(relay foci.NodeID) bool {
				return !slices.Contains(unlinked[from], relay) && !slices.Contains(unlinked[relay], to)
			})
		})
		if len(unreached) > 0 && !slices.ContainsFunc(all, func(v viewpoint) bool { return slices.Equal(v.unreached, unreached) }) {
			all = append(all, viewpoint{from, unreached})
		}
	}
	return all
}

// seenFrom returns a copy of the check in which the nodes that a viewpoint does not reach are unavailable.
func (c *stopCheck) seenFrom(v viewpoint) *stopCheck {
	seen := *c
	seen.handicaps, seen.causes = maps.Clone(c.handicaps), maps.Clone(c.causes)
	for _, id := range v.unreached {
		seen.addHandicap(id, unavailable, "node "+c.Layout.NodeName(v.node)+" has no link to node "+c.Layout.NodeName(id))
	}
	return &seen
}

// checkViewpoints refuses a stop after which the gateway of some node would reach too few nodes.
func (c *stopCheck) checkViewpoints(placements [][]string) {
	for _, v := range c.viewpoints() {
		if len(c.verdict.Reasons) > 0 {
			return
		}
		seen := c.seenFrom(v)
		for _, buckets := range placements {
			seen.checkPlacement(buckets)
		}
		c.verdict = seen.verdict
	}
}

// CutOff returns the name of a node that cannot reach a quorum because of a partition, or "".
func (s *ClusterState) CutOff() string {
	c := &stopCheck{ClusterState: s}
	c.findHandicaps()
	for _, v := range c.viewpoints() {
		if c.seenFrom(v).worstAccess() == Unavailable {
			return s.Layout.NodeName(v.node)
		}
	}
	return ""
}

// LostEpoch returns the highest epoch that any disk has used, if the layouts of all running nodes are older than that
// epoch. Otherwise it returns 0. While an epoch is lost, the layout does not say which disks hold needed data.
func (s *ClusterState) LostEpoch() (lost foci.Epoch) {
	for i := range s.Nodes {
		if n := s.Nodes[i].Node; n != nil && n.DiskEpoch > s.Layout.Epoch {
			lost = max(lost, n.DiskEpoch)
		}
	}
	return lost
}
