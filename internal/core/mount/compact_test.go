package mount

import (
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// diskImage has four stripes, of which two are in a map page.
var diskImage = strings.Repeat("0123456789abcdef", 4)

func punching(f *Handle, off, length int64) func(*Call) error {
	return func(c *Call) error { return c.Fallocate(f, PunchHole|KeepSize, off, length) }
}

// newImage stores diskImage in one block for each stripe.
func newImage(t *testing.T, format2 bool) (*host, *Handle) {
	a := newSharedWorld(t, format2).mount()
	f := a.create("image", diskImage)
	a.emptyAllTrash()
	return a, f
}

// punchStripes punches the same range of each stripe of diskImage, and returns the resulting content.
func (h *host) punchStripes(f *Handle, from, to int) string {
	for base := 0; base < len(diskImage); base += 16 {
		h.must(punching(f, int64(base+from), int64(to-from)))
	}
	return strings.Repeat(diskImage[:from]+strings.Repeat("\x00", to-from)+diskImage[to:16], 4)
}

// settledBlockBytes returns the size of the stored blocks after the background work has ended.
func (h *host) settledBlockBytes() int {
	h.w.run(3 * time.Second)
	h.emptyAllTrash()
	return h.w.blockBytes()
}

func TestHolesFreeTheirSpace(t *testing.T) {
	for _, hole := range []struct{ from, to, stored int }{{0, 15, 4}, {1, 16, 4}, {4, 12, 32}, {6, 10, 48}, {7, 9, 64}} {
		for _, format2 := range []bool{false, true} {
			a, f := newImage(t, format2)
			want := a.punchStripes(f, hole.from, hole.to)
			check(t, "the stored bytes", a.settledBlockBytes(), hole.stored)
			a.w.mount().expect("image", want, nil)
			attr, _ := result(a, func(c *Call) (Attr, error) { return c.GetAttr(f.Ino()) })
			check(t, "the bytes outside of holes", attr.Used, int64(64-4*(hole.to-hole.from)))
		}
	}
}

// TestGradualTruncationFreesSpace cuts so little at a time that the extents never show a sparse block.
func TestGradualTruncationFreesSpace(t *testing.T) {
	a, f := newImage(t, true)
	for size := int64(15); size >= 9; size-- {
		a.must(func(c *Call) error { _, err := c.SetAttr(f.Ino(), f, AttrChange{Size: &size}); return err })
		a.w.run(2 * time.Second)
	}
	check(t, "the stored bytes", a.settledBlockBytes(), 9)
	a.expect("image", diskImage[:9], nil)
}

func TestHolesInUnstoredBlocksFreeTheirSpace(t *testing.T) {
	a := newSharedWorld(t, true).mount()
	f := a.create("f", diskImage[:14])
	a.must(syncing(f)) // The slot carries the block.
	a.must(punching(f, 2, 12))
	check(t, "the stored bytes", a.settledBlockBytes(), 2)
	a.expect("f", diskImage[:2]+strings.Repeat("\x00", 12), nil)
}

func TestChangesDuringCompactionSurvive(t *testing.T) {
	a, f := newImage(t, true)
	reading := false
	a.hold = func(r Request) bool {
		held := r.Kind == Get && strings.HasPrefix(r.Key, fsformat.BlockPrefix)
		reading = reading || held
		return held
	}
	a.must(punching(f, 0, 10))
	a.w.run(2 * time.Second)
	check(t, "the compaction has begun", reading, true)
	a.must(punching(f, 15, 1))
	a.must(writing(f, 9, "XY"))
	a.hold = nil
	check(t, "the stored bytes", a.settledBlockBytes(), 48+6)
	a.expect("image", strings.Repeat("\x00", 9)+"XYbcde\x00"+diskImage[16:], nil)
}

func TestHolesFreeAFullQuota(t *testing.T) {
	a, f := newImage(t, true)
	a.SetSpace(SpaceReport{Full: EDQUOT, Quota: 64})
	a.punchStripes(f, 2, 16)
	check(t, "the stored bytes", a.settledBlockBytes(), 8)
}

func TestCompactionWaitsForRoomOnFullDisks(t *testing.T) {
	a, f := newImage(t, true)
	a.SetSpace(SpaceReport{Full: ENOSPC})
	a.punchStripes(f, 2, 16)
	check(t, "the stored bytes on full disks", a.settledBlockBytes(), 64)
	a.SetSpace(SpaceReport{Free: 100})
	check(t, "the stored bytes", a.settledBlockBytes(), 8)
}

func TestUnmountFinishesCompaction(t *testing.T) {
	a, f := newImage(t, true)
	want := a.punchStripes(f, 2, 16)
	a.must((*Call).Shutdown)
	b := a.w.mount()
	check(t, "the stored bytes", b.settledBlockBytes(), 8)
	b.expect("image", want, nil)
}

func TestCompactionOfBlocksThatASnapshotKeeps(t *testing.T) {
	for _, test := range []struct {
		kept          int
		free          int64
		with, without int // with and without are the stored bytes with the snapshot and after its removal.
	}{{2, 1 << 40, 72, 8}, {8, 1 << 40, 64, 64}, {2, 1 << 20, 64, 64}} {
		a, f := newImage(t, true)
		snapshot := a.takeSnapshot("s")
		a.SetSpace(SpaceReport{Free: test.free, Full: EDQUOT})
		want := a.punchStripes(f, test.kept, 16)
		check(t, "the stored bytes with the snapshot", a.settledBlockBytes(), test.with)
		a.w.mountWith(Config{Snapshot: snapshot}).expect("image", diskImage, nil)
		a.dropSnapshot(snapshot)
		check(t, "the stored bytes without the snapshot", a.settledBlockBytes(), test.without)
		a.expect("image", want, nil)
	}
}
