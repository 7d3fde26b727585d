package store

import (
	"context"
	"math"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/plan"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// nthVersion returns version i of a chain of versions of the object "k". The first version has i = 1.
func nthVersion(i int) record.Record {
	return versionAfter(int64(10*(i-1)), int64(10*i), []byte("content"))
}

// afterLastVersion returns the record that erases all n versions of the chain.
func afterLastVersion(n int) record.Record {
	last := nthVersion(n).Version
	h := record.VersionHeader{Prev: last, PrevID: last, Erased: record.Erasure{ID: last, AndOlder: true}}
	return storetest.Versioned(record.OpEmpty, "k", int64(10*n+10), h, nil)
}

// storeChain stores the first n versions of the chain.
func storeChain(t *testing.T, b *Backend, n int) {
	t.Helper()
	var group []record.Record
	for i := 1; i <= n; i++ {
		if group = append(group, nthVersion(i)); len(group) == 64 || i == n {
			versionModel{}.inherit(t, b, group...)
			group = group[:0]
		}
	}
}

func forgetAll(ctx context.Context, b *Backend, afterStep func(int)) error {
	_, err := b.Ranges().Forget(ctx, []ring.TokenRange{{Last: math.MaxUint64}}, 1, afterStep)
	return err
}

// pageThrough returns the number of rows in the version set of an object.
func pageThrough(t *testing.T, b *Backend, id foci.ID) (rows int) {
	t.Helper()
	for m := (wire.VersionSet{ID: id}); ; {
		rep, err := b.VersionSet(&m)
		noError(t, err)
		if rows += len(rep.Rows); !rep.More {
			return rows
		}
		m.Before = rep.Rows[len(rep.Rows)-1].ID
	}
}

// peakHeapGrowth runs work and returns the largest growth of the live heap that it observes.
func peakHeapGrowth(work func()) int64 {
	live := func() int64 {
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(sample)
		return int64(sample[0].Value.Uint64())
	}
	defer debug.SetGCPercent(debug.SetGCPercent(25)) // the metric changes only at the end of a collection
	runtime.GC()
	before, stop, result := live(), make(chan struct{}), make(chan int64, 1)
	go func() {
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for peak := before; ; peak = max(peak, live()) {
			select {
			case <-tick.C:
			case <-stop:
				result <- max(peak, live()) - before
				return
			}
		}
	}()
	func() {
		defer close(stop)
		work()
	}()
	return <-result
}

// TestManyVersionsOfOneKey checks that no operation needs memory in proportion to the number of an
// object's versions. FOCI_VERSIONS changes that number.
func TestManyVersionsOfOneKey(t *testing.T) {
	testmain.Slow(t)
	n, err := strconv.Atoi(os.Getenv("FOCI_VERSIONS"))
	if err != nil {
		n = testmain.Size(60_000, 200_000)
	}
	// Puts and compaction fill buffers of a fixed size. The limit of the other operations shrinks with the test.
	const buffered = 32 * mib
	unbuffered := testmain.Size[int64](16*mib, 32*mib)
	o := testOptions(vfs.OS())
	o.Dir, o.SegmentBytes, o.MemTableBytes, o.CacheBytes, o.CompactRate = t.TempDir(), 16*mib, 0, 4*mib, -1
	b, id := open(t, o), nthVersion(1).ID
	defer func() { closeIt(t, b) }()
	bounded := func(name string, maxGrowth int64, wantRows int, work func()) {
		began := time.Now()
		growth := peakHeapGrowth(work)
		t.Logf("%s: %v, the heap grew by %d MiB", name, time.Since(began).Round(time.Millisecond), growth/mib)
		if growth > maxGrowth {
			t.Errorf("%s: the heap grew by more than %d MiB", name, maxGrowth/mib)
		}
		if s, _, err := b.reader.Index().Object(&id); err != nil || s.Versions.Kept != uint64(wantRows) {
			t.Fatalf("%s: the version set is %+v, %v; want %d rows", name, s.Versions, err, wantRows)
		}
	}
	bounded("put", buffered, n-1, func() { storeChain(t, b, n) })
	bounded("page", unbuffered, n-1, func() {
		if rows := pageThrough(t, b, id); rows != n-1 {
			t.Errorf("the pages have %d rows, want %d", rows, n-1)
		}
	})
	bounded("erase all", unbuffered, 0, func() { versionModel{}.inherit(t, b, afterLastVersion(n)) })
	bounded("compaction", buffered, 0, func() { compactNow(t, b) })
	if log := b.Compaction().Stats().Log; log > uint64(o.SegmentBytes)+mib {
		t.Errorf("the log has %d bytes after compaction, want only the open segment", log)
	}
	noError(t, forgetAll(t.Context(), b, func(int) {}))
	storeChain(t, b, n)
	bounded("forget", unbuffered, 0, func() { noError(t, forgetAll(t.Context(), b, func(int) {})) })
}

// TestFloorRisesInSteps erases more versions at once than one batch may delete.
func TestFloorRisesInSteps(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	const n = 2*plan.FloorStep + 100
	o := testOptions(vfs.NewCrashable())
	o.SegmentBytes, o.MemTableBytes = 0, 0
	b, m, empty := open(t, o), versionModel{}, afterLastVersion(n)
	defer func() { closeIt(t, b) }()
	storeChain(t, b, n)
	before := b.Stats().Records
	m.inherit(t, b, empty)
	if added := b.Stats().Records - before; added != 4 {
		t.Errorf("%d records were added, want two intermediate erasures, the last erasure and the base", added)
	}
	m.check(t, b)
	b = rebuilt(t, b, o)
	m.check(t, b)
}

// TestInsertedVersionBlocksAProposedFloor proposes a floor above an inserted version, with and without intermediate steps.
func TestInsertedVersionBlocksAProposedFloor(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	for _, c := range []struct{ versions, inserted int }{{5, 5}, {2*plan.FloorStep + 100, 5}, {2*plan.FloorStep + 100, 15 * plan.FloorStep}} {
		o := testOptions(vfs.NewCrashable())
		o.SegmentBytes, o.MemTableBytes = 0, 0
		b, named, id := open(t, o), nthVersion(c.versions-1), storetest.At(int64(c.inserted+1))
		storeChain(t, b, c.versions)
		inserted := storetest.Versioned(record.OpVersion, "k", id.Time+1, record.VersionHeader{ID: id, Written: id, Imported: true}, nil)
		noError(t, putPlain(b, inserted))
		noError(t, putPlain(b, record.Keep{ID: id, At: inserted.Version}.Record(named.ID, named.Name)))
		isErased := func(v foci.Version) bool {
			set, err := b.VersionSet(&wire.VersionSet{ID: named.ID, Only: v})
			noError(t, err)
			return !set.Floor.Less(v) || set.Rows[0].Erased
		}
		for range 2 { // The second request is a duplicate.
			noError(t, putPlain(b, erasureOf(&named, true)))
		}
		if b = rebuilt(t, b, o); isErased(id) || !isErased(named.Version) {
			t.Errorf("%+v: a proposed floor must erase its own ID, and not the inserted version", c)
		}
		_, err := storetest.PutStore(b, &wire.Store{Record: erasureOf(&named, true), Repair: true})
		if noError(t, err); !isErased(id) {
			t.Errorf("%+v: a repaired floor must erase every lower ID", c)
		}
		closeIt(t, b)
	}
}

// TestReplayRaisesFloorInSteps replays a log that has no intermediate erasures, as after compaction.
func TestReplayRaisesFloorInSteps(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	const n = 2*plan.FloorStep + 100
	o := testOptions(vfs.NewCrashable())
	o.SegmentBytes, o.MemTableBytes = 0, 0
	b, empty := open(t, o), afterLastVersion(n)
	defer func() { closeIt(t, b) }()
	storeChain(t, b, n)
	noError(t, b.queue.Commit(commit.Item{Store: &wire.Store{Record: empty, Repair: true, Held: true, Inherited: true}}))
	b = rebuilt(t, b, o)
	versionModel{empty.ID: {empty}}.check(t, b)
}

// TestInterruptedForgetOfManyVersions cancels Forget in the middle of an object. When the range returns,
// storing the missing records must make the object complete again.
func TestInterruptedForgetOfManyVersions(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	o := testOptions(vfs.NewCrashable())
	o.SegmentBytes, o.MemTableBytes = 0, 0
	b, m := open(t, o), versionModel{}
	defer func() { closeIt(t, b) }()
	all := storetest.VersionedHistory(rand.New(rand.NewPCG(1, 1)), "k", maxErasedRecords)
	id := all[0].ID
	for group := range slices.Chunk(all, 64) {
		m.inherit(t, b, group...)
	}
	summary := func() index.Summary {
		s, _, err := b.reader.Index().Object(&id)
		noError(t, err)
		return s
	}
	complete := summary()
	for steps := 1; ; steps++ {
		ctx, cancel := context.WithCancel(t.Context())
		left := steps
		err := forgetAll(ctx, b, func(int) {
			if left--; left == 0 {
				cancel()
			}
		})
		cancel()
		if sumsHold(t, b); summary().Total == 0 {
			if steps == 1 || len(b.reader.Visible().Live()) > 0 {
				t.Fatalf("after %d steps, the live counts are %v", steps, b.reader.Visible().Live())
			}
			return
		}
		wantKind(t, err, foci.Canceled)
		for group := range slices.Chunk(storetest.WithFacts(all), 64) {
			versionModel{}.inherit(t, b, group...)
		}
		if got := summary(); got.Versions != complete.Versions {
			t.Fatalf("after %d steps and a transfer, the version set is %+v, want %+v", steps, got.Versions, complete.Versions)
		}
		m.check(t, b)
		steps *= 2
	}
}
