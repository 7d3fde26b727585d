package storetest

import (
	"bytes"
	"fmt"
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// testModel applies random operations to a store and to an in-memory model, and checks that
// they always agree.
func testModel(t *testing.T, open func(t testing.TB) Store, forgets bool) {
	s := open(t)
	defer func() { must(t, s.Close()) }()
	m := NewModel()
	m.Forgets = forgets
	run := 0 // opening a store is slow, so the runs share one store and use distinct keys
	rapid.Check(t, func(rt *rapid.T) {
		run++
		rt.Repeat(map[string]func(*rapid.T){
			"": func(*rapid.T) {},
			"put": func(rt *rapid.T) {
				r := drawRecord(rt, run)
				dup, err := Put(s, r)
				if err == nil && !dup && m.old(r.ID, r.Version) {
					m.Drop(r.ID, r.Version) // a store that still had the record would have reported a duplicate
				}
				wantDup, wantErr := m.Add(r)
				if dup != (wantDup && wantErr == nil) || foci.KindOf(err) != foci.KindOf(wantErr) {
					rt.Fatalf("put %v %v: %v, %v; want %v, %v", r.Op, r.Version, dup, err, wantDup, wantErr)
				}
				if err := CompareObject(s, m, r.ID); err != nil {
					rt.Fatal(err)
				}
			},
		})
	})
	must(t, Compare(s, m))
}

func drawRecord(t *rapid.T, run int) record.Record {
	op := rapid.SampledFrom([]record.Op{
		record.OpPut, record.OpAppend, record.OpAppend, record.OpRemove, record.OpVoid, record.OpRestore, record.OpRetract,
	}).Draw(t, "op")
	key := fmt.Sprintf("%d/%d", run, rapid.IntRange(0, 2).Draw(t, "key"))
	at := int64(rapid.IntRange(1, 12).Draw(t, "time"))
	var payload, meta []byte
	if !op.IsTombstone() && op != record.OpVoid {
		payload = bytes.Repeat([]byte{byte(rapid.IntRange(0, 1).Draw(t, "byte"))}, rapid.SampledFrom([]int{0, 3, 500, 70_000}).Draw(t, "size"))
	}
	if op.Voids() {
		meta = VoidMeta(int64(rapid.IntRange(1, 12).Draw(t, "voided")), rapid.Bool().Draw(t, "above"))
	}
	return Record(op, key, at, payload, meta)
}

// testManyWriters runs concurrent writers that send duplicate records.
func testManyWriters(t *testing.T, open func(t testing.TB) Store) {
	s := open(t)
	defer func() { must(t, s.Close()) }()
	m := NewModel()
	const writers, each = 16, 40
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			for i := range each {
				// Two writers each send the same records of a shared log.
				r := Record(record.OpAppend, fmt.Sprint(i%5), int64(w/2*each+i+1), []byte{byte(w / 2), byte(i)}, nil)
				if _, err := Put(s, r); err != nil {
					t.Error(err)
					return
				}
				if state, err := s.Have(r.ID, r.Version, r.Hash, record.Shard{}); state != wire.HaveStored || err != nil {
					t.Errorf("the put was acknowledged, but Have returned %v, %v", state, err)
				}
				if _, err := m.Add(r); err != nil {
					t.Error(err)
				}
			}
		})
	}
	ended := make(chan struct{})
	go func() { wg.Wait(); close(ended) }()
	select {
	case <-ended:
	case <-time.After(Patience):
		t.Fatal("the writers did not finish in time")
	}
	must(t, Compare(s, m))
}
