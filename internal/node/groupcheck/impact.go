package groupcheck

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Impact describes a change of nodes, backends or weights. The inventory must also have the disks of the backends that
// the change adds, as far as they are known. Moves that are already running count as finished, so that their effect
// is not reported again.
func Impact(l *layout.Snapshot, next *layout.Layout, inventory status.Inventory) (*report.LayoutImpact, error) {
	sizes := groupSizes(l, inventory)
	before, err := newOutcome(l, l.Layout, inventory, sizes)
	if err != nil {
		return nil, err
	}
	after, err := newOutcome(l, next, inventory, sizes)
	if err != nil {
		return nil, err
	}
	impact := &report.LayoutImpact{Placements: []report.PlacementImpact{}, Copies: movedCopies(next, sizes)}
	impact.Fits = fitCopies(impact.Copies, inventory)
	nominal := nominalHealth(next, after.health)
	measure := func(p layout.Placement, now, then layout.Health) effect {
		return effect{p.ToleranceOn(before.ring, now).Min(p.ToleranceOn(l.Ring, now)), p.ToleranceOn(after.ring, then)}
	}
	defaults, changed := measure(l.TargetOf(""), before.health, after.health), changedGroups(l, next)
	for _, u := range placementsInUse(l) {
		if !slices.ContainsFunc(u.Groups, func(g foci.Group) bool { return changed[g] }) {
			continue
		}
		actual := measure(u.Placement, before.health, after.health)
		row := report.PlacementImpact{
			Bucket: u.bucket, MoreBuckets: u.more, Groups: sorted(u.Groups), Erasure: u.Erasure(),
			Before:           report.Tolerance(l.StatedTolerance(u.bucket, actual.before, defaults.before)),
			After:            report.Tolerance(l.StatedTolerance(u.bucket, actual.after, defaults.after)),
			Room:             report.Room{Before: before.room(before.ring, u.Placement), After: after.room(after.ring, u.Placement)},
			LowersRedundancy: actual.lowers() || measure(u.Placement, nominal, nominal).lowers(),
		}
		impact.Placements = append(impact.Placements, row)
		impact.LowersRedundancy = impact.LowersRedundancy || row.LowersRedundancy
	}
	return impact, nil
}

// outcome is the state of the cluster after the moves of a layout have finished.
type outcome struct {
	disks
	ring   *ring.Ring
	health layout.Health
}

// newOutcome returns the outcome of a planned layout, which is either the current layout l or its successor.
func newOutcome(l *layout.Snapshot, planned *layout.Layout, inventory status.Inventory, sizes map[foci.Group]float64) (*outcome, error) {
	r, err := planned.Forecast().Ring()
	if err != nil {
		return nil, err
	}
	o := &outcome{newDisks(inventory), r, healthOf(inventory)}
	moving := map[foci.Group]bool{}
	for _, m := range planned.Moves {
		moving[m.Group] = true
		if !m.Birth.IsZero() { // A refill repairs its backend.
			o.health.Failed[m.To] = false
		}
	}
	for g := range moving {
		o.spread(r, g, sizes[g])
	}
	for _, b := range l.Backends {
		if !moving[b.Group] {
			continue
		}
		for _, bytes := range inventory[b.ID].Stored { // The backend's new share replaces its present data.
			o.added[inventory[b.ID].Pool()] -= float64(bytes)
		}
	}
	return o, nil
}

// groupSizes estimates the disk space of each group. The size of a group that is down is estimated from the other
// groups of each of its buckets.
func groupSizes(l *layout.Snapshot, inventory status.Inventory) map[foci.Group]float64 {
	groups, sizes := slices.Collect(l.Ring.Groups()), map[foci.Group]float64{}
	perSet := map[uint32]uint64{}
	for _, set := range append([]uint32{0}, l.Sets()...) {
		perSet[set] = replicaSize(l, groups, inventory, func(b status.BackendInventory) uint64 { return b.Stored[set] })
	}
	for _, g := range groups {
		for _, set := range l.SharedSets(g, g) {
			sizes[g] += float64(perSet[set])
		}
	}
	return sizes
}

