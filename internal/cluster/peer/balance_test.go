package peer

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
)

func TestParityShardsSpareBusyDisks(t *testing.T) {
	disks := []foci.BackendID{{1}, {2}, {3}, {4}}
	for _, c := range []struct {
		mayPrefer []bool
		want      []int
	}{
		{[]bool{false, false, false, false}, []int{8, 8, 0, 0}},
		{[]bool{true, true, true, true}, []int{5, 5, 3, 3}},
		{[]bool{true, false, true, false}, []int{6, 6, 4, 0}}, // The disks are in two machines.
	} {
		var r shardReads
		got := make([]int, len(disks))
		for range 8 {
			for _, position := range r.begin(disks, 2, c.mayPrefer)[:2] {
				got[position]++
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("with the preferred shards %v, the disks get %v reads, want %v", c.mayPrefer, got, c.want)
		}
	}
}
