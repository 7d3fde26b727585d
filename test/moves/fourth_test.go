package moves

import (
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
)

// TestFourthNode adds a node to three that are under a steady load, and compares how long
// 99 of 100 operations take meanwhile with how long they took just before. Then the new
// backend gets other objects, some times: the median counts, because machines are shared.
func TestFourthNode(t *testing.T) {
	asked(t)
	const rounds, before = 5, 10 * time.Second
	// A move uses the time that clients leave on each disk, but here all nodes and the client share the CPUs and one disk.
	const allowed = 3
	c := start(t, 3, "")
	cl := dial(t, client.Config{Remotes: c.Remotes()})
	s := cl.Session(client.SessionOptions{})
	objects := sized(200_000)
	fill(t, s, "moves", objects, 1024)
	addr, err := c.Join(binary, "", time.Minute)
	must(t, err)
	load := startSteady(t, s, 400)
	var ratios []float64
	for round := range rounds {
		load.times()
		pause(t, before)
		quiet, began := load.times(), time.Now()
		if round == 0 {
			change(t, c, "node", "add", addr, "--name", "n4", "--group", "1")
		} else {
			change(t, c, "backend", "ids", backendOf(t, cl, "n4"))
		}
		took, busy := time.Since(began), load.times()
		ratios = append(ratios, float64(busy.at(990))/float64(quiet.at(990)))
		t.Logf("before: %v; while objects moved, for %v: %v", quiet, took.Round(time.Millisecond), busy)
	}
	load.end()
	slices.Sort(ratios)
	t.Logf("%d objects; p99 %.2f times that before, the median of %.2f; %d operations failed", objects, ratios[rounds/2], ratios, load.failed)
	if ratios[rounds/2] > allowed {
		t.Errorf("at most %d times is allowed", allowed)
	}
}
