package rangetransfer

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
)

// Three of five groups are lost, and one of the two survivors is down for a long time.
func TestRemovalOfLostNodesWaitsForEverySurvivor(t *testing.T) {
	for _, awaitAll := range []bool{false, true} {
		m := New(Config{
			Group: 1, Sets: [][]foci.Group{{1, 2, 3, 4, 5}}, Switched: true, Accepted: true, AwaitAll: awaitAll,
			Fragments: []ring.Fragment{{TokenRanges: []ring.TokenRange{{Last: 9}}, Owners: []ring.Member{{Group: 4, Backend: foci.BackendID{4}}, {Group: 5, Backend: foci.BackendID{5}}}}},
		})
		finished := false
		for now := time.Duration(0); now < time.Hour && !finished; now += time.Second {
			switch s := m.Next(now); {
			case s.Do == Pull && s.From.Group == 5:
				m.Pulled(now, 0, foci.Unreachable)
			case s.Do == Pull:
				m.Pulled(now, 1, nil)
			default:
				finished = s.Do == Finish
			}
		}
		if finished == awaitAll {
			t.Errorf("AwaitAll %t: finished without the second survivor: %t", awaitAll, finished)
		}
	}
}
