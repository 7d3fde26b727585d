package ring

import (
	"cmp"
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/foci-store/foci"
)

// defaultPoints is the number of points for a backend of average weight. It is high enough that a new
// backend takes a small range from each of many other backends. Very large clusters use fewer
// points, to keep the total near maxTotalPoints, because a layout is always sent in full.
const (
	defaultPoints  = 64
	maxTotalPoints = 1 << 18
)

// Place divides the ring among the backends of one group in proportion to their weights. A backend
// of weight 0 gives up all its ranges. If no backend has points yet, Place divides the whole ring.
// Otherwise it moves as little as possible (see the function shareDeltas). Points are computed
// rather than random, so that load is even and the same backends always get the same points. The
// clusterBackends argument is the number of backends in the whole cluster.
func Place(group []Backend, clusterBackends int) error {
	if clusterBackends = max(clusterBackends, len(group)); clusterBackends > foci.MaxBackends {
		return foci.Errorf(foci.TooLarge, "%d backends, want at most %d", clusterBackends, foci.MaxBackends)
	}
	var weights uint64
	placed := false
	for i := range group {
		b := group[i]
		b.Weight = max(b.Weight, 1) // check rejects weight 0, but Place allows it
		if err := b.check(); err != nil {
			return err
		}
		if b.Group != group[0].Group {
			return foci.Errorf(foci.Internal, "cannot place backends of groups %d and %d on the same ring", group[0].Group, b.Group)
		}
		weights += uint64(group[i].Weight)
		placed = placed || len(b.Points) > 0
	}
	switch {
	case len(group) == 0:
		return nil
	case weights == 0:
		return foci.Errorf(foci.Invalid, "group %d: no backend is left to own the ring", group[0].Group)
	case placed:
		return rebalance(group, pointCount(1, 1, 1, clusterBackends), 0)
	}
	placeInitial(group, weights, clusterBackends)
	return nil
}

// Redraw moves backend i of a group to new points. The other backends take over its ranges, and backend i then gets the
// same share of the ring at other positions. The random argument selects those positions.
func Redraw(group []Backend, i, clusterBackends int, random uint64) error {
	b := &group[i]
	weight := b.Weight
	b.Weight = 0
	err := Place(group, clusterBackends)
	b.Weight = weight
	if err != nil {
		return err
	}
	return rebalance(group, pointCount(1, 1, 1, clusterBackends), float64(random>>11)/(1<<53))
}

// pointCount returns the number of points for a backend of the given weight in a group of n
// backends.
func pointCount(weight uint32, weights uint64, n, clusterBackends int) int {
	base := min(defaultPoints, maxTotalPoints/float64(clusterBackends))
	k := math.Round(base * float64(weight) * float64(n) / float64(weights))
	return int(min(max(k, 1), foci.MaxPoints))
}

// placeInitial places the token ranges of all backends around the ring in pseudo-random order. All
// ranges of a backend have the same length, so its share is exact. Every group starts at zero,
// so groups with the same number of equal backends have the same points, which keeps the number
// of distinct ranges small.
func placeInitial(group []Backend, weights uint64, clusterBackends int) {
	type turn struct {
		order   uint64
		backend int
	}
	var turns []turn
	width := make([]uint64, len(group))
	for i := range group {
		b := &group[i]
		if b.Weight == 0 {
			continue
		}
		k := pointCount(b.Weight, weights, len(group), clusterBackends)
		if len(group) == 1 {
			k = max(k, 2) // a single range around the whole ring would overflow a uint64
		}
		width[i], _ = bits.Div64(uint64(b.Weight), 0, weights*uint64(k))
		for j := range k {
			turns = append(turns, turn{mix(b.ID, uint64(j)), i})
		}
	}
	slices.SortFunc(turns, func(a, b turn) int {
		return cmp.Or(cmp.Compare(a.order, b.order), cmp.Compare(a.backend, b.backend))
	})
	at := uint64(0)
	for _, t := range turns {
		group[t.backend].Points = append(group[t.backend].Points, at)
		at += width[t.backend]
	}
}

// mix is a fixed pseudo-random function of a backend and a number.
func mix(id foci.BackendID, n uint64) uint64 {
	x := n
	for _, part := range [2]uint64{binary.BigEndian.Uint64(id[:8]), binary.BigEndian.Uint64(id[8:])} {
		x ^= part
		x ^= x >> 30
		x *= 0xbf58476d1ce4e5b9
		x ^= x >> 27
		x *= 0x94d049bb133111eb
		x ^= x >> 31
	}
	return x
}
