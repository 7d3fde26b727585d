package testserver

import (
	"errors"
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/testing/bubble"
)

// Settle waits until the running machines agree on a layout in which all their disks hold data, and no data moves.
func (c *Cluster) Settle() {
	c.t.Helper()
	deadline := time.Now().Add(patience)
	for err := c.checkSettled(); err != nil; err = c.checkSettled() {
		if time.Now().After(deadline) {
			c.t.Fatalf("the cluster has not settled within %v: %v", patience, err)
		}
		bubble.Sleep(time.Second)
	}
}

func (c *Cluster) checkSettled() error {
	l := c.Nodes[c.firstRunning()].Layout()
	if len(l.Moves) > 0 || l.Regroup != nil {
		return errors.New("data is moving")
	}
	for i, n := range c.Nodes {
		if n == nil {
			continue
		}
		if epoch := n.Layout().Epoch; epoch != l.Epoch {
			return fmt.Errorf("%s has epoch %d instead of %d", Name(i), epoch, l.Epoch)
		}
		if why := n.Unready(); why != "" {
			return fmt.Errorf("%s is not ready: %s", Name(i), why)
		}
		if used, all := usedDisks(l, n.ID()), len(c.Disks(i)); used < all {
			return fmt.Errorf("%d of the %d disks of %s hold data", used, all, Name(i))
		}
		for _, b := range n.Status().Backends {
			if b.NotReady != "" {
				return fmt.Errorf("%s has a backend that is not ready: %s", Name(i), b.NotReady)
			}
		}
	}
	return nil
}

// usedDisks counts the disks of a node that own token ranges.
func usedDisks(l *layout.Snapshot, node foci.NodeID) int {
	used := map[foci.BackendID]bool{}
	for _, b := range l.BackendsOf(node) {
		if len(b.Points) > 0 {
			used[b.DiskID()] = true
		}
	}
	return len(used)
}
