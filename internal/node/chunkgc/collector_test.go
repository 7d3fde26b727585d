package chunkgc

import (
	"context"
	"crypto/rand"
	"log/slog"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// sweepHost is a node in whose cluster no origin references its upload. It counts the uploads whose
// claims the collector examines. It has no reference records, so it ends the goroutine of each examination.
type sweepHost struct {
	Host
	layout    *layout.Snapshot
	restoring bool
	examined  atomic.Int64
}

func (h *sweepHost) Layout() *layout.Snapshot           { return h.layout }
func (h *sweepHost) Reachable(foci.Group, foci.ID) bool { return true }

func (h *sweepHost) Restoring(context.Context, time.Duration) (bool, error) { return h.restoring, nil }

func (h *sweepHost) Call(context.Context, codec.Message, time.Duration) (codec.Message, error) {
	return &wire.Verdicts{Yes: []bool{true}}, nil
}

func (h *sweepHost) Uploads(foci.Class) peer.Uploads {
	h.examined.Add(1)
	runtime.Goexit()
	return peer.Uploads{}
}

func TestAbandonedUploadIsExaminedExceptDuringARestore(t *testing.T) {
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
	h := new(sweepHost)
	if h.layout, err = layout.NewSnapshot(l); err != nil {
		t.Fatal(err)
	}
	c := New(Config{Host: h, Log: slog.New(slog.DiscardHandler), Now: func() int64 { return 1 }})
	examine := func() int64 {
		abandoned := &upload{Upload: wire.Upload{Upload: foci.UploadID{1}}, name: foci.Name{Bucket: "books", Key: "k"}}
		c.collect(t.Context(), nil, []*upload{abandoned})
		return h.examined.Swap(0)
	}
	if examine() == 0 {
		t.Error("the abandoned upload was not examined")
	}
	if h.restoring = true; examine() > 0 {
		t.Error("an upload was examined during a restore")
	}
}
