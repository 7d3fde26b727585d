package rebalance

import (
	"context"
	"log/slog"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func backend(t *testing.T, id byte) *store.Backend {
	t.Helper()
	return backendWithID(t, foci.BackendID{id})
}

func backendWithID(t *testing.T, id foci.BackendID) *store.Backend {
	t.Helper()
	b, err := store.Open(store.Options{FS: storetest.Unsynced(vfs.NewCrashable()), Dir: "/b", Cluster: "test", ID: id, HistoryVersions: 9})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close() })
	return b
}

// hourAgo is the base time that storeIn adds to the version time of each record.
var hourAgo = time.Now().Add(-time.Hour).UnixNano()

func storeIn(t *testing.T, b *store.Backend, key string, r record.Record) {
	t.Helper()
	r.Name = foci.Name{Bucket: "bucket", Key: key}
	r.ID = foci.ObjectID(r.Name)
	r.Version.Time += hourAgo
	r.Seal()
	stored := make(chan error, 1)
	b.Put(&wire.Store{Record: r}, func(_ bool, err error) { stored <- err })
	if err := <-stored; err != nil {
		t.Fatal(err)
	}
}

// answer is what a node says for one of its backends.
func answer(b *store.Backend, q codec.Message) (codec.Message, []byte, error) {
	source := Source{Backend: b, Pace: b.Device().NewTask(pace.Normal, nil), Convert: func(*record.Record) (bool, error) { return true, nil }}
	switch q := q.(type) {
	case *wire.Sums:
		sums, depth, err := b.Sums(q.Set).Answer(digest.All, &digest.Request{From: int(q.From), To: int(q.To), Cells: q.Cells}, q.TokenRanges)
		return &wire.SumsReply{Sums: sums, Depth: uint8(depth), HandoffState: b.Promises().HandoffState(q.TokenRanges, q.From == 0)}, nil, err
	case *wire.Objects:
		reply := new(wire.ObjectsReply)
		add := func(o *wire.ObjectSum) bool {
			reply.Objects = append(reply.Objects, *o)
			return true
		}
		if q.History {
			return reply, nil, Histories(b, q, add)
		}
		return reply, nil, b.Sums(q.Set).Objects(digest.All, int(q.Level), q.Cells, q.TokenRanges, q.After, add)
	case *wire.Pull:
		reply, body, err := source.Pull(context.Background(), q)
		return &reply, body, err
	case *wire.Places:
		reply, err := source.Places(context.Background(), q)
		return reply, nil, err
	case *wire.PullAt:
		return source.PullAt(context.Background(), q)
	}
	return nil, nil, foci.Errorf(foci.Protocol, "%T", q)
}

// TestEarlierVersionsMove: the old owners have the same current content of an object. One of
// them has missed that an earlier version was taken away, and another put before. The new
// owner must know both, whichever old owner it asks first.
func TestEarlierVersionsMove(t *testing.T) {
	at := func(i int64) foci.Version { return foci.Version{Time: i, Nonce: 1} }
	first := record.Record{Entry: record.Entry{Op: record.OpPut, Version: at(1), Size: 3}, Payload: []byte("one")}
	second := record.Record{Entry: record.Entry{Op: record.OpPut, Version: at(2), Size: 3}, Payload: []byte("two")}
	void := record.Record{Entry: record.Entry{Op: record.OpVoid, Version: at(3)}, Meta: (&record.Void{Version: at(1), Above: true}).Append(nil)}
	last := record.Record{Entry: record.Entry{Op: record.OpPut, Version: at(4), Size: 5}, Payload: []byte("three")}
	few, all, to := backend(t, 1), backend(t, 2), backend(t, 3)
	for _, r := range []record.Record{first, last} {
		storeIn(t, few, "key", r)
	}
	for _, r := range []record.Record{first, second, void, last} {
		storeIn(t, all, "key", r)
	}
	for _, from := range []*store.Backend{few, all} {
		p := puller{
			cfg: &Config{Log: slog.New(slog.DiscardHandler), Host: &fakeHost{call: func(_ context.Context, q codec.Message, _ time.Duration) (codec.Message, []byte, error) {
				return answer(from, q)
			}}},
			pace: to.Device().NewTask(pace.Normal, nil), to: to, sets: []uint32{0}, ranges: []ring.TokenRange{{First: 0, Last: math.MaxUint64}}, count: new(atomic.Int64), history: true,
		}
		for _, b := range []*store.Backend{from, to} {
			testwait.True(t, time.Minute, "the sums are complete", func() bool { return b.Stats().AllSum != "" })
		}
		if _, err := p.run(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	log, _, err := to.Fetch(&wire.Fetch{ID: foci.ObjectID(foci.Name{Bucket: "bucket", Key: "key"}), Limit: 9}, nil)
	if err != nil || len(log.Entries) != 4 {
		t.Errorf("%d records have moved, want 4; %v", len(log.Entries), err)
	}
}
