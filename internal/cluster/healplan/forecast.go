package healplan

import (
	"cmp"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
)

// Gap describes a working disk that healing could not rebuild if the disk failed.
type Gap struct {
	healing.Obstacle
	Group   foci.Group // Group is 0 for a planned disk.
	Backend foci.BackendID
	Node    foci.NodeID
	// Excess is the fraction of the group's data that must be deleted for the rest to fit. It is zero unless the reason is
	// NoRoom and deleting can help.
	Excess float64
}

// turnBudget limits the work of a forecast. In each group, a forecast checks the next turnBudget/n disks in rotation,
// where n is the number of backends. It checks at least one disk.
const turnBudget = 200

// Forecaster finds the disks that healing could not rebuild. It simulates the failure of one disk at a time in a copy
// of the observation, and asks the planner for the rebuild. The zero value is ready for use. It is not safe for
// concurrent use.
//
// A plan takes time in proportion to the cluster's size, so a forecast plans only for these disks of each group:
//
//  1. The disk whose failure leaves the least room. If its data fits, so does the data of the other disks.
//  2. The disk of the previous gap, so that a gap is reported for as long as it lasts.
//  3. The next few disks in rotation, or all disks in a small cluster. These disks reveal the obstacles that depend on a
//     disk's ranges, such as a target on the same machine as another replica.
type Forecaster struct {
	turn int
	gaps map[foci.Group]*Gap
}

// Forecast returns at most one gap for each group, in the order of the groups. A group keeps its previous result while
// it has a move or a disk that does not serve, because its sizes are unreliable then. All planned disks count as group 0.
func (f *Forecaster) Forecast(l *layout.Snapshot, o *Observation) (gaps []Gap) {
	former := f.gaps
	f.gaps = map[foci.Group]*Gap{}
	if !l.HealingPolicy().Enabled || len(l.Backends) == 1 { // A single disk has no second copy, so a spare disk would not help.
		return nil
	}
	p, groups := newPlanner(l, o), map[foci.Group][]*healing.Backend{}
	for _, b := range p.cluster.Backends {
		switch {
		case b.Stage == healing.Vacant:
		case b.IsPlanned:
			groups[0] = append(groups[0], b)
		case b.HasRanges || !b.IsMain() || b.Move != nil:
			groups[b.Group] = append(groups[b.Group], b)
		}
	}
	turns := max(1, turnBudget/max(1, len(l.Backends)))
	for _, g := range slices.Sorted(maps.Keys(groups)) {
		gap, members := former[g], groups[g]
		if !slices.ContainsFunc(members, isUnsteady) {
			gap = p.findGap(f.candidates(p, members, gap, turns), gap)
		}
		if gap != nil {
			f.gaps[g] = gap
			gaps = append(gaps, *gap)
		}
	}
	f.turn += turns
	return gaps
}

func isUnsteady(b *healing.Backend) bool {
	return b.Stage != healing.Vacant && (b.Disk.State != healing.Serving || b.Disk.Total == 0 || b.Move != nil)
}

func sharesDisk(a, b *healing.Backend) bool {
	return a == b || a.Main != nil && a.Main == b.Main || a.Disk.Device != 0 && a.Disk.Device == b.Disk.Device
}

// candidates returns one backend for each disk of a group that this forecast plans for. The former gap may be nil.
func (f *Forecaster) candidates(p *planner, members []*healing.Backend, former *Gap, turns int) []*healing.Backend {
	all := []*healing.Backend{p.hardest(members)}
	for i, b := range members {
		hasTurn := (i+f.turn)%len(members) < turns
		isCovered := slices.ContainsFunc(all, func(c *healing.Backend) bool { return sharesDisk(b, c) })
		if !isCovered && (hasTurn || former != nil && former.Backend == b.ID) {
			all = append(all, b)
		}
	}
	return all
}

