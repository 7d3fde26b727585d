package layout

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/placement"
	"github.com/foci-store/foci/internal/core/ring"
)

// assumedSize is the size of each disk while no disk has been measured.
const assumedSize = 1 << 40

// Model describes a layout to the planner. It holds only what the layout records: every disk works, has its own
// device and has unlimited room, and the groups are empty. A caller with reports of the nodes corrects those fields.
type Model struct {
	*placement.Cluster
	DiskIDs    []foci.BackendID // DiskIDs holds the ID of each disk.
	GroupIDs   []foci.Group     // GroupIDs holds the number of each group, in ascending order.
	Placements []Placement      // Placements holds the groups and the code of each of the planner's sets. The default groups come first.

	diskIndex map[foci.BackendID]int
}

// DiskOf returns the index of the disk that holds a backend of the layout.
func (m *Model) DiskOf(id foci.BackendID) int { return m.diskIndex[id] }

// Placements returns the distinct present and future placements of the buckets. The default groups come first.
func (l *Layout) Placements() (all []Placement) {
	add := func(p Placement) {
		if len(p.Groups) > 0 && !slices.ContainsFunc(all, p.Equal) {
			all = append(all, p)
		}
	}
	for _, name := range append([]string{""}, slices.Sorted(maps.Keys(l.Buckets))...) {
		for _, p := range l.PlacementsOf(name) {
			add(p)
		}
		add(l.TargetOf(name))
		if c := l.Buckets[name].Creating; c != nil {
			add(Placement{Code: c.Erasure, Groups: c.Groups})
		}
	}
	for _, groups := range l.Forecast().RemainingSets() {
		add(Placement{Groups: groups})
	}
	return all
}

// Model returns the planner's input for the layout's placements, its default erasure code and the given further
// placements. The slots of a group without token ranges have no disk.
func (l *Layout) Model(more ...Placement) (*Model, error) {
	m := &Model{Cluster: new(placement.Cluster), Placements: l.Placements(), diskIndex: make(map[foci.BackendID]int, len(l.Backends))}
	if l.DefaultErasure != nil {
		more = append(slices.Clip(more), *l.DefaultErasure)
	}
	for _, p := range more {
		if !slices.ContainsFunc(m.Placements, p.Equal) {
			m.Placements = append(m.Placements, p)
		}
	}
	m.addSets()
	m.addBaselines(l)
	m.addDisks(l)
	final, err := l.Forecast().Ring()
	if err != nil {
		return nil, err
	}
	m.addRanges(l, final)
	return m, nil
}

func (m *Model) addSets() {
	for _, p := range m.Placements {
		m.GroupIDs = append(m.GroupIDs, p.Groups...)
	}
	m.GroupIDs = slices.Compact(sortedGroups(m.GroupIDs))
	m.Groups = make([]placement.Group, len(m.GroupIDs))
	for _, p := range m.Placements {
		set := placement.Set{Data: p.Sources()}
		for _, g := range p.Groups {
			set.Groups = append(set.Groups, slices.Index(m.GroupIDs, g))
		}
		m.Sets = append(m.Sets, set)
	}
}

func (m *Model) addDisks(l *Layout) {
	places, domains := l.RecordedPlaces(), make(map[Domain]int)
	number := func(d Domain) int {
		if _, isKnown := domains[d]; !isKnown {
			domains[d] = len(domains)
		}
		return domains[d]
	}
	var largest int64
	for i := range l.Backends {
		largest = max(largest, cmp.Or(l.Backends[i].Size, l.Backends[i].Limit))
	}
	for i := range l.Backends {
		b := &l.Backends[i]
		if b.IsExtra() {
			continue
		}
		size := min(cmp.Or(b.Size, largest, assumedSize), cmp.Or(b.Limit, math.MaxInt64))
		m.diskIndex[b.ID] = len(m.Disks)
		m.DiskIDs = append(m.DiskIDs, b.ID)
		m.Disks = append(m.Disks, placement.Disk{
			Zone: number(places.ZoneOf(b.Node)), Machine: number(places.MachineOf(b.Node)), Node: number(Domain{node: b.Node}),
			Size: float64(size), Room: math.Inf(1), IsFixed: !l.IsPlanned(b), IsLeaving: b.Leaving, MayLower: b.MayLower,
		})
	}
	for i := range l.Backends {
		b := &l.Backends[i]
		d := m.diskIndex[b.DiskID()]
		m.diskIndex[b.ID] = d
		if g := slices.Index(m.GroupIDs, b.Group); g >= 0 {
			m.Disks[d].Backends = append(m.Disks[d].Backends, g)
		}
	}
}

// addRanges cuts the ring at every point, and at both ends of each moving range.
func (m *Model) addRanges(l *Layout, final *ring.Ring) {
	cuts := []Point{0}
	for i := range l.Backends {
		cuts = append(cuts, l.Backends[i].Points...)
	}
	for i := range l.Moves {
		for _, a := range l.Moves[i].TokenRanges {
			cuts = append(cuts, a.From, a.End)
		}
	}
	slices.Sort(cuts)
	cuts = slices.Compact(cuts)
	m.Ranges = make([]placement.Range, len(cuts))
	for i, from := range cuts {
		r := placement.Range{From: uint64(from), Owners: make([]int, len(m.GroupIDs))}
		for g, id := range m.GroupIDs {
			r.Owners[g] = placement.NoDisk
			if o, ok := final.OwnerAt(id, r.From); ok {
				r.Owners[g] = m.diskIndex[o.Backend]
			}
		}
		m.Ranges[i] = r
	}
	for _, move := range l.Moves {
		g := slices.Index(m.GroupIDs, move.Group)
		if g < 0 {
			continue
		}
		for _, a := range move.TokenRanges {
			i, _ := slices.BinarySearch(cuts, a.From)
			for isFirst := true; isFirst || cuts[i] != a.End; i, isFirst = (i+1)%len(cuts), false {
				m.Ranges[i].Moving = append(m.Ranges[i].Moving, placement.Slot{Group: g, Disk: m.diskIndex[a.Owner]})
			}
		}
	}
}
