package ring

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/foci-store/foci"
)

// TestShared compares the tokenRanges of each pair of backends with the owners of ids around
// all points.
func TestShared(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for n := range 50 {
		var all []Backend
		edges := []uint64{0, math.MaxUint64}
		for i := range 2 + r.IntN(6) {
			b := Backend{ID: foci.BackendID{byte(i + 1)}, Group: foci.Group(1 + i%2), Weight: 1}
			for range 1 + r.IntN(4) {
				p := r.Uint64() >> r.IntN(2)
				if n%5 == 0 && len(b.Points) == 0 && i < 2 {
					p = 0
				}
				b.Points = append(b.Points, p)
				edges = append(edges, p, p-1, p+1)
			}
			all = append(all, b)
		}
		ring, err := New(all)
		if err != nil {
			t.Fatal(err)
		}
		for i := range all {
			for j := range all {
				one, other := Member{all[i].Group, all[i].ID}, Member{all[j].Group, all[j].ID}
				tokenRanges := ring.Shared(one, other)
				for k := range tokenRanges {
					if tokenRanges[k].First > tokenRanges[k].Last || k > 0 && tokenRanges[k-1].Last+1 >= tokenRanges[k].First {
						t.Fatalf("arcs %x", tokenRanges)
					}
				}
				for _, p := range edges {
					a, _ := ring.OwnerAt(one.Group, p)
					b, _ := ring.OwnerAt(other.Group, p)
					want := a.Backend == one.Backend && b.Backend == other.Backend
					if got := slices.ContainsFunc(tokenRanges, func(a TokenRange) bool { return a.First <= p && p <= a.Last }); got != want {
						t.Fatalf("%x is in %x: %v, want %v", p, tokenRanges, got, want)
					}
				}
			}
		}
	}
	ring, _ := New([]Backend{{Group: 1, ID: foci.BackendID{1}, Weight: 1, Points: []uint64{7}}})
	if a := ring.Shared(Member{1, foci.BackendID{1}}, Member{1, foci.BackendID{1}}); !slices.Equal(a, []TokenRange{{First: 0, Last: math.MaxUint64}}) {
		t.Errorf("one point owns %x", a)
	}
	if a := ring.Shared(Member{1, foci.BackendID{1}}, Member{2, foci.BackendID{1}}); a != nil {
		t.Errorf("a group that is not there shares %x", a)
	}
}

// TestAlike walks along rings by tokenRanges of equal owners: neighbouring ones differ.
func TestAlike(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 50 {
		var all []Backend
		for i := range 2 + r.IntN(6) {
			b := Backend{ID: foci.BackendID{byte(i + 1)}, Group: foci.Group(1 + i%2), Weight: 1}
			for range 1 + r.IntN(4) {
				b.Points = append(b.Points, r.Uint64())
			}
			all = append(all, b)
		}
		ring, err := New(all)
		if err != nil {
			t.Fatal(err)
		}
		owners := func(p uint64) [2]foci.BackendID {
			one, _ := ring.OwnerAt(1, p)
			two, _ := ring.OwnerAt(2, p)
			return [2]foci.BackendID{one.Backend, two.Backend}
		}
		for first := uint64(0); ; {
			a := ring.Alike(first)
			if a.First != first || a.Last < first || owners(first) != owners(a.Last) {
				t.Fatalf("from %x: %x", first, a)
			}
			for i := range all {
				for _, p := range all[i].Points {
					if first <= p && p <= a.Last && owners(p) != owners(first) {
						t.Fatalf("from %x: %x holds %x, which has other owners", first, a, p)
					}
				}
			}
			if a.Last == math.MaxUint64 {
				break
			}
			if first = a.Last + 1; owners(first) == owners(a.Last) {
				t.Fatalf("%x ends too early", a)
			}
		}
	}
}
