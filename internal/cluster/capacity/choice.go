package capacity

import (
	"maps"
	"slices"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/placement"
)

// Choice is the result of giving all data one redundancy.
type Choice struct {
	Redundancy
	Usable    int64 // Usable is the total size of the large objects that would fit if the cluster were empty.
	Tolerance layout.Tolerance
	// Lacks is how much more space the fullest disk needs for the conversion. It is 0 if the conversion fits.
	Lacks int64
}

// Present describes the default redundancy as it is placed now.
func (c *Cluster) Present() (Choice, error) {
	m, err := c.model()
	if err != nil {
		return Choice{}, err
	}
	p := c.newBuckets()
	return Choice{Redundancy: RedundancyOf(c.Layout.Layout), Usable: int64(c.usable(m, p)), Tolerance: c.tolerance(c.onHardware(m), p, c.Layout.TargetOf(""))}, nil
}

// Converts reports whether foci redundancy gives an existing bucket the default redundancy. The bucket's entry may say
// that it is removed, because a write can have created the bucket again.
func Converts(l *layout.Snapshot, bucket string) bool {
	b := l.Buckets[bucket]
	return b.Export == nil && !l.IsPinned(bucket) && (!b.FixedReplicas || l.SchemeOf(bucket) != nil)
}

// Try predicts the result of foci redundancy. It fails if the cluster has too few disks.
func (c *Cluster) Try(r Redundancy) (Choice, error) {
	t, err := c.begin(r)
	if err != nil {
		return Choice{}, err
	}
	return c.finish(t)
}

// trial is a change of redundancy for which the planner has yet to run.
type trial struct {
	Redundancy
	now, start       *layout.Model // start has only the placements that remain after the change.
	defaults, target layout.Placement
}

func (c *Cluster) begin(r Redundancy) (t *trial, err error) {
	l, t := c.Layout, &trial{Redundancy: r}
	if t.defaults, t.target, err = c.placementsOf(r); err != nil {
		return nil, err
	}
	if t.now, err = c.model(t.defaults, t.target); err != nil {
		return nil, err
	}
	var staying []layout.Placement
	for name := range l.Buckets {
		if p := l.TargetOf(name); (l.Buckets[name].Removed || !Converts(l, name)) && !l.MovesWith(name, "") && !slices.ContainsFunc(staying, p.Equal) {
			staying = append(staying, p)
		}
	}
	slices.SortFunc(staying, func(a, b layout.Placement) int { return slices.Compare(a.Groups, b.Groups) })
	t.start = withoutBaselines(t.now)
	if !t.target.Equal(c.newBuckets()) && !c.recodes(c.newBuckets(), t.target) { // The conversion drops the groups of the old code before it places the new groups.
		clearOtherGroups(t.start, append(staying, l.TargetOf("")))
	}
	t.start.Narrow(distinct(append(staying, t.defaults, t.target)...))
	return t, nil
}

// ideal returns an upper bound on the usable space.
func (t *trial) ideal() float64 { return layout.ContentShare * t.start.Ideal(t.start.SetOf(t.target)) }

func (c *Cluster) finish(t *trial) (Choice, error) {
	final, err := t.start.Outcome(t.start.Placements...)
	if err != nil {
		return Choice{}, foci.Errorf(foci.Invalid, "%s cannot be placed: %w", t.Describe(), err)
	}
	return Choice{
		Redundancy: t.Redundancy, Usable: int64(c.usable(final, t.target)), Tolerance: c.tolerance(c.onHardware(final), t.target, t.defaults),
		Lacks: int64(c.lacks(t.now, final, t.defaults, t.target)),
	}, nil
}

// placementsOf returns the default groups of a redundancy, and the placement of its buckets.
func (c *Cluster) placementsOf(r Redundancy) (defaults, target layout.Placement, err error) {
	l := c.Layout
	if defaults.Groups, err = l.DefaultGroupsFor(r.Replicas); err != nil || !r.IsCoded() {
		return defaults, defaults, err
	}
	if p := l.DefaultErasure; p != nil && p.Code == r.Code {
		return defaults, *p, nil
	}
	target.Code = r.Code
	target.Groups, err = l.GroupsFor(r.Code.Shards(), nil)
	return defaults, target, err
}

func withoutBaselines(m *layout.Model) *layout.Model {
	next := *m
	next.Narrow(m.Placements)
	for i := range next.Sets {
		next.Sets[i].Baseline = nil
	}
	return &next
}

