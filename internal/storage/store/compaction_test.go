package store

import (
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/hints"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func compactOptions(fs vfs.FS) Options {
	o := testOptions(fs)
	o.SegmentBytes, o.NoCompaction, o.CompactRate, o.CompactGarbage = 8<<10, true, -1, 30
	return o
}

func compactNow(t *testing.T, b *Backend) {
	t.Helper()
	if err := b.Compaction().Run(); err != nil {
		t.Fatal(err)
	}
}

// logBytes is what the segments have, but for zeros at their ends.
func logBytes(t *testing.T, fs vfs.FS) (total int64) {
	t.Helper()
	names, err := fs.List("/backend/segments")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if b, err := vfs.ReadFile(fs, "/backend/segments/"+name, segment.MaxSize); strings.HasSuffix(name, ".seg") && err == nil {
			total += int64(len(withoutZerosAhead(b)))
		}
	}
	return total
}

// settled takes what compaction has dropped out of the model: history, and nothing
// else.
func settled(t *testing.T, b *Backend, m *storetest.Model) (dropped int) {
	t.Helper()
	for id, log := range m.Logs {
		base := log.ReplicaState().Base
		for _, r := range log.From(foci.Version{}) {
			_, _, found, err := b.reader.Locate(&id, r.Version)
			if err != nil {
				t.Fatal(err)
			}
			if found {
				continue
			}
			if !r.Version.Less(base) {
				t.Fatalf("%v %v of %s is lost", r.Op, r.Version, r.Name)
			}
			m.Drop(id, r.Version)
			dropped++
		}
	}
	return dropped
}

// TestCompaction: garbage is given back, and content stays, also when the index is
// rebuilt afterwards.
func TestCompaction(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	o := compactOptions(disk)
	b := open(t, o)
	m := storetest.NewModel()
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range 600 {
		r := drawn(rng, i)
		for r.Op.Voids() { // such records stay
			r = drawn(rng, i)
		}
		stores(t, b, m, r)
	}
	before := logBytes(t, disk)
	compactNow(t, b)
	dropped := settled(t, b, m)
	compare(t, b, m)
	checkLive(t, b, m)
	s := b.Compaction().Stats()
	if s.Removed == 0 || s.Freed == 0 || s.Dropped != uint64(dropped) || dropped == 0 || s.Running != 0 {
		t.Errorf("%d dropped: %+v", dropped, s)
	}
	after := logBytes(t, disk)
	const padding = 64 // of all segments: it looks like zeros ahead
	if after*2 > before || int64(s.Log) < after-padding || int64(s.Log) > after+padding {
		t.Errorf("%d bytes, %d before: %+v", after, before, s)
	}
	rows, err := b.reader.Index().Dump()
	if err != nil {
		t.Fatal(err)
	}
	for _, lose := range []bool{false, true} {
		closeIt(t, b)
		if lose {
			if err := disk.RemoveAll("/backend/index"); err != nil {
				t.Fatal(err)
			}
		}
		b = open(t, o)
		compare(t, b, m)
		checkLive(t, b, m)
		if again, err := b.reader.Index().Dump(); err != nil || string(again) != string(rows) {
			t.Fatalf("index lost %v: %v, the index differs:\n%s\nwas\n%s", lose, err, again, rows)
		}
	}
	closeIt(t, b)
}

// TestCompactionCrashes simulates crashes before compaction's writes. Each crashed disk must open and hold all
// content, and a rebuilt index must equal the recovered index. FOCI_FULL enlarges the sample of crashes.
//
//	FOCI_COMPACTION_CRASHES=20   all crashes, of so many workloads
func TestCompactionCrashes(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	if testing.Short() {
		t.Skip("-short: one goroutine works at a time")
	}
	points, seeds, of := 0, testmain.Size[uint64](1, 6), testmain.Size(32, 8)
	if text := os.Getenv("FOCI_COMPACTION_CRASHES"); text != "" {
		var err error
		if seeds, err = strconv.ParseUint(text, 10, 32); err != nil {
			t.Fatal(err)
		}
		of = 1
	}
	for seed := range seeds {
		points += crashCompaction(t, seed, of)
	}
	if points == 0 {
		t.Error("the sample has no crash")
	}
	t.Logf("%d crashes", points)
}

// compacting is a backend that is compacted, and what it holds.
type compacting struct {
	rng       *rand.Rand
	disk      *vfs.Crashable
	records   []record.Record
	watermark record.Watermark
	hints     []hints.GivenHint
}

func newCompacting(t *testing.T, seed uint64, n int) *compacting {
	t.Helper()
	c := &compacting{rng: rand.New(rand.NewPCG(seed, 5)), disk: vfs.NewCrashable()}
	b := open(t, compactOptions(c.disk))
	c.fill(t, b, n)
	closeIt(t, b)
	return c
}

