package store

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/compactor"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// logDisk is a disk of a fixed size on which only the segments take space.
type logDisk struct {
	vfs.FS
	size atomic.Int64
}

func (d *logDisk) used(dir string) (bytes int64) {
	dir = d.PathJoin(dir, datadir.SegmentsDir)
	names, _ := d.List(dir) // A new backend has no such directory.
	for _, name := range names {
		if info, err := d.Stat(d.PathJoin(dir, name)); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

func (d *logDisk) GetDiskUsage(dir string) (pebblevfs.DiskUsage, error) {
	return pebblevfs.DiskUsage{AvailBytes: uint64(max(d.size.Load()-d.used(dir), 0))}, nil
}

// The segment is larger than the free space. Readers and the scrubber run while its file is truncated.
func TestScatteredDeletesFreeAFullDisk(t *testing.T) {
	testmain.Slow(t)
	for name, c := range map[string]struct {
		size, every int
		free        int64
	}{
		"a tenth of small objects":               {40 << 10, 10, 12 * mib},
		"a tenth of large objects":               {testmain.Size(mib, 2*mib), 10, 12 * mib},
		"a few objects with the reserve used up": {200 << 10, 50, compactor.IndexSlack},
	} {
		t.Run(name, func(t *testing.T) {
			disk := &logDisk{FS: vfs.OS()}
			disk.size.Store(1 << 30)
			o := compactOptions(disk)
			o.CacheBytes = 4 * mib
			segmentBytes := testmain.Size(13*mib, 21*mib)
			o.Dir, o.SegmentBytes, o.HistoryAge, o.ScrubRate = t.TempDir(), int64(segmentBytes), -1, 1<<40
			b := open(t, o)
			defer closeIt(t, b)
			m, deleted := storetest.NewModel(), int64(0)
			var live []record.Record
			for i := range (segmentBytes + mib) / c.size {
				r := storetest.Record(record.OpPut, fmt.Sprint("key", i), int64(1000+i), pattern(int64(1000+i), c.size), nil)
				if stores(t, b, m, r); i%c.every != 9 {
					live = append(live, r)
					continue
				}
				stores(t, b, m, storetest.Record(record.OpRemove, r.Name.Key, 5000, nil, nil))
				deleted += int64(c.size)
			}
			before := b.Compaction().Stats().Log
			disk.size.Store(disk.used(o.Dir) + c.free)
			ended := make(chan error, 1)
			go func() { ended <- b.Compaction().Run() }()
			for running := true; running; running = len(ended) == 0 {
				for i := range live {
					if there, err := readsVersion(b, live[i].Name.Key, live[i].Version, func() {}); !there || err != nil {
						t.Fatalf("%s: found %t, error %v", live[i].Name, there, err)
					}
				}
				st := scrubbed(t, b)
				wantSound(t, &st)
			}
			if err := <-ended; err != nil {
				t.Fatal(err)
			}
			if freed := int64(before - b.Compaction().Stats().Log); freed < deleted*9/10 {
				t.Errorf("compaction freed %d of %d deleted bytes", freed, deleted)
			}
			settled(t, b, m)
			compare(t, b, m)
		})
	}
}

// inSteps opens a backend whose disk has room for only a part of a segment.
func inSteps(t *testing.T, fs vfs.FS) *Backend {
	t.Helper()
	disk := &smallDisk{FS: fs}
	disk.free.Store(compactor.IndexSlack + 1500)
	return open(t, compactOptions(disk))
}

func TestCrashWhileASegmentIsShortened(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	c, rng := newCompacting(t, 1, 60), rand.New(rand.NewPCG(1, 1))
	var mu sync.Mutex
	var crashes []*vfs.Crashable
	headers, oneIn := 0, testmain.Size(120, 24)
	b := inSteps(t, vfs.WithErrors(c.disk, func(op vfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if writesHeader(op) {
			headers++
		}
		if writesHeader(op) && headers <= 8 || op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpFileClose && rng.IntN(oneIn) == 0 {
			crashes = append(crashes, c.disk.Clone(vfs.Crash{Keep: keepChoices[rng.IntN(len(keepChoices))], Unit: vfs.Page, Source: rng.Uint64()}))
		}
		return nil
	}))
	compactNow(t, b)
	closeIt(t, b)
	if headers == 0 {
		t.Fatal("no segment was shortened")
	}
	for _, disk := range append(crashes, c.disk) {
		rebuilt := disk.Clone(vfs.Crash{Keep: 100, Unit: vfs.Page})
		if err := rebuilt.RemoveAll("/backend/index"); err != nil {
			t.Fatal(err)
		}
		for _, disk := range []vfs.FS{disk, rebuilt} {
			o := compactOptions(disk)
			o.ScrubRate = 1 << 40
			b := open(t, o)
			c.holds(t, b)
			st := scrubbed(t, b)
			wantSound(t, &st)
			compactNow(t, b)
			c.holds(t, b)
			closeIt(t, b)
		}
	}
}

func writesHeader(op vfs.Op) bool {
	return op.Kind == errorfs.OpFileWriteAt && op.Offset == 0 && strings.HasSuffix(op.Path, ".seg")
}

func TestShorteningResumesAfterAnError(t *testing.T) {
	t.Parallel()
	for failing := range int64(4) {
		c := newCompacting(t, 2, 60)
		var writes atomic.Int64
		b := inSteps(t, vfs.WithErrors(c.disk, func(op vfs.Op) error {
			if writesHeader(op) && writes.Add(1) == failing+1 {
				return syscall.EIO
			}
			return nil
		}))
		if b.Compaction().Run() == nil {
			t.Error("compaction did not report the failed write")
		}
		if !b.compaction.Originals().Any() {
			t.Error("tombstones can be destroyed although the log holds records without rows")
		}
		compactNow(t, b)
		closeIt(t, b)
		c.rebuilt(t, c.disk)
	}
}

func TestOldVersionInALiveSegmentKeepsNoOthers(t *testing.T) {
	t.Parallel()
	b := open(t, compactOptions(vfs.NewCrashable()))
	defer closeIt(t, b)
	m := storetest.NewModel()
	stores(t, b, m, storetest.Record(record.OpPut, "hot", 1, pattern(1, 10), nil))
	stores(t, b, m, storetest.Record(record.OpAppend, "hot", 2, pattern(2, 10), nil))
	stores(t, b, m, storetest.Record(record.OpPut, "cold", 3, pattern(3, 7000), nil))
	for i := range int64(40) {
		stores(t, b, m, storetest.Record(record.OpPut, "hot", 10+i, pattern(i, 3000), nil))
	}
	compactNow(t, b)
	if dropped := settled(t, b, m); dropped < 38 {
		t.Errorf("compaction dropped %d of 39 replaced versions", dropped)
	}
	compare(t, b, m)
}