// hardest returns the member of a group whose disk is the hardest to rebuild. A failure creates data to rebuild
// and removes the disk's free space, so the hardest disk has the largest sum of data and free space.
func (p *planner) hardest(members []*healing.Backend) *healing.Backend {
	if members[0].IsPlanned { // The data and the room of a disk add up to its size.
		return slices.MaxFunc(members, func(a, b *healing.Backend) int { return cmp.Compare(a.Disk.Total, b.Disk.Total) })
	}
	g, ids := members[0].Group, make([]foci.BackendID, len(members))
	for i, b := range members {
		ids[i] = b.ID
	}
	ofBackend, ofDevice := p.room(g, ids), map[uint64]float64{}
	for owner, share := range p.now.Ring.Shares(g) {
		ofBackend[owner.Backend] += share
	}
	for _, b := range members {
		if b.Disk.Device != 0 {
			ofDevice[b.Disk.Device] += ofBackend[b.ID]
		}
	}
	loss := func(b *healing.Backend) float64 { return max(ofBackend[b.ID], ofDevice[b.Disk.Device]) }
	return slices.MaxFunc(members, func(a, b *healing.Backend) int { return cmp.Compare(loss(a), loss(b)) })
}

// findGap returns the gap of the first candidate that has a lasting obstacle, or nil. The former gap may be nil.
func (p *planner) findGap(candidates []*healing.Backend, former *Gap) *Gap {
	// A reboot in another group also causes a lack of sources, so that obstacle says nothing about this group.
	lacksSourcesForNow := (former == nil || former.Reason != healing.NoSources) &&
		slices.ContainsFunc(p.cluster.Backends, func(b *healing.Backend) bool { return isUnsteady(b) || b.Disk.LacksShards })
	lasts := func(gap *Gap) bool { return gap != nil && (gap.Reason != healing.NoSources || !lacksSourcesForNow) }
	for _, b := range candidates {
		gap := p.rehearse(b, 0)
		if !lasts(gap) {
			continue
		}
		if gap.Reason == healing.NoRoom { // Adding room would not help if the rebuild has a second obstacle.
			const plenty = 1 << 60
			if hidden := p.rehearse(b, plenty); lasts(hidden) {
				return hidden
			}
		}
		return gap
	}
	return nil
}

// rehearse plans the rebuilds of all backends on the disk of b, as if that disk had failed and every other disk had
// extra free bytes. It returns nil if the rebuilds in b's group can start.
//
// The rebuilds of other groups on the disk are planned first, because they compete for the same room. Their obstacles
// are left to the forecasts of those groups.
func (p *planner) rehearse(b *healing.Backend, extra int64) *Gap {
	seen, failed := *p.seen, []*healing.Backend{b}
	seen.Disks = maps.Clone(seen.Disks)
	for _, other := range p.cluster.Backends {
		d := seen.Disks[other.ID]
		d.Free += extra
		if (other.HasRanges || other.IsPlanned) && sharesDisk(b, other) {
			d.State = healing.Failed
			if other.Group != b.Group {
				failed = slices.Insert(failed, 0, other)
			} else if other != b {
				failed = append(failed, other)
			}
		}
		seen.Disks[other.ID] = d
	}
	failed = slices.DeleteFunc(failed, func(o *healing.Backend) bool { return o.IsPlanned != b.IsPlanned })
	l := p.now
	for _, lost := range failed {
		q := newPlanner(l, &seen)
		for _, n := range q.cluster.Nodes {
			n.InMaintenance, n.AwaitsUpgrade = false, false // A maintenance only postpones a rebuild.
		}
		q.placements = p.allPlacements()
		a := q.cluster.RebuildOf(q.backends[lost.ID])
		if b.IsPlanned {
			return q.rehearseBatch(b.Main, a)
		}
		next, o := q.planDrain(a)
		if o == nil && len(failed) > 1 {
			var err error
			if l, err = layout.NewSnapshot(next); err != nil {
				return &Gap{Obstacle: *obstacleOf(err, b.Group), Group: b.Group, Backend: b.ID, Node: b.Node.ID}
			}
		}
		if o == nil || lost.Group != b.Group {
			continue
		}
		gap := &Gap{Obstacle: *o, Group: b.Group, Backend: b.ID, Node: b.Node.ID}
		if excess, _ := q.excess(lost.Group, q.room(lost.Group, a.Targets)); o.Reason == healing.NoRoom && excess < 1 {
			gap.Excess = excess
		}
		return gap
	}
	return nil
}

// rehearseBatch returns the gap of a planned disk, or nil if the action can rebuild all of the disk's slots.
func (p *planner) rehearseBatch(disk *healing.Backend, a *healing.Action) *Gap {
	e := p.evacuate(a, a.Batch)
	for _, s := range a.Batch {
		if o := e.obstacles[s.ID]; o != nil {
			return &Gap{Obstacle: *o, Backend: disk.ID, Node: disk.Node.ID}
		}
	}
	return nil
}
