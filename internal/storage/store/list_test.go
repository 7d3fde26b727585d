package store

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reads"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// TestListedAsStored puts, replaces, extends and removes one object, in order and
// late; after each record the listing must have the vote that a query has, and a tag
// exactly when the content is one put or append: that record's.
func TestListedAsStored(t *testing.T) {
	t.Parallel()
	for _, late := range []bool{false, true} {
		b, m := open(t, testOptions(vfs.NewCrashable())), storetest.NewModel()
		at := func(op record.Op, time int64, payload string) record.Record {
			r := newRecord(1, 0)
			r.Op, r.Version.Time, r.Payload, r.Size = op, time, []byte(payload), uint64(len(payload))
			r.Seal()
			return r
		}
		records := []record.Record{
			at(record.OpAppend, 1, "alone"), at(record.OpPut, 2, "base"), at(record.OpAppend, 3, "more"), at(record.OpPut, 4, "new base"),
			at(record.OpRemove, 5, ""), at(record.OpAppend, 6, "again"), at(record.OpPut, 7, ""), at(record.OpAppend, 8, "end"),
		}
		if late {
			slices.Reverse(records)
		}
		for i := range records {
			stores(t, b, m, records[i])
			listedAsStored(t, b, &records[i])
		}
		closeIt(t, b)
	}
}

func listedAsStored(t *testing.T, b *Backend, last *record.Record) {
	t.Helper()
	replicaState, _, err := b.Query(last.ID, 0)
	if err != nil {
		t.Fatal(err)
	}
	s, _, err := b.reader.Index().Object(&last.ID)
	if err != nil {
		t.Fatal(err)
	}
	var want index.Tag
	if s.ReplicaState.Exists() && s.ReplicaState.Count == 1 {
		want = index.Tag{Has: true, Kind: index.Whole, Size: s.ReplicaState.Size, Time: s.Entry.Version.Time, Hash: s.Entry.Hash}
	}
	n := 0
	err = b.reader.Index().Keys(index.Range{Bucket: last.Name.Bucket}, func(l *index.Listing) index.Step {
		n++
		if l.Key != last.Name.Key || l.ReplicaState != replicaState || l.Tag != want || l.Loc != s.Loc {
			t.Errorf("after %v at %d it is listed as %+v, want %+v, %+v and %+v", last.Op, last.Version.Time, l, replicaState, want, s.Loc)
		}
		return index.Next
	})
	if err != nil || n != 1 || (foci.ObjectID(last.Name) != last.ID) {
		t.Errorf("%d keys are listed, %v", n, err)
	}
}

// TestPlaceOfListed: a listing finds the record of an object also when its row has no place, as above appends,
// and when the record has moved since, or another one is there.
func TestPlaceOfListed(t *testing.T) {
	t.Parallel()
	b, m := open(t, testOptions(vfs.NewCrashable())), storetest.NewModel()
	defer closeIt(t, b)
	r := storetest.Record(record.OpPut, "a", 1, []byte("content"), []byte("meta"))
	other := storetest.Record(record.OpPut, "b", 1, []byte("content"), []byte("other"))
	stores(t, b, m, r)
	stores(t, b, m, other)
	s, _, err := b.reader.Index().Object(&r.ID)
	if err != nil {
		t.Fatal(err)
	}
	at, _, err := b.reader.Index().Object(&other.ID)
	if err != nil {
		t.Fatal(err)
	}
	for name, place := range map[string]segment.Loc{"known": s.Loc, "unknown": {}, "removed": {Segment: 99, Offset: 64, HeaderLen: 64}, "another": at.Loc} {
		if got := b.reader.BaseRecord(&r.ID, r.Version, place); got == nil || string(got.Meta) != "meta" {
			t.Errorf("%s: %+v", name, got)
		}
	}
	if got := b.reader.BaseRecord(&r.ID, foci.Version{Time: 2}, s.Loc); got != nil {
		t.Errorf("of another version: %+v", got)
	}
}

// BenchmarkList walks a bucket in pages of 1,000 keys, as a client of one replica does.
func BenchmarkList(b *testing.B) {
	const keys = 100_000
	s := open(b, benchOptions(b))
	defer func() { _ = s.Close() }()
	fill(b, s, keys, 16)
	took := make([]time.Duration, 0, keys/wire.MaxListed*100)
	for b.Loop() {
		n := 0
		for l := (wire.List{Bucket: storetest.Record(record.OpPut, "", 1, nil, nil).Name.Bucket, Limit: 1000}); ; {
			began := time.Now()
			rep, err := s.List(&l)
			if err != nil {
				b.Fatal(err)
			}
			took = append(took, time.Since(began))
			n += len(rep.Keys)
			if !rep.More {
				break
			}
			l.After = rep.Keys[len(rep.Keys)-1].Key
		}
		if n != keys {
			b.Fatalf("%d keys are listed", n)
		}
	}
	slices.Sort(took)
	b.ReportMetric(keys*float64(b.N)/b.Elapsed().Seconds(), "keys/s")
	b.ReportMetric(float64(took[len(took)*99/100].Microseconds())/1e3, "page-p99-ms")
}

