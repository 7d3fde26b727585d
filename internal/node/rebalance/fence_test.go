package rebalance

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// TestFencesMove: one old owner has the first change with a fencing token, another one a newer plain put,
// which never counted. New owners take over both, in whatever order, and know the token, though the put
// is above it and no history is kept.
func TestFencesMove(t *testing.T) {
	open := func(id byte) *store.Backend {
		b, err := store.Open(store.Options{FS: vfs.NewCrashable(), Dir: "/b", Cluster: "test", ID: foci.BackendID{id}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = b.Close() })
		return b
	}
	tokens := record.Lineage{Fences: record.Fences{{Lock: record.LockIDOf("lock"), Token: 7}}}
	guarded, plain := open(1), open(2)
	storeIn(t, guarded, "key", record.Record{Entry: record.Entry{Op: record.OpFencedSwap, Version: foci.Version{Time: 1, Nonce: 1}}, Meta: tokens.Append(nil)})
	storeIn(t, plain, "key", record.Record{Entry: record.Entry{Op: record.OpPut, Version: foci.Version{Time: 2, Nonce: 1}}})
	first, second, last := open(3), open(4), open(5)
	inherit(t, first, guarded, plain)
	inherit(t, second, plain, guarded)
	inherit(t, last, plain, first) // whose sums are the same
	for i, b := range []*store.Backend{first, second, last} {
		q := &wire.Prepare{ID: foci.ObjectID(foci.Name{Bucket: "bucket", Key: "key"}), Ballot: foci.Version{Time: time.Now().UnixNano(), Nonce: 1}, Limit: 4}
		rep, err := b.Prepare(q, share.Who{})
		if err != nil || rep.ReplicaState.BaseOp != record.OpPut || len(rep.Entries) != 2 || rep.Entries[0].Op != record.OpFencedSwap {
			t.Errorf("new owner %d tells %+v, %v", i, rep, err)
		}
	}
}
