package scale

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/core/route"
)

const groups = 3

func optIn(t *testing.T) {
	t.Helper()
	if os.Getenv("FOCI_SCALE") == "" {
		t.Skip("takes minutes: set FOCI_SCALE=1")
	}
}

// must returns v, and panics on an error.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// liveMemory returns the bytes of live heap objects and goroutine stacks.
func liveMemory() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // the second cycle empties the pools
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc + m.StackInuse)
}

// plannedLayout returns the first layout of a cluster. Its nodes are never started.
func plannedLayout(nodes, disks int, random io.Reader) *layout.Layout {
	plan := &layout.Plan{Cluster: "scale"}
	for i := range nodes {
		n := layout.PlanNode{
			Name:  fmt.Sprintf("node-%04d", i),
			Addrs: []route.Address{must(route.ParseAddress(fmt.Sprintf("10.0.%d.%d:1025:2-0", i/250, 1+i%250)))},
		}
		for d := range disks {
			n.Backends = append(n.Backends, layout.PlanBackend{Group: foci.Group(1 + i%groups), Dir: fmt.Sprintf("/srv/foci/disk%d", d)})
		}
		plan.Nodes = append(plan.Nodes, n)
	}
	return must(layout.Init(plan, random))
}

// TestLayouts reports the size of large layouts, and with how many backends and nodes of another group
// one backend and one node share token ranges.
func TestLayouts(t *testing.T) {
	optIn(t)
	for _, size := range []struct{ nodes, disks int }{{100, 4}, {1000, 4}, {foci.MaxNodes, foci.MaxBackends / foci.MaxNodes}} {
		l := plannedLayout(size.nodes, size.disks, rand.NewChaCha8([32]byte{}))
		text := must(must(layout.NewSnapshot(l)).Compact())
		before := liveMemory()
		s := must(layout.NewSnapshot(must(layout.Parse(text))))
		memory := liveMemory() - before
		runtime.KeepAlive(l)
		backends, _ := partners(s, []*layout.Backend{&s.Backends[0]})
		_, nodes := partners(s, s.BackendsOf(s.Nodes[0].ID))
		t.Logf("%d nodes, %d backends with %d points: %d bytes on the wire (%d per backend), %d in the file, %d in memory; "+
			"partners in group 2: %d backends for a backend, %d nodes for a node",
			size.nodes, len(s.Backends), len(s.Backends[0].Points), len(text), len(text)/len(s.Backends), len(must(s.Marshal())), memory, backends, nodes)
		if backends == 0 || memory <= 0 {
			t.Errorf("the measurement is implausible: %d partners, %d bytes of memory", backends, memory)
		}
	}
}

// partners counts the backends and nodes of group 2 that share token ranges with the given backends.
func partners(s *layout.Snapshot, own []*layout.Backend) (backends, nodes int) {
	seen := map[foci.NodeID]bool{}
	for i := range s.Backends {
		other := &s.Backends[i]
		for _, b := range own {
			if other.Group == 2 && len(s.Ring.Shared(ring.Member{Group: b.Group, Backend: b.ID}, ring.Member{Group: 2, Backend: other.ID})) > 0 {
				backends++
				seen[other.Node] = true
			}
		}
	}
	return backends, len(seen)
}