// TestPageOfRemovedKeys: a page reads a bounded number of rows, although nothing of a
// common prefix is there, and the next one goes on where it ended.
func TestPageOfRemovedKeys(t *testing.T) {
	t.Parallel()
	b := open(t, testOptions(vfs.NewCrashable()))
	defer closeIt(t, b)
	const removed = reads.MaxScanned + 10
	var wg sync.WaitGroup
	add := func(key string, op record.Op) {
		r := storetest.Record(op, key, 1, nil, nil)
		wg.Add(1)
		b.Put(&wire.Store{Record: r}, func(_ bool, err error) {
			if err != nil {
				t.Error(err)
			}
			wg.Done()
		})
	}
	for i := range removed {
		if add(fmt.Sprintf("a/%06d", i), record.OpRemove); i%1000 == 999 {
			wg.Wait()
		}
	}
	add("b", record.OpPut)
	wg.Wait()
	l := wire.List{Bucket: "bucket", Delimiter: "/"}
	rep, err := b.List(&l)
	if want := fmt.Sprintf("a/%06d", reads.MaxScanned-1); err != nil || len(rep.Keys) != 0 || !rep.More || rep.Until != want {
		t.Fatalf("%d keys, more %v until %q, want %q: %v", len(rep.Keys), rep.More, rep.Until, want, err)
	}
	l.After = rep.Until
	// The index now knows the run, so even a page from the start gets past it.
	for _, l := range []wire.List{l, {Bucket: "bucket", Delimiter: "/"}, {Bucket: "bucket", Mode: wire.ListMayOmit, Limit: 10}} {
		rep, err = b.List(&l)
		if err != nil || len(rep.Keys) != 1 || rep.Keys[0].Key != "b" || rep.More || rep.Until != "" || rep.Omitted != (l.Mode != 0) {
			t.Fatalf("the page for %+v: %+v, %v", l, rep, err)
		}
	}
}

// Keys return and disappear inside long runs of removed keys, between listings that remember those runs.
func TestListingsAcrossRemovedKeys(t *testing.T) {
	t.Parallel()
	b := open(t, testOptions(vfs.NewCrashable()))
	defer closeIt(t, b)
	random, exists, version := rand.New(rand.NewPCG(1, 2)), map[string]bool{}, int64(0)
	keyOf := func(i int) string { return fmt.Sprintf([]string{"a/%04d", "b%04d", "c/d/%04d", "e/%04d"}[i/300], i) }
	var wg sync.WaitGroup
	set := func(key string, op record.Op) {
		version++
		exists[key] = op == record.OpPut
		wg.Add(1)
		b.Put(&wire.Store{Record: storetest.Record(op, key, version, nil, nil)}, func(_ bool, err error) {
			if err != nil {
				t.Error(err)
			}
			wg.Done()
		})
	}
	for i := range 1200 {
		set(keyOf(i), record.OpRemove)
	}
	for range 300 {
		for _, key := range slices.Sorted(maps.Keys(exists)) {
			if exists[key] && random.IntN(3) == 0 {
				set(key, record.OpRemove)
			}
		}
		set(keyOf(random.IntN(1200)), record.OpPut)
		wg.Wait()
		l := wire.List{
			Bucket: "bucket", Prefix: []string{"", "", "c/", "e/1"}[random.IntN(4)], After: []string{"", keyOf(random.IntN(1200))}[random.IntN(2)],
			Delimiter: []string{"", "/"}[random.IntN(2)], Mode: []wire.ListMode{0, wire.ListMayOmit}[random.IntN(2)], Limit: wire.MaxListed,
		}
		rep, err := b.List(&l)
		if err != nil {
			t.Fatal(err)
		}
		var got, want []string
		for _, k := range rep.Keys {
			got = append(got, k.Key)
		}
		shown := "\x00" // shown is the common prefix that has its representative.
		for _, key := range slices.Sorted(maps.Keys(exists)) {
			rest, isBelow := strings.CutPrefix(key, l.Prefix)
			folder, _, hasFolder := strings.Cut(rest, "/")
			hasFolder = hasFolder && l.Delimiter != ""
			if isBelow && key > l.After && !strings.HasPrefix(key, shown) && (exists[key] || !hasFolder && !rep.Omitted) {
				want = append(want, key)
				if hasFolder {
					shown = l.Prefix + folder + "/"
				}
			}
		}
		if want = want[:min(len(want), wire.MaxListed)]; !slices.Equal(got, want) {
			t.Fatalf("%+v lists %q, want %q", l, got, want)
		}
	}
}

// TestOmissionKeepsExistingKeys checks that a page omits its tombstones only if they dominate, and that the other keys keep their metadata.
func TestOmissionKeepsExistingKeys(t *testing.T) {
	t.Parallel()
	b := open(t, testOptions(vfs.NewCrashable()))
	defer closeIt(t, b)
	stored := make(chan error, 1)
	for i := range 60 {
		key := fmt.Sprintf("%02d", i)
		r := storetest.Record(record.OpRemove, key, 1, nil, nil)
		if i%25 == 5 {
			r = storetest.Record(record.OpPut, key, 1, []byte(key), []byte(key))
		}
		b.Put(&wire.Store{Record: r}, func(_ bool, err error) { stored <- err })
		if err := <-stored; err != nil {
			t.Fatal(err)
		}
	}
	for prefix, want := range map[string]int{"": 3, "0": 10} {
		rep, err := b.List(&wire.List{Bucket: "bucket", Prefix: prefix, Mode: wire.ListMayOmit, Describe: wire.AllKeys})
		if err != nil || len(rep.Keys) != want || rep.Omitted != (prefix == "") {
			t.Fatalf("prefix %q: %d keys, want %d; omitted: %v, %v", prefix, len(rep.Keys), want, rep.Omitted, err)
		}
		for _, k := range rep.Keys {
			if k.ReplicaState.Exists() && string(k.Meta) != k.Key {
				t.Errorf("key %q has the metadata %q", k.Key, k.Meta)
			}
		}
	}
}
