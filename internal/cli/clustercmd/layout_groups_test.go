package clustercmd_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// prints runs a command line that must succeed and print all the given texts.
func (c *faultyCluster) prints(line string, texts ...string) {
	c.t.Helper()
	status, out, errs := c.try(line, "")
	c.t.Logf("foci %s\n%s%s", line, out, errs)
	for _, text := range texts {
		if status != 0 || !strings.Contains(out+errs, text) {
			c.t.Fatalf("status %d, want success and %q", status, text)
		}
	}
}

func TestGroupCommandsCheckTheirInput(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		for line, want := range map[string]string{
			"layout groups 1,,2":                           "want group numbers",
			"layout groups 1,2,9":                          "group 9",
			"layout groups 1,2":                            "pass --yes",
			"layout groups 1 --cancel":                     "takes no groups",
			"layout groups --cancel":                       "no change of groups is running",
			"layout groups --dry-run":                      "need a list of groups",
			"bucket set dosc --groups 1,2,3":               "no such bucket",
			"bucket set docs --groups=":                    "want group numbers",
			"bucket set docs --groups 1 --quota-objects 5": "cannot be combined",
			"bucket set docs --wait --quota-objects 5":     "--groups",
		} {
			c.refuses(line, want)
		}
		c.prints("layout groups 1,2 --dry-run", "two groups tolerate no outage", "needs confirmation")
		c.prints("layout groups 3,2,1 --wait", "already 1,2,3")

		const size = 9 << 20
		c.foci("bucket create single --groups 1")
		c.put("single/large", strings.Repeat("x", size))
		var p report.GroupPlan
		c.check(json.Unmarshal([]byte(c.foci("bucket set single --groups 1,2,3 --dry-run --json")), &p))
		if p.BytesPerGroup < size || p.BytesPerGroup > size*11/10 || !p.Fits || p.Before.Nodes != 0 || p.After.Nodes != 1 {
			t.Errorf("the plan for %d bytes is %+v", size, p)
		}
		c.disk.capacity.Store(size / 2)
		c.refuses("bucket set single --groups 1,2,3 --yes", "on node n3")
		c.prints("layout groups --wait", "no change of groups is running")
	})
}

func TestComplianceRetentionKeepsGroups(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		c.foci("bucket create vault --encrypt --object-lock --default-retention compliance:1d")
		c.refuses("layout groups 1 --yes", "compliance retention forbids")
		c.foci("bucket set vault --default-retention governance:1d")
		c.put("vault/report", keptContent)
		c.foci("layout groups 1 --dry-run")
		c.foci("retention vault/report --mode compliance --until 2100-01-01 --bypass-governance")
		c.refuses("bucket set vault --groups 1,2 --yes", "compliance retention forbids")
		c.refuses("backend add n1 --group 2 --yes --dir "+t.TempDir(), "compliance retention forbids")

		c.check(c.Stop(2))
		// The lost node may have led the keepers, and a request can fail during the election.
		c.awaitLeader()
		c.prints("layout groups 1,2 --yes --wait", "group 3 is down", "the default groups are 1,2")
		c.prints("get vault/report", keptContent)
	})
}

// awaitLeader waits until a running keeper is the leader.
func (c *faultyCluster) awaitLeader() {
	clitest.Until(c.t, "a leader of the keepers", func() error {
		var l topology.LayoutStatus
		c.check(json.Unmarshal([]byte(c.foci("layout show --json")), &l))
		if !slices.ContainsFunc(l.Keepers, func(k topology.KeeperStatus) bool { return k.Leader && k.Up }) {
			return fmt.Errorf("the keepers are %+v", l.Keepers)
		}
		return nil
	})
}

func TestWaitForGroups(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		rate := int64(1) // The copy cannot finish until the joining node restarts with a higher rate.
		c := &faultyCluster{t: t, Cluster: clitest.StartGroups(t, 2, func(_ int, cfg *node.Config) { cfg.FillRate = rate })}
		c.foci("bucket create docs --groups 1")
		c.put("docs/large", strings.Repeat("x", 9<<20))
		cl, err := client.Dial(t.Context(), client.Config{Network: bubble.Net(t), Remotes: c.Addrs})
		c.check(err)
		defer cl.Close()
		plan, err := bucketlayout.ChangeGroups(t.Context(), cl, "docs", []foci.Group{2}, bucketlayout.GroupOptions{})
		c.check(err)
		for _, line := range []string{"layout show", "layout groups", "bucket stat docs"} {
			c.prints(line, "the groups of bucket docs are changing from 1 to 2", "stage copy")
			c.prints(line+" --json", `"group_change":{"bucket":"docs"`)
		}
		c.prints("layout groups --cancel --wait", "the groups of bucket docs are 1")
		c.prints("bucket set docs --groups 2", "copies about 9")
		if err := bucketlayout.WaitForGroups(t.Context(), cl, plan, nil); foci.KindOf(err) != foci.Conflict {
			t.Fatalf("waiting for the canceled change: %v", err)
		}

		plan, err = bucketlayout.ChangeGroups(t.Context(), cl, "docs", []foci.Group{2}, bucketlayout.GroupOptions{})
		c.check(err)
		c.check(c.Stop(1))
		c.interruptAfter("layout groups --wait", "node n2, group 2: the node does not respond")
		c.check(c.Stop(0))
		rate = unlimitedRate
		c.check(bucketlayout.WaitForGroups(t.Context(), cl, plan, func(_ *bucketlayout.GroupChange, err error) {
			if err != nil && c.Nodes[0] == nil {
				c.check(errors.Join(c.Start(0), c.Start(1)))
			}
		}))
		c.prints("bucket set docs --groups 2", "are already 2")
	})
}
