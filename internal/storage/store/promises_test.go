package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/promises"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

func putPlain(b *Backend, r record.Record) error {
	done := make(chan error, 1)
	b.Put(&wire.Store{Record: r}, func(_ bool, err error) { done <- err })
	return <-done
}

// TestPromisesSurvive: what was promised is refused after the power was cut, too. A backend that
// has promised nothing has no file for that, and its puts write none.
func TestPromisesSurvive(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	o := testOptions(disk)
	b := open(t, o)
	old := storetest.Record(record.OpPut, "key", storetest.Now-20, []byte("old"), nil)
	if err := putPlain(b, old); err != nil {
		t.Fatal(err)
	}
	name := disk.PathJoin(o.Dir, promises.File)
	if _, err := disk.Stat(name); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("%s after a put: %v", promises.File, err)
	}
	ballot := foci.Version{Time: storetest.Now, Nonce: 1}
	rep, err := b.Prepare(&wire.Prepare{ID: old.ID, Ballot: ballot, Limit: 4}, share.Who{})
	if err != nil || rep.Outbid || rep.ReplicaState.Base != old.Version || len(rep.Entries) != 1 {
		t.Fatalf("%+v, %v", rep, err)
	}
	if rep, err := b.Prepare(&wire.Prepare{ID: old.ID, Ballot: old.Version, Limit: 4}, share.Who{}); err != nil || !rep.Outbid || rep.Promised != ballot {
		t.Fatalf("an older ballot: %+v, %v", rep, err)
	}
	between := storetest.Record(record.OpPut, "key", storetest.Now-10, []byte("between"), nil)
	check := func(b *Backend) {
		t.Helper()
		if err := putPlain(b, between); foci.KindOf(err) != foci.Outbid {
			t.Errorf("a put that is older than the promise: %v", err)
		}
		if err := putPlain(b, old); err != nil {
			t.Errorf("a record that was stored before it: %v", err)
		}
		if p := b.Promises().Of(old.ID, new(record.ReplicaState)).Promised; p.Less(ballot) {
			t.Errorf("%v is promised, want %v at least", p, ballot)
		}
	}
	check(b)
	o.FS = disk.Clone(vfs.Crash{})
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	again := open(t, o)
	check(again)
	if err := again.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestTakenOver: a record that was taken over from others is not acknowledged when it is sent again,
