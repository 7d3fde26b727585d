package clustercmd_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// onSixDisks starts an automatic cluster of three machines with two disks each.
func onSixDisks(t *testing.T) *faultyCluster {
	c, pair := &faultyCluster{t: t}, []int64{256 << 20, 256 << 20}
	c.Cluster = testcluster.Start(t, testcluster.Config{
		Disks: [][]int64{pair, pair, pair},
	})
	return c
}

func TestReplicasAndCodesWithoutGroups(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, content := onSixDisks(t), strings.Repeat("0123456789", 100_000)
		c.put("docs/large", content)
		c.prints("bucket create media --erasure 4+2 --dry-run", "bucket media with erasure code 4+2 can be created")
		c.prints("bucket set docs --replicas 5 --dry-run", "bucket docs would change to 5 replicas")
		c.prints("layout erasure 4+2 --dry-run", "would change to 5 default replicas")
		c.refuses("layout erasure 4+2", "pass --yes")
		c.refuses("layout erasure 4+2", "temporarily has 4 replicas")
		c.refuses("bucket set docs --replicas 1", "pass --yes")
		c.refuses("bucket create many --replicas 7", "need 7 disks")
		if l := c.Nodes[0].Peer().Layout(); l.IsPlannedGroup(4) || l.Automatic.Replicas != 3 {
			t.Fatal("a dry run or a refused request has changed the layout")
		}
		// Both lists cover these changes: replicas to a code, a code to default or fixed replicas, and one replica count to another.
		for _, step := range testmain.Size([][2]string{
			{"--erasure 4+2", "erasure code 4+2"},
			{"--replicas 2", "2 replicas"},
			{"--replicas 1", "1 replica"},
			{"--replicas default", "3 replicas"},
			{"--erasure 2+1", "erasure code 2+1"},
			{"--erasure off", "3 replicas"},
		}, [][2]string{
			{"--erasure 4+2", "erasure code 4+2"},
			{"--erasure off", "3 replicas"},
			{"--replicas 1", "1 replica"},
			{"--replicas 5", "5 replicas"},
			{"--erasure 2+2", "erasure code 2+2"},
			{"--replicas 2", "2 replicas"},
			{"--replicas default", "3 replicas"},
		}) {
			c.prints("bucket set docs --yes --wait "+step[0], "bucket docs has "+step[1])
			if got, _ := clitest.MustRun(t, "get", "docs/large", "-R", c.Addrs[0]); got != content {
				t.Fatalf("the object differs after %s", step[0])
			}
		}
		c.prints("fs create home --replicas 3", "with 3 replicas created")
		c.foci("layout erasure 4+2 --yes")
		c.foci("layout replicas 5 --wait")
		c.prints("layout replicas", "has 5 default replicas")
		c.refuses("layout replicas 3 --yes", "need 5 replicas")
		c.prints("bucket create media", "with erasure code 4+2 created")
		c.prints("bucket ls", "REDUNDANCY", "5 replicas", "4+2")
		c.prints("fs ls", "3 replicas")
		c.prints("bucket stat home", "3 (fixed)")
	})
}

func TestRedundancyIsDeclaredAndRestored(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, dir := onSixDisks(t), t.TempDir()
		for _, text := range []string{"buckets: {few: {replicas: 3}, coded: {erasure: 4+2}}", "buckets: {few: {replicas: 0}}", "buckets: {few: {replicas: 2}}"} {
			clitest.WantOutput(t, true, "resources? changed", declared(t, dir, text, "--accept-risks", "--yes", "-R", c.Addrs[0])...)
			clitest.WantOutput(t, true, "^no changes", declared(t, dir, text, "-R", c.Addrs[0])...)
		}
		c.foci("layout groups --wait")
		c.put("few/key", "content")
		backup := filepath.Join(dir, "backup")
		clitest.MustRun(t, "backups", "create", "--plain", backup, "-R", c.Addrs[0])
		other := onSixDisks(t)
		clitest.MustRun(t, "restore", backup, "-R", other.Addrs[0])
		text, _ := clitest.MustRun(t, "export", "-R", other.Addrs[0])
		if !strings.Contains(text, "replicas: 2") || !strings.Contains(text, "erasure: 4+2") || strings.Contains(text, "groups") {
			t.Errorf("the restored cluster exports:\n%s", text)
		}
		manual := &faultyCluster{t: t, Cluster: clitest.StartGroups(t, 1, nil)}
		manual.refuses("bucket create few --replicas 2", "needs automatic placement")
		if _, warnings := clitest.MustRun(t, "restore", backup, "-R", manual.Addrs[0]); !strings.Contains(warnings, "without its 2 replicas") {
			t.Errorf("the restore into a manual cluster warns: %s", warnings)
		}
	})
}
