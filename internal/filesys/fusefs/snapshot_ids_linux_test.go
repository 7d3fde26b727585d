package fusefs

import (
	"math"
	"testing"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

func TestSnapshotIDsRoundTrip(t *testing.T) {
	var ids snapshotIDs
	for _, g := range []fsformat.Generation{1, 2, 1<<snapshotBits + 1, math.MaxUint32} {
		for _, ino := range []mount.Ino{fsformat.Root, 1<<positionBits - 1, 1 << positionBits, 1<<62 + 1, math.MaxInt64} {
			want := snapshotNode{g, ino}
			id, _ := ids.id(want)
			if got, err := ids.node(id); got != want || id <= snapshotsDirID || inSnapshots(uint64(ino)) {
				t.Errorf("%v has the ID %x, which gives %v, %v", want, id, got, err)
			}
		}
	}
	for _, id := range []uint64{1, snapshotsDirID, math.MaxUint64} {
		if n, err := ids.node(id); err == nil {
			t.Errorf("the unused ID %x gives %v", id, n)
		}
	}
	var n numbering[string]
	if got := [...]uint64{n.number("a", 2), n.number("b", 2), n.number("c", 2), n.number("a", 2)}; got != [...]uint64{1, 2, 0, 1} {
		t.Errorf("a numbering with two bits gave %v", got)
	}
}
