package node_test

import (
	"crypto/rand"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// headOf is a store of a head that names one upload, so long after that began.
func headOf(cfg *node.Config, m record.Manifest, after time.Duration) *wire.Store {
	s := store(cfg.Layout, "key", string(record.Head{m}.Append(nil)))
	s.Record.Version.Time = m.Version.Time + int64(after)
	s.Record.Manifest, s.Record.Size = true, 1
	s.Record.Seal()
	return s
}

// began is the upload of one chunk that began so long ago.
func began(ago time.Duration) record.Manifest {
	return record.Manifest{Upload: foci.UploadID{1}, Chunk: 1, Size: 1, Version: foci.Version{Time: time.Now().Add(-ago).UnixNano(), Nonce: 1}}
}

// denied has a replica say that no object names an upload, by which its chunks are freed.
func denied(t *testing.T, link *mesh.Link, cfg *node.Config, m record.Manifest) {
	t.Helper()
	r, err := call(t, link, &wire.Uploads{
		Target: wire.Target{Epoch: cfg.Layout.Epoch, Group: 1, Backend: cfg.Layout.Backends[0].ID}, Refuse: true,
		Uploads: []wire.Upload{{Object: headOf(cfg, m, 0).Record.ID, Upload: m.Upload, Version: m.Version}},
	})
	var reply wire.Verdicts
	if err != nil || codec.Unmarshal(r.Head, &reply) != nil || len(reply.Yes) != 1 || !reply.Yes[0] {
		t.Fatalf("%+v, %v", reply, err)
	}
}

func dialUploader(t *testing.T, n *node.Node) *mesh.Link {
	return dialWith(t, n, mesh.Config{Cluster: "test", Role: foci.RoleClient, Node: foci.NodeID{9}, Incarnation: 1})
}

// TestFreedUploadIsNotNamed: a replica has said that no object names an upload, by which
// its chunks are freed. Then it must refuse a head that names it, whether that has waited for
// days or gets its version from a slow clock.
func TestFreedUploadIsNotNamed(t *testing.T) {
	t.Parallel()
	cfg, m := atLevel(config(t), feature.Base), began(8*24*time.Hour)
	link := dialUploader(t, start(t, cfg))
	denied(t, link, &cfg, m)
	if _, err := call(t, link, headOf(&cfg, m, 8*24*time.Hour)); !errors.Is(err, foci.Gone) {
		t.Errorf("a head of today: %v, want %v", err, foci.Gone)
	}
	if _, err := call(t, link, headOf(&cfg, m, time.Hour)); !errors.Is(err, foci.BelowWatermark) {
		t.Errorf("a head of the day when the upload began: %v, want %v", err, foci.BelowWatermark)
	}
}

// Stray chunks are freed without a reference record, and their bucket may then leave the layout. Only the age of the
// upload shows that a head which has waited for days may have lost its chunks.
func TestDelayedHeadIsRefused(t *testing.T) {
	t.Parallel()
	cfg, m := onlyNode(t), began(8*24*time.Hour)
	if _, err := call(t, dialUploader(t, start(t, cfg)), headOf(&cfg, m, time.Hour)); !errors.Is(err, foci.Gone) {
		t.Errorf("a head of the day when the upload began: %v, want %v", err, foci.Gone)
	}
}

// TestFreedUploadStaysSo: chunks were freed because an upload took too long by the settings.
// The administrator gives uploads more time, or has nothing freed any more, and restarts the
// node: an object that named the upload now would have no content.
func TestFreedUploadStaysSo(t *testing.T) {
	t.Parallel()
	for _, later := range []time.Duration{30 * 24 * time.Hour, -1} {
		cfg, m := atLevel(config(t), feature.Base), began(8*24*time.Hour)
		cfg.UploadAge = 24 * time.Hour
		n := start(t, cfg)
		denied(t, dialUploader(t, n), &cfg, m)
		for range 2 {
			if err := n.Close(); err != nil {
				t.Fatal(err)
			}
			cfg.UploadAge = later
			n = start(t, cfg)
			if _, err := call(t, dialUploader(t, n), headOf(&cfg, m, 8*24*time.Hour)); !errors.Is(err, foci.Gone) {
				t.Errorf("with %v for uploads now: %v, want %v", later, err, foci.Gone)
			}
		}
	}
}

// TestLargeContentAheadOfTheClocks: a key was written while the clocks were far ahead. Large
// content replaces it all the same.
func TestLargeContentAheadOfTheClocks(t *testing.T) {
	t.Parallel()
	replacesAheadOfTheClocks(t, atLevel(onlyNode(t), feature.Base))
	replacesAheadOfTheClocks(t, onlyNode(t))
}

func replacesAheadOfTheClocks(t *testing.T, cfg node.Config) {
	var ahead atomic.Int64
	cfg.Now = func() int64 { return time.Now().UnixNano() + ahead.Load() }
	n := start(t, cfg)
	old := store(cfg.Layout, "key", "small")
	ahead.Store(int64(30 * 24 * time.Hour))
	old.Record.Version.Time = cfg.Now()
	old.Record.Seal()
	stored := make(chan error, 1)
	n.OwnBackend(cfg.Layout.Backends[0].ID).Put(old, func(_ bool, err error) { stored <- err })
	if err := <-stored; err != nil {
		t.Fatal(err)
	}
	ahead.Store(0)
	m := began(time.Minute)
	if _, err := call(t, dialUploader(t, n), headOf(&cfg, m, time.Duration(old.Record.Version.Time+1-m.Version.Time))); err != nil {
		t.Error(err)
	}
}

// TestFreedByAgeStaysSoWithReferenceRecords: an upload that was freed by age has no reference record.
// Neither its own key nor a copy may reference it later, and collection by age must stop.
func TestFreedByAgeStaysSoWithReferenceRecords(t *testing.T) {
	t.Parallel()
	cfg, m := atLevel(onlyNode(t), feature.Base), began(8*24*time.Hour)
	n := start(t, cfg)
	link := dialUploader(t, n)
	denied(t, link, &cfg, m)
	head := headOf(&cfg, m, 8*24*time.Hour)
	head.Shared = true
	if _, err := call(t, link, head); !errors.Is(err, foci.TooLarge) {
		t.Errorf("a shared head before the layout allows it: %v", err)
	}
	if _, err := call(t, link, &wire.Ask{What: wire.AskSharing + head.Record.Name.Bucket}); err != nil || n.Layout().Level() != feature.Base {
		t.Errorf("an older client's copy has set level %d: %v", n.Layout().Level(), err)
	}
	if err := n.Peer().Finalize(t.Context(), &status.Finalize{Level: feature.Newest}, "test"); err != nil {
		t.Fatal(err)
	}
	for _, head.Shared = range []bool{false, true} {
		if _, err := call(t, link, head); !errors.Is(err, foci.Gone) {
			t.Errorf("shared %v: %v, want %v", head.Shared, err, foci.Gone)
		}
	}
	byAge := &wire.Uploads{Target: wire.Target{Epoch: cfg.Layout.Epoch, Group: 1, Backend: cfg.Layout.Backends[0].ID}, Refuse: true}
	if _, err := call(t, link, byAge); !errors.Is(err, foci.Conflict) {
		t.Errorf("a collector with an old layout: %v, want %v", err, foci.Conflict)
	}
}

// onlyNode returns the configuration of a cluster's only node.
func onlyNode(t *testing.T) node.Config {
	only := layout.PlanNode{Name: "a", Addrs: []route.Address{address(t)}, Backends: []layout.PlanBackend{{Group: 1}}}
	l, err := layout.Init(&layout.Plan{Cluster: "test", Nodes: []layout.PlanNode{only}}, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	cfg := node.Config{Cluster: "test", Dir: "/data", Name: "a", Layout: l, Role: foci.RoleData, FS: vfs.NewCrashable()}
	if err := node.MakeSettled(&cfg, l.Backends[0].ID); err != nil {
		t.Fatal(err)
	}
	return cfg
}

// atLevel sets the feature level of a node's first layout.
func atLevel(cfg node.Config, level feature.Level) node.Config {
	cfg.Layout.StoredLevel = layout.StoreLevel(level)
	return cfg
}
