package fsreplica

import (
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// By default, a replica removes a snapshot only when its catalog is full, and never the oldest snapshot.
func TestKeptSnapshots(t *testing.T) {
	testmain.Slow(t)
	var all []fsformat.Snapshot
	const rounds = 5 * MaxKept
	for i := range rounds {
		all = kept(append(all, fsformat.Snapshot{Generation: fsformat.Generation(i + 1), Time: int64(i) * int64(time.Minute)}), false)
		if len(all) != min(i+1, MaxKept) || all[0].Generation != 1 {
			t.Fatalf("after %d rounds, %d snapshots are left, and the oldest has generation %d", i+1, len(all), all[0].Generation)
		}
	}
	for i, s := range all[1:] {
		if gap, age := s.Generation-all[i].Generation, rounds-all[i].Generation; gap > 1+age/50 {
			t.Errorf("%d snapshots are missing at an age of %d rounds", gap-1, age)
		}
	}
}

func FuzzState(f *testing.F) {
	f.Add([]byte(`{"origin":"x","claimed":2,"commit":{"snapshot":{"Generation":2,"Name":"mirror-1"}}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if s, err := decodeState(data); err == nil && s.Commit != nil && s.Commit.Snapshot.Generation > s.Claimed {
			t.Error("a commit without a claim was accepted")
		}
		vacancy(data)
	})
}
