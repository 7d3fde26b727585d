package store

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// relocateNow copies or drops a record that is at a place, and reports whether there
// was nothing to be done.
func relocateNow(t *testing.T, b *Backend, p index.Placed, r record.Record, drop bool) (dup bool) {
	t.Helper()
	type outcome struct {
		dup bool
		err error
	}
	ended := make(chan outcome, 1)
	it := commit.Item{
		Rec: &segment.Record{Kind: segment.Object, Copy: true, Record: r}, From: p.Loc, Drop: drop,
		Done: func(dup bool, err error) { ended <- outcome{dup, err} },
	}
	if err := b.queue.Put(it); err != nil {
		t.Fatal(err)
	}
	o := <-ended
	if o.err != nil {
		t.Fatal(o.err)
	}
	return o.dup
}

// TestCopiedTwice: a record is to be copied while its copy is on the way to the index.
// That has ended only when readers find the copy: then its old segment may be removed.
func TestCopiedTwice(t *testing.T) {
	t.Parallel()
	b := open(t, testOptions(vfs.NewCrashable()))
	r := storetest.Record(record.OpPut, "key", 1, []byte("content"), nil)
	stores(t, b, storetest.NewModel(), r)
	old, _, _, err := b.reader.Locate(&r.ID, r.Version)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 2)
	it := commit.Item{Rec: &segment.Record{Kind: segment.Object, Copy: true, Record: r}, From: old.Loc, Done: func(_ bool, err error) {
		now, _, _, lookErr := b.reader.Locate(&r.ID, r.Version)
		if err == nil && lookErr == nil && now.Loc == old.Loc {
			err = fmt.Errorf("its row still points to %+v", now.Loc)
		}
		ended <- errors.Join(err, lookErr)
	}}
	if err := b.queue.Put(it, it); err != nil { // for one batch
		t.Fatal(err)
	}
	for range 2 {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
	closeIt(t, b)
}

// TestReplayOfMovedBases replays an append above a base that already has the maximum number of appends. A replay
// meets this state if compaction has moved an object's bases behind the appends of several contents.
func TestReplayOfMovedBases(t *testing.T) {
	t.Parallel()
	o := testOptions(vfs.NewCrashable())
	b := open(t, o)
	next := storetest.Record(record.OpAppend, "key", 2, nil, nil)
	stores(t, b, storetest.NewModel(), next)
	closeIt(t, b)

	noError(t, index.Remove(o.FS, o.Dir))
	x, err := index.Open(b.indexOptions(), vfs.WaitForSpace(o.FS, time.Second))
	noError(t, err)
	row := index.Summary{Total: record.MaxCount, ReplicaState: record.ReplicaState{Count: record.MaxCount, Newest: foci.Version{Time: 1}}}
	rows := x.NewRows()
	noError(t, errors.Join(rows.SetObject(&next.ID, next.Name, &row), rows.Commit(), rows.Close(), x.Flush()))
	x.Close()

	b = open(t, o)
	defer closeIt(t, b)
	if state, err := b.ReplicaState(next.ID); err != nil || state.Count != record.MaxCount+1 {
		t.Errorf("the replay counted %d records, %v; want %d", state.Count, err, record.MaxCount+1)
	}
}

// counted is what lives in each segment, by a scan of all objects.
func counted(t *testing.T, b *Backend, m *storetest.Model) map[uint64]index.Live {
	t.Helper()
	all := map[uint64]index.Live{}
	for id, log := range m.Logs {
		for _, r := range log.From(log.ReplicaState().Base) {
			p, _, found, err := b.reader.Locate(&id, r.Version)
			if err != nil || !found {
				t.Fatalf("%v of %s: %v, %v", r.Version, id.Short(), found, err)
			}
			n := all[p.Loc.Segment]
			n.Records++
			n.Bytes += p.Loc.Space()
			all[p.Loc.Segment] = n
		}
	}
	return all
}

