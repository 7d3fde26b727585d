package store

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// atEnd reports whether an operation is on the length note.
func atEnd(op vfs.Op) bool { return op.Path == endNote }

// noted is what the length note says.
func noted(t *testing.T, b *Backend, fs vfs.FS) segment.Pos {
	t.Helper()
	chain, err := segment.Load(fs, b.dir.Segments(), b.ID())
	if err != nil {
		t.Fatal(err)
	}
	p, err := chain.Noted()
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// TestMissingEndIsNoticed kills a backend, without more in its log than its length note
// says, and takes from the end of the log what had been acknowledged.
func TestMissingEndIsNoticed(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	b := open(t, testOptions(disk))
	m := storetest.NewModel()
	for i := range 20 {
		stores(t, b, m, newRecord(i, 1000))
	}
	end := noted(t, b, disk)
	killed := disk.Clone(vfs.Crash{Keep: 100, Unit: vfs.Page})
	closeIt(t, b)
	newest := "/backend/segments/0000000000000002.seg"
	whole, err := vfs.ReadFile(killed, newest, segment.MaxSize)
	if err != nil || end.Segment != 2 || len(withoutZerosAhead(whole)) != int(end.Offset+7)/8*8 {
		t.Fatalf("the note says %+v, the segment has %d bytes, %v", end, len(whole), err)
	}
	whole = whole[:end.Offset]
	for name, spoil := range map[string]func(fs vfs.FS) error{
		"cut a little": func(fs vfs.FS) error { return vfs.WriteFile(fs, newest, whole[:len(whole)-1]) },
		"cut":          func(fs vfs.FS) error { return vfs.WriteFile(fs, newest, whole[:len(whole)-5000]) },
		"cut to its head": func(fs vfs.FS) error {
			return vfs.WriteFile(fs, newest, whole[:segment.HeaderSize])
		},
		"zeroed": func(fs vfs.FS) error {
			return vfs.WriteFile(fs, newest, append(whole[:len(whole)-3000:len(whole)-3000], make([]byte, 3000)...))
		},
		"deleted": func(fs vfs.FS) error { return fs.Remove(newest) },
	} {
		for _, lose := range []bool{false, true} {
			clone := killed.Clone(vfs.Crash{Keep: 100, Unit: vfs.Page})
			if err := spoil(clone); err != nil {
				t.Fatal(err)
			}
			if lose {
				if err := clone.RemoveAll("/backend/index"); err != nil {
					t.Fatal(err)
				}
			}
			b := open(t, testOptions(clone))
			if _, _, err := b.Query(newRecord(19, 1000).ID, 0); foci.KindOf(err) != foci.NotReady {
				t.Errorf("%s, index lost %v: %v", name, lose, err)
			}
			closeIt(t, b)
		}
	}
	b = open(t, testOptions(killed))
	compare(t, b, m)
	closeIt(t, b)
}

// TestNoteIsNeverAhead looks at the length note whenever the log is about to be synced:
// it says no more than was synced before.
func TestNoteIsNeverAhead(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	var b *Backend
	var watch atomic.Bool
	var synced, seen atomic.Uint64
	o := testOptions(vfs.WithErrors(disk, func(op vfs.Op) error {
		if watch.Load() && onSegment(op) && op.Kind == errorfs.OpFileSyncData {
			text, err := vfs.ReadFile(disk, endNote, 100)
			if err != nil || uint64(text[12])|uint64(text[13])<<8 > synced.Load() {
				t.Errorf("the note says %d bytes, %d are synced, %v", uint64(text[12])|uint64(text[13])<<8, synced.Load(), err)
			}
			seen.Add(1)
		}
		return nil
	}))
	b = open(t, o)
	m := storetest.NewModel()
	stores(t, b, m, newRecord(0, 100))
	watch.Store(true)
	for i := range 20 {
		synced.Store(uint64(noted(t, b, disk).Offset))
		stores(t, b, m, newRecord(i+1, 100))
		if end := noted(t, b, disk); uint64(end.Offset) <= synced.Load() {
			t.Errorf("record %d is acknowledged, the note says %+v", i, end)
		}
	}
	if seen.Load() != 20 {
		t.Errorf("%d of 20 syncs were seen", seen.Load())
	}
	watch.Store(false)
	closeIt(t, b)
}

// TestNoteIsSyncedInTime takes the power away after each acknowledgement: the note says at
// least what had been acknowledged a tenth of a second before.
func TestNoteIsSyncedInTime(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	b := open(t, testOptions(disk))
	m := storetest.NewModel()
	type acknowledged struct {
		at  time.Time
		end segment.Pos
	}
	var all []acknowledged
	for i := range 20 {
		began := time.Now()
		stores(t, b, m, newRecord(i, 100))
		durable := noted(t, b, disk.Clone(vfs.Crash{}))
		for _, a := range all {
			if began.Sub(a.at) > segment.EndBehind && durable.Less(a.end) {
				t.Fatalf("record %d: the note says %+v, it was %+v %v ago", i, durable, a.end, began.Sub(a.at))
			}
		}
		all = append(all, acknowledged{time.Now(), noted(t, b, disk)})
		time.Sleep(segment.EndBehind / 8)
	}
	closeIt(t, b)
	if end := noted(t, b, disk.Clone(vfs.Crash{})); !all[len(all)-1].end.Less(end) {
		t.Errorf("after an orderly end the note says %+v, before it was %+v", end, all[len(all)-1].end)
	}
}

// TestNoteIsSyncedWhenIdle checks that the note of the last write becomes durable although no batch follows.
func TestNoteIsSyncedWhenIdle(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	b := open(t, testOptions(disk))
	defer closeIt(t, b)
	m := storetest.NewModel()
	for i := range 3 {
		stores(t, b, m, newRecord(i, 100))
		want := noted(t, b, disk)
		testwait.True(t, storetest.Patience, "the note survives a power loss", func() bool {
			return noted(t, b, disk.Clone(vfs.Crash{})) == want
		})
	}
}

// TestNoRecordsWithoutANote: while the length note cannot be written, what is in the log
// is acknowledged, and nothing more is taken. A failed sync is for good.
func TestNoRecordsWithoutANote(t *testing.T) {
	t.Parallel()
	for _, failing := range []errorfs.OpKind{errorfs.OpFileWriteAt, errorfs.OpFileSyncData} {
		disk := vfs.NewCrashable()
		var broken atomic.Bool
		b := open(t, testOptions(vfs.WithErrors(disk, func(op vfs.Op) error {
			if broken.Load() && atEnd(op) && op.Kind == failing {
				return syscall.ENOSPC
			}
			return nil
		})))
		m := storetest.NewModel()
		stores(t, b, m, newRecord(0, 100))
		broken.Store(true)
		taken := 1
		// One put starts the overdue sync of the note, and only a later put sees its error. The loop therefore
		// allows four more puts after the sync is overdue, even if the process was paused.
		for began, overdue := time.Now(), 0; overdue < 4; taken++ {
			if time.Since(began) > 2*segment.EndBehind {
				overdue++
			}
			if _, err := storetest.Put(b, newRecord(taken, 100)); err != nil {
				wantKind(t, err, foci.ReadOnly)
				break
			}
			if _, err := m.Add(newRecord(taken, 100)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Millisecond)
		}
		if b.Stats().ReadOnly == "" || failing == errorfs.OpFileWriteAt && taken > 3 {
			t.Fatalf("%v: %d records are taken without a note", failing, taken)
		}
		if !strings.Contains(b.Stats().ReadOnly, "length note") && !strings.Contains(b.Stats().ReadOnly, "fsync") {
			t.Errorf("%v: stats say %q", failing, b.Stats().ReadOnly)
		}
		compare(t, b, m)
		broken.Store(false)
		_, err := storetest.Put(b, newRecord(9, 100))
		if failing == errorfs.OpFileSyncData {
			wantKind(t, err, foci.ReadOnly)
		} else if err != nil || b.Stats().ReadOnly != "" {
			t.Errorf("%v: as there is space: %v, %q", failing, err, b.Stats().ReadOnly)
		}
		closeIt(t, b)
	}
}

// TestNoRecordsInAnUnlistedSegment fills a disk before the manifest of segments can list
// the next one. No record is taken, a crash is harmless, and as there is space the
// segment that was created is used.
func TestNoRecordsInAnUnlistedSegment(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	var full atomic.Bool
	o := testOptions(vfs.WithErrors(disk, func(op vfs.Op) error {
		if full.Load() && strings.Contains(op.Path, "/manifest.1.tmp") && op.Kind == errorfs.OpCreate {
			return syscall.ENOSPC
		}
		return nil
	}))
	o.SegmentBytes = minSegmentBytes
	b := open(t, o)
	m := storetest.NewModel()
	stores(t, b, m, newRecord(0, 3000))
	full.Store(true)
	for range 3 {
		_, err := storetest.Put(b, newRecord(1, 3000))
		wantKind(t, err, foci.ReadOnly)
		if !errors.Is(err, syscall.ENOSPC) || b.Stats().ReadOnly == "" {
			t.Errorf("%v; stats say %q", err, b.Stats().ReadOnly)
		}
	}
	compare(t, b, m)
	for _, keep := range []int{0, 100} {
		crashed := open(t, testOptions(disk.Clone(vfs.Crash{Keep: keep, Unit: vfs.Page})))
		compare(t, crashed, m)
		closeIt(t, crashed)
	}
	full.Store(false)
	stores(t, b, m, newRecord(1, 3000), newRecord(2, 3000))
	compare(t, b, m)
	if s := b.Stats(); s.ReadOnly != "" || s.Segments != 4 {
		t.Errorf("as there is space: %+v, want 4 segments", s)
	}
	closeIt(t, b)
	b = open(t, o)
	compare(t, b, m)
	closeIt(t, b)
}

// TestLostNoteIsWrittenAgain: a note that is missing, damaged or of a sealed segment
// harms nothing.
func TestLostNoteIsWrittenAgain(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	b := open(t, testOptions(disk))
	m := storetest.NewModel()
	stores(t, b, m, newRecord(0, 100))
	old, err := vfs.ReadFile(disk, endNote, 100)
	if err != nil {
		t.Fatal(err)
	}
	for i, spoil := range []func() error{
		func() error { return disk.Remove(endNote) },
		func() error { return vfs.WriteFile(disk, endNote, nil) },
		func() error { return vfs.WriteFile(disk, endNote, make([]byte, len(old))) },
		func() error { return vfs.WriteFile(disk, endNote, append(old, 0)) },
		func() error { return vfs.WriteFile(disk, endNote, old) },
	} {
		stores(t, b, m, newRecord(i+1, 100))
		closeIt(t, b)
		if err := spoil(); err != nil {
			t.Fatal(err)
		}
		b = open(t, testOptions(disk))
		compare(t, b, m)
		before := noted(t, b, disk)
		stores(t, b, m, newRecord(i+100, 100))
		if after := noted(t, b, disk); !before.Less(after) {
			t.Errorf("note %d: %+v, then %+v", i, before, after)
		}
	}
	closeIt(t, b)
}

// TestCrashBeforeEveryOperation makes a backend and fills some segments, and takes a
// crash before each operation that changes a file: what the disk had synced, all that
// was written, and some of it. Nothing that was acknowledged is lost, and no crash is
// taken for damage.
func TestCrashBeforeEveryOperation(t *testing.T) {
	t.Parallel()
	type crash struct {
		disk      *vfs.Crashable
		operation uint64
		acked     []record.Record
	}
	var mu sync.Mutex // mu guards crashes, acked and operations.
	var crashes []crash
	var acked []record.Record
	disk, operations := vfs.NewCrashable(), uint64(0)
	o := testOptions(vfs.WithErrors(disk, func(op vfs.Op) error {
		if op.Kind.ReadOrWrite() != errorfs.OpIsWrite || op.Kind == errorfs.OpFileClose {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		operations++
		for _, keep := range []int{0, 50, 100} {
			crashes = append(crashes, crash{disk.Clone(vfs.Crash{Keep: keep, Unit: vfs.Page, Source: operations}), operations, acked})
		}
		return nil
	}))
	o.SegmentBytes = minSegmentBytes
	b := open(t, o)
	for i := range 4 {
		r := storetest.Record(record.OpPut, fmt.Sprint("key ", i), int64(i+1), make([]byte, 2500), nil)
		_, err := storetest.Put(b, r)
		noError(t, err)
		mu.Lock()
		acked = append(acked, r)
		mu.Unlock()
	}
	closeIt(t, b)
	mu.Lock()
	defer mu.Unlock()
	t.Logf("%d operations", operations)
	for _, c := range crashes {
		b := open(t, testOptions(c.disk))
		if err := b.LogDamage(); err != nil {
			t.Fatalf("crash before operation %d is taken for damage: %v", c.operation, err)
		}
		for _, r := range c.acked {
			if s, err := b.Have(r.ID, r.Version, r.Hash, record.Shard{}); s != wire.HaveStored || err != nil {
				t.Fatalf("crash before operation %d: %v of %d acknowledged is lost: %v, %v", c.operation, r.Version, len(c.acked), s, err)
			}
		}
		closeIt(t, b)
	}
}
