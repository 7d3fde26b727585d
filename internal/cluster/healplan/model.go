package healplan

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/core/mutant"
)

const (
	// sizeBand is the fraction by which the size of a disk must change before the layout records the change.
	// The size of some file systems, such as ZFS, changes with the usage of their pool.
	sizeBand = 0.1
	// sizeDelay is how long a changed size must last before it is recorded, because a report can predate a change of
	// the disk's limit.
	sizeDelay = 3 * time.Second
	// limitSlack is how far the size of a limited disk lies below its limit, because the node keeps a reserve.
	limitSlack = 64 << 20
)

// ModelOf is like [layout.Layout.Model], but corrects the model by the reports of the nodes. An idle disk that the
// observation does not list counts as working and empty, so that a preview can include a disk that is yet to be added.
func ModelOf(l *layout.Snapshot, o *Observation, more ...layout.Placement) (*layout.Model, error) {
	p := newPlanner(l, o)
	m, err := p.model(l.Layout, more...)
	if err != nil {
		return nil, err
	}
	for i, id := range m.DiskIDs {
		d, b := &m.Disks[i], p.backends[id]
		if _, isListed := o.Disks[id]; !isListed && b != nil && !b.HasRanges {
			d.IsDown, d.Room = false, d.Size*float64(100-p.cluster.Policy.Margin)/100/headroom
		}
		d.IsLeaving = d.IsLeaving || !d.IsFixed && b.Stage == healing.Draining
	}
	return m, nil
}

// WithGroups returns a layout of the same epoch that has the groups of a placement; see [layout.Layout.WithGroups]. If
// running moves leave too few disks, the result omits the moves that only even out the disks.
func WithGroups(l *layout.Snapshot, o *Observation, p layout.Placement) (*layout.Snapshot, error) {
	place := func(base *layout.Snapshot) (*layout.Snapshot, error) {
		m, err := ModelOf(base, o, p)
		if err != nil {
			return nil, err
		}
		next, err := base.WithGroups(m)
		if err != nil {
			return nil, err
		}
		return layout.NewSnapshot(next)
	}
	next, err := place(l)
	if !errors.Is(err, layout.ErrChanging) {
		return next, err
	}
	settled, err := layout.NewSnapshot(l.WithoutBalancing())
	if err != nil {
		return nil, err
	}
	return place(settled)
}

// model returns the corrected model of a layout that has the same disks as the present layout.
func (p *planner) model(l *layout.Layout, more ...layout.Placement) (*layout.Model, error) {
	measured := *l
	measured.Nodes, measured.Backends = slices.Clone(l.Nodes), slices.Clone(l.Backends)
	for i := range measured.Nodes {
		measured.Nodes[i].Place = p.places[l.Nodes[i].ID]
	}
	sharers := p.sharers()
	sizes := p.changedSizes(sharers)
	for i := range measured.Backends {
		if size, ok := sizes[l.Backends[i].ID]; ok {
			measured.Backends[i].Size = size
		}
	}
	m, err := measured.Model(more...)
	if err != nil {
		return nil, err
	}
	p.measureGroups(m)
	for i, id := range m.DiskIDs {
		d, b := &m.Disks[i], p.backends[id]
		d.Device, d.IndexDevice = p.seen.Disks[id].Device, p.seen.Disks[id].IndexDevice
		if b == nil {
			continue
		}
		d.IsDown, d.IsLeaving = b.Disk.State != healing.Serving, b.IsPlanned && b.IsBeingRemoved
		d.Room = max(b.Disk.Spare(p.cluster.Policy.Margin), 0) / float64(max(sharers[id], 1)) / headroom
		if mutant.On(mutant.HealingFillsDisk) {
			d.Room = math.Inf(1)
		}
	}
	pending := slices.Clone(l.Moves)
	for _, b := range p.cluster.Backends {
		// The backends of a replaced disk are refilled one at a time, so the later backends still need their room.
		if b.Main != nil && b.Main != b && b.HasRanges && b.IsEmpty() {
			pending = append(pending, layout.Move{Group: b.Group, To: b.Main.ID, TokenRanges: p.now.RangesOf(p.now.Backend(b.ID))})
		}
	}
	for _, move := range pending {
		d := &m.Disks[m.DiskOf(move.To)]
		d.Room = max(d.Room-move.Fraction()*p.groupBytes(m, move.Group), 0)
	}
	return m, nil
}

