package node_test

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
)

// slowLayoutDisk models a busy hard disk, on which a node needs a while to save a layout.
type slowLayoutDisk struct{ vfs.FS }

func (d slowLayoutDisk) Rename(from, to string) error {
	if filepath.Base(to) == identity.LayoutFile {
		time.Sleep(200 * time.Millisecond)
	}
	return d.FS.Rename(from, to)
}

// A script may send two dependent changes to different nodes, as with foci node add and foci backend add.
func TestChangeWaitsForTheRequestersLayout(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const slow = 2
		c := testcluster.Start(t, testcluster.Config{
			Tables: testcluster.Nodes(3), Groups: 3,
			Change: func(i int, cfg *node.Config) {
				if i == slow {
					cfg.FS = slowLayoutDisk{cfg.FS}
				}
			},
		})
		p, nodes := c.Nodes[0].Peer(), c.Layout.Nodes
		create := &status.ChangeRequest{Bucket: &status.BucketRequest{Name: "fresh", Groups: c.Layout.DefaultGroups}}
		if _, err := p.ChangeLayout(t.Context(), nodes[0].ID, create, false); err != nil {
			t.Fatal(err)
		}
		remove := &status.ChangeRequest{Bucket: &status.BucketRequest{Name: "fresh", Remove: true}}
		if _, err := p.ChangeLayout(t.Context(), nodes[slow].ID, remove, true); err != nil {
			t.Errorf("the slow node refuses a change that the requester's layout allows: %v", err)
		}
	})
}