// as an old owner may have promised not to take it; and the vote says where old owners differed. A
// restart changes nothing.
func TestTakenOver(t *testing.T) {
	t.Parallel()
	disk := vfs.NewCrashable()
	o := testOptions(disk)
	b := open(t, o)
	old := storetest.Record(record.OpPut, "key", storetest.Now-20, []byte("old"), nil)
	promised := foci.Version{Time: storetest.Now, Nonce: 1}
	if err := b.Promises().Inherit(&wire.HandoffState{Promised: promised}); err != nil {
		t.Fatal(err)
	}
	repair := make(chan error, 1)
	b.Put(&wire.Store{Record: old, Repair: true, Held: true}, func(_ bool, err error) { repair <- err })
	if err := <-repair; err != nil {
		t.Fatal(err)
	}
	var h promise.TransferTracker
	h.SourceLacks(old.ID, &record.ReplicaState{Base: old.Version}, promised)
	if err := b.Promises().TakeOver(&h); err != nil {
		t.Fatal(err)
	}
	check := func(b *Backend) {
		t.Helper()
		if err := putPlain(b, old); foci.KindOf(err) != foci.Outbid {
			t.Errorf("it is sent again: %v", err)
		}
		if s, err := b.Have(old.ID, old.Version, old.Hash, record.Shard{}); s != wire.HaveNo || err != nil {
			t.Errorf("it is asked for: %v, %v", s, err)
		}
		if p := b.Promises().Of(old.ID, &record.ReplicaState{Newest: old.Version}); p.Inherited != promised || p.Promised.Less(promised) {
			t.Errorf("the vote says %+v", p)
		}
	}
	check(b)
	o.FS = disk.Clone(vfs.Crash{})
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	again := open(t, o)
	check(again)
	if err := again.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestPlainPutsCostNoMore: a backend that has promised ballots, and forgets some for others, puts
// as one does that has promised nothing: the same operations of the file system, and bytes in the log.
func TestPlainPutsCostNoMore(t *testing.T) {
	t.Parallel()
	type cost struct {
		ops   map[string]int
		bytes uint64
	}
	const puts = 50
	measure := func(withPromises bool) (c cost) {
		c.ops = map[string]int{}
		var mu sync.Mutex
		o := testOptions(vfs.WithErrors(vfs.NewCrashable(), func(op vfs.Op) error {
			mu.Lock()
			defer mu.Unlock()
			if op.Path == endNote && op.Kind == errorfs.OpFileSyncData { // The length note is synced at intervals of time.
				return nil
			}
			if inSegments(op) || strings.Contains(op.Path, promises.File) { // the index has work of its own
				c.ops[fmt.Sprint(op.Kind)]++
			}
			return nil
		}))
		var now atomic.Int64
		now.Store(storetest.Now)
		o.Now = now.Load
		b := open(t, o)
		defer closeIt(t, b)
		if withPromises {
			overfillPromises(t, b, &now)
		}

		clock := now.Load()
		put := func(i int) {
			if err := putPlain(b, storetest.Record(record.OpPut, fmt.Sprintf("key%02d", i%40), clock+int64(i)+1, []byte("content"), nil)); err != nil {
				t.Fatal(err)
			}
		}
		put(0) // the first segment is made
		mu.Lock()
		clear(c.ops)
		mu.Unlock()
		before := b.Stats().LogBytes
		for i := range puts {
			put(i + 1)
		}
		c.bytes = b.Stats().LogBytes - before
		mu.Lock()
		defer mu.Unlock()
		c.ops = maps.Clone(c.ops)
		return c
	}
	without, with := measure(false), measure(true)
	if !reflect.DeepEqual(without, with) || without.bytes == 0 {
		t.Errorf("%d puts cost %+v, and %+v beside compare-and-set", puts, without, with)
	}
	t.Logf("%d puts: %+v", puts, with)
}

// TestUnwrittenPromises: while the file of the promises cannot be written nothing is promised, and
// plain puts go on.
func TestUnwrittenPromises(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	b := open(t, testOptions(vfs.WithErrors(vfs.NewCrashable(), func(op vfs.Op) error {
		if full.Load() && strings.Contains(op.Path, promises.File) {
			return syscall.EIO
		}
		return nil
	})))
	defer func() {
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	}()
	full.Store(true)
	put := func(at int64) error {
		return putPlain(b, storetest.Record(record.OpPut, "key", storetest.Now+at, []byte("x"), nil))
	}
	prepare := func(at int64) foci.Kind {
		_, err := b.Prepare(&wire.Prepare{ID: foci.ObjectID(storetest.Record(record.OpPut, "key", 1, nil, nil).Name), Ballot: foci.Version{Time: storetest.Now + at, Nonce: 1}}, share.Who{})
		if err == nil {
			return foci.NumKinds
		}
		return foci.KindOf(err)
	}
	for i := range int64(2) {
		if kind := prepare(10 * i); kind != foci.ReadOnly {
			t.Errorf("a promise that is not durable: %v", kind)
		}
		if err := put(10*i + 5); err != nil {
			t.Errorf("a plain put: %v", err)
		}
	}
	full.Store(false)
	if kind := prepare(50); kind != foci.NumKinds {
		t.Errorf("when the file can be written again: %v", kind)
	}
}

// overfillPromises fills the table of promises, and then advances the clock so that further promises evict old ones.
func overfillPromises(t *testing.T, b *Backend, now *atomic.Int64) {
	t.Helper()
	var m wire.Prepare
	prepare := func() error {
		m.Ballot = foci.Version{Time: now.Add(1), Nonce: 1}
		binary.BigEndian.PutUint64(m.ID[:], uint64(m.Ballot.Time))
		_, err := b.Promises().Prepare(&m, share.Who{}, foci.Version{})
		return err
	}
	err := prepare()
	for err == nil {
		err = prepare()
	}
	wantKind(t, err, foci.Busy)
	now.Add(int64(time.Minute))
	for range 3 {
		noError(t, prepare())
	}
}