// clearOtherGroups takes the disks away from the groups that none of the placements uses.
func clearOtherGroups(m *layout.Model, kept []layout.Placement) {
	for g, id := range m.GroupIDs {
		if !slices.ContainsFunc(kept, func(p layout.Placement) bool { return slices.Contains(p.Groups, id) }) {
			for i := range m.Ranges {
				m.Ranges[i].Owners[g] = placement.NoDisk
			}
		}
	}
}

// contents returns the content and the placement of each bucket that foci redundancy converts, in the command's order.
func (c *Cluster) contents() (all []Content, placements []layout.Placement) {
	if c.Buckets == nil {
		return []Content{{Bytes: c.stored()}}, []layout.Placement{c.newBuckets()}
	}
	all, placements = []Content{{}}, []layout.Placement{c.Layout.TargetOf(layout.DefaultBucket)} // The followers convert together.
	for _, name := range slices.Sorted(maps.Keys(c.Buckets)) {
		switch content := c.Buckets[name]; {
		case !Converts(c.Layout, name):
		case c.Layout.WouldMoveWith(name, layout.DefaultBucket):
			all[0] = Content{all[0].Bytes + content.Bytes, all[0].Small + content.Small}
		default:
			all, placements = append(all, content), append(placements, c.Layout.TargetOf(name))
		}
	}
	return all, placements
}

// recodes reports whether a bucket can reach the target placement by changing its erasure code in place.
func (c *Cluster) recodes(from, to layout.Placement) bool {
	return from.IsCoded() && to.IsCoded() && from.Code != to.Code
}

// lacks simulates the conversion of the buckets one at a time, and returns the largest shortage of space on any disk.
// Unless it changes its code in place, a coded bucket first gets a full copy in each default group. The groups that join
// receive their data before any space is freed.
func (c *Cluster) lacks(now, final *layout.Model, defaults, target layout.Placement) (most float64) {
	free := make([]float64, len(now.Disks))
	for d, id := range now.DiskIDs {
		free[d] = now.Disks[d].Size
		if disk, isKnown := c.Disks[id]; isKnown {
			free[d] = disk.Free
		}
	}
	present := c.Layout.TargetOf("").Groups
	copies, after := loads(now, present[:min(len(present), len(defaults.Groups))]), loads(final, target.Groups)
	joining := loads(final, slices.DeleteFunc(slices.Clone(target.Groups), func(g foci.Group) bool { return slices.Contains(present, g) }))
	filled := sync.OnceValue(func() *layout.Model { return fill(now, final) })
	var from layout.Placement
	var before []float64
	contents, placements := c.contents()
	for i, content := range contents {
		if !from.Equal(placements[i]) {
			from, before = placements[i], loads(now, placements[i].Groups)
		}
		if c.recodes(from, target) {
			most = max(most, lacksInPlace(filled(), free, content, from, target))
			continue
		}
		for d := range free {
			needed := joining[d] * content.perGroup(target)
			if from.IsCoded() && !from.Equal(target) {
				needed += copies[d] * (content.Bytes - content.Small)
			}
			if needed > 0 && !from.Equal(target) {
				most = max(most, needed/layout.ContentShare-free[d])
			}
			free[d] += before[d]*content.perGroup(from) - after[d]*content.perGroup(target)
		}
	}
	return max(most, -slices.Min(free))
}

// fill gives disks to the groups that a conversion adds, without moving the other groups. It returns the fallback if that fails.
func fill(now, fallback *layout.Model) *layout.Model {
	placed, err := now.Fill()
	if err != nil {
		return fallback
	}
	m := *now
	m.Cluster = placed
	return &m
}

// lacksInPlace subtracts the space that one bucket's change of code needs from the free argument, and returns the
// largest shortage on any disk. Such changes run together, so no bucket can count on the space that another bucket
// frees.
func lacksInPlace(m *layout.Model, free []float64, content Content, from, to layout.Placement) (most float64) {
	before, after := loads(m, from.Groups), loads(m, to.Groups)
	for d := range free {
		small := max(0, after[d]-before[d]) * content.Small
		shards := max(0, after[d]/float64(to.Sources())-before[d]/float64(from.Sources())) * (content.Bytes - content.Small)
		free[d] -= (small + shards) / layout.ContentShare
		if after[d] > 0 {
			most = max(most, float64(erasure.Headroom(uint64(m.Disks[d].Size)))-free[d])
		}
	}
	return most
}
