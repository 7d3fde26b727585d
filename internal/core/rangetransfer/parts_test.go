package rangetransfer

import (
	"math"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// TestCut cuts random pieces. The parts have the same prefixes with the same owners, and there
// are not many more than was asked for.
func TestCut(t *testing.T) {
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 1))
		top := uint64(math.MaxUint64)
		if seed%2 == 0 {
			top = r.Uint64N(300) + 1
		}
		fragments := []ring.Fragment{{Owners: []ring.Member{{Group: 1}}}, {Owners: []ring.Member{{Group: 2}}}}
		for first := r.Uint64N(top); ; {
			last := first + r.Uint64N(top-first+1)
			if seed == 1 {
				first, last = 0, top
			}
			p := &fragments[r.IntN(2)]
			p.TokenRanges = append(p.TokenRanges, ring.TokenRange{First: first, Last: last})
			if last >= top-1 || r.IntN(9) == 0 {
				break
			}
			first = last + 2
		}
		most := 1 + r.IntN(300)
		parts := cut(fragments, most)
		if len(parts) > most+2 {
			t.Errorf("seed %d: %d parts, want about %d", seed, len(parts), most)
		}
		for i := range fragments {
			var ranges []ring.TokenRange
			for _, p := range parts {
				if reflect.DeepEqual(p.Owners, fragments[i].Owners) {
					ranges = append(ranges, p.TokenRanges...)
				}
			}
			if got := ring.Join(ranges); len(got)+len(fragments[i].TokenRanges) > 0 && !reflect.DeepEqual(got, fragments[i].TokenRanges) {
				t.Fatalf("seed %d: the parts of %v have %v", seed, fragments[i].TokenRanges, got)
			}
		}
	}
}

// TestNoteOfAnotherMove has another number of parts: it is not used.
func TestNoteOfAnotherMove(t *testing.T) {
	owners := []ring.Member{{Group: 1, Backend: foci.BackendID{1}}}
	cfg := Config{Group: 1, Switched: true, Sets: [][]foci.Group{{1}}, Fragments: []ring.Fragment{{TokenRanges: []ring.TokenRange{{First: 0, Last: 99}}, Owners: owners}}, Parts: 4}
	for _, pulled := range [][]byte{nil, {0xff, 0xff}} {
		m := New(cfg)
		if m.Resume(&Checkpoint{Through: pulled}, 0); m.Next(0).Do != Pull {
			t.Errorf("%x is taken for progress", pulled)
		}
	}
}

// TestSlowRoundTripsDoNotMultiplyPulls refills a nearly empty backend on a machine where every pull takes two seconds.
func TestSlowRoundTripsDoNotMultiplyPulls(t *testing.T) {
	owners := []ring.Member{{Group: 2, Backend: foci.BackendID{2}}, {Group: 3, Backend: foci.BackendID{3}}}
	m := New(Config{
		Group: 1, Switched: true, Sets: [][]foci.Group{{1, 2, 3}}, Parts: 256,
		Fragments: []ring.Fragment{{TokenRanges: []ring.TokenRange{{Last: math.MaxUint64}}, Owners: owners}},
	})
	now := time.Duration(0)
	for m.Next(now).Do == Pull {
		now += 2 * time.Second
		m.Pulled(now, 1, nil)
	}
	if step := m.Next(now); step.Do != Finish || now > 30*time.Second {
		t.Errorf("after %v, the next step is %+v, want the end of the transfer within 30 s", now, step)
	}
}