// movedCopies returns a copy for each move that begins in the next layout.
func movedCopies(next *layout.Layout, sizes map[foci.Group]float64) []report.GroupCopy {
	names, nodeOf := map[foci.NodeID]string{}, map[foci.BackendID]foci.NodeID{}
	for _, n := range next.Nodes {
		names[n.ID] = n.Name
	}
	for _, b := range next.Backends {
		nodeOf[b.ID] = b.Node
	}
	copies := []report.GroupCopy{}
	for _, m := range next.Moves {
		if m.Began == next.Epoch {
			copies = append(copies, report.GroupCopy{Backend: m.To, Node: names[nodeOf[m.To]], Group: m.Group, Bytes: uint64(m.Fraction() * sizes[m.Group])})
		}
	}
	return copies
}

// changedGroups returns the groups in which the next layout begins or ends a move.
func changedGroups(l *layout.Snapshot, next *layout.Layout) map[foci.Group]bool {
	changed := map[foci.Group]bool{}
	add := func(moves, others layout.Moves) {
		for _, m := range moves {
			if !slices.ContainsFunc(others, func(o layout.Move) bool { return o.To == m.To && o.Began == m.Began && o.Switched == m.Switched }) {
				changed[m.Group] = true
			}
		}
	}
	add(l.Moves, next.Moves)
	add(next.Moves, l.Moves)
	return changed
}

// usedPlacement is a placement and the buckets that have it.
type usedPlacement struct {
	layout.Placement
	bucket string // bucket is as in [report.PlacementImpact].
	more   int
}

// placementsInUse returns the placements that the buckets have after their running changes, beginning with the default groups.
func placementsInUse(l *layout.Snapshot) []usedPlacement {
	all := []usedPlacement{{Placement: l.TargetOf("")}}
	find := func(p layout.Placement) int {
		return slices.IndexFunc(all, func(u usedPlacement) bool { return u.Equal(p) })
	}
	for _, name := range l.ReportedBuckets() {
		p := l.TargetOf(name)
		switch i := find(p); {
		case l.Buckets[name].Removed, i == 0:
		case i < 0:
			all = append(all, usedPlacement{Placement: p, bucket: name})
		case l.Buckets[all[i].bucket].FileSystem: // Prefer a bucket that also depends on the default groups.
			all[i].bucket = name
			all[i].more++
		default:
			all[i].more++
		}
	}
	if p := l.DefaultErasure; p != nil && find(*p) < 0 {
		all = append(all, usedPlacement{Placement: *p})
	}
	return all
}

// Outlook describes the placement of a new bucket.
type Outlook struct {
	// Objects covers only the bucket's objects. The Stated field also includes the default groups; see
	// [layout.Buckets.StatedTolerance].
	Objects, Stated report.Tolerance
	// Room compares a bucket on the default groups with the new bucket.
	Room report.Room
	// Defaults is the tolerance of a bucket on the default groups.
	Defaults report.Tolerance
}

// OutlookOf describes a new bucket with the given placement. An empty name stands for any bucket that S3 serves.
func OutlookOf(l *layout.Snapshot, bucket string, p layout.Placement, inventory status.Inventory) Outlook {
	health, d, usual := healthOf(inventory), newDisks(inventory), l.TargetOf("")
	objects, defaults := toleranceOf(l, p, health), toleranceOf(l, usual, health)
	return Outlook{
		Objects: report.Tolerance(objects), Stated: report.Tolerance(l.StatedTolerance(bucket, objects, defaults)), Defaults: report.Tolerance(defaults),
		Room: report.Room{Before: d.room(l.Ring, usual), After: d.room(l.Ring, p)},
	}
}
