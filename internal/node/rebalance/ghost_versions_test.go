package rebalance

import (
	"context"
	"log/slog"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func versionAt(at, prev int64) record.Record {
	h := record.VersionHeader{ID: storetest.At(at), Written: storetest.At(at), Older: true}
	if prev != 0 {
		h.Prev, h.PrevID = storetest.At(prev), storetest.At(prev)
	}
	return storetest.Versioned(record.OpVersion, "k", at, h, nil)
}

// TestOldCopyAfterErasuresWereDestroyed merges a backend that is an old copy. The other owners have destroyed some erasures.
func TestOldCopyAfterErasuresWereDestroyed(t *testing.T) {
	first := versionAt(100, 0)
	keep := func(at int64) record.Record {
		return record.Keep{ID: storetest.At(at), At: storetest.At(at)}.Record(first.ID, first.Name)
	}
	erasure := func(at int64, andOlder bool) record.Record {
		return record.Erasure{ID: storetest.At(at), AndOlder: andOlder}.Record(first.ID, first.Name)
	}
	theirs := []record.Record{first, keep(100), versionAt(300, 0), versionAt(400, 300)}
	for name, tc := range map[string]struct {
		own          []record.Record
		live, erased []int64
	}{
		"a deleted version between two others":       {[]record.Record{versionAt(200, 100), keep(200)}, []int64{300, 100}, []int64{200}},
		"the erasure of a version that is back":      {[]record.Record{erasure(300, false)}, []int64{300, 100}, nil},
		"a floor above the versions that are back":   {[]record.Record{erasure(350, true)}, []int64{300}, nil},
		"an erasure that a stale header needs":       {[]record.Record{versionAt(250, 200), erasure(200, false)}, []int64{300, 100}, []int64{200}},
		"a floor that a stale header needs":          {[]record.Record{versionAt(250, 50), erasure(60, true)}, []int64{300, 100}, []int64{50}},
		"a successor that only this backend has got": {[]record.Record{versionAt(500, 400)}, []int64{400, 300, 100}, nil},
	} {
		to, others := backend(t, 1), backend(t, 2)
		inheritAll(t, others, theirs)
		inheritAll(t, to, slices.Concat(tc.own, theirs))
		mergeGhosts(t, to, others)
		set, err := to.VersionSet(&wire.VersionSet{ID: first.ID, Limit: 10})
		var live, erased []int64
		for _, row := range set.Rows {
			if row.Erased {
				erased = append(erased, row.ID.Time)
			} else {
				live = append(live, row.ID.Time)
			}
		}
		if err != nil || !set.Floor.IsZero() || !slices.Equal(live, tc.live) || !slices.Equal(erased, tc.erased) {
			t.Errorf("%s: the versions are %v, the erasures %v, and the floor is %v: %v", name, live, erased, set.Floor, err)
		}
		inheritAll(t, to, storetest.WithFacts(theirs)) // Anti-entropy copies the missing records.
		if set, err := to.VersionSet(&wire.VersionSet{ID: first.ID, Only: storetest.At(300), Limit: 1}); err != nil || len(set.Rows) != 1 || !set.Rows[0].Present {
			t.Errorf("%s: after a repair, the backend reports %+v: %v", name, set, err)
		}
	}
}

func inheritAll(t *testing.T, b *store.Backend, all []record.Record) {
	t.Helper()
	for _, r := range all {
		if _, err := storetest.PutStore(b, &wire.Store{Record: r, Repair: true, Held: true, Inherited: true, Watermark: b.Watermark(r.ID)}); err != nil {
			t.Fatal(err)
		}
	}
}

func mergeGhosts(t *testing.T, to, others *store.Backend) {
	t.Helper()
	s := switched(t)
	for _, b := range []*store.Backend{to, others} {
		if err := b.RaiseWatermark(0, math.MaxUint64, foci.Version{Time: 450}); err != nil {
			t.Fatal(err)
		}
		testwait.True(t, time.Minute, "the sums are complete", func() bool { return b.Stats().AllSum != "" })
	}
	f := New(Config{Log: slog.New(slog.DiscardHandler), Host: &fakeHost{
		linked: func(foci.NodeID) bool { return true }, layout: func() *layout.Snapshot { return s },
		call: func(_ context.Context, q codec.Message, _ time.Duration) (codec.Message, []byte, error) {
			switch q := q.(type) {
			case *wire.VersionSet:
				reply, err := others.VersionSet(q)
				return &reply, nil, err
			case *wire.Fetch:
				reply, body, err := others.Fetch(q, nil)
				return &reply, body, err
			}
			return answer(others, q)
		},
	}})
	if err := f.deleteGhosts(t.Context(), &filling{to: to, pace: to.Device().NewTask(pace.Normal, nil)}, s, &s.Moves[0]); err != nil {
		t.Fatal(err)
	}
}
