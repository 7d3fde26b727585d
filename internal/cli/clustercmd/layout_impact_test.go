package clustercmd_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testmain"
)

func TestScriptIsWarnedOfCrowding(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		const warning = "lowers the redundancy of the default groups: the data survives 1 node failure instead of 2"
		add := "backend add n1 --group 2 --dir " + t.TempDir()
		c.prints(add+" --dry-run", warning, "node failures, keeping a quorum", "room for large objects")
		c.prints(add, warning, "will move in the background")
		c.prints("bucket create scratch --groups 3", "may still fail: 0 disks or 0 nodes", "lower than on the default groups")

		// The node that plans the change asks the joining node for its disk.
		preview := "node add --group 3 --dry-run --json " + c.join()
		clitest.Until(t, "the nodes to reach the joining node", func() error {
			var plan topology.LayoutPlan
			c.check(json.Unmarshal([]byte(c.foci(preview)), &plan))
			if i := plan.Impact; i == nil || i.LowersRedundancy || len(i.Copies) != 1 || i.Copies[0].Free <= 0 {
				return fmt.Errorf("a new node has the impact %+v", i)
			}
			return nil
		})
	})
}

// TestConversionEstimateUsesRecordSizes stores objects that the counters cannot tell from a mix of small and large objects.
func TestConversionEstimateUsesRecordSizes(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		const objects, size = 8, 300 << 10
		c.foci("bucket create photos --groups 1,2")
		for i := range objects {
			key := fmt.Sprint(i, strings.Repeat("x", i%2*900)) // The index has no room for a long name.
			c.put("photos/"+key, strings.Repeat("x", size))
		}
		var p report.GroupPlan
		c.check(json.Unmarshal([]byte(c.foci("bucket set photos --groups 1,2,3 --erasure 2+1 --dry-run --json")), &p))
		if want := uint64(objects * size / 2); p.BytesPerGroup < want || p.BytesPerGroup > want*101/100 || p.Space.DiskAfter != 3*p.BytesPerGroup {
			t.Errorf("the shards take %d bytes in each group, but the plan is %+v with %+v", want, p, p.Space)
		}
	})
}

func TestDefaultGroupsChangeBesideCodedBucket(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &faultyCluster{t: t, Cluster: clitest.StartGroups(t, 4, func(_ int, cfg *node.Config) {
			cfg.Backends = []node.Backend{{Dir: filepath.Join(cfg.Dir, backendDirName)}}
			cfg.FillRate = unlimitedRate
		})}
		large := strings.Repeat("shard", 100<<10)
		c.foci("bucket create media --erasure 2+2")
		c.put("media/large", large)
		awaitOnlyShards := func(what string) {
			clitest.Until(t, what, func() error {
				b := c.Nodes[3].Status().Backends[0]
				if b.Shards == 0 || b.ObjectBytes/int64(len(large)) != 1 {
					return fmt.Errorf("group 4 has %d bytes of objects and %d shards", b.ObjectBytes, b.Shards)
				}
				return nil
			})
		}
		c.put("docs/large", large)
		c.prints("layout groups 1,2,3 --yes --wait", "does not move 1 bucket with an erasure code", "the default groups are 1,2,3")
		awaitOnlyShards("group 4 to drop the replicated bucket")

		// The refill finds the coded bucket only if the other groups have renumbered its rows.
		c.restartAfter(3, os.RemoveAll)
		c.foci("backend refill --yes --wait " + c.backend(3))
		awaitOnlyShards("group 4 to rebuild its shards")
		if c.foci("get --read all media/large") != large || c.foci("get --read all docs/large") != large {
			t.Error("an object has changed")
		}
	})
}

func TestDefaultCodeAppliesWhileDefaultGroupsChange(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &faultyCluster{t: t, Cluster: clitest.StartGroups(t, 4, func(_ int, cfg *node.Config) { cfg.FillRate = 1 })}
		c.foci("layout groups 1,2,3 --yes --wait")
		c.put("docs/large", strings.Repeat("x", 9<<20)) // The copy cannot finish at this rate.
		c.foci("layout erasure 2+1 --groups 1,2,3 --yes")
		c.foci("layout groups 1,2,4 --yes")
		c.prints("bucket create media", "on groups 1,2,3 with erasure code 2+1 created")
		large := strings.Repeat("shard", 100<<10)
		c.put("media/large", large)
		c.foci("layout groups --cancel --yes --wait") // The command fails if the change has already ended.
		if c.foci("get --read all media/large") != large {
			t.Error("the object has changed")
		}
	})
}

func TestScrubNamesDamagedObjects(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newFaultyCluster(t)
		c.put("docs/later", "a later record")
		c.check(editSegment(func(segment []byte, contentAt int) { segment[contentAt]++ })(filepath.Join(c.Dir(2), backendDirName)))
		if _, out, errs := c.try("scrub --wait", ""); !strings.Contains(out, " docs/kept\n") {
			t.Errorf("foci scrub printed %s%s", out, errs)
		}
	})
}