// fill stores n more records, and gives the backend what it is told besides.
func (c *compacting) fill(t *testing.T, b *Backend, n int) {
	t.Helper()
	for i := len(c.records); n > 0; i, n = i+1, n-1 {
		r := drawn(c.rng, i)
		stores(t, b, storetest.NewModel(), r)
		c.records = append(c.records, r)
		switch i % 20 {
		case 5:
			if err := storetest.Adopt(b, foci.Epoch(i)); err != nil {
				t.Fatal(err)
			}
		case 7:
			if err := b.RaiseWatermark(0, 1<<uint(40+i/10), foci.Version{Time: int64(1 + i), Nonce: 1}); err != nil {
				t.Fatal(err)
			}
		case 9:
			giveHint(t, b, hints.Hint{Group: foci.Group(1 + i%3), ID: r.ID})
		case 11:
			if all, err := b.Hints().List(hints.Hint{}, 10); err != nil || len(all) == 0 {
				t.Fatal(all, err)
			} else {
				follow(t, b, all[c.rng.IntN(len(all))].Hint, true)
			}
		}
	}
	c.watermark = b.Watermark(foci.ID{})
	var err error
	if c.hints, err = b.Hints().List(hints.Hint{}, 1000); err != nil {
		t.Fatal(err)
	}
}

func giveHint(t *testing.T, b *Backend, k hints.Hint) {
	t.Helper()
	if err := hintBy(b, k, share.Who{Principal: "somebody"}); err != nil {
		t.Fatal(err)
	}
}

// holds fails unless the backend has all content, and what it was told besides. It
// returns the rows of its index.
func (c *compacting) holds(t *testing.T, b *Backend) string {
	t.Helper()
	m := storetest.NewModel()
	for _, r := range c.records {
		if _, err := m.Add(r); err != nil {
			t.Fatal(err)
		}
	}
	settled(t, b, m)
	if err := storetest.Compare(withoutWatermark{b}, m); err != nil {
		t.Fatal(err)
	}
	checkLive(t, b, m)
	if w := b.Watermark(foci.ID{}); w != c.watermark {
		t.Fatalf("watermark %+v, want %+v", w, c.watermark)
	}
	if hints, err := b.Hints().List(hints.Hint{}, 1000); err != nil || !slices.Equal(hints, c.hints) {
		t.Fatalf("hints %v, %v, want %v", hints, err, c.hints)
	}
	if want := foci.Epoch((len(c.records)-1)/20*20 + 5); b.Epoch() != want {
		t.Fatalf("epoch %d, want %d", b.Epoch(), want)
	}
	rows, err := b.reader.Index().Dump()
	if err != nil {
		t.Fatal(err)
	}
	return string(rows)
}

// rebuilt opens what is on a disk, with and without the index, and ends the compaction.
func (c *compacting) rebuilt(t *testing.T, disk *vfs.Crashable) {
	t.Helper()
	b := open(t, compactOptions(disk))
	if b.reader.NotReady() != nil {
		t.Fatal(b.reader.NotReady())
	}
	rows := c.holds(t, b)
	closeIt(t, b)
	for range 2 {
		if err := disk.RemoveAll("/backend/index"); err != nil {
			t.Fatal(err)
		}
		b = open(t, compactOptions(disk))
		if again := c.holds(t, b); again != rows {
			t.Fatalf("the rebuilt index differs:\n%s\nwas\n%s", again, rows)
		}
		compactNow(t, b)
		rows = c.holds(t, b)
		closeIt(t, b)
	}
}

func crashCompaction(t *testing.T, seed uint64, of int) int {
	t.Helper()
	c := newCompacting(t, seed, 120)
	var crashes []*vfs.Crashable
	var mu sync.Mutex
	faulty := vfs.WithErrors(c.disk, func(op vfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpFileClose {
			mu.Lock()
			defer mu.Unlock()
			if c.rng.IntN(of) > 0 {
				return nil
			}
			how := vfs.Crash{Keep: keepChoices[c.rng.IntN(len(keepChoices))], Unit: vfs.Page, Source: c.rng.Uint64()}
			crashes = append(crashes, c.disk.Clone(how))
		}
		return nil
	})
	b := open(t, compactOptions(faulty))
	c.fill(t, b, 20)
	if err := b.reader.Index().Flush(); err != nil { // the index on the disk lacks what follows
		t.Fatal(err)
	}
	c.fill(t, b, 20)
	mu.Lock()
	crashes = nil
	mu.Unlock()
	compactNow(t, b)
	mu.Lock()
	taken := crashes
	mu.Unlock()
	if s := b.Compaction().Stats(); s.Removed < 2 {
		t.Fatalf("%+v", s)
	}
	closeIt(t, b)
	for _, disk := range taken {
		c.rebuilt(t, disk)
	}
	return len(taken)
}