// groupBytes returns the size of a group. The model lacks a group that has left its buckets, but a move in such a group
// still fills its target.
func (p *planner) groupBytes(m *layout.Model, g foci.Group) float64 {
	if i := slices.Index(m.GroupIDs, g); i >= 0 {
		return m.Groups[i].Bytes
	}
	return p.sizeOf(g)
}

// measureGroups estimates the bytes of each group. Groups that belong to the same placements share one estimate. An
// estimate from a single group is unreliable, because its serving backends may have few ranges and much garbage.
func (p *planner) measureGroups(m *layout.Model) {
	classes := make(map[string][]int)
	for g, id := range m.GroupIDs {
		var sets []bool
		for _, pl := range p.allPlacements() {
			sets = append(sets, slices.Contains(pl.Groups, id))
		}
		if key := fmt.Sprint(sets); slices.Contains(sets, true) {
			classes[key] = append(classes[key], g)
		}
	}
	for _, class := range classes {
		var sum, shares float64
		for _, g := range class {
			_, share := p.measure(m.GroupIDs[g])
			share = max(share, 1e-9)
			sum, shares = sum+share*p.sizeOf(m.GroupIDs[g]), shares+share
		}
		for _, g := range class {
			m.Groups[g].Bytes = max(sum/shares, 1) // Count at least one byte, or a full disk could get an empty range.
		}
	}
}

// sharers returns, for each disk, how many disks share its file system. A disk with a limit has its own space.
func (p *planner) sharers() map[foci.BackendID]int {
	onDevice, sharers := make(map[uint64]int), make(map[foci.BackendID]int)
	for i := range p.now.Backends {
		b := &p.now.Backends[i]
		if d := p.seen.Disks[b.ID]; !b.IsExtra() && d.Device != 0 && b.Limit == 0 {
			onDevice[d.Device]++
			sharers[b.ID] = 0
		}
	}
	for id := range sharers {
		sharers[id] = onDevice[p.seen.Disks[id].Device]
	}
	return sharers
}

// changedSizes returns the sizes that the layout should record. The disks of one file system change together.
func (p *planner) changedSizes(sharers map[foci.BackendID]int) map[foci.BackendID]int64 {
	sizes, isChanged := make(map[foci.BackendID]int64), make(map[uint64]bool)
	// A disk that does not serve may share the file system of any other disk on its machine. The disk's last report is
	// unreliable, because a reboot changes the IDs of the devices and the default name of the machine.
	isUncertain, places := make(map[layout.Domain]bool), p.now.RecordedPlaces()
	for _, b := range p.cluster.Backends {
		if b.IsMain() && b.Stage != healing.Vacant && b.Disk.State != healing.Serving {
			isUncertain[places.MachineOf(b.Node.ID)] = true
		}
	}
	drifted := make(map[foci.BackendID]int64)
	for _, b := range p.cluster.Backends {
		recorded := p.now.Backend(b.ID)
		if !b.IsPlanned || !b.IsMain() || recorded == nil || b.Disk.State != healing.Serving || b.Disk.Total == 0 {
			continue
		}
		switch size := b.Disk.Total / int64(max(sharers[b.ID], 1)); {
		case size == recorded.Size:
		case isAtLimit(recorded, size):
			sizes[b.ID] = size
		case recorded.Size != 0 && size > recorded.Size && isUncertain[places.MachineOf(b.Node.ID)]:
		case math.Abs(float64(size-recorded.Size)) > sizeBand*float64(recorded.Size):
			sizes[b.ID], isChanged[b.Disk.Device] = size, b.Disk.Device != 0
		default:
			drifted[b.ID] = size
		}
	}
	for id, size := range drifted {
		if isChanged[p.seen.Disks[id].Device] {
			sizes[id] = size
		}
	}
	return sizes
}

