package erasure

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/test/churn"
)

// A bucket goes from three replicas to 4+2 and back, while clients write and nodes are killed.
func TestConversion(t *testing.T) {
	t.Parallel()
	c := startEmpty(t)
	c.create("--groups", "1,2,3")
	c.fill()
	for i := range 8 {
		c.put(fmt.Sprint("film ", i), foci.MaxPayload+i<<18)
	}
	versions := c.versions()
	c.awaitDiskUse(3)
	for _, step := range []struct {
		erasure, groups string
		cost            float64
	}{{"4+2", groups, 1.5}, {"off", "1,2,3", 3}} {
		load := churn.Start(t.Context(), churn.Options{
			Session: c.session, Bucket: bucket, Workers: 2, Keys: 4, Sizes: []int{2000, 600 << 10, 1 << 20}, Every: 200 * time.Millisecond, Seed: 1,
		})
		t.Cleanup(load.Stop)
		c.foci("bucket", "set", bucket, "--groups", step.groups, "--erasure", step.erasure, "--yes")
		c.killUntilConverted(load, step.erasure)
		must(t, load.Check(t.Context()))
		if failed, _, first := load.Failed(); failed > 0 {
			t.Errorf("%d operations failed with one node down; the first: %v", failed, first)
		}
		c.compare("after the change to " + step.erasure)
		if got := c.versions(); got != versions {
			t.Errorf("the versions have changed from\n%s to\n%s", versions, got)
		}
		c.foci("rm", "--recursive", "--yes", bucket+"/worker-00/", bucket+"/worker-01/")
		c.awaitDiskUse(step.cost)
	}
}

// versions returns the version of each object as text.
func (c *cluster) versions() string {
	c.t.Helper()
	all := map[string]foci.Version{}
	for key := range c.objects {
		info, err := c.session.Stat(c.t.Context(), name(key))
		must(c.t, err)
		all[key] = info.Version
	}
	return fmt.Sprint(all)
}

// conversionPatience bounds one state of a conversion, which has many stages and competes with the writers for CPU time.
const conversionPatience = 4 * patience

// killUntilConverted kills and restarts nodes in the first state of the conversion and as soon as that state has ended.
// It then waits for the conversion. Both times, it kills a node of the replicated groups and a node that stores only shards.
// With FOCI_FULL, every node is killed once.
func (c *cluster) killUntilConverted(load *churn.Load, code string) {
	c.t.Helper()
	killInTurn := func(nodes ...int) {
		for _, node := range nodes {
			c.t.Logf("killing group %d on the way to %s: %+v", node+1, code, c.conn.Bucket(bucket).Erasure)
			c.kill(node)
			c.start(node)
			ops := load.Ops()
			testwait.True(c.t, patience, "the load continues", func() bool { return load.Ops() >= ops+8 })
		}
	}
	killInTurn(testmain.Size([]int{3, 0}, []int{3, 0, 4})...)
	testwait.True(c.t, conversionPatience, "the first state has ended", func() bool {
		e := c.conn.Bucket(bucket).Erasure
		if code == "off" {
			return e == nil || e.State == "leaving"
		}
		return e != nil && e.State == "coding"
	})
	killInTurn(testmain.Size([]int{1, 5}, []int{1, 5, 2})...)
	testwait.Until(c.t, conversionPatience, "the conversion has finished", func() error {
		change, b := bucketlayout.BucketGroupChange(c.t.Context(), c.conn, bucket), c.conn.Bucket(bucket)
		if change != nil || (b.Erasure == nil) != (code == "off") || b.Erasure != nil && b.Erasure.State != "coding" {
			return fmt.Errorf("the bucket has the coding %+v and the change %+v", b.Erasure, change)
		}
		return nil
	})
}

// awaitDiskUse waits until the logs of all nodes take about cost bytes for each byte of the objects.
func (c *cluster) awaitDiskUse(cost float64) {
	c.t.Helper()
	var size float64
	for _, b := range c.objects {
		size += float64(len(b))
	}
	c.awaitBackends("no record waits for conversion", func(b *report.BackendReport) bool { return b.WaitingBytes == 0 && b.MissingShards == 0 })
	testwait.Until(c.t, patience, fmt.Sprintf("the disks hold %v bytes per byte", cost), func() error {
		if _, err := c.try("gc", "--wait", "--abort-uploads", "1s"); err != nil {
			return err
		}
		var used float64
		for node := range c.Nodes {
			for _, path := range c.segments(node) {
				if info, err := os.Stat(path); err == nil { // Compaction may have removed the file.
					used += float64(info.Size())
				}
			}
		}
		if used < cost*size || used > 1.06*cost*size { // Compaction leaves up to 5% of garbage.
			return fmt.Errorf("the logs hold %.3f bytes per byte", used/size)
		}
		c.t.Logf("the logs hold %.3f bytes per byte", used/size)
		return nil
	})
}
