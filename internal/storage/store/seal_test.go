package store

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// storeAt is a store of one key by the layout of an epoch.
func storeAt(e foci.Epoch, key string, at int64) *wire.Store {
	return &wire.Store{
		Target: wire.Target{Epoch: e},
		Record: storetest.Record(record.OpPut, key, at, []byte(key), nil),
	}
}

// wantSealed checks that a store was refused, and that the error has the epoch.
func wantSealed(t *testing.T, err error, e foci.Epoch) {
	t.Helper()
	var sealed commit.Sealed
	if foci.KindOf(err) != foci.StaleLayout || !errors.As(err, &sealed) || foci.Epoch(sealed) != e {
		t.Fatalf("%v, want a refusal with epoch %d", err, e)
	}
}

// TestSealInLogOrder queues one store before the record of a newer epoch and one after it,
// while the log is being synced. The first is acknowledged, and visible when the epoch is
// adopted; the second is refused, although it came when its epoch was the backend's.
func TestSealInLogOrder(t *testing.T) {
	t.Parallel()
	var held atomic.Bool
	release := make(chan struct{})
	b := open(t, testOptions(vfs.WithErrors(vfs.NewCrashable(), func(op vfs.Op) error {
		if held.Load() && inSegments(op) && op.Kind == errorfs.OpFileSyncData {
			<-release
		}
		return nil
	})))
	defer closeIt(t, b)
	if err := storetest.Adopt(b, 1); err != nil {
		t.Fatal(err)
	}
	queued := 0
	wait := func() {
		t.Helper()
		queued++
		testwait.Until(t, storetest.Patience, "an item is queued", func() error {
			if n := b.queue.Len(); n != queued {
				return fmt.Errorf("%d are", n)
			}
			return nil
		})
	}
	put := func(key string) chan error {
		ended := make(chan error, 1)
		b.Put(storeAt(1, key, 5), func(_ bool, err error) { ended <- err })
		wait()
		return ended
	}
	held.Store(true)
	syncing, before := put("syncing"), put("before")
	adopted := make(chan error, 1)
	go func() {
		err := storetest.Adopt(b, 2)
		if v, _, e := b.Query(storeAt(1, "before", 5).Record.ID, 0); err == nil && (e != nil || v.Count != 1) {
			err = fmt.Errorf("the store before the seal is not visible: %+v, %w", v, e)
		}
		adopted <- err
	}()
	wait()
	after := put("after")
	close(release)
	for _, ended := range []chan error{syncing, before, adopted} {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
	wantSealed(t, <-after, 2)
	_, err := storetest.PutStore(b, storeAt(1, "before", 5))
	wantSealed(t, err, 2) // a repeat
	repair := storeAt(1, "repair", 5)
	repair.Repair = true
	_, err = storetest.PutStore(b, repair)
	wantSealed(t, err, 2)
	if _, err := storetest.PutStore(b, storeAt(2, "after", 5)); err != nil {
		t.Error(err)
	}
}

// TestSealByRange refuses stores only where the owners have changed since, and after a
// restart everywhere, until the layout is adopted again. That writes nothing.
func TestSealByRange(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	b := open(t, testOptions(disk))
	moved := storeAt(3, "moved", 1).Record.ID.Prefix()
	since := func(prefix uint64) foci.Epoch {
		if prefix == moved {
			return 4
		}
		return 2
	}
	check := func(b *Backend, at int64) {
		t.Helper()
		_, err := storetest.PutStore(b, storeAt(3, "moved", at))
		wantSealed(t, err, 5)
		if _, err := storetest.PutStore(b, storeAt(3, "stays", at)); err != nil {
			t.Fatal(err)
		}
		_, err = storetest.PutStore(b, storeAt(1, "stays", at+1))
		wantSealed(t, err, 5)
	}
	adopt := func(b *Backend, e foci.Epoch) {
		t.Helper()
		if err := b.Adopt(e, since); err != nil {
			t.Fatal(err)
		}
	}
	adopt(b, 5)
	check(b, 10)
	if err := storetest.Adopt(b, 3); err != nil { // an older layout changes nothing
		t.Fatal(err)
	}
	check(b, 20)
	closeIt(t, b)

	b = open(t, testOptions(disk))
	defer closeIt(t, b)
	segments := b.Stats().Segments
	adopt(b, 5)
	if n := b.Stats().Segments; n != segments {
		t.Errorf("%d segments after a start that stores nothing, %d before", n, segments)
	}
	check(b, 30)
}

// TestSealOnAFullDisk takes the reserved space: a range must be able to move away.
func TestSealOnAFullDisk(t *testing.T) {
	t.Parallel()
	disk := &smallDisk{FS: vfs.NewCrashable()}
	disk.free.Store(32 << 20) // Even small objects do not fit.
	b := open(t, testOptions(disk))
	defer closeIt(t, b)
	_, err := storetest.PutStore(b, storeAt(0, "k", 1))
	wantKind(t, err, foci.ReadOnly)
	if err := storetest.Adopt(b, 2); err != nil || b.Epoch() != 2 {
		t.Fatalf("epoch %d, %v", b.Epoch(), err)
	}
	if b.Stats().ReadOnly == "" {
		t.Error("the stats no longer say that the disk is full")
	}
}

// TestSealWhileTheIndexIsFull: a new layout comes while the index waits for space. Its seal is
// in effect all the same: a store that has passed the node's own check may still come.
func TestSealWhileTheIndexIsFull(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	b := open(t, fullOptions(onlyIndex(vfs.NewCrashable(), &full)))
	stores(t, b, storetest.NewModel(), small(0))
	full.Store(true)
	go func() { _ = b.reader.Index().Flush() }()
	<-b.reader.Index().Full()
	_ = b.Adopt(5, func(uint64) foci.Epoch { return 5 })
	full.Store(false)
	testwait.True(t, storetest.Patience, "the index to have space", func() bool { return b.health.WriteRefusal() == nil })
	heard := make(chan error, 1)
	b.Put(&wire.Store{Target: wire.Target{Epoch: 4}, Record: small(1)}, func(_ bool, err error) { heard <- err })
	wantKind(t, <-heard, foci.StaleLayout)
	closeIt(t, b)
}
