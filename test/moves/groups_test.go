package moves

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/test/process"
)

// TestGroupChangeCost changes the default groups under a steady load. For each change, it reports the
// latency before and during the change, and the traffic between the nodes. No operation may fail.
// The traffic is an upper bound of the bytes copied: it includes comparisons and the history of the load's writes.
func TestGroupChangeCost(t *testing.T) {
	asked(t)
	const before, small, large = 3 * time.Second, 4 << 10, 1 << 20
	c := start(t, 1, "")
	addGroups(t, c, 5)
	cl := dial(t, client.Config{Remotes: c.Remotes()})
	s := cl.Session(client.SessionOptions{})
	fill(t, s, "small", sized(4000), small)
	fill(t, s, "large", sized(100), large)
	content := sized(4000)*small + sized(100)*large + steadyKeys*steadySize
	load := startSteady(t, s, 100)
	for _, step := range []struct {
		groups  string
		joining int
	}{{"1,2,3", 2}, {"1,2,3,4,5", 2}, {"3,4,5", 0}} {
		load.times()
		pause(t, before)
		quiet, sent, began := load.times(), trafficOfAll(t, c, cl), time.Now()
		change(t, c, "layout", "groups", step.groups)
		took := time.Since(began)
		sent = trafficOfAll(t, c, cl) - sent
		busy := load.times()
		t.Logf("to groups %s in %v\nbefore: %v\nduring: %v, longest %v\np99 is %.2f times the usual; the nodes exchanged %d KiB",
			step.groups, took.Round(time.Millisecond), quiet, busy, slices.Max(busy), float64(busy.at(990))/float64(quiet.at(990)), sent>>10)
		if step.joining > 0 {
			t.Logf("the traffic is %.2f times the content of the new replicas", float64(sent)/float64(step.joining*content))
		}
	}
	load.end()
	each(t, sized(4000), func(i int) error { return get(t.Context(), s, name("small", i), small) })
	each(t, sized(100), func(i int) error { return get(t.Context(), s, name("large", i), large) })
	t.Logf("%d operations failed", load.failed)
}

// addGroups adds nodes, each in a new group, until the cluster has the given number of groups.
func addGroups(t *testing.T, c *process.Cluster, groups int) {
	for group := len(c.Nodes) + 1; group <= groups; group++ {
		addr, err := c.Join(binary, "", time.Minute)
		must(t, err)
		change(t, c, "node", "add", addr, "--name", fmt.Sprint("n", group), "--group", fmt.Sprint(group))
	}
}

// trafficOfAll returns the bytes that the nodes have exchanged with each other.
func trafficOfAll(t *testing.T, c *process.Cluster, cl *client.Client) (n int64) {
	for i := range c.Nodes {
		n += traffic(t, cl, fmt.Sprint("n", i+1))
	}
	return n / 2 // Both ends count each byte.
}
