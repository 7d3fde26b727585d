package clustercmd_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/reserved"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/clitest"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// newGroupsCluster starts one node for each group, and lets change adjust its configuration and the first layout.
func newGroupsCluster(t *testing.T, groups int, change func(i int, cfg *node.Config)) *healingCluster {
	c := &healingCluster{faultyCluster: &faultyCluster{t: t}}
	c.Cluster = testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(groups), Groups: groups, Change: func(i int, cfg *node.Config) {
		cfg.CompareEvery, cfg.HistoryAge, cfg.FillRate, cfg.SegmentBytes = -1, -1, unlimitedRate, healingSegment
		useFewPoints(cfg.Layout)
		change(i, cfg)
	}})
	return c
}

func TestRepeatedSettingKeepsTheLayout(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newGroupsCluster(t, 1, func(int, *node.Config) {})
		c.foci("bucket create docs")
		for _, line := range []string{
			"bucket set docs --versioning enabled", "bucket set docs --quota-objects 5", "bucket set docs --versions 3 --yes",
			"bucket set docs --object-lock", "layout erasure off", "healing set --margin 20",
		} {
			c.foci(line)
			before := c.Nodes[0].Layout().Epoch
			c.foci(line)
			if after := c.Nodes[0].Layout().Epoch; after != before {
				t.Errorf("repeating foci %s has changed the epoch from %d to %d", line, before, after)
			}
		}
	})
}

func TestBucketsLeaveRoomInTheLayout(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const buckets = 76_000 // These buckets take more than 13 MiB.
		name := func(i int) string { return fmt.Sprintf("b%062d", i) }
		c := newGroupsCluster(t, 1, func(_ int, cfg *node.Config) {
			cfg.Layout.Buckets = layout.Buckets{}
			for i := range buckets {
				cfg.Layout.Buckets[name(i)] = layout.Bucket{
					Groups: []foci.Group{1}, Versioning: record.VersioningEnabled, Quota: layout.Quota{Bytes: 1 << 50, Objects: 1 << 30}, LowRedundancyAccepted: true,
				}
			}
		})
		cl := client.Hosted(c.Nodes[0].Peer())
		_, retentionErr := bucketlayout.SetBucketHistory(t.Context(), cl, name(0), bucketlayout.HistoryChange{Versions: new(3), AcceptDeletion: true})
		for what, err := range map[string]error{
			"a bucket":    cl.CreateBucket(t.Context(), "another", client.BucketOptions{}),
			"a setting":   cl.SetBucket(t.Context(), name(0), client.BucketSettings{Versioning: client.VersioningSuspended}),
			"a retention": retentionErr,
		} {
			if !errors.Is(err, foci.TooLarge) || !strings.Contains(err.Error(), "reserved for nodes and disks") {
				t.Errorf("adding %s: got %v, want a refusal", what, err)
			}
		}
	})
}

// putLate stores an object in a removed bucket, like a write that was on its way during the removal. The temporary marker
// lets the write pass the client's check for a reused name.
func (c *faultyCluster) putLate(bucket, key, content string) {
	c.t.Helper()
	s := client.Hosted(c.Nodes[0].Peer()).Session(client.SessionOptions{})
	_, err := s.Put(c.t.Context(), reserved.Name(reserved.Marker, bucket), strings.NewReader(""), 0, client.PutOptions{})
	c.check(err)
	c.put(bucket+"/"+key, content)
	_, err = s.Remove(c.t.Context(), reserved.Name(reserved.Marker, bucket))
	c.check(err)
}

// TestRemovedBucketLeavesTheLayout uses a code with more groups than the default groups. The freed chunks of the
// removed bucket then keep their old set number, although the bucket's name maps to the default groups.
//
// The test writes gone/large after late/large. Otherwise the reference record of gone/large could share a segment with a
// live shard, and compaction would skip that segment.
func TestRemovedBucketLeavesTheLayout(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newGroupsCluster(t, 4, func(i int, cfg *node.Config) {
			cfg.UploadAge = 7 * time.Second
			if i == 0 {
				cfg.Layout.DefaultGroups = []foci.Group{1, 2, 3}
			}
		})
		large := strings.Repeat("x", foci.MaxPayload+1)
		for _, name := range []string{"gone", "late", "kept"} {
			c.eventually("bucket create --erasure 2+2 " + name)
		}
		c.put("late/first", "the tombstone of this object keeps the entry until the late write")
		c.foci("rm late/first")
		c.foci("bucket rm late")
		c.putLate("late", "large", large)
		c.put("gone/large", large)
		c.foci("rm gone/large")
		c.foci("bucket rm gone")
		clitest.Until(t, "the removed bucket to leave the layout", func() error {
			// A tombstone stays while the log has the deleted content, and compaction skips the newest segment.
			c.put("kept/filler", large[:healingSegment])
			c.try("gc", "")
			if b, isListed := c.Nodes[0].Layout().Buckets["gone"]; isListed {
				return fmt.Errorf("its entry is %+v", b)
			}
			return nil
		})

		for _, i := range []int{0, 3} { // A new disk gives the leftover records the number of the default groups.
			c.foci(fmt.Sprintf("backend add n%d --group %d --dir new-disk --wait", i+1, i+1))
			c.foci("backend remove " + c.backend(i) + " --yes --wait")
		}
		c.foci("backups create --plain " + filepath.Join(t.TempDir(), "backup"))
		admin := client.Hosted(c.Nodes[0].Peer())
		clitest.Until(t, "the replicas to be equal", func() error {
			c.try("repair run --wait", "")
			nodes, err := topology.Comparisons(t.Context(), admin, false)
			for _, n := range nodes {
				if n.Is == nil {
					return errors.New(n.Error)
				}
				for _, r := range *n.Is {
					if r.Equal.IsZero() || !r.Equal.Equal(r.Ended) {
						return fmt.Errorf("node %s reports %+v", n.Name, r)
					}
				}
			}
			return err
		})
		c.foci("bucket create --erasure 2+2 gone")
		c.put("gone/large", large)
		for _, name := range []string{"gone", "late"} {
			if c.foci("get "+name+"/large") != large || admin.Bucket(name).Erasure == nil {
				t.Errorf("bucket %s has wrong content, or has lost its code", name)
			}
		}
	})
}
