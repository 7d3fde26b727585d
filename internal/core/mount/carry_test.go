package mount

import (
	"bytes"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// fullSizeWorld returns a world with the default geometry.
func fullSizeWorld(t *testing.T, format2 bool) *world {
	w := newWorld(t)
	w.super.Geometry, w.super.Format2 = fsformat.DefaultGeometry, format2
	for _, o := range Format(w.super, 0o755, 0, 0) {
		w.put(o.Key, o.Data)
	}
	return w
}

// carryingMount returns a mount whose file "f" has the content "first second", which is only in two slots.
func carryingMount(t *testing.T, cfg Config) (*host, *Handle) {
	w := fullSizeWorld(t, true)
	w.super.InlineSize = 0
	a := w.mountWith(cfg)
	f := a.create("f", "first")
	a.must(syncing(f))
	a.writeAndSync(f, AtEnd, " second")
	check(t, "bytes in blocks", w.blockBytes(), 0)
	return a, f
}

func (h *host) writeAndSync(f *Handle, off int64, content string) {
	h.w.t.Helper()
	h.must(writing(f, off, content))
	h.must(syncing(f))
}

func putsBlock(r Request) bool {
	return r.Kind == Put && strings.HasPrefix(r.Key, fsformat.BlockPrefix)
}

// writeTally counts a host's writes other than heartbeats.
type writeTally struct{ requests, bytes, blockBytes int }

func (h *host) tallyWrites() *writeTally {
	n := &writeTally{}
	h.hold = func(r Request) bool {
		if len(r.Data) > 0 && r.Key != h.session.id.Key() {
			n.requests, n.bytes = n.requests+1, n.bytes+len(r.Data)
		}
		if putsBlock(r) {
			n.blockBytes += len(r.Data)
		}
		return false
	}
	return n
}

func TestRequestsOfAnFsync(t *testing.T) {
	for name, c := range map[string]struct {
		format2    bool
		free       int64
		size, want int
	}{
		"a small write": {true, 1 << 40, 8 << 10, 1},
		"a large write": {true, 1 << 40, maxSlotData + 1, 2},
		"low space":     {true, LowSpace - 1, 8 << 10, 2},
		"format 1":      {false, 1 << 40, 8 << 10, 2},
	} {
		a := fullSizeWorld(t, c.format2).mount()
		a.SetSpace(SpaceReport{Free: c.free, Full: ENOSPC})
		f := a.create("f", "")
		for range 3 {
			writes := a.tallyWrites()
			a.writeAndSync(f, AtEnd, strings.Repeat("x", c.size))
			check(t, "requests with "+name, writes.requests, c.want)
		}
	}
}

func TestCarriedDataReachesOtherMounts(t *testing.T) {
	for _, crash := range []bool{false, true} {
		a, _ := carryingMount(t, Config{})
		a.paused = crash
		a.w.mountWith(Config{ReadOnly: true}).expect("f", "first second", nil)
		a.w.mount().expect("f", "first second", nil)
		check(t, "blocks", len(a.w.keys(fsformat.BlockPrefix)), 1)
	}
}

func TestCarriedDataThatDiesIsNeverStored(t *testing.T) {
	a, f := carryingMount(t, Config{})
	writes := a.tallyWrites()
	a.must(func(c *Call) error { return c.Fallocate(f, ZeroRange, 0, 100) })
	a.w.run(time.Minute)
	check(t, "bytes written to blocks", writes.blockBytes, 0)
	check(t, "deletions", a.Stats().BlocksDeleted, 0)
	check(t, "memory", a.Stats().DirtyBytes, 0)
}

// A checkpoint stores a block with bytes that only a later slot commits. The mount then crashes, either before or
// after it has stored the page.
func TestRecoveryKeepsABlockThatSpansACheckpoint(t *testing.T) {
	for _, pageStored := range []bool{false, true} {
		a, f := carryingMount(t, Config{FlushInterval: time.Hour, CheckpointInterval: time.Second})
		a.hold = func(r Request) bool { return !pageStored && strings.HasPrefix(r.Key, fsformat.PagePrefix) }
		a.must(writing(f, AtEnd, " third"))
		a.w.run(2 * time.Second)
		check(t, "bytes in blocks", a.w.blockBytes(), len("first second third"))
		a.must(syncing(f))
		a.paused = true
		a.w.mount().expect("f", "first second third", nil)
	}
}

func TestLateCarriedBlockChangesNoFile(t *testing.T) {
	a, f := carryingMount(t, Config{FlushInterval: time.Hour, CheckpointInterval: time.Second})
	a.hold = putsBlock
	a.must(writing(f, 0, "lost"))
	a.w.run(2 * time.Second)
	a.paused = true
	b := a.w.mount()
	b.expect("f", "first second", nil)
	a.paused, a.hold = false, nil
	a.w.run(time.Second)
	check(t, "bytes in blocks", a.w.blockBytes(), len("first second"+"lost"))
	b.expect("f", "first second", nil)
}

func TestCarriedDataDoesNotHoldUpDeletionsOnAFullStore(t *testing.T) {
	a, f := carryingMount(t, Config{WriteBack: true})
	a.save("big", strings.Repeat("x", 3*maxSlotData))
	a.must(syncing(nil))
	a.fill(NoSpace)
	a.must(writing(f, AtEnd, " third"))
	a.save("new", strings.Repeat("y", 2*maxSlotData))
	check(t, "fsync", a.do(syncing(nil)), error(ENOSPC))
	a.must(unlinking("big"))
	a.w.run(2 * time.Second)
	a.must(syncing(nil))
	a.paused = true
	a.w.mount().expect("f", "first second third", nil)
}

func TestCarriedDataStaysWithinTheMemoryLimit(t *testing.T) {
	const limit = 64 << 10
	a, f := carryingMount(t, Config{MaxDirty: limit, CheckpointInterval: time.Hour, IdleRelease: time.Hour})
	for range 200 {
		a.writeAndSync(f, AtEnd, strings.Repeat("x", 1000))
		check(t, "memory is within the limit", a.Stats().DirtyBytes <= limit, true)
	}
	check(t, "most data went through slots", a.Stats().BytesJournaled > 150_000, true)
}

// smallWrites is a workload on a file of one stripe.
type smallWrites struct {
	initial, size, count, perSync int
	// positions is the number of aligned offsets that a write may choose from. Zero makes the writes append.
	positions int
}

// run returns the write amplification, first for file data alone and then for all objects.
func (l smallWrites) run(t *testing.T, format2 bool) (data, total float64) {
	a := fullSizeWorld(t, format2).mount()
	source := rand.NewChaCha8([32]byte{})
	want := bytes.Repeat([]byte{1}, l.initial)
	f := a.create("f", string(want))
	a.must(syncing(f))
	writes := a.tallyWrites()
	for i := range l.count {
		off := len(want)
		if l.positions > 0 {
			off = rand.New(source).IntN(l.positions) * l.size
		} else {
			want = append(want, make([]byte, l.size)...)
		}
		source.Read(want[off:][:l.size])
		if a.must(writing(f, int64(off), string(want[off:][:l.size]))); (i+1)%l.perSync == 0 {
			a.must(syncing(f))
		}
	}
	a.w.run(time.Second)
	a.must(func(c *Call) error { return c.Reclaim(true) })
	got := make([]byte, len(want))
	a.must(func(c *Call) error {
		_, pieces, err := c.Read(f, 0, got)
		for _, p := range pieces {
			copy(got[p.FileOff:], a.w.objects[p.Block.Key()].data[p.BlockOff:][:p.Len])
		}
		return err
	})
	check(t, "the content is correct", bytes.Equal(got, want), true)
	if blocks := len(a.w.keys(fsformat.BlockPrefix)); blocks > int(a.w.super.MaxExtents) || a.w.blockBytes() > 2*len(want)+1<<20 {
		t.Errorf("a file of %d bytes takes %d bytes in %d blocks", len(want), a.w.blockBytes(), blocks)
	}
	written := float64(l.size * l.count)
	return float64(writes.blockBytes+int(a.Stats().BytesJournaled)) / written, float64(writes.bytes) / written
}

func TestWriteAmplification(t *testing.T) {
	testmain.Slow(t)
	for name, c := range map[string]struct {
		smallWrites
		limit float64
		// metadata is the further allowance for metadata in format 2.
		metadata float64
	}{
		"synced appends":       {smallWrites{3 << 20, 100, 1500, 1, 0}, 2, 2},
		"random writes":        {smallWrites{4 << 20, 4096, 4400, 50, 1024}, 2, 0.1},
		"synced random writes": {smallWrites{4 << 20, 4096, 2200, 1, 1024}, 3, 0.1},
		"synced overwrites":    {smallWrites{4096, 4096, 1000, 1, 1}, 2, 0.1},
	} {
		for _, format2 := range []bool{false, true} {
			data, total := c.run(t, format2)
			t.Logf("%s, format 2 %v: %.2f bytes of data and %.2f bytes in total for each byte", name, format2, data, total)
			if data > c.limit || format2 && total > c.limit+c.metadata {
				t.Errorf("%s exceed the limit of %v for data, or of %v more for metadata", name, c.limit, c.metadata)
			}
		}
	}
}
