package moves

import (
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/test/process"
)

// sumSize is what one object takes in the answer that names it: its id and its sum.
const sumSize = 64 + record.SumSize

// TestHundredDiffer repairs two replicas of which one lacks a hundred objects. The sum of each object
// that the replicas compare crosses the network, so the traffic bounds the number of objects read.
func TestHundredDiffer(t *testing.T) {
	asked(t)
	// The size is fixed, because finding 100 objects reads more than 1 % of a small store.
	const keys, differ = 2_000_000, 100
	r := repairLoaded(t, keys, differ)
	read := 2 * r.sent / sumSize // at most
	t.Logf("%d of %d objects differed: repaired after %v, with %d KiB sent, so at most %d objects were read: %.2f %%",
		differ, keys, r.took.Round(time.Millisecond), r.sent>>10, read, 100*float64(read)/float64(keys))
	if r.sent > 1<<20 || read > int64(keys)/100 {
		t.Errorf("at most 1 MiB and 1 %% of the objects are allowed")
	}
}

// TestRepairMemory measures the memory of both sides while one in a hundred objects is
// repaired.
func TestRepairMemory(t *testing.T) {
	asked(t)
	keys := sized(5_000_000)
	r := repairLoaded(t, keys, keys/100)
	t.Logf("%d of %d objects differed: repaired after %v; memory above idle: %d and %d MiB", keys/100, keys, r.took.Round(time.Millisecond), r.memory[0]>>20, r.memory[1]>>20)
	if max(r.memory[0], r.memory[1]) > 64<<20 {
		t.Errorf("at most 64 MiB are allowed")
	}
}

// repaired is what a repair took.
type repaired struct {
	took   time.Duration
	sent   int64   // bytes between the nodes
	memory []int64 // the most that each had beyond what it had before
}

// repairLoaded loads two stores with the same objects, but for some that the second lacks,
// and has their nodes compare and repair them.
func repairLoaded(t *testing.T, keys, differ int) (r repaired) {
	t.Helper()
	c, err := process.NewCluster(binary, t.TempDir(), testports.Reserve(t, 2), 2, "[repair]\nevery = \"-1s\"\n")
	must(t, err)
	t.Cleanup(c.Kill)
	began := time.Now()
	var both sync.WaitGroup
	for i, n := range c.Nodes {
		both.Go(func() {
			load(t, n.Dir, i, keys, func(k int) bool { return i == 1 && k%(keys/differ) == 0 && k/(keys/differ) < differ })
		})
	}
	both.Wait()
	t.Logf("loaded in %v", time.Since(began).Round(time.Second))
	for _, n := range c.Nodes {
		must(t, n.Start(binary, time.Minute))
	}
	cl := dial(t, client.Config{Remotes: c.Remotes()})
	summed(t, cl)
	pause(t, settled)
	sent, memory := traffic(t, cl, "n1"), watchMemory(t, c.Nodes)
	began = time.Now()
	repairNow(t, cl, differ)
	r.took, r.memory = time.Since(began), memory.end()
	r.sent = traffic(t, cl, "n1") - sent
	same(t, cl, 2)
	return r
}

// settled is when nodes have given back the memory that their start took.
const settled = 15 * time.Second
