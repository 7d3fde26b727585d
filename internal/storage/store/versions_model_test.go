package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// versionModel holds the records that a backend has acknowledged, by object.
type versionModel map[foci.ID][]record.Record

// inherit stores records as a range transfer does. It queues all of them at once, so that they meet
// in pending batches.
func (m versionModel) inherit(t *testing.T, b *Backend, records ...record.Record) {
	t.Helper()
	var wg sync.WaitGroup
	for _, r := range records {
		noError(t, r.Check())
		m[r.ID] = append(m[r.ID], r)
		wg.Add(1)
		b.Put(&wire.Store{Record: r, Repair: true, Held: true, Inherited: true}, func(_ bool, err error) {
			if err != nil {
				t.Errorf("put %v %v: %v", r.Op, r.Version, err)
			}
			wg.Done()
		})
	}
	wg.Wait()
}

// check compares the version sets, summaries, digest sums, live counts and usage counters with the model.
func (m versionModel) check(t *testing.T, b *Backend) {
	t.Helper()
	live := map[uint64]index.Live{}
	var usage record.Usage
	for id, records := range m {
		log := storetest.WithFacts(records)
		noError(t, storetest.CompareVersions(b, id, log))
		want := summaryOf(log)
		var state object.Log
		for _, r := range log {
			if isStored(t, b, &r) {
				_, err := state.Add(r)
				noError(t, err)
			}
		}
		if s, _, err := b.reader.Index().Object(&id); err != nil || s.Versions != want || s.ReplicaState != state.ReplicaState() {
			t.Fatalf("summary %+v, %v; want %+v and %+v", s, err, want, state.ReplicaState())
		}
		usage.Versions += int64(want.Noncurrent)
		if state.ReplicaState().BaseOp == record.OpMarker { // a current delete marker counts as a version
			usage.Versions++
		}
		usage.VersionBytes += int64(want.NoncurrentBytes)
		set := versionset.Of(log)
		for i := range log {
			need, err := versionset.Classify(&log[i], set)
			noError(t, err)
			at, _, found, err := b.reader.Locate(&id, log[i].Version)
			noError(t, err)
			if found && need == versionset.Needed {
				n := live[at.Loc.Segment]
				live[at.Loc.Segment] = index.Live{Records: n.Records + 1, Bytes: n.Bytes + at.Loc.Space()}
			}
		}
	}
	sumsHold(t, b)
	if got := b.reader.Visible().Live(); !reflect.DeepEqual(got, live) {
		t.Fatalf("live counts %v, want %v", got, live)
	}
	if got, err := b.Usage("bucket"); err != nil || got.Versions != usage.Versions || got.VersionBytes != usage.VersionBytes {
		t.Fatalf("usage %+v, %v; want the versions of %+v", got, err, usage)
	}
}

// summaryOf computes the summary of a log's version set from the reference model.
func summaryOf(log []record.Record) index.VersionSet {
	set := versionset.Of(log)
	s := index.VersionSet{Floor: set.Floor(), Sum: set.Sum()}
	var current foci.Version
	for _, r := range log {
		if r.Op.IsVersioned() {
			h, _ := record.VersionHeaderOf(r.Meta)
			s.Last, current = r.Version, h.ID
		}
	}
	for _, row := range set.Answer(new(wire.VersionSet)).Rows {
		if row.Erased {
			s.Erased++
		} else if s.Kept++; row.Present && row.ID != current {
			s.Noncurrent++
			s.NoncurrentBytes += row.Entry.Size
		}
	}
	return s
}

// versionedWorkload returns the histories of three objects. Two of three seeds shuffle the records.
func versionedWorkload(rng *rand.Rand, seed uint64) (all []record.Record) {
	for key := range 3 {
		all = append(all, storetest.VersionedHistory(rng, fmt.Sprint(key), 25)...)
	}
	if seed%3 > 0 {
		rng.Shuffle(len(all), func(i, k int) { all[i], all[k] = all[k], all[i] })
	}
	return all
}

