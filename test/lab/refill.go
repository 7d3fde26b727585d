package lab

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
)

// Layout returns the layout that a host's node currently uses.
func (c *Cluster) Layout(h *Host) (*topology.LayoutStatus, error) {
	out, err := c.CLI(h, "layout", "show", "--json")
	if err != nil {
		return nil, err
	}
	l := new(topology.LayoutStatus)
	return l, json.Unmarshal([]byte(out), l)
}

// refill wipes a node's disk, as if the disk had been replaced, and lets the other nodes restore
// its data. It returns the epoch of the layout that starts the refill. Other nodes may adopt that layout later.
func (c *Cluster) refill(h *Host) foci.Epoch {
	t := c.lab.t
	t.Helper()
	c.nodes[h].Stop()
	disks, err := filepath.Glob(filepath.Join(h.dir, "node", "backend-*"))
	if err != nil || len(disks) != 1 {
		t.Fatal(disks, err)
	}
	if err := errors.Join(os.RemoveAll(disks[0]), os.Mkdir(disks[0], 0o700)); err != nil {
		t.Fatal(err)
	}
	c.Restart(h)
	c.lab.Eventually(20*time.Second, "all layout keepers have joined", func() error {
		l, err := c.Layout(h)
		for i := 0; err == nil && i < len(l.Keepers); i++ {
			if !l.Keepers[i].Joined {
				err = fmt.Errorf("keeper %s has not joined", l.Keepers[i].Name)
			}
		}
		return err
	})
	out, err := c.CLI(h, "backend", "refill", strings.TrimPrefix(filepath.Base(disks[0]), "backend-"), "--yes", "--json")
	if err != nil {
		t.Fatal(err)
	}
	var plan topology.LayoutPlan
	if err := json.Unmarshal([]byte(out), &plan); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return plan.Epoch
}

// settled returns an error while any range transfer is in progress, or the layout is older than epoch.
func (c *Cluster) settled(h *Host, epoch foci.Epoch) error {
	l, err := c.Layout(h)
	if err == nil && l.Epoch < epoch {
		return fmt.Errorf("the layout has epoch %d, want at least %d", l.Epoch, epoch)
	}
	if err == nil && len(l.Moves) > 0 {
		m := &l.Moves[0]
		err = fmt.Errorf("%d moves, the first to %s: %d objects. %s", len(l.Moves), m.Node, m.Objects, m.Why)
	}
	return err
}

// sameLogs fails the test if the nodes' log sizes differ by more than 1%. All nodes hold the
// same objects, so a longer log means that a record was stored twice.
func (c *Cluster) sameLogs() {
	t := c.lab.t
	t.Helper()
	out, err := c.CLI(c.hosts[0], "node", "ls", "--json")
	if err != nil {
		t.Fatal(err)
	}
	var smallest, largest uint64
	for line := range strings.Lines(out) {
		var n peer.NodeStatus
		if err := json.Unmarshal([]byte(line), &n); err != nil {
			t.Fatal(err)
		}
		for _, b := range n.Node.Backends {
			if smallest == 0 || b.LogBytes < smallest {
				smallest = b.LogBytes
			}
			largest = max(largest, b.LogBytes)
		}
	}
	if largest-smallest > smallest/100 {
		t.Errorf("the logs of the nodes have %d to %d bytes for the same objects", smallest, largest)
	}
}