// isAtLimit reports whether a disk's size equals its configured limit. Only an operator can then change the size.
func isAtLimit(b *layout.Backend, size int64) bool {
	return size <= b.Limit && b.Limit-size <= limitSlack
}

// placesOf returns the reported places of the nodes that are up, and the last known places of the other nodes.
func placesOf(l *layout.Snapshot, o *Observation) layout.Places {
	places := l.RecordedPlaces()
	for id, place := range o.Places {
		if _, isRecorded := places[id]; !isRecorded || place.Machine != "" && (o.Up[id] || !l.IsAutomatic()) {
			places[id] = place
		}
	}
	return places
}

// addUpdates lists the facts that the layout has yet to record.
func (p *planner) addUpdates() {
	add := func(f layout.Fact, after time.Duration, pause string) {
		p.facts = append(p.facts, f)
		f.Size = 0 // The key omits the size, so that a size that keeps changing does not restart the delay.
		p.cluster.Updates = append(p.cluster.Updates, healing.Update{Key: fmt.Sprint(f), After: after, Pause: pause})
	}
	delay, sizes := p.cluster.Policy.DiskDelay, p.changedSizes(p.sharers())
	for i := range p.now.Backends {
		switch b, size := &p.now.Backends[i], sizes[p.now.Backends[i].ID]; {
		case size == 0:
		case b.Size == 0 || isAtLimit(b, size):
			add(layout.Fact{Disk: b.ID, Size: size}, 0, "")
		default:
			add(layout.Fact{Disk: b.ID, Size: size}, min(sizeDelay, delay), "the size of a disk has just changed")
		}
	}
	isRenamed := p.keepsDomains()
	for _, n := range p.now.Nodes {
		switch f := (layout.Fact{Node: n.ID, Place: p.places[n.ID]}); {
		case f.Place == n.Place || f.Place.Machine == "":
		case n.Place.Machine == "":
			add(f, 0, "")
		case isRenamed: // All renames share one key and are recorded together, so a machine never appears to be split.
			p.facts = append(p.facts, f)
			p.cluster.Updates = append(p.cluster.Updates, healing.Update{Key: "new names", After: delay})
		default:
			add(f, delay, "node "+n.Name+" reports another machine or zone, which counts once it has lasted for the disk delay")
		}
	}
}

// keepsDomains reports whether the layout and the reports agree on which nodes share a machine or a zone.
func (p *planner) keepsDomains() bool {
	numbered := func(places layout.Places) (all []int) {
		machines, zones := make(map[layout.Domain]int), make(map[layout.Domain]int)
		for i, n := range p.now.Nodes {
			machine, zone := places.MachineOf(n.ID), places.ZoneOf(n.ID)
			all = append(all, machines[machine], zones[zone])
			machines[machine], zones[zone] = i+1, i+1
		}
		return all
	}
	recorded := p.now.RecordedPlaces()
	return maps.Equal(recorded, p.places) || slices.Equal(numbered(recorded), numbered(p.places))
}

// joinDisks links the backends of each disk, and applies the disk's condition to all of them. An extra backend that still
// serves beside a damaged main backend remains a source.
func (p *planner) joinDisks() {
	for i := range p.now.Backends {
		recorded := &p.now.Backends[i]
		if b := p.backends[recorded.ID]; b != nil && !recorded.Disk.IsZero() {
			b.Main, b.IsPlanned = p.backends[recorded.Disk], p.now.IsAutomatic()
			b.IsBeingRemoved = b.IsBeingRemoved || p.now.Backend(recorded.Disk).Leaving
			b.Main.Disk.IsFailing = b.Main.Disk.IsFailing || b.Disk.IsFailing && b.Main.Disk.State == healing.Serving
		}
	}
	for _, b := range p.cluster.Backends {
		if b.Main == nil || b.IsMain() {
			continue
		}
		main := &b.Main.Disk
		b.Disk.IsFailing = b.Disk.IsFailing || main.IsFailing
		if b.Main.IsEmpty() || main.State == healing.Failed && b.Disk.State != healing.Serving {
			b.Disk = healing.Disk{State: healing.Failed, IsFailing: b.Disk.IsFailing, Device: b.Disk.Device}
		}
	}
}