// checkLive compares the counters with a scan.
func checkLive(t *testing.T, b *Backend, m *storetest.Model) {
	t.Helper()
	want := fmt.Sprint(counted(t, b, m))
	if got := fmt.Sprint(b.reader.Visible().Live()); got != want {
		t.Fatalf("living: %s, want %s", got, want)
	}
	rows, err := b.reader.Index().Live()
	if got := fmt.Sprint(rows); err != nil || got != want {
		t.Fatalf("rows of what lives: %s, %v, want %s", got, err, want)
	}
}

func drawn(rng *rand.Rand, i int) record.Record {
	op := []record.Op{
		record.OpPut, record.OpPut, record.OpAppend, record.OpAppend, record.OpRemove, record.OpVoid, record.OpVoid, record.OpRestore, record.OpRetract,
	}[rng.IntN(9)]
	var payload []byte
	meta := []byte("m")
	if op.Voids() {
		meta = storetest.VoidMeta(9_999, true)
	}
	if !op.IsTombstone() && op != record.OpVoid {
		payload = make([]byte, rng.IntN(600))
		for k := range payload {
			payload[k] = byte(i + k)
		}
	}
	return storetest.Record(op, fmt.Sprint("k", rng.IntN(6)), 10_000+int64(100*i-rng.IntN(20)*100+i%100), payload, meta)
}

// TestLivingIsCounted stores, copies and, in one run of two, drops at random. What lives
// in each segment is always what a scan finds, and the store equals the model, also
// after its index was replayed or rebuilt. What was dropped is in the log still: it
// comes back with a rebuilt index.
func TestLivingIsCounted(t *testing.T) {
	t.Parallel()
	for seed := range testmain.Size[uint64](4, 20) {
		countLiving(t, seed)
	}
}

func countLiving(t *testing.T, seed uint64) {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 3))
	disk := vfs.NewCrashable()
	o := testOptions(disk)
	o.SegmentBytes = 8 << 10
	b := open(t, o)
	m, all := storetest.NewModel(), storetest.NewModel()
	for i := range 200 {
		r := drawn(rng, i)
		stores(t, b, m, r)
		if _, err := all.Add(r); err != nil {
			t.Fatal(err)
		}
		id, log := r.ID, m.Logs[r.ID]
		have := log.From(foci.Version{})
		was := have[rng.IntN(len(have))]
		p, _, found, err := b.reader.Locate(&id, was.Version)
		if err != nil || !found {
			t.Fatal(found, err)
		}
		switch {
		case rng.IntN(2) == 0:
			if relocateNow(t, b, p, was, false) {
				t.Fatal("a copy was refused")
			}
			if again := relocateNow(t, b, p, was, false); !again {
				t.Fatal("a record was copied although it is elsewhere")
			}
		case seed%2 == 0 && was.Version.Less(log.ReplicaState().Base) && !was.Op.Voids():
			if relocateNow(t, b, p, was, true) {
				t.Fatal("a record was not dropped")
			}
			m.Drop(id, was.Version)
		}
		if i%20 == 0 {
			checkLive(t, b, m)
		}
	}
	compare(t, b, m)
	checkLive(t, b, m)
	closeIt(t, b)
	livesAfterRestart(t, o, m, all, seed%2 == 0)
}

// livesAfterRestart opens a backend that holds m with its index, and without one: then
// it holds all, and the index is the same as before, unless something was dropped.
func livesAfterRestart(t *testing.T, o Options, m, all *storetest.Model, dropped bool) {
	t.Helper()
	b := open(t, o)
	compare(t, b, m)
	checkLive(t, b, m)
	rows, err := b.reader.Index().Dump()
	if err != nil {
		t.Fatal(err)
	}
	closeIt(t, b)
	if err := o.FS.RemoveAll("/backend/index"); err != nil {
		t.Fatal(err)
	}
	b = open(t, o)
	compare(t, b, all)
	checkLive(t, b, all)
	if again, err := b.reader.Index().Dump(); err != nil || !dropped && !bytes.Equal(again, rows) {
		t.Fatalf("the rebuilt index differs: %v\n%s\nwas\n%s", err, again, rows)
	}
	closeIt(t, b)
}
