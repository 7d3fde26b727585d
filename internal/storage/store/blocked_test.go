package store

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// slowDisk holds what the index creates until it is let go, and then may be
// full: so commits of the index wait although nothing says that it is full. It
// holds the log's first write too.
type slowDisk struct {
	held    atomic.Bool
	letGo   chan struct{}
	first   sync.Once
	writing chan struct{} // closed: the log's first write is held
	goOn    chan struct{}
	syncs   atomic.Int64 // of the log
	index   atomic.Bool  // full for the index
	log     atomic.Bool  // full for the log, after its first fsync
}

func (d *slowDisk) on(fs vfs.FS) vfs.FS {
	return vfs.WithErrors(fs, func(op vfs.Op) error {
		if !d.held.Load() {
			return nil
		}
		if inSegments(op) {
			return d.ofLog(op)
		}
		if op.Kind == errorfs.OpCreate {
			<-d.letGo
		}
		if d.index.Load() && (op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpFileWrite) {
			return syscall.ENOSPC
		}
		return nil
	})
}

func (d *slowDisk) ofLog(op vfs.Op) error {
	switch op.Kind {
	case errorfs.OpFileSyncData:
		if onSegment(op) {
			d.syncs.Add(1)
		}
	case errorfs.OpFileWrite, errorfs.OpCreate:
		d.first.Do(func() { close(d.writing); <-d.goOn })
		if d.log.Load() && d.syncs.Load() > 0 {
			return syscall.ENOSPC
		}
	}
	return nil
}

// blocked is a backend whose index takes no commit until the disk is let go. It
// writes the first of its records; the others wait to be taken. What each of
// them hears comes from heard.
func blocked(t *testing.T, fs vfs.FS, records int) (b *Backend, d *slowDisk, heard chan error) {
	t.Helper()
	return blockedAfter(t, fs, records, func(*Backend) {})
}

// blockedAfter is like blocked, but calls prepare while the index still works.
func blockedAfter(t *testing.T, fs vfs.FS, records int, prepare func(*Backend)) (b *Backend, d *slowDisk, heard chan error) {
	t.Helper()
	d = &slowDisk{letGo: make(chan struct{}), writing: make(chan struct{}), goOn: make(chan struct{})}
	o := fullOptions(d.on(fs))
	o.MaxBatchRecords = 60
	b = open(t, o)
	prepare(b)
	noError(t, b.reader.Index().Flush()) // both tables are empty, and no spill is running
	d.held.Store(true)
	for table := range byte(2) { // the spill of the first table waits for the disk
		noError(t, testwait.Return(t, storetest.Patience, "a table of the index is filled", func() error { return fillTable(b, table, o.MemTableBytes) }))
	}
	heard = make(chan error, records)
	for i := range records {
		b.Put(&wire.Store{Record: small(i)}, func(_ bool, err error) { heard <- err })
		if i == 0 {
			<-d.writing
		}
	}
	return b, d, heard
}

// refusedSoon fails the test unless the given number of records are refused without waiting for the disk.
func refusedSoon(t *testing.T, heard chan error, records int) {
	t.Helper()
	late := time.After(storetest.Patience)
	for i := range records {
		select {
		case err := <-heard:
			wantKind(t, err, foci.ReadOnly)
		case <-late:
			t.Fatalf("%d of %d records are answered", i, records)
		}
	}
}

// TestNobodyWaitsForSpace: records are in all places on their way into the index
// when that turns out to wait for space: entering it, in the log behind that,
// not yet taken. Each is answered. Those in the log are found later.
func TestNobodyWaitsForSpace(t *testing.T) {
	t.Parallel()
	const records, inLog = 200, 1 + 60 + 60
	disk := vfs.NewCrashable()
	b, slow, heard := blocked(t, disk, records)
	close(slow.goOn)
	testwait.True(t, time.Minute, "all batches to be in the log", func() bool { return slow.syncs.Load() >= commit.PipelineDepth })
	slow.index.Store(true)
	close(slow.letGo)
	refusedSoon(t, heard, records)
	if n := b.Stats().Queued; n != 0 {
		t.Errorf("%d records hold their place in the queue", n)
	}
	slow.index.Store(false)
	takes(t, b, storetest.NewModel(), small(inLog-1)) // it is there, or will be
	if n := b.Stats().Records; n != inLog {
		t.Errorf("%d records have entered the index, want %d", n, inLog)
	}
	m := storetest.NewModel()
	for i := range records {
		takes(t, b, m, small(i))
	}
	compare(t, b, m)
	closeIt(t, b)
	b = open(t, testOptions(disk))
	compare(t, b, m)
	closeIt(t, b)
}

// TestLateRecordIsRefusedToo: a record that was accepted just before the index
// turned out to wait for space, and is queued when all others have been refused,
// does not wait either.
func TestLateRecordIsRefusedToo(t *testing.T) {
	t.Parallel()
	const records = 200
	b, slow, heard := blocked(t, vfs.NewCrashable(), records)
	close(slow.goOn)
	testwait.True(t, time.Minute, "all batches to be in the log", func() bool { return slow.syncs.Load() >= commit.PipelineDepth })
	slow.index.Store(true)
	close(slow.letGo)
	refusedSoon(t, heard, records)
	if err := b.accept(&wire.Store{Record: small(records)}, func(_ bool, err error) { heard <- err }); err != nil {
		t.Fatal(err)
	}
	refusedSoon(t, heard, 1)
	slow.index.Store(false)
	closeIt(t, b)
}

// TestFailedGroupHearsAtOnce: a record that cannot be written to the log is
// refused although the index has not taken the one before.
func TestFailedGroupHearsAtOnce(t *testing.T) {
	t.Parallel()
	b, slow, heard := blocked(t, vfs.NewCrashable(), 2)
	slow.log.Store(true)
	close(slow.goOn)
	refusedSoon(t, heard, 1)
	slow.log.Store(false)
	close(slow.letGo)
	if err := <-heard; err != nil {
		t.Error(err)
	}
	takes(t, b, storetest.NewModel(), small(1))
	closeIt(t, b)
}

// fillTable commits at least size bytes of rows at once. The keys depend on the table's number.
func fillTable(b *Backend, table byte, size int64) error {
	rows, value := b.reader.Index().NewRows(), make([]byte, 1000)
	for i := range size/int64(len(value)) + 1 {
		id := foci.ID{8: table}
		binary.LittleEndian.PutUint64(id[:], uint64(i))
		if err := rows.SetHint(foci.MaxGroups, &id, value); err != nil {
			return err
		}
	}
	return rows.Commit()
}
