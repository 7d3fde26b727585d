package store

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/hints"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/diskcost"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// movedAway is two thirds of all ids.
var movedAway = []ring.TokenRange{
	{First: 0, Last: math.MaxUint64 / 3}, {First: math.MaxUint64 / 9 * 5, Last: math.MaxUint64 / 9 * 7}, {First: math.MaxUint64 / 9 * 8, Last: math.MaxUint64},
}

func moved(id foci.ID) bool {
	return slices.ContainsFunc(movedAway, func(a ring.TokenRange) bool { return a.First <= id.Prefix() && id.Prefix() <= a.Last })
}

// manyObjects are records of n objects: contents, appends, history, removed ones and
// chunks.
func manyObjects(n int) (all []record.Record) {
	for i := range n {
		key, at := fmt.Sprint("object ", i), int64(10*i+1)
		text := bytes.Repeat([]byte{byte(i)}, 100+i%300)
		if i%7 == 0 {
			all = append(all, storetest.Chunk(byte(i), uint32(i), at, text))
			continue
		}
		all = append(all, storetest.Record(record.OpPut, key, at, text, []byte("m")))
		switch i % 5 {
		case 0:
			all = append(all, storetest.Record(record.OpRemove, key, at+2, nil, nil))
		case 1:
			all = append(all, storetest.Record(record.OpAppend, key, at+1, text[:9], nil), storetest.Record(record.OpAppend, key, at+2, text[:5], nil))
		case 2:
			all = append(all, storetest.Record(record.OpAppend, key, at+1, text[:9], nil), storetest.Record(record.OpPut, key, at+2, text[:50], nil))
		}
	}
	return all
}

// modelsOf are what is stored in all, and what of it stays.
func modelsOf(t *testing.T, all []record.Record) (whole, stays *storetest.Model) {
	t.Helper()
	whole, stays = storetest.NewModel(), storetest.NewModel()
	for _, r := range all {
		if _, err := whole.Add(r); err != nil {
			t.Fatal(err)
		}
		if moved(r.ID) {
			continue
		}
		if _, err := stays.Add(r); err != nil {
			t.Fatal(err)
		}
	}
	return whole, stays
}

