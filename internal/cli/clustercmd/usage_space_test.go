package clustercmd

import (
	"maps"
	"testing"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

func TestSpaceAddsUp(t *testing.T) {
	disk := report.GrowthReport{Device: 1, Total: 10_000, Free: 4_000}
	backend := report.BackendReport{LogBytes: 2_500, LiveBytes: 2_100, GarbageBytes: 400, HistoryBytes: 100, LeftoverBytes: 100, IndexBytes: 50, Growth: disk}
	nodes := []peer.NodeStatus{{Node: &report.NodeReport{Backends: []report.BackendReport{backend, backend}}}, {}}
	var shares bucketShares
	shares.add(client.Usage{Bytes: 500, VersionBytes: 250, UploadBytes: 125, ChunkBytes: 1_000}, 2_000, 0)
	shares.add(client.Usage{Bytes: 1_000}, 2_000, 500)
	got, sum := map[string]int64{}, int64(0)
	for _, p := range divideSpace(sumBackends(nodes), shares) {
		got[p.Part], sum = p.Bytes, sum+p.Bytes
	}
	want := map[string]int64{
		"content": 2_000, "versions": 500, "history": 450, "trash": 1_000, "uploads": 250, "garbage": 600, "leftovers": 200, "indexes": 100, "other": 900,
	}
	if !maps.Equal(got, want) || sum != int64(disk.Total-disk.Free) {
		t.Errorf("got %v with the sum %d, want %v", got, sum, want)
	}
}
