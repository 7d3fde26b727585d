package layout

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/foci-store/foci"
)

// backendFor returns the index of a disk's backend in a group. If the disk has no such backend, its main backend joins
// the group if it is still spare. Otherwise the disk gets an extra backend, which may replace a draining one.
func (next draft) backendFor(disk foci.BackendID, g foci.Group) int {
	main := -1
	for i := range next.Backends {
		switch b := &next.Backends[i]; {
		case b.Group == g && b.DiskID() == disk && !(b.IsExtra() && next.isIn(b.ID, Draining)):
			return i
		case b.ID == disk:
			main = i
		}
	}
	if b := &next.Backends[main]; b.Group == SpareGroup {
		b.Group = g
		if v := next.VacancyOf(disk); v != nil {
			v.Group = g
		}
		return main
	}
	// The ID depends on the epoch and so differs from all earlier IDs. As a result, the leftover directory of an
	// earlier extra backend can never serve again.
	sum := sha256.Sum256(fmt.Append(nil, next.Lineage, disk, g, next.Epoch))
	extra := Backend{Node: next.Backends[main].Node, Group: g, Weight: DefaultWeight, DiskFields: DiskFields{Disk: disk}}
	copy(extra.ID[:], sum[:])
	next.Backends = append(next.Backends, extra)
	return len(next.Backends) - 1
}

// fillGroups places the model's groups that have no token ranges. Such a group stores nothing, so nothing moves.
func (next draft) fillGroups(m *Model) error {
	placed := next.groups()
	filled, err := m.Fill()
	if err != nil {
		return err
	}
	for g, id := range m.GroupIDs {
		if placed[id] {
			continue
		}
		backends := slices.Repeat([]int{-1}, len(m.Disks))
		for i, r := range filled.Ranges {
			d := r.Owners[g]
			if i > 0 && d == filled.Ranges[i-1].Owners[g] {
				continue
			}
			if backends[d] < 0 {
				backends[d] = next.backendFor(m.DiskIDs[d], id)
			}
			b := &next.Backends[backends[d]]
			b.Points = append(b.Points, Point(r.From))
		}
	}
	return nil
}
