package clustercmd_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

const (
	sampleObjects = 24
	sampleSize    = 16 << 10
)

// startWithSamples starts a cluster, and stores objects all over the ring.
func startWithSamples(t *testing.T, cfg testcluster.Config) *faultyCluster {
	c := &faultyCluster{t: t}
	cfg.Change = func(i int, n *node.Config) {
		n.FillRate = unlimitedRate
		if cfg.Disks == nil {
			useFewPoints(n.Layout)
			n.Backends = []node.Backend{{Dir: filepath.Join(n.Dir, backendDirName), Group: n.Layout.Backends[i].Group}}
		}
	}
	c.Cluster = testcluster.Start(t, cfg)
	c.foci("healing set --margin 1") // The disks share a file system that may be nearly full.
	c.foci("bucket create docs")
	c.putObjects(foci.All, samples())
	return c
}

func equalDisks(nodes int) (cfg testcluster.Config) {
	for range nodes {
		cfg.Disks = append(cfg.Disks, []int64{256 << 20})
	}
	return cfg
}

func samples() map[string]string {
	objects := map[string]string{}
	for i := range sampleObjects {
		objects[fmt.Sprint("docs/", i)] = strings.Repeat(string(rune('a'+i)), sampleSize)
	}
	return objects
}

func (c *faultyCluster) compareSamples() {
	c.t.Helper()
	c.wantObjects(foci.Quorum, samples())
}

func (c *faultyCluster) impactOf(line string) *report.LayoutImpact {
	c.t.Helper()
	var plan topology.LayoutPlan
	c.check(json.Unmarshal([]byte(c.foci(line+" --dry-run --json")), &plan))
	return plan.Impact
}

// wantShares compares the rows of foci backend ls with the expected fractions.
func (c *faultyCluster) wantShares(want ...float64) {
	c.t.Helper()
	rows := strings.Split(strings.TrimSpace(c.foci("backend ls --json")), "\n")
	for i, row := range rows {
		var b topology.LayoutBackend
		c.check(json.Unmarshal([]byte(row), &b))
		if len(rows) != len(want) || math.Abs(b.Share-want[i]) > 0.02 {
			c.t.Fatalf("want the shares %.2f:\n%s", want, c.foci("backend ls"))
		}
	}
}

func TestDisksJoinAndLeave(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startWithSamples(t, equalDisks(1))
		first, second := t.TempDir(), t.TempDir()
		add := "node add --name n2 --limit 256MiB " + c.join(node.Backend{Dir: first}, node.Backend{Dir: second})
		if i := c.impactOf(add); i.Planned.ReplicasAfter != 3 || len(i.Copies) != 2 || i.Planned.Bytes < 2*sampleObjects*sampleSize {
			t.Errorf("two new replicas have the impact %+v, %+v", i, i.Planned)
		}
		c.refuses(add+" --dir "+first+" --dir "+filepath.Join(first, "inner"), "overlaps")
		c.refuses(add+" --dir "+first+" --dir=", "is empty")
		c.prints(add, "get 3 replicas instead of 1", "usable space")
		c.foci("node add --name n3 --no-disk " + c.join())
		c.prints("backend add n3 --limit 256MiB --wait", "will move")
		c.wantShares(1./3, 1./6, 1./6, 1./3)
		c.prints("layout placement", "3 replicas by default; all data is in its place")
		c.prints("layout show", "DISK", second)
		c.prints("node ls", "DISKS")
		c.refuses("backend add n1 --dir backend-"+c.backend(0)+"/inner", "overlaps")
		c.refuses("backend add n1 --group 1", "placed automatically")
		c.refuses("backend add n1 --weight 5", "no weight")
		c.refuses("layout spread --yes", "foci layout placement --wait")
		c.refuses("backend weight "+c.backend(0)+" 50", "foci backend limit")

		c.foci("healing off")
		c.refuses("node remove n2", "get 2 replicas instead of 3")
		c.refuses("node remove n1 --yes --wait", "foci healing on")
		c.prints("backend ls", "leaving")
		c.foci("backend cancel " + c.backend(0))
		c.foci("healing on")
		c.prints("node remove n2 --yes --wait", "lowers the redundancy")
		c.wantShares(0.5, 0.5)
		c.refuses("node remove n1 n3 --yes", "too few disks")
		c.compareSamples()
	})
}

