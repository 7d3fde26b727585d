package index

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func randomID(rng *rand.Rand) (id foci.ID) {
	for i := 0; i < len(id); i += 8 {
		binary.LittleEndian.PutUint64(id[i:], rng.Uint64())
	}
	return id
}

// TestFilter: every id that was added is found, also after the filter has grown, and
// of those that were not nearly none.
func TestFilter(t *testing.T) {
	const seed = 3
	ids := 300_000
	if testing.Short() { // the race detector makes the filter very slow
		ids = firstIDs + 1000
	}
	f := newIDFilter(maxFilter)
	rng := rand.New(rand.NewPCG(seed, 0))
	for range ids {
		id := randomID(rng)
		f.add((*idKey)(id[:keyLen]))
	}
	f.complete()
	rng = rand.New(rand.NewPCG(seed, 0))
	for range ids {
		if id := randomID(rng); f.lacks(&id) {
			t.Fatal("an id that was added is missing")
		}
	}
	wrong := 0
	for range ids {
		if id := randomID(rng); !f.lacks(&id) {
			wrong++
		}
	}
	if wrong > ids/200 {
		t.Errorf("%d of %d other ids are taken for added ones", wrong, ids)
	}
}

// TestFilterGrows: the filter grows by as much as it has, up to a limit, so that little of its
// memory is for ids that may never come.
func TestFilterGrows(t *testing.T) {
	f := newIDFilter(maxFilter)
	rng := rand.New(rand.NewPCG(4, 0))
	total := int64(0)
	for want := int64(firstIDs); f.maxBytes > 0; want = min(2*want, maxIDsPerFilter) {
		id := randomID(rng)
		f.add((*idKey)(id[:keyLen]))
		parts := f.state.Load().parts
		if len(parts) == 0 {
			break
		}
		last := parts[len(parts)-1]
		if last.capacity != want || last.remaining != want-1 {
			t.Fatalf("filter %d has room for %d of %d ids, want %d", len(parts), last.remaining, last.capacity, want)
		}
		total += last.capacity
		last.remaining = 0 // as if it was full
	}
	if total < 50_000_000 {
		t.Errorf("the filter is given up after %d ids", total)
	}
}

// TestFilterIsBounded: a filter that would be too large is given up, and then tells
// nothing.
func TestFilterIsBounded(t *testing.T) {
	const most = 256 << 10
	f := newIDFilter(most)
	f.complete()
	rng := rand.New(rand.NewPCG(1, 0))
	for range 1_000_000 {
		id := randomID(rng)
		f.add((*idKey)(id[:keyLen]))
		if s := f.state.Load(); !s.ready {
			if len(s.parts) != 0 {
				t.Error("its memory is kept")
			}
			if id = randomID(rng); f.lacks(&id) {
				t.Error("it still tells something")
			}
			f.complete()
			if f.lacks(&id) {
				t.Error("it is back")
			}
			return
		}
	}
	t.Errorf("it takes a million ids into %d bytes", most)
}

// TestFilterHasAllIDs: the filter has the ids that were there at the start, and those
// of commits before and after they have been collected.
func TestFilterHasAllIDs(t *testing.T) {
	disk := vfs.NewCrashable()
	rng := rand.New(rand.NewPCG(2, 0))
	var ids []foci.ID
	add := func(x *Index) {
		commit(t, x, func(r *Rows) error {
			ids = append(ids, randomID(rng))
			return r.SetObject(&ids[len(ids)-1], foci.Name{}, single(record.OpPut, 1))
		})
	}
	batch, o := 500, testOptions(disk)
	if testing.Short() { // the race detector makes lookups very slow
		batch, o.MemTableBytes = batch/8, o.MemTableBytes/8
	}
	for range 3 {
		x := openTest(t, o)
		for range batch {
			add(x)
		}
		testwait.True(t, time.Minute, "the ids to be collected", func() bool { return x.ids.state.Load().ready })
		for range batch {
			add(x)
		}
		for i := range ids {
			if _, ok, err := x.Object(&ids[i]); !ok || err != nil {
				t.Fatalf("object %d of %d is not found, %v", i, len(ids), err)
			}
			if s, err := x.Absent(&ids[i]); s.Total != 1 || err != nil {
				t.Fatalf("object %d of %d is absent, %v", i, len(ids), err)
			}
		}
		for range 100 {
			id := randomID(rng)
			if _, ok, err := x.Object(&id); ok || err != nil {
				t.Fatalf("an object that is not there is found, %v", err)
			}
		}
		x.Close()
	}
}
