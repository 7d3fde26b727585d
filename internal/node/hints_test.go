package node

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/storetest"
)

// TestHintOfAnotherOwner is a hint that is kept where the object was before a
// change of layout: it is not followed by asking somebody else.
func TestHintOfAnotherOwner(t *testing.T) {
	t.Parallel()
	p := &layout.Plan{Cluster: "c"}
	for i, name := range []string{"a", "b"} {
		p.Nodes = append(p.Nodes, layout.PlanNode{
			Name: name, Addrs: []route.Address{{Host: "10.0.0.1", Port: uint16(i + 1), Family: route.IPv4, Table: 2}},
			Backends: []layout.PlanBackend{{Group: foci.Group(i + 1)}},
		})
	}
	l, err := layout.Init(p, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	s, err := layout.NewSnapshot(l)
	if err != nil {
		t.Fatal(err)
	}
	one, other, id := s.Backends[0], s.Backends[1], foci.ID{7}
	if !owns(s, one.Group, id, one.ID) || owns(s, one.Group, id, other.ID) || owns(s, 99, id, one.ID) || owns(nil, one.Group, id, one.ID) {
		t.Error("the owner is not told from others")
	}
}

// TestHintBudget: only comparisons that find little cost anything, and only long ones wait.
func TestHintBudget(t *testing.T) {
	t.Parallel()
	b, err := store.Open(store.Options{FS: vfs.NewCrashable(), Dir: "/backend", Cluster: "c", ID: foci.BackendID{1}})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	web, all := share.Who{Principal: "web"}, foci.Version{}
	hintOf := func(key string, appends int) (k store.GivenHint) {
		for i := range appends {
			r := storetest.Record(record.OpAppend, key, int64(100+i), []byte("line"), nil)
			if _, err := storetest.Put(b, r); err != nil {
				t.Fatal(err)
			}
			k = store.GivenHint{Hint: store.Hint{Group: 2, ID: r.ID}, By: web}
		}
		return k
	}
	short, long, h := hintOf("short", comparedFree), hintOf("long", comparedFree+1), newHintBudget()

	h.charge(web, quorum.Effort{Compared: 1e5 * comparedFree, Copied: 1e5}, 0)
	if h.postpones(b, long, all, 0) {
		t.Error("a hint waits because a group had missed much")
	}
	h.charge(web, quorum.Effort{Compared: 10 * comparedRate, Copied: 1}, 0)
	if !h.postpones(b, long, all, 8*time.Second) || h.postpones(b, long, all, 9*time.Second) {
		t.Error("a long hint must wait until the debt is that of one second")
	}
	if h.postpones(b, short, all, 0) {
		t.Error("a short hint waits")
	}
}