func TestLimitMovesData(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startWithSamples(t, equalDisks(4))
		limit := "backend limit " + c.backend(1)
		c.refuses(limit+" 2", "with its unit")
		c.prints(limit+" 160MiB --wait", "usable space")
		c.wantShares(2./7, 1./7, 2./7, 2./7)
		if u := c.impactOf(limit + " 256MiB").Placements[0].Usable; math.Abs(float64(u.After)/float64(u.Before)-8./7) > 0.05 {
			t.Errorf("a higher limit gives the usable space %+v", u)
		}
		c.foci(limit + " 256MiB --wait")
		c.wantShares(0.25, 0.25, 0.25, 0.25)
		c.compareSamples()
	})
}

func TestSwitchOfPlacement(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startWithSamples(t, testcluster.Config{Tables: testcluster.Nodes(4), Groups: 3})
		c.refuses("backend limit "+c.backend(0)+" 1GiB", "foci layout placement automatic")
		if i := c.impactOf("node add --group 1 --dir first --dir last " + c.join()); len(i.Copies) != 1 {
			t.Errorf("a repeated --dir with a group adds the backends %+v", i.Copies)
		}
		c.foci("bucket create fast --groups 3")
		c.refuses("layout placement automatic", "--yes")
		c.prints("layout placement automatic --yes --wait", "stay manual: fast")
		c.prints("backend ls", "auto")
		c.wantShares(1./3, 1./3, 1, 1./3)
		c.foci("bucket set fast --groups 1,2,3 --wait")
		c.foci("layout placement automatic --yes --wait")
		c.wantShares(0.25, 0.25, 0.25, 0.25)
		c.check(errors.Join(c.Stop(3), c.Start(3))) // The node's configuration still names a group.

		c.prints("layout placement manual --yes", "nothing will move")
		c.prints("layout placement", "is manual")
		c.refuses("node remove n4 --yes", "two replicas or shards")
		c.foci("bucket create late --groups 1,2")
		c.prints("layout placement automatic --yes", "may move to any disk: late")
		c.prints("node remove n4 --yes --wait", "will move")
		c.wantShares(1./3, 1./3, 1./3)
		c.compareSamples()
	})
}

func TestLostDiskWithSingleReplicas(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startWithSamples(t, equalDisks(4))
		c.foci("bucket create scratch --replicas 1")
		c.foci("layout placement --wait")
		c.check(c.Stop(3))
		c.refuses("backend lost --yes "+c.backend(3), "foci backend remove")
		c.prints("node remove n4 --yes")
		c.prints("backend lost --yes --wait " + c.backend(3))
		c.foci("layout placement --wait")
		c.wantShares(1./3, 1./3, 1./3)
		c.compareSamples()
		c.putObjects(foci.All, numbered("scratch/", sampleObjects, "new"))
	})
}

func TestLostNodesOfAutomaticCluster(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startWithSamples(t, equalDisks(4))
		c.awaitKeepers()
		c.check(errors.Join(c.Stop(2), c.Stop(3)))
		c.refuses("node remove n3 n4 --accept-loss --yes", "first add replacements")
		c.prints("node add --limit 256MiB " + c.join())
		c.prints("node remove n3 n4 --accept-loss --yes --wait")
		c.foci("layout placement --wait")
		c.wantShares(1./3, 1./3, 1./3)
		c.compareSamples()
	})
}

func TestDeadNodeLeavesWithoutReplacement(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startWithSamples(t, equalDisks(3))
		c.awaitKeepers()
		c.check(c.Stop(1))
		c.prints("node remove n2 --yes --wait", "get 2 replicas instead of 3")
		c.wantShares(0.5, 0.5)
		c.compareSamples()
	})
}

// The mesh still remembers the former member, which had another ID at the same address.
func TestReinstalledMachineIsAdded(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startWithSamples(t, equalDisks(1))
		address := c.join()
		c.foci("node add --name n2 --no-disk " + address)
		c.foci("node remove n2 --yes --wait")
		c.check(c.Stop(len(c.Nodes) - 1))
		c.foci("node add --name n2 --no-disk " + c.joinAt(address))
	})
}
