package layout

import (
	"encoding/hex"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// Point is a position on the ring. JSON encodes it as 16 hexadecimal digits,
// because some JSON parsers cannot represent 64-bit integers.
type Point uint64

// MarshalText encodes the point as 16 hexadecimal digits.
func (p Point) MarshalText() ([]byte, error) {
	var b [8]byte
	for i := range b {
		b[i] = byte(p >> (56 - 8*i))
	}
	return hex.AppendEncode(nil, b[:]), nil
}

// UnmarshalText decodes 16 hexadecimal digits.
func (p *Point) UnmarshalText(t []byte) error {
	var b [8]byte
	if len(t) != 16 {
		return foci.Errorf(foci.Invalid, "point %q: want 16 hexadecimal digits", foci.Clip(string(t)))
	}
	if _, err := hex.Decode(b[:], t); err != nil {
		return foci.Errorf(foci.Invalid, "point %q: want 16 hexadecimal digits", t)
	}
	*p = 0
	for _, d := range b {
		*p = *p<<8 | Point(d)
	}
	return nil
}

// ringBackends converts the layout's backends to the type that package ring uses. It omits the groups whose
// backends are all idle.
func (ms *Members) ringBackends() []ring.Backend {
	out, groups := make([]ring.Backend, 0, len(ms.Backends)), ms.groups()
	places := ms.RecordedPlaces()
	for i := range ms.Backends {
		if b := &ms.Backends[i]; groups[b.Group] {
			member := b.onRing()
			member.Site = ring.Site{Disk: b.Disk, Machine: places[b.Node].Machine, Zone: places[b.Node].Zone}
			out = append(out, member)
		}
	}
	return out
}

func (b *Backend) onRing() ring.Backend {
	out := ring.Backend{ID: b.ID, Node: b.Node, Group: b.Group, Weight: b.Weight, Points: make([]uint64, len(b.Points))}
	for i, p := range b.Points {
		out.Points[i] = uint64(p)
	}
	return out
}

// ringGroup returns the backends of a group in the type that package ring uses, and their indexes in the
// layout.
func (ms *Members) ringGroup(g foci.Group) (group []ring.Backend, index []int) {
	for i := range ms.Backends {
		if ms.Backends[i].Group == g {
			group = append(group, ms.Backends[i].onRing())
			index = append(index, i)
		}
	}
	return group, index
}

// setPoints copies the points that package ring has computed to the backends of a group.
func (ms *Members) setPoints(group []ring.Backend, index []int) {
	for j, b := range group {
		points := make([]Point, len(b.Points))
		for k, p := range b.Points {
			points[k] = Point(p)
		}
		slices.Sort(points)
		ms.Backends[index[j]].Points = points
	}
}

// place assigns ring points to the backends of every group that has no points yet.
func (ms *Members) place() error {
	for g := range ms.groups() {
		members, index := ms.ringGroup(g)
		if err := ring.Place(members, len(ms.Backends)); err != nil {
			return err
		}
		ms.setPoints(members, index)
	}
	return nil
}

// divideLostRanges distributes the ranges of lost backends to the group's other backends, by weight. The backends
// for which avoid returns true get ranges only if the group has no others.
func (ms *Members) divideLostRanges(g foci.Group, lost map[foci.BackendID]bool, avoid func(foci.BackendID) bool) (map[foci.BackendID][]ring.Range, error) {
	before, _ := ms.ringGroup(g)
	after := slices.Clone(before)
	hasChoice := slices.ContainsFunc(after, func(b ring.Backend) bool { return !lost[b.ID] && !avoid(b.ID) })
	for i := range after {
		if lost[after[i].ID] || hasChoice && avoid(after[i].ID) {
			after[i].Weight = 0
		}
	}
	if err := ring.Place(after, len(ms.Backends)); err != nil {
		return nil, err
	}
	transfers, err := ring.Transfers(before, after)
	gains := make(map[foci.BackendID][]ring.Range)
	for _, t := range transfers {
		if to := after[t.New].ID; lost[before[t.Old].ID] {
			gains[to] = append(gains[to], t.Range)
		}
	}
	return gains, err
}