func forgetMoved(t *testing.T, b *Backend, pace func(int)) int {
	t.Helper()
	n, err := b.Ranges().Forget(context.Background(), movedAway, 1, pace)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// afterDeletion returns a callback for Forget that calls f after each step that has deleted objects.
func afterDeletion(f func()) func(int) {
	return func(objects int) {
		if objects > 0 {
			f()
		}
	}
}

// holding is what the stats say of the content. It omits the live bytes, because a compaction copy also stores its origin.
// checkLive checks those bytes.
func holding(t *testing.T, b *Backend) string {
	t.Helper()
	sumsHold(t, b)
	s := b.Stats()
	return fmt.Sprint(s.Records, s.Objects, s.Bytes, s.LiveSum, s.AllSum, s.IndexWrong)
}

// TestForget leaves a backend as if it had never had what has moved away, gives the space
// back, and keeps to that after a crash.
func TestForget(t *testing.T) {
	t.Parallel()
	all := manyObjects(testmain.Size(1000, 3000))
	whole, stays := modelsOf(t, all)
	disk := vfs.NewCrashable()
	o := swift(disk)
	o.HistoryVersions = 3 // compaction drops none of it
	b, fresh := open(t, o), open(t, testOptions(vfs.NewCrashable()))
	putAll(t, b, all)
	putAll(t, fresh, slices.DeleteFunc(slices.Clone(all), func(r record.Record) bool { return moved(r.ID) }))
	want := holding(t, fresh)
	closeIt(t, fresh)
	hint := hints.Hint{Group: 2, ID: all[1].ID}
	giveHint(t, b, hint)

	steps, most := 0, 0
	n := forgetMoved(t, b, func(objects int) { steps, most = steps+min(objects, 1), max(most, objects) })
	if n != len(whole.Logs)-len(stays.Logs) || most > forgetStep || steps < n/forgetStep || steps <= len(movedAway) {
		t.Errorf("%d objects of %d forgotten in %d steps of at most %d", n, len(whole.Logs), steps, most)
	}
	holds := func(b *Backend) {
		t.Helper()
		compare(t, b, stays)
		checkLive(t, b, stays)
		if got := holding(t, b); got != want {
			t.Errorf("the backend holds %s, a fresh one %s", got, want)
		}
		if hints, err := b.Hints().List(hints.Hint{}, 9); err != nil || len(hints) != 1 || hints[0].Hint != hint {
			t.Errorf("hints: %v, %v", hints, err)
		}
		st := scrubbed(t, b)
		wantSound(t, &st) // else the next start would index the log anew
	}
	holds(b)
	crashed := open(t, swift(disk.Clone(vfs.Crash{})))
	holds(crashed)
	closeIt(t, crashed)
	rebuilt := disk.Clone(vfs.Crash{})
	if err := rebuilt.RemoveAll("/backend/index"); err != nil {
		t.Fatal(err)
	}
	crashed = open(t, swift(rebuilt))
	holds(crashed)
	closeIt(t, crashed)

	before := logBytes(t, disk)
	compactNow(t, b)
	if after := logBytes(t, disk); after > before*6/10 {
		t.Errorf("%d bytes after compaction, %d before", after, before)
	}
	holds(b)
	if again := forgetMoved(t, b, func(int) {}); again != 0 {
		t.Errorf("%d objects forgotten twice", again)
	}
	stores(t, b, stays, all...) // the range comes back
	compare(t, b, whole)
	closeIt(t, b)
}

// TestForgetCrashes: a crash between two steps loses nothing else, and the next run ends
// the work.
func TestForgetCrashes(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	all := manyObjects(testmain.Size(1000, 1500))
	_, stays := modelsOf(t, all)
	disk := vfs.NewCrashable()
	b := open(t, testOptions(disk))
	putAll(t, b, all)
	sumsHold(t, b)
	var crashes []*vfs.Crashable
	forgetMoved(t, b, afterDeletion(func() {
		seed := uint64(len(crashes))
		if seed%2 == 0 { // else the index on the disk lacks the last step, and the saved sums have it
			if err := b.reader.Index().Flush(); err != nil {
				t.Error(err)
			}
		}
		if err := b.sums.Save(); err != nil {
			t.Error(err)
		}
		crashes = append(crashes, disk.Clone(vfs.Crash{Keep: keepChoices[seed%uint64(len(keepChoices))], Unit: vfs.Page, Source: seed}))
	}))
	closeIt(t, b)
	for _, disk := range crashes {
		b := open(t, testOptions(disk))
		for id := range stays.Logs {
			if err := storetest.CompareObject(b, stays, id); err != nil {
				t.Fatal(err)
			}
		}
		sumsHold(t, b)
		forgetMoved(t, b, func(int) {})
		compare(t, b, stays)
		checkLive(t, b, stays)
		closeIt(t, b)
	}
}

// TestForgetCanBeCanceled between two steps.
func TestForgetCanBeCanceled(t *testing.T) {
	t.Parallel()
	b := open(t, testOptions(vfs.NewCrashable()))
	defer closeIt(t, b)
	putAll(t, b, manyObjects(1000))
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	n, err := b.Ranges().Forget(ctx, movedAway, 1, afterDeletion(cancel))
	wantKind(t, err, foci.Canceled)
	if n == 0 || n > forgetStep {
		t.Errorf("%d objects forgotten", n)
	}
}

// checkTotals compares the totals with a model.
func checkTotals(t *testing.T, b *Backend, m *storetest.Model) {
	t.Helper()
	records, size := uint64(0), uint64(0)
	for _, log := range m.Logs {
		for _, r := range log.From(foci.Version{}) {
			records, size = records+1, size+uint64(r.Length)
		}
	}
	if s := b.Stats(); s.Records != records || s.Bytes != size || s.Objects != uint64(len(m.Logs)) {
		t.Fatalf("%d records, %d objects, %d bytes; want %d, %d, %d", s.Records, s.Objects, s.Bytes, records, len(m.Logs), size)
	}
}

// TestForgetInLogOrder forgets single objects while records of them are on their way. What
// is stored after an object was looked at stays; what comes after it was forgotten begins a
// new object.
func TestForgetInLogOrder(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	rng := rand.New(rand.NewPCG(3, 4))
	b, m := open(t, testOptions(vfs.NewCrashable())), storetest.NewModel()
	defer closeIt(t, b)
	type sent struct {
		r     record.Record
		erase bool
		dup   bool
		err   error
	}
	forgotten, stayed := 0, 0
	for round := range 400 {
		list := make([]sent, 1+rng.IntN(12))
		var all sync.WaitGroup
		for i := range list {
			s := &list[i]
			s.r = drawn(rng, 12*round+i)
			all.Add(1)
			done := func(dup bool, err error) { s.dup, s.err = dup, err; all.Done() }
			r, seen, err := b.reader.AnyRecord(&s.r.ID)
			if err != nil {
				t.Fatal(err)
			}
			if s.erase = r != nil && rng.IntN(4) == 0; s.erase {
				err = b.queue.Put(commit.EraseItem(r, seen, done))
			} else {
				b.Put(&wire.Store{Record: s.r}, done)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		all.Wait()
		for i := range list {
			switch s := &list[i]; {
			case s.erase && s.dup:
				stayed++
			case s.erase && s.err == nil:
				forgotten++
				delete(m.Logs, s.r.ID)
				delete(m.Name, s.r.ID)
			case s.err == nil:
				if dup, err := m.Add(s.r); err != nil || dup != s.dup {
					t.Fatalf("round %d: repeat %v, want %v, %v", round, s.dup, dup, err)
				}
			}
		}
		compare(t, b, m)
		checkLive(t, b, m)
		checkTotals(t, b, m)
	}
	sumsHold(t, b)
	if forgotten < 50 || stayed < 50 {
		t.Errorf("%d objects forgotten, %d stayed", forgotten, stayed)
	}
}

// TestForgetBesideCompaction: compaction copies, drops and removes what is being forgotten.
func TestForgetBesideCompaction(t *testing.T) {
	all := manyObjects(testmain.Size(1000, 2000))
	_, stays := modelsOf(t, all)
	o := compactOptions(vfs.NewCrashable())
	o.ScrubRate = 1 << 40
	b := open(t, o)
	defer closeIt(t, b)
	putAll(t, b, all)
	compacted, end := make(chan error), make(chan struct{})
	go func() {
		for {
			err := b.Compaction().Run()
			select {
			case <-end:
				compacted <- err
				return
			default:
			}
		}
	}()
	n := forgetMoved(t, b, func(int) {})
	close(end)
	if err := <-compacted; err != nil || n == 0 {
		t.Errorf("%d objects forgotten, %v", n, err)
	}
	stays.Forgets = true
	if err := storetest.Compare(b, stays); err != nil {
		t.Error(err)
	}
	checkLive(t, b, stays)
	sumsHold(t, b)
	st := scrubbed(t, b)
	wantSound(t, &st)
}

// Forget reads a record of each object. Its caller must be able to yield to clients between those seeks.
func TestForgetYieldsBetweenSeeks(t *testing.T) {
	t.Parallel()
	disk := diskcost.New(storetest.Unsynced(vfs.NewCrashable()))
	o := testOptions(disk)
	o.SegmentBytes = 16 * mib
	b := open(t, o)
	putObjects(t, b, 100, 20<<10)
	closeIt(t, b)
	b = open(t, o)
	defer closeIt(t, b)
	disk.Take()
	most := 0
	noError(t, forgetAll(t.Context(), b, func(int) {
		most = max(most, disk.Take().Sum(func(path string) bool { return strings.HasSuffix(path, ".seg") }).Seeks)
	}))
	if n := b.Stats().Objects; n > 0 || most == 0 || most > 8 {
		t.Errorf("%d objects are left, and the longest step took %d seeks in the log", n, most)
	}
}
