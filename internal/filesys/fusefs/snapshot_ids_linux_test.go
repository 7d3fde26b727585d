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

// NFS clients keep handles across restarts and upgrades of the mount, so these numbers must never change.
func TestHandlesKeepTheirEncoding(t *testing.T) {
	ids := snapshotIDs{base: 1000}
	ino := fsformat.PageID{Kind: fsformat.InodePage, Num: fsformat.PageNumber(1005, 9)}.Ino(3)
	const want = 1<<63 | 2<<58 | 3<<53 | 0b1001_01_1<<7 | 6
	if id, err := ids.id(snapshotNode{3, ino}); id != want {
		t.Errorf("got the ID %x, %v; want %x", id, err, uint64(want))
	}
	if got := (&fileSystem{seed: 1}).generation(3, ino); got != 0xaae6c81 {
		t.Errorf("got the generation %x", got)
	}
}

// FuzzSnapshotIDs checks that no inode has two IDs, and that a new mount understands every packed ID.
func FuzzSnapshotIDs(f *testing.F) {
	for _, id := range []uint64{firstPackedID, firstPackedID | 1<<53 - 1, firstPackedID | 25<<53, 1<<63 | 17<<58 | 17<<53 | 1<<52, math.MaxUint64} {
		f.Add(id)
	}
	f.Fuzz(func(t *testing.T, id uint64) {
		before, after := snapshotIDs{base: 1000}, snapshotIDs{base: 1000}
		if n, err := after.node(id); err == nil {
			if got, _ := before.id(n); got != id || n.snapshot == 0 {
				t.Errorf("the ID %x gives %v, which has the ID %x", id, n, got)
			}
		}
	})
}