// rebuilt reopens the backend without its index, and checks that the new index is the same.
func rebuilt(t *testing.T, b *Backend, o Options) *Backend {
	t.Helper()
	before, err := b.reader.Index().Dump()
	noError(t, err)
	closeIt(t, b)
	noError(t, index.Remove(o.FS, o.Dir))
	b = open(t, o)
	if after, err := b.reader.Index().Dump(); err != nil || !bytes.Equal(before, after) {
		t.Fatalf("the rebuilt index differs (%v):\n%s\nwas\n%s", err, after, before)
	}
	return b
}

// TestVersionSetModel stores versioned records and facts in random order, between compactions, crashes
// and index rebuilds. The backend must always agree with [versionset.Set].
func TestVersionSetModel(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	dropped, seeds := uint64(0), testmain.Size[uint64](4, 12) // Four seeds cover the batch sizes.
	for seed := range seeds {
		rng, disk, m := rand.New(rand.NewPCG(seed, 1)), vfs.NewCrashable(), versionModel{}
		o := compactOptions(disk)
		o.MaxBatchRecords = 1 + int(seed%4)
		b := open(t, o)
		for rest := versionedWorkload(rng, seed); len(rest) > 0; {
			n := min(len(rest), 1+rng.IntN(20))
			m.inherit(t, b, rest[:n]...)
			rest = rest[n:]
			m.check(t, b)
			switch rng.IntN(5) {
			case 0:
				b = rebuilt(t, b, o)
			case 1:
				disk = disk.Clone(vfs.Crash{Unit: vfs.Page})
				closeIt(t, b)
				o.FS = disk
				b = open(t, o)
			default:
				compactNow(t, b)
				dropped += b.Compaction().Stats().Dropped
			}
			m.check(t, b)
		}
		closeIt(t, b)
	}
	if dropped == 0 {
		t.Error("compaction dropped nothing")
	}
}

// TestVersionSetCrashes crashes the disk at random writes while records are stored and compacted.
// Afterwards the backend must have every acknowledged record, and the one record that was in
// progress either not at all or together with its facts.
func TestVersionSetCrashes(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	type crash struct {
		disk   *vfs.Crashable
		stored int // the number of records that had been acknowledged
	}
	for seed := range uint64(2) {
		rng, disk := rand.New(rand.NewPCG(seed, 2)), vfs.NewCrashable()
		all := versionedWorkload(rng, seed)
		var mu sync.Mutex // guards rng, crashes and stored
		var crashes []crash
		stored := 0
		b := open(t, compactOptions(vfs.WithErrors(disk, func(op vfs.Op) error {
			mu.Lock()
			defer mu.Unlock()
			if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpFileClose && stored > 0 && rng.IntN(testmain.Size(96, 16)) == 0 {
				how := vfs.Crash{Keep: keepChoices[rng.IntN(len(keepChoices))], Unit: 64, Source: rng.Uint64()}
				crashes = append(crashes, crash{disk.Clone(how), stored})
			}
			return nil
		})))
		for i, r := range all {
			versionModel{}.inherit(t, b, r)
			mu.Lock()
			stored++
			mu.Unlock()
			if i%20 == 19 {
				compactNow(t, b)
			}
		}
		closeIt(t, b)
		if len(crashes) == 0 {
			t.Errorf("seed %d: the sample has no crash", seed)
		}
		for _, c := range crashes {
			checkCrashed(t, c.disk, all, c.stored)
		}
	}
}

// checkCrashed opens a disk that crashed while all[stored] may have been in progress.
func checkCrashed(t *testing.T, disk *vfs.Crashable, all []record.Record, stored int) {
	t.Helper()
	o, m := compactOptions(disk), versionModel{}
	b := open(t, o)
	for _, r := range all[:stored] {
		m[r.ID] = append(m[r.ID], r)
	}
	if stored < len(all) {
		for _, r := range append(all[stored].Facts(), all[stored]) {
			if isStored(t, b, &r) {
				m[r.ID] = append(m[r.ID], r)
			}
		}
	}
	m.check(t, b)
	b = rebuilt(t, b, o)
	m.inherit(t, b, all[stored:]...)
	m.check(t, b)
	closeIt(t, b)
}
