package node_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// manyDisks is a node whose backends /disk1, /disk2 and so on alternate between two groups. Each group holds one object.
type manyDisks struct {
	twoDisks
	cfg node.Config
}

func startManyDisks(t *testing.T, disks int, change func(*node.Config)) *manyDisks {
	plan := layout.PlanNode{Name: "a", Addrs: []route.Address{address(t)}}
	d := &manyDisks{twoDisks: twoDisks{t: t, disk: newBlockingDisk()}}
	d.cfg = node.Config{Network: bubble.Net(t), Cluster: "test", Dir: "/data", Name: "a", Role: foci.RoleData, FS: d.disk}
	for i := range disks {
		g := foci.Group(i%2 + 1)
		plan.Backends = append(plan.Backends, layout.PlanBackend{Group: g})
		d.cfg.Backends = append(d.cfg.Backends, node.Backend{Dir: fmt.Sprint("/disk", i+1), Group: g})
	}
	var err error
	if d.layout, err = layout.Init(&layout.Plan{Cluster: "test", Nodes: []layout.PlanNode{plan}}, rand.Reader); err != nil {
		t.Fatal(err)
	}
	d.cfg.Layout = d.layout
	d.cfg.CompareEvery = -1 // Anti-entropy would copy the object of one group to the other.
	change(&d.cfg)
	d.Node = start(t, d.cfg)
	for g := range foci.Group(2) {
		d.put(dial(t, d.Node), g+1, "content")
	}
	return d
}

func (d *manyDisks) stop() {
	d.t.Helper()
	if err := testwait.Return(d.t, hungPatience, "the node closes", d.Close); err != nil {
		d.t.Fatal(err)
	}
}

func (d *manyDisks) backend(dir string) report.BackendReport {
	all := d.Status().Backends
	if i := slices.IndexFunc(all, func(b report.BackendReport) bool { return b.Dir == dir }); i >= 0 {
		return all[i]
	}
	return report.BackendReport{NotReady: "not reported"}
}

// read fetches the object of a group.
func (d *manyDisks) read(g foci.Group) error {
	reply, err := call(d.t, dial(d.t, d.Node), d.fetch(g))
	if err == nil && string(reply.Body) != "content" {
		d.t.Fatalf("group %d returns %q", g, reply.Body)
	}
	return err
}

// awaitAll waits until all backends are ready and meet the condition, and then reads both groups.
func (d *manyDisks) awaitAll(what string, holds func(*report.BackendReport) bool) {
	d.t.Helper()
	testwait.Until(d.t, hungPatience, what, func() error {
		for _, c := range d.cfg.Backends {
			if b := d.backend(c.Dir); b.NotReady != "" || !holds(&b) {
				return fmt.Errorf("%+v", b)
			}
		}
		return nil
	})
	for g := range foci.Group(2) {
		if err := d.read(g + 1); err != nil {
			d.t.Fatal(err)
		}
	}
}

func TestNodeServesDuringTheOpenOfAHungDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := startManyDisks(t, 2, func(*node.Config) {})
		d.stop()
		d.disk.hang(t, under("/disk1"))
		d.Node = start(t, d.cfg)
		testwait.Until(t, hungPatience, "the healthy disk serves", func() error { return d.read(2) })
		if b, err := d.backend("/disk1"), d.read(1); !b.Hung || b.Opening == "" || foci.KindOf(err) != foci.NotReady || d.Unready() == "" {
			t.Fatalf("a read returns %v, the probe reports %q, and the backend is %+v", err, d.Unready(), b)
		}
		d.stop()
	})
}

// TestNodeServesDuringAnIndexRebuild also changes the layout during the rebuild.
func TestNodeServesDuringAnIndexRebuild(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := startManyDisks(t, 2, func(c *node.Config) { c.HungAfter = time.Hour })
		d.stop()
		if err := errors.Join(d.disk.RemoveAll("/disk1/index"), d.disk.Remove("/disk1/segments/end")); err != nil {
			t.Fatal(err)
		}
		// Recovery recreates the length note after it has replayed the log.
		d.disk.hang(t, func(op vfs.Op) bool {
			return op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpFileClose && under("/disk1/segments/end")(op)
		})
		d.Node = start(t, d.cfg)
		defer d.disk.thaw()
		testwait.Until(t, hungPatience, "the healthy disk serves", func() error { return d.read(2) })
		if b, err := d.backend("/disk1"), d.read(1); b.Hung || !strings.Contains(b.NotReady, "building the index") || foci.KindOf(err) != foci.NotReady {
			t.Fatalf("a read returns %v, and the backend is %+v", err, b)
		}
		awaitReadiness(t, d.Node, "a backend is not ready")
		var err error
		added := &layout.Change{AddBackends: []layout.Backend{{Node: d.ID(), Group: 3, Dir: "/disk3"}}}
		if d.layout, err = d.ChangeLayout(t.Context(), added, true); err != nil {
			t.Fatal(err)
		}
		d.disk.thaw()
		testwait.True(t, hungPatience, "the backend joins", func() bool { return d.backend("/disk1").NotReady == "" })
		if e := d.EpochOf(d.backend("/disk1").ID); e < d.layout.Epoch {
			t.Errorf("the backend has epoch %d, want %d", e, d.layout.Epoch)
		}
		testwait.Until(t, hungPatience, "the backend serves", func() error {
			d.layout = d.Layout().Layout
			return d.read(1)
		})
	})
}

