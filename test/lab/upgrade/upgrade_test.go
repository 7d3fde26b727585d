package upgrade

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/churn"
	"github.com/foci-store/foci/test/process"
)

// patience bounds every wait for something that must happen.
const patience = 60 * time.Second

// TestUpgrade upgrades three nodes of the commit in the file FROM under load. Each node restarts with this tree's build, which
// converts the node's directory to the newest format, and then restarts once more. Clients of both builds work throughout.
func TestUpgrade(t *testing.T) {
	if !exhaustive() {
		t.Skip("it builds an old commit from the git history; set FOCI_RELEASES=all to run it")
	}
	old, fresh := build(t)
	upgradeUnderLoad(t, old, fresh)
}

// upgradeUnderLoad upgrades a cluster node by node while clients of both builds use it.
func upgradeUnderLoad(t *testing.T, old, fresh string) {
	c := process.StartCluster(t, old, 3, "", patience)
	load := startLoad(t, c.Remotes())
	cli := startCLI(t, old, c.Remotes())
	operations := amount[int64](60, 300)
	load.progress(operations)
	cli.progress(t, 10)
	for range amount(1, 2) {
		for _, n := range c.Nodes {
			must(t, n.Stop(patience))
			load.progress(operations / 3)
			must(t, n.Start(fresh, patience))
			load.progress(operations)
			cli.progress(t, 5)
		}
	}
	cli.check(t)
	load.check()
	for _, n := range c.Nodes { // with any one down everything is still there
		must(t, n.Stop(patience))
		must(t, load.Check(t.Context()))
		must(t, n.Start(fresh, patience))
	}
	t.Logf("%d operations of the newer client, %d commands of the older one", load.Ops(), cli.done.Load())
}

// build builds both binaries.
func build(t *testing.T) (old, fresh string) {
	t.Helper()
	from, err := os.ReadFile("FROM")
	must(t, err)
	old, why := buildCommit(t, strings.TrimSpace(string(from)), nil)
	if why != "" {
		t.Skip("the older foci cannot be built: " + why)
	}
	fresh, err = process.Build(t.TempDir())
	must(t, err)
	return old, fresh
}

// load is the load of this tree's client.
type load struct {
	*churn.Load
	t *testing.T
}

func startLoad(t *testing.T, remotes []string) *load {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cl, err := client.Dial(ctx, client.Config{Remotes: remotes, Timeout: 30 * time.Second})
	must(t, err)
	t.Cleanup(func() { _ = cl.Close() })
	l := churn.Start(t.Context(), churn.Options{
		Session: cl.Session(client.SessionOptions{}), Bucket: "upgraded", Workers: 4, Keys: 25, Seed: 1,
		Sizes: []int{0, 100, 3000, 100_000}, Every: amount(100*time.Millisecond, 5*time.Millisecond),
	})
	t.Cleanup(l.Stop)
	return &load{Load: l, t: t}
}

// progress waits until as many more operations have succeeded, and none has failed.
func (l *load) progress(more int64) {
	l.t.Helper()
	want := l.Ops() + more
	testwait.Until(l.t, patience, fmt.Sprintf("%d more operations", more), func() error {
		if n, err, _ := l.Failed(); n > 0 {
			l.t.Fatalf("%d operations failed, the first: %v", n, err)
		}
		if missing := want - l.Ops(); missing > 0 {
			return fmt.Errorf("%d are missing", missing)
		}
		return nil
	})
}

func (l *load) check() {
	l.t.Helper()
	must(l.t, l.Check(l.t.Context()))
	if n, err, _ := l.Failed(); n > 0 {
		l.t.Errorf("%d operations failed, the first: %v", n, err)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
