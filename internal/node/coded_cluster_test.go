package node_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/wire"
	backend "github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testwait"
)

var sixGroups = []foci.Group{1, 2, 3, 4, 5, 6}

// codedCluster is a [movingCluster] of six nodes in six groups.
type codedCluster struct {
	*movingCluster
	full [6]atomic.Bool // full makes the writes to a node's segments fail.
}

func startCodedCluster(t *testing.T, bucket client.BucketOptions) *codedCluster {
	c := &codedCluster{movingCluster: newMovingCluster(t, len(sixGroups))}
	for i := range c.disks {
		c.disks[i] = vfs.WithErrors(testcluster.Unsynced(vfs.NewCrashable()), func(op vfs.Op) error {
			switch op.Kind {
			case errorfs.OpFileWrite, errorfs.OpFileWriteAt, errorfs.OpCreate, errorfs.OpFilePreallocate:
				if c.full[i].Load() && strings.Contains(op.Path, "segments") {
					return syscall.ENOSPC
				}
			}
			return nil
		})
	}
	c.start(len(sixGroups), 0, bucket)
	return c
}

func coded42() client.BucketOptions { return client.BucketOptions{Groups: sixGroups, Erasure: "4+2"} }

// forms counts the needed large records of the bucket "moving" in a group, by form. It fails if a shard has the wrong position.
func (c *codedCluster) forms(g foci.Group) (counts [record.FormUnwritten + 1]int, _ error) {
	for _, n := range c.Nodes {
		if n == nil {
			continue
		}
		l := n.Layout()
		for i := range l.Backends {
			lb := &l.Backends[i]
			b := n.OwnBackend(lb.ID)
			if b == nil || lb.Group != g {
				continue
			}
			found, err := codableRecords(b)
			if err != nil {
				return counts, err
			}
			for _, r := range found {
				if s := r.Entry.Shard; s.Form == record.FormShard && foci.Group(s.Position)+1 != g {
					return counts, fmt.Errorf("group %d holds shard %d", g, s.Position)
				}
				if r.Bucket == "moving" && l.Needs(lb, r.ID.Prefix()) && !isSuperseded(n, lb.ID, r.ID, &r.Entry) {
					counts[r.Entry.Shard.Form]++
				}
			}
		}
	}
	return counts, nil
}

// codableRecords returns the records of a backend that a bucket may store as shards.
func codableRecords(b *backend.Backend) (all []backend.HeldRecord, _ error) {
	for s := b.Forms().Sweep(backend.SweepOptions{Want: func(*backend.HeldRecord) bool { return true }, MaxHeld: math.MaxInt}); !s.IsDone(); {
		page, err := s.Step()
		if err != nil {
			return nil, err
		}
		all = append(all, page...)
	}
	return all, nil
}

// isSuperseded reports whether a record has lost to another ballot, or its version has been stored again. Besides an undelete, any
// change that finds a lagging replica stores the previous version again. Each group drops such a record at its own time.
func isSuperseded(n *node.Node, backend foci.BackendID, id foci.ID, e *record.Entry) bool {
	b := n.OwnBackend(backend)
	state, err := b.ReplicaState(id)
	if err != nil || !e.Op.IsVersioned() || !e.Version.Less(state.Base) {
		return false
	}
	set, err := b.VersionSet(&wire.VersionSet{ID: id})
	return err == nil && !slices.ContainsFunc(set.Rows, func(row wire.VersionRow) bool { return row.At == e.Version })
}

// awaitForm waits until the given groups hold the same number of large records, all in one form.
func (c *codedCluster) awaitForm(want record.Form, groups ...foci.Group) (records int) {
	c.t.Helper()
	testwait.Until(c.t, regroupPatience, fmt.Sprintf("groups %v hold only form %d", groups, want), func() error {
		for i, g := range groups {
			counts, err := c.forms(g)
			if i == 0 {
				records = counts[want]
			}
			if counts[want] -= records; err != nil || records == 0 || counts != [len(counts)]int{} {
				return fmt.Errorf("besides %d records, group %d has the forms %v (%w)", records, g, counts, err)
			}
		}
		return nil
	})
	return records
}

// convert changes the coding of the bucket "moving", and waits for the end of the change.
func (c *codedCluster) convert(code string, groups ...foci.Group) {
	c.t.Helper()
	var p *report.GroupPlan
	testwait.Until(c.t, regroupPatience, "the conversion begins", func() (err error) {
		p, err = bucketlayout.SetErasure(c.t.Context(), c.client, "moving", code, groups, bucketlayout.GroupOptions{AcceptLowerRedundancy: true})
		return err
	})
	c.finish(p)
}

func (c *codedCluster) enableLock() {
	c.t.Helper()
	testwait.Until(c.t, regroupPatience, "object lock is enabled", func() error {
		return c.client.SetBucket(c.t.Context(), "moving", client.BucketSettings{Versioning: client.VersioningEnabled, ObjectLock: &client.BucketLock{}})
	})
}

// without calls f while the given nodes are down.
func (c *codedCluster) without(f func(), nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		c.must(nil, c.Stop(i))
	}
	f()
	for _, i := range nodes {
		c.must(nil, c.Start(i))
	}
	for _, i := range nodes {
		awaitQuorum(c.t, c.Nodes[i])
	}
}

// change applies a change of the layout, and waits until its moves have finished.
func (c *codedCluster) change(ch *topology.LayoutChange) {
	c.t.Helper()
	var p *topology.LayoutPlan
	testwait.Until(c.t, regroupPatience, "the layout changes", func() (err error) {
		p, err = topology.ChangeLayout(c.t.Context(), c.client, ch)
		return err
	})
	testwait.True(c.t, regroupPatience, "the moves finish", func() bool {
		for _, n := range c.Nodes {
			if n != nil && (n.Layout().Epoch < p.Epoch || len(n.Layout().Moves) > 0) {
				return false
			}
		}
		return true
	})
}
