package index

import (
	"bytes"
	"encoding/binary"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// gate keeps files from being made while it is held.
type gate struct{ sync.Mutex }

// on is a file system in which the gate stops spills; onMerges one in which it stops compactions.
func (g *gate) on(fs vfs.FS) vfs.FS       { return g.before(fs, spillName) }
func (g *gate) onMerges(fs vfs.FS) vfs.FS { return g.before(fs, "*.sst") }

func (g *gate) before(fs vfs.FS, pattern string) vfs.FS {
	return vfs.WithErrors(fs, func(op vfs.Op) error {
		if is, _ := path.Match(pattern, path.Base(op.Path)); is && op.Kind == errorfs.OpCreate {
			g.Lock()
			defer g.Unlock()
		}
		return nil
	})
}

// commitHint commits the i-th of many rows, and a cursor that says so.
func commitHint(x *Index, i int) error {
	rows := x.NewRows()
	err := rows.SetHint(foci.Group(i), new(foci.ID), bytes.Repeat([]byte{byte(i)}, 50))
	if err == nil {
		err = rows.SetMeta(&Meta{Cursor: segment.Pos{Segment: uint64(i)}})
	}
	if err == nil {
		err = rows.Commit()
	}
	_ = rows.Close()
	return err
}

func hints(t *testing.T, x *Index) (n int) {
	t.Helper()
	err := x.Hints(0, new(foci.ID), func(foci.Group, foci.ID, []byte) bool {
		n++
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// TestScanSeesWhatIsSpilled: rows that are being written out are found, by their keys
// and by a scan.
func TestScanSeesWhatIsSpilled(t *testing.T) {
	var g gate
	x := openTest(t, testOptions(g.on(vfs.NewCrashable())))
	defer x.Close()
	g.Lock()
	n := 0
	for frozen := false; !frozen; {
		n++
		if err := commitHint(x, n); err != nil {
			t.Fatal(err)
		}
		x.mu.RLock()
		frozen = x.frozen != nil
		x.mu.RUnlock()
	}
	if err := commitHint(x, n+1); err != nil {
		t.Fatal(err)
	}
	if got := hints(t, x); got != n+1 {
		t.Errorf("a scan finds %d rows, want %d", got, n+1)
	}
	for i := 1; i <= n+1; i++ {
		if row, err := x.Hint(foci.Group(i), new(foci.ID)); err != nil || len(row) != 50 || row[0] != byte(i) {
			t.Fatalf("row %d is %x, %v", i, row, err)
		}
	}
	g.Unlock()
}

// TestScanOutlivesItsTable: the rows of a scan stay as they are when their table is spilled
// and others are filled meanwhile.
func TestScanOutlivesItsTable(t *testing.T) {
	x := openTest(t, testOptions(vfs.NewCrashable()))
	defer x.Close()
	const rows = 200
	for i := 1; i <= rows; i++ {
		if err := commitHint(x, i); err != nil {
			t.Fatal(err)
		}
	}
	n := 0
	err := x.Hints(0, new(foci.ID), func(g foci.Group, _ foci.ID, row []byte) bool {
		if n++; n == 1 {
			for i := rows + 1; i < 4*rows; i++ {
				if err := commitHint(x, i); err != nil {
					t.Fatal(err)
				}
				if i%rows == 0 {
					if err := x.Flush(); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
		if int(g) != n || len(row) != 50 || row[0] != byte(n) {
			t.Fatalf("row %d is of group %d, %x", n, g, row)
		}
		return true
	})
	if err != nil || n != rows {
		t.Errorf("the scan has %d rows, want %d; %v", n, rows, err)
	}
}

// TestSpillHasItsCursor: after a crash the index has the rows up to its cursor, and
// no others.
func TestSpillHasItsCursor(t *testing.T) {
	disk := vfs.NewCrashable()
	x := openTest(t, testOptions(disk))
	defer x.Close()
	for i := 1; i <= 100; i++ {
		if err := commitHint(x, i); err != nil {
			t.Fatal(err)
		}
	}
	if err := x.Flush(); err != nil {
		t.Fatal(err)
	}
	for i := 101; i <= 110; i++ { // these are lost
		if err := commitHint(x, i); err != nil {
			t.Fatal(err)
		}
	}
	crashed := openTest(t, testOptions(disk.Clone(vfs.Crash{})))
	defer crashed.Close()
	m, err := crashed.Meta()
	if n := hints(t, crashed); err != nil || n != 100 || m.Cursor.Segment != 100 {
		t.Errorf("%d rows and the cursor %d, %v, want 100", n, m.Cursor.Segment, err)
	}
}

// TestTablesAreBounded: while nothing can be spilled, rows are taken up to the limit of
// two tables; then a commit waits, and goes on when there is room.
func TestTablesAreBounded(t *testing.T) {
	var g gate
	x := openTest(t, testOptions(g.on(vfs.NewCrashable())))
	defer x.Close()
	g.Lock()
	rows := testmain.Size(2500, 5000)
	var taken atomic.Int64
	ended := make(chan error, 1)
	go func() {
		for i := 1; i <= rows; i++ {
			if err := commitHint(x, i); err != nil {
				ended <- err
				return
			}
			taken.Store(int64(i))
		}
		ended <- nil
	}()
	last, since := int64(-1), time.Now()
	testwait.True(t, time.Minute, "the tables to be full, and all committed rows to be found", func() bool {
		if n := taken.Load(); n != last {
			last, since = n, time.Now()
		}
		x.mu.RLock()
		full := x.frozen != nil && x.active.bytes >= x.limit
		x.mu.RUnlock()
		// If commits fail to block, the 100 ms give them time to exceed the limit.
		return full && time.Since(since) > 100*time.Millisecond && hints(t, x) == int(last)
	})
	x.mu.RLock()
	bytes := x.active.bytes + x.frozen.bytes
	x.mu.RUnlock()
	if most := 2*x.limit + 512; bytes < 2*x.limit || bytes > most {
		t.Errorf("the tables hold %d bytes, want %d to %d", bytes, 2*x.limit, most)
	}
	g.Unlock()
	if err := <-ended; err != nil || hints(t, x) != rows {
		t.Errorf("in the end there are %d rows, %v", hints(t, x), err)
	}
}

// TestSpillIsTriedAgain: while a spill fails the index says so, and its rows are found;
// then it goes on by itself.
func TestSpillIsTriedAgain(t *testing.T) {
	var broken atomic.Bool
	broken.Store(true)
	disk := vfs.NewCrashable()
	x := openTest(t, testOptions(vfs.WithErrors(disk, func(op vfs.Op) error {
		if broken.Load() && path.Base(op.Path) == spillName && op.Kind == errorfs.OpFileWrite {
			return errorfs.ErrInjected
		}
		return nil
	})))
	defer x.Close()
	if err := commitHint(x, 1); err != nil {
		t.Fatal(err)
	}
	flushed := make(chan error, 1)
	go func() { flushed <- x.Flush() }()
	testwait.True(t, time.Minute, "the index to say that it cannot write", func() bool { return x.Trouble() != "" })
	if n := hints(t, x); n != 1 {
		t.Errorf("%d rows are found", n)
	}
	broken.Store(false)
	if err := <-flushed; err != nil || x.Trouble() != "" || hints(t, x) != 1 {
		t.Errorf("flushed: %v, trouble: %q", err, x.Trouble())
	}
}

// TestConcurrentUse commits, looks up, scans and flushes at the same time: for the race
// detector. A scan must see the rows up to some commit, and no gap.
func TestConcurrentUse(t *testing.T) {
	x := openTest(t, testOptions(vfs.NewCrashable()))
	defer x.Close()
	rows := testmain.Size[int64](1500, 4000)
	var taken atomic.Int64
	var wg sync.WaitGroup
	for range 3 {
		wg.Go(func() {
			for n := taken.Load(); n < rows; n = taken.Load() {
				found := int64(0)
				err := x.Hints(0, new(foci.ID), func(g foci.Group, _ foci.ID, row []byte) bool {
					found++
					return int64(g) == found && row[0] == byte(found)
				})
				if err != nil || found < n {
					t.Errorf("a scan found %d rows of %d, %v", found, n, err)
					return
				}
				if row, err := x.Hint(foci.Group(n), new(foci.ID)); n > 0 && (row == nil || err != nil) {
					t.Errorf("row %d is missing, %v", n, err)
					return
				}
			}
		})
	}
	wg.Go(func() {
		for taken.Load() < rows {
			if err := x.Flush(); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for i := 1; i <= int(rows); i++ {
		if err := commitHint(x, i); err != nil {
			t.Fatal(err)
		}
		taken.Store(int64(i))
	}
	wg.Wait()
}

// TestSpillsWaitForCompaction: while Pebble merges no tables, it gets so many of them and
// no more; each is one search more for a look-up. Then spills go on by themselves.
func TestSpillsWaitForCompaction(t *testing.T) {
	var merging gate
	merging.Lock()
	x := openTest(t, testOptions(merging.onMerges(vfs.NewCrashable())))
	defer x.Close()
	const spills = maxSublevels + 30
	var done atomic.Int64
	ended := make(chan error, 1)
	go func() {
		for i := 1; i <= spills; i++ {
			err := commitHint(x, i)
			if err == nil {
				err = x.Flush()
			}
			if err != nil {
				ended <- err
				return
			}
			done.Store(int64(i))
		}
		ended <- nil
	}()
	last, since := int64(-1), time.Now()
	testwait.True(t, time.Minute, "the spills to wait", func() bool {
		if n := done.Load(); n != last {
			last, since = n, time.Now()
		}
		// If spills fail to block, the 300 ms give them time to exceed the limit.
		return time.Since(since) > 300*time.Millisecond && pebbleOf(x).Metrics().Levels[0].Sublevels >= maxSublevels
	})
	if n := pebbleOf(x).Metrics().Levels[0].Sublevels; n != maxSublevels {
		t.Errorf("Pebble has %d tables that are not merged, want %d", n, maxSublevels)
	}
	merging.Unlock()
	if err := <-ended; err != nil || hints(t, x) != spills {
		t.Errorf("in the end there are %d rows, %v", hints(t, x), err)
	}
}

// TestFlushWaitsForAll: a flush beside commits, which freeze tables too, returns when all
// that was committed before it is in Pebble.
func TestFlushWaitsForAll(t *testing.T) {
	o := testOptions(vfs.WithErrors(vfs.NewCrashable(), func(op vfs.Op) error {
		if op.Kind == errorfs.OpCreate && path.Base(op.Path) == spillName {
			time.Sleep(time.Millisecond) // a slow disk: commits wait for it, too
		}
		return nil
	}))
	o.MemTableBytes = 1 // each commit fills a table
	x := openTest(t, o)
	defer x.Close()
	rows := testmain.Size[int64](100, 300)
	var taken atomic.Int64
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() {
		for i := 1; i <= int(rows) && !t.Failed(); i++ {
			if err := commitHint(x, i); err != nil {
				t.Error(err)
			}
			taken.Store(int64(i))
		}
	})
	for n := int64(0); n < rows; n = taken.Load() {
		if err := x.Flush(); err != nil {
			t.Fatal(err)
		}
		if n == 0 {
			continue
		}
		row, closer, err := pebbleOf(x).Get(metaCursor)
		if err != nil {
			t.Fatal(err)
		}
		at := int64(binary.LittleEndian.Uint64(row))
		if err := closer.Close(); err != nil || at < n {
			t.Fatalf("%d commits were there, and after a flush Pebble has %d, %v", n, at, err)
		}
	}
}

// TestSortKeys: keys are sorted as bytes, also those that others begin with, and those that
// differ late.
func TestSortKeys(t *testing.T) {
	for _, names := range [][]string{
		{"n"},
		{"nb\x00abc", "nb\x00ab", "nb\x00ab\x00", "nb\x00b", "nb\x00ab\x00\x00"},
		{"o12345678b", "o12345678a", "o1234567", "o", "o123456789"},
		{"n\xff\xff", "n\xff", "n\x00", "n\x7f\xff\xff\xff\xff\xff\xff\xff\xff", "n\x80"},
	} {
		var keys []tableKey
		var run []uint32
		for i, n := range names {
			keys, run = append(keys, tableKey{key: []byte(n)}), append(run, uint32(i))
		}
		sortKeys(keys, run)
		var got []string
		for _, k := range run {
			got = append(got, names[k])
		}
		if !slices.IsSorted(got) || len(got) != len(names) {
			t.Errorf("%q are sorted as %q", names, got)
		}
	}
}