// TestReadsCountAsProgressOfAnOpen stops an open twice after its replay, so the percentage is the same at both stops.
func TestReadsCountAsProgressOfAnOpen(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := startManyDisks(t, 2, func(c *node.Config) { c.HungAfter = time.Hour })
		id := d.backend("/disk1").ID
		d.stop()
		if err := errors.Join(d.disk.RemoveAll("/disk1/index"), d.disk.Remove("/disk1/segments/end")); err != nil {
			t.Fatal(err)
		}
		var hasReplayed atomic.Bool
		paused, resume := context.WithCancel(t.Context())
		d.disk.hang(t, func(op vfs.Op) bool {
			if op.Kind == errorfs.OpCreate && under("/disk1/segments/end")(op) {
				hasReplayed.Store(true)
				<-paused.Done()
			}
			return hasReplayed.Load() && op.Kind == errorfs.OpFileSync && op.Path == "/disk1/segments"
		})
		d.Node = start(t, d.cfg)
		defer d.disk.thaw()
		testwait.True(t, hungPatience, "the replay ends", hasReplayed.Load)
		before := d.RecoveryProgress(id)
		resume()
		testwait.True(t, hungPatience, "the open syncs the directory", func() bool { return d.disk.blocked.Load() > 0 })
		if after := d.RecoveryProgress(id); before == "" || after == "" || after == before {
			t.Errorf("the progress goes from %q to %q, want two different values", before, after)
		}
	})
}

// TestRollbackOfALateBackend restores an old copy of a disk, which then hangs while the node starts.
func TestRollbackOfALateBackend(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var disks [3]vfs.FS
		first := vfs.NewCrashable()
		disks[0], disks[1], disks[2] = first, vfs.NewCrashable(), vfs.NewCrashable()
		c := testcluster.Start(t, testcluster.Config{Dir: "/cluster", Tables: testcluster.Nodes(3), Groups: 3, Change: func(i int, cfg *node.Config) {
			cfg.FS, cfg.IndexDir, cfg.CompareEvery = disks[i], "/ssd", -1
		}})
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		put := func(key string) {
			cl, err := client.Dial(t.Context(), client.Config{Network: bubble.Net(t), Remotes: c.Addrs})
			must(err)
			defer cl.Close()
			testwait.Until(t, hungPatience, "a put succeeds", func() error {
				_, err := cl.Session(client.SessionOptions{Ack: foci.All}).Put(t.Context(), foci.Name{Bucket: "bucket", Key: key}, strings.NewReader(key), 3, client.PutOptions{})
				return err
			})
		}
		restart := func() {
			must(c.Stop(0))
			must(c.Start(0))
		}
		// The copy includes the node's keeper. The other keepers can elect a leader only if they have received the log.
		testwait.True(t, hungPatience, "every keeper votes", func() bool {
			keepers := c.Nodes[0].Keepers(t.Context())
			return len(keepers) == 3 && !slices.ContainsFunc(keepers, func(k status.Keeper) bool { return !k.Joined })
		})
		put("old")
		backend := c.Nodes[0].Status().Backends[0]
		old := first.Clone(vfs.Crash{Keep: 100})
		restart()
		put("new")
		restart() // The start reports the end of the log to the other nodes.
		bubble.Sleep(time.Second)
		must(c.Stop(0))
		thawed := make(chan struct{})
		disks[0] = vfs.WithErrors(old, func(op vfs.Op) error {
			if strings.HasPrefix(op.Path, backend.Dir) {
				<-thawed
			}
			return nil
		})
		must(c.Start(0))
		close(thawed)
		testwait.Until(t, hungPatience, "the backend is refilled", func() error {
			b := c.Nodes[0].Status().Backends
			if l := c.Nodes[0].Layout(); len(b) != 1 || b[0].Objects != 2 || l.Backend(backend.ID).Birth.IsZero() {
				return fmt.Errorf("%+v", b)
			}
			return nil
		})
	})
}

func isExternal(b *report.BackendReport) bool {
	return strings.HasPrefix(b.IndexDir, "/ssd/") && b.IndexMisplaced == ""
}

func TestTwelveBackendsSurviveTheirSSD(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var isDead atomic.Bool
		d := startManyDisks(t, 12, func(c *node.Config) {
			c.IndexDir = "/ssd"
			c.FS = vfs.WithErrors(c.FS, func(op vfs.Op) error {
				if isDead.Load() && under("/ssd")(op) {
					return syscall.EIO
				}
				return nil
			})
		})
		d.awaitAll("the indexes are on the SSD", isExternal)
		d.disk.hang(t, under("/ssd"))
		testwait.True(t, hungPatience, "the hung SSD is detected", func() bool { return strings.Contains(d.backend("/disk1").NotReady, " of /ssd/") })
		isDead.Store(true)
		d.disk.thaw()
		d.awaitAll("the indexes are on their disks", func(b *report.BackendReport) bool { return b.IndexDir == "" && b.IndexMisplaced != "" })
		m := store(d.layout, "another key", "content")
		m.Group = 1
		if _, err := call(t, dial(t, d.Node), m); err != nil {
			t.Fatal(err)
		}
		d.stop()
		isDead.Store(false)
		d.Node = start(t, d.cfg)
		d.awaitAll("the indexes are back on the SSD", isExternal)
	})
}

func TestIndexOfARemovedBackendIsDeleted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := startManyDisks(t, 3, func(c *node.Config) { c.IndexDir = "/ssd" })
		kept, removed := d.backend("/disk1"), d.backend("/disk3")
		if _, err := d.ChangeLayout(t.Context(), &layout.Change{Remove: []foci.BackendID{removed.ID}}, true); err != nil || !isExternal(&removed) {
			t.Fatal(err, removed)
		}
		testwait.True(t, hungPatience, "the index is deleted", func() bool {
			_, err := d.disk.Stat(removed.IndexDir)
			return err != nil
		})
		if _, err := d.disk.Stat(kept.IndexDir); err != nil {
			t.Error(err)
		}
	})
}
