package client_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testmain"
)

// replacing is a cluster in which the disk of the third node is replaced.
type replacing struct {
	*cluster
	conn *client.Client
	id   foci.BackendID
	dir  string // dir is the backend's directory.
}

func startReplacing(t *testing.T) *replacing {
	c := &replacing{cluster: newManual(t, 3, 3, nil)}
	c.conn, c.id, c.dir = c.dialWith(client.Config{}), c.Layout.Backends[2].ID, c.Nodes[2].Status().Backends[0].Dir
	put(t, c.conn.Session(client.SessionOptions{Ack: foci.All, Timeout: patience}), "shared", []byte("content"))
	return c
}

// swap restarts the node with another disk, or with no disk if the path is empty. It returns the path of the former disk.
func (c *replacing) swap(disk string) (former string) {
	c.t.Helper()
	c.stop(2)
	former = filepath.Join(c.t.TempDir(), "disk")
	err := os.Rename(c.dir, former)
	if err == nil && disk != "" {
		err = os.Rename(disk, c.dir)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	c.start(2)
	return former
}

// birth returns the disk generation that the layout names.
func (c *replacing) birth() foci.Birth { return c.Nodes[0].Layout().Backend(c.id).Birth }

// refill starts a refill, and returns the new disk generation.
func (c *replacing) refill(change topology.LayoutChange) foci.Birth {
	c.t.Helper()
	before := c.birth()
	change.Refill = c.id
	soon(c.t, "the refill has begun", func() bool { // The client may be reconnecting, or the keepers may be electing a leader.
		if c.birth() == before {
			if _, err := topology.ChangeLayout(c.t.Context(), c.conn, &change); err != nil {
				c.t.Log(err)
			}
		}
		return c.birth() != before
	})
	return c.birth()
}

// bringBackMachine replaces the disk, stops the node, and restores all its earlier files. It returns the new disk's generation.
func (c *replacing) bringBackMachine() foci.Birth {
	c.t.Helper()
	machine := c.copyOf(2)
	c.swap("")
	birth := c.refill(topology.LayoutChange{})
	c.settled()
	c.stop(2)
	c.putBack(2, machine)
	return birth
}

// wantRefused waits until the node refuses its disk, and checks that the layout still names the given generation.
func (c *replacing) wantRefused(birth foci.Birth) {
	c.t.Helper()
	soon(c.t, "the node has refused or merged the disk", func() bool {
		return strings.Contains(c.Nodes[2].Status().Backends[0].NotReady, "--merge") || c.birth() != birth
	})
	if c.birth() != birth {
		c.t.Fatal("the layout has accepted the outdated disk")
	}
}

// TestOutdatedDiskNeedsACommand starts a node with a replaced disk that has the only copy of an object.
func TestOutdatedDiskNeedsACommand(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startReplacing(t)
		s := c.conn.Session(client.SessionOptions{Timeout: patience})
		only := foci.Name{Bucket: "single", Key: "key"}
		if err := c.conn.CreateBucket(t.Context(), only.Bucket, client.BucketOptions{Groups: []foci.Group{3}}); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Put(t.Context(), only, strings.NewReader("only copy"), -1, client.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		old := c.swap("")
		birth := c.refill(topology.LayoutChange{AcceptLoss: true})
		c.settled()
		if _, err := topology.ChangeLayout(t.Context(), c.conn, &topology.LayoutChange{Refill: c.id, Merge: true}); !errors.Is(err, foci.Invalid) {
			t.Errorf("a merge of the current disk returned %v", err)
		}

		c.swap(old)
		c.wantRefused(birth)
		merge := topology.LayoutChange{Refill: c.id, Merge: true, AcceptLoss: true}
		soon(t, "the merge is previewed", func() bool { // The client reconnects to the restarted node in the background.
			return failed(topology.PlanLayout(t.Context(), c.conn, &merge)) == nil
		})
		c.stop(2)
		c.start(2)
		c.wantRefused(birth)

		c.refill(merge)
		c.settled()
		if info, err := s.Stat(t.Context(), only); err != nil || info.Size != int64(len("only copy")) {
			t.Errorf("after the merge, the object is %+v, %v", info, err)
		}
	})
}

// TestReplacedMachineStartsAgain also restores the node's own old directory, whose layout does not show the replacement.
func TestReplacedMachineStartsAgain(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startReplacing(t)
		birth := c.bringBackMachine()
		c.start(2)
		c.wantRefused(birth)

		c.stop(2)
		c.start(2)
		c.wantRefused(birth)
		c.refill(topology.LayoutChange{})
		c.settled()
		all := c.conn.Session(client.SessionOptions{Read: foci.All, Timeout: patience})
		if got := get(t, all, "shared", client.GetOptions{}); string(got) != "content" {
			t.Errorf("got %q", got)
		}
	})
}

// TestReplacedMachineCrashesAfterItsRenewal reproduces a crash between two steps. The rollback detector has given the
// directory a new generation, and the node has not yet seen the layout that outdates the directory.
func TestReplacedMachineCrashesAfterItsRenewal(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startReplacing(t)
		soon(t, "the directory has joined", func() bool {
			label, err := datadir.ReadLabel(vfs.OS(), c.dir)
			return err == nil && !label.IsNew
		})
		birth := c.bringBackMachine()
		dir, err := datadir.Open(datadir.Config{
			FS: vfs.OS(), Dir: c.dir, Cluster: c.Layout.Cluster, Logger: slog.New(slog.DiscardHandler),
			WriteRefusal: func() error { return nil },
		})
		if err == nil {
			err = dir.Rebirth(datadir.Origin{Epoch: c.Layout.Epoch}, diskgen.Decision{})
		}
		if err != nil {
			t.Fatal(err)
		}
		c.start(2)
		c.wantRefused(birth)
	})
}

// TestOnlyThePredecessorReturnsDuringARefill replaces a disk twice. The second refill cannot finish, because a node is down.
func TestOnlyThePredecessorReturnsDuringARefill(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startReplacing(t)
		first := c.swap("")
		c.refill(topology.LayoutChange{})
		c.settled()
		c.stop(1)
		second := c.swap("")
		birth := c.refill(topology.LayoutChange{})

		c.swap(first)
		c.wantRefused(birth)
		c.swap(second)
		soon(t, "the layout has accepted the predecessor", func() bool { return c.birth() != birth })
		c.start(1)
		c.settled()
	})
}
