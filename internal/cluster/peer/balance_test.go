package peer

import (
	"slices"
	"testing"

	"github.com/foci-store/foci"
)

func TestParityShardsSpareBusyDisks(t *testing.T) {
	disks := []foci.BackendID{{1}, {2}, {3}, {4}}
	for mayUseParity, want := range map[bool][]int{false: {8, 8, 0, 0}, true: {5, 5, 3, 3}} {
		var r shardReads
		got := make([]int, len(disks))
		for range 8 {
			for _, position := range r.begin(disks, 2, mayUseParity)[:2] {
				got[position]++
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("with parity=%v, the disks get %v reads, want %v", mayUseParity, got, want)
		}
	}
}
