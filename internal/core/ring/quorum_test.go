package ring

import (
	"math/rand/v2"
	"testing"

	"github.com/foci-store/foci"
)

// TestQuorumCountsEachRange compares a Quorum with a count of the responses in each of a small ring's slots.
func TestQuorumCountsEachRange(t *testing.T) {
	const slots, width = 8, 1 << 61
	outcomes := map[bool]int{}
	for seed := range uint64(3000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		q := Quorum{Groups: []foci.Group{1, 2, 3}, Need: 1 + rng.IntN(3), Merging: map[foci.BackendID][]TokenRange{}}
		coverage := map[foci.BackendID]Coverage{}
		var all []Backend
		var counts [slots]int
		for _, g := range q.Groups {
			group := make([]Backend, 3)
			for i := range group {
				group[i] = Backend{ID: foci.BackendID{byte(g), byte(i)}, Group: g, Weight: 1}
				coverage[group[i].ID] = min(Coverage(rng.IntN(4)), Complete)
			}
			var owner *Backend
			for slot := range uint64(slots) {
				if owner == nil || rng.IntN(2) == 0 {
					owner = &group[rng.IntN(len(group))]
					owner.Points = append(owner.Points, slot*width)
				}
				merging := rng.IntN(4) == 0
				if merging {
					q.Merging[owner.ID] = append(q.Merging[owner.ID], TokenRange{First: slot * width, Last: slot*width + width - 1})
				}
				if c := coverage[owner.ID]; c == Complete || c == Partial && !merging {
					counts[slot]++
				}
			}
			all = append(all, group...)
		}
		var err error
		if q.Ring, err = New(all); err != nil {
			t.Fatal(err)
		}
		want := true
		for slot, n := range counts {
			want = want && n >= q.Need
			counted := 0
			for _, m := range q.Owners() {
				if q.Counts(m, coverage[m.Backend], uint64(slot)*width+1) {
					counted++
				}
			}
			if counted != n {
				t.Fatalf("seed %d: %d responses count in slot %d, want %d", seed, counted, slot, n)
			}
		}
		if got := q.Reached(func(b foci.BackendID) Coverage { return coverage[b] }); got != want {
			t.Fatalf("seed %d: Reached = %v with the counts %v and a quorum of %d", seed, got, counts, q.Need)
		}
		outcomes[want]++
	}
	if len(outcomes) != 2 {
		t.Errorf("outcomes: %v, want both", outcomes)
	}
}
