package ring

import (
	"cmp"
	"math"
	"slices"
)

// shareTolerance is the tolerated deviation of a backend's share from its fair share by weight. Without
// this tolerance, every change to a group would move a little data on every backend.
const shareTolerance = 0.05

// ringSize is the number of ID prefixes on the ring.
const ringSize = 1 << 64

// shareDeltas returns how many prefixes each backend should gain (positive) or lose (negative). A backend
// that is out of tolerance, joining or leaving gets exactly its fair share. The resulting deficit
// or surplus is split among the other backends that are furthest from their fair share. At most
// maxDonors of those backends take part, unless more are needed to keep them within tolerance.
func shareDeltas(group []Backend, owned []float64, maxDonors int) []float64 {
	total := 0.0
	for i := range group {
		total += float64(group[i].Weight)
	}
	deltas := make([]float64, len(group))
	due := make([]float64, len(group))
	missing := 0.0
	var others []int
	for i := range group {
		due[i] = ringSize * float64(group[i].Weight) / total
		if math.Abs(owned[i]-due[i]) > shareTolerance*due[i] {
			deltas[i] = due[i] - owned[i]
			missing += deltas[i]
		} else {
			others = append(others, i)
		}
	}
	// The variable load is positive for a backend that can absorb the difference. If there is a deficit, that is a
	// backend whose share is too large. If there is a surplus, it is a backend whose share is too small.
	sign := math.Copysign(1, missing)
	load := func(i int) float64 { return sign * (owned[i]/due[i] - 1) }
	slices.SortStableFunc(others, func(a, b int) int { return cmp.Compare(load(b), load(a)) })
	sumOwned, sumDue, level := 0.0, 0.0, 0.0
	for n, i := range others {
		sumOwned, sumDue = sumOwned+owned[i], sumDue+due[i]
		level = (sumOwned - missing) / sumDue
		if n+1 == len(others) || sign*(level-1) >= load(others[n+1]) || n+1 >= maxDonors && math.Abs(level-1) < shareTolerance {
			others = others[:n+1]
			break
		}
	}
	for _, i := range others {
		deltas[i] = level*due[i] - owned[i]
	}
	return deltas
}
