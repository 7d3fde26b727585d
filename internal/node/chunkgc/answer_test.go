package chunkgc

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// TestDeniedOnlyAboveTheWatermark: an upload comes of age while the replica answers. It must
// not be denied unless the watermark was raised before.
func TestDeniedOnlyAboveTheWatermark(t *testing.T) {
	addr, err := route.ParseAddress("127.0.0.1:1:2-0")
	if err != nil {
		t.Fatal(err)
	}
	l, err := layout.Init(&layout.Plan{Cluster: "test", Nodes: []layout.PlanNode{
		{Name: "a", Addrs: []route.Address{addr}, Backends: []layout.PlanBackend{{Group: 1}}},
	}}, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	l.StoredLevel = layout.StoreLevel(feature.Base) // Only this level frees chunks by age.
	s, err := layout.NewSnapshot(l)
	if err != nil {
		t.Fatal(err)
	}
	b, err := store.Open(store.Options{FS: vfs.NewCrashable(), Dir: "/b", Cluster: "test", ID: l.Backends[0].ID})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = b.Close() }()
	now := time.Now().UnixNano()
	u := wire.Upload{Object: foci.ID{1}, Upload: foci.UploadID{1}, Version: foci.Version{Time: now - int64(time.Hour) + 1}}
	c := New(Config{Age: time.Hour, Now: func() int64 { now++; return now }})
	m := wire.Uploads{Target: wire.Target{Epoch: 1, Group: 1, Backend: b.ID()}, Refuse: true, Uploads: []wire.Upload{u}}
	for range 2 {
		r, err := c.Answer(s, b, &m)
		if err != nil {
			t.Fatal(err)
		}
		if w := b.Watermark(u.Object).Version; r.Yes[0] && w.Time < u.Version.Time+int64(time.Hour) {
			t.Fatalf("denied, and the watermark is %v", w)
		}
	}
}
