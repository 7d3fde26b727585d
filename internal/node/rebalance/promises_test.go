package rebalance

import (
	"context"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// inherit has a backend merge what others have, one after the other.
func inherit(t *testing.T, to *store.Backend, from ...*store.Backend) {
	t.Helper()
	testwait.True(t, time.Minute, "the sums are complete", func() bool { return to.Stats().AllSum != "" })
	h := new(promiseTracker)
	for _, b := range from {
		testwait.True(t, time.Minute, "the sums are complete", func() bool { return b.Stats().AllSum != "" })
		cfg := &Config{Host: &fakeHost{call: func(_ context.Context, q codec.Message, _ time.Duration) (codec.Message, []byte, error) {
			return answer(b, q)
		}}}
		p := puller{cfg: cfg, to: to, pace: to.Device().NewTask(pace.Normal, nil), ranges: []ring.TokenRange{{Last: 1<<64 - 1}}, history: true, promises: h, sets: []uint32{0}, count: &new(filling).moved}
		if _, err := p.run(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if err := to.Promises().TakeOver(&h.TransferTracker); err != nil {
		t.Fatal(err)
	}
}

// TestRecordsThatWereRuledOut: one old owner has a put that another lacks, which has promised to take
// nothing as old. The new owner has the put, and does not vote for it: a compare-and-set may have
// gone on as if it would never count. Its own heirs do not either.
func TestRecordsThatWereRuledOut(t *testing.T) {
	idOf := func(key string) foci.ID { return foci.ObjectID(foci.Name{Bucket: "bucket", Key: key}) }
	ballot := foci.Version{Time: time.Now().UnixNano(), Nonce: 1}
	put := func(b *store.Backend, key string, after time.Duration) {
		r := record.Record{Entry: record.Entry{Op: record.OpPut, Version: ballot, Size: 1}, Payload: []byte("x")}
		r.Version.Time += int64(after)
		r.ID, r.Name = idOf(key), foci.Name{Bucket: "bucket", Key: key}
		r.Seal()
		stored := make(chan error, 1)
		b.Put(&wire.Store{Record: r}, func(_ bool, err error) { stored <- err })
		if err := <-stored; err != nil {
			t.Fatal(err)
		}
	}
	has, promised := backend(t, 1), backend(t, 2)
	put(has, "torn", -time.Second)
	put(has, "same", -time.Second)
	put(promised, "same", -time.Second)
	if rep, err := promised.Prepare(&wire.Prepare{ID: idOf("torn"), Ballot: ballot}, share.Who{}); err != nil || rep.Outbid {
		t.Fatal(rep, err)
	}
	put(has, "later", time.Second)

	inherited := func(b *store.Backend, key string) foci.Version {
		v, _, err := b.Query(idOf(key), 0)
		if err != nil || !v.Exists() {
			t.Fatalf("%s: %+v, %v", key, v, err)
		}
		return b.Promises().Of(idOf(key), &v).Inherited
	}
	for i, from := range [][]*store.Backend{{has, promised}, {promised, has}} {
		to := backend(t, byte(3+i))
		inherit(t, to, from...)
		if v := inherited(to, "torn"); v != ballot {
			t.Errorf("order %d: the put is counted: %v", i, v)
		}
		for _, key := range []string{"same", "later"} {
			if v := inherited(to, key); !v.IsZero() {
				t.Errorf("order %d: %s is not counted: %v", i, key, v)
			}
		}
		next := backend(t, byte(5+i))
		inherit(t, next, to, has)
		if v := inherited(next, "torn"); v != ballot {
			t.Errorf("order %d: the next owner counts the put: %v", i, v)
		}
	}
}

// TestDoubtsOutliveTheProcess: a node is killed after every number of questions, and the next one goes
// on from its note. In whatever order the old owners are asked, the put that one of them has ruled out stays in doubt.
func TestDoubtsOutliveTheProcess(t *testing.T) {
	testmain.Slow(t)
	ballot := foci.Version{Time: time.Now().UnixNano(), Nonce: 1}
	id := foci.ObjectID(foci.Name{Bucket: "bucket", Key: "torn"})
	has, promised := backend(t, 1), backend(t, 2)
	storeIn(t, has, "torn", record.Record{Entry: record.Entry{Op: record.OpPut, Version: foci.Version{Time: 1, Nonce: 1}, Size: 1}, Payload: []byte("x")})
	if rep, err := promised.Prepare(&wire.Prepare{ID: id, Ballot: ballot}, share.Who{}); err != nil || rep.Outbid {
		t.Fatal(rep, err)
	}
	s := switched(t)
	for _, first := range []*store.Backend{has, promised} {
		second := has
		if first == has {
			second = promised
		}
		old := owners{s.Moves[0].TokenRanges[0].Owner: first, {}: second}
		for life := 1; ; life++ {
			to, _, lives := takeOver(t, s, old, life, 1<<20)
			v, _, err := to.Query(id, 0)
			if err != nil || !v.Exists() {
				t.Fatalf("%+v, %v", v, err)
			}
			if until := to.Promises().Of(id, &v).Inherited; until != ballot {
				t.Errorf("killed after %d questions: the put is counted: %v", life, until)
			}
			if lives == 1 {
				break
			}
		}
	}
}
