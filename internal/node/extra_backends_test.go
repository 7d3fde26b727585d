package node_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

const diskLimit = 200 << 20

// extraDisks is a node whose limited /disk2 has an extra backend in group 1. The cluster is manual, so that no data moves by itself.
type extraDisks struct {
	vacatedDisks
	dir string // dir is the directory of the extra backend.
}

func startExtraDisks(t *testing.T, change func(*node.Config)) extraDisks {
	d := startManyDisks(t, 3, func(c *node.Config) {
		all := c.Layout.Backends
		all[1].Disk, all[1].Limit, all[2].Disk = all[1].ID, diskLimit, all[1].ID
		c.Backends[1].Group = 9
		change(c)
	})
	id := d.layout.Backends[2].ID
	d.cfg.Backends = d.cfg.Backends[:2]
	return extraDisks{vacatedDisks{d, id}, datadir.ExtraDir("/disk2", id)}
}

func (d extraDisks) has(path string) bool {
	_, err := d.disk.Stat(path)
	return err == nil
}

func TestFormerExtraBackendIsDeleted(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for _, isDown := range []bool{false, true} {
			d := startExtraDisks(t, func(c *node.Config) { c.IndexDir = "/ssd" })
			index := d.backend(d.dir).IndexDir
			if !d.has(d.dir) || !strings.HasPrefix(index, "/ssd") {
				t.Fatalf("the extra backend is %+v", d.backend(d.dir))
			}
			d.stop()
			if isDown {
				d.cfg.Layout = d.vacate(d.layout)
			}
			d.Node = start(t, d.cfg)
			if !isDown {
				d.must(d.ChangeLayout(t.Context(), &layout.Change{Remove: []foci.BackendID{d.id}}, true))
			}
			testwait.True(t, hungPatience, "the backend's files and records are gone", func() bool {
				identity, err := vfs.ReadFile(d.disk, "/data/node.json", 1<<20)
				return !d.has(d.dir) && !d.has(index) && err == nil && !strings.Contains(string(identity), d.dir)
			})
			d.layout = d.Layout().Layout
			testwait.Until(t, hungPatience, "the main backend serves", func() error { return d.read(2) })
		}
	})
}

func TestFormerExtraBackendMayBeTheOnlyCopy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		for name, next := range map[string]func(extraDisks) *layout.Layout{
			"recovery": func(d extraDisks) *layout.Layout { return d.recoverFrom(d.vacate(d.layout)) },
			"given up": func(d extraDisks) *layout.Layout {
				room := layout.Room{d.layout.Backends[0].ID: 1}
				l := d.must(d.layout.EditHealing().Drain(d.id, layout.Failure{Cause: layout.DiskFailed}, room, true))
				return d.must(l.EditMoves().GiveUp(d.id))
			},
		} {
			d := startExtraDisks(t, func(*node.Config) {})
			d.stop()
			d.cfg.Layout = next(d)
			d.Node = start(t, d.cfg)
			testwait.True(t, hungPatience, "the node decides", func() bool { return d.KeepsExtra(d.id) || !d.has(d.dir) })
			if !d.has(d.dir + "/segments") {
				t.Errorf("%s: the node has deleted the backend", name)
			}
		}
	})
}

func TestMissingExtraBackendIsLost(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := startExtraDisks(t, func(*node.Config) {})
		d.stop()
		policy := d.layout.HealingPolicy()
		policy.Enabled = false
		d.cfg.Layout = d.must(d.must(d.layout, d.disk.RemoveAll(d.dir)).EditHealing().SetPolicy(policy))
		d.Node = start(t, d.cfg)
		d.awaitDisk(d.dir, "the backend is offered for a refill", func(b *report.BackendReport) bool { return !b.NextBirth.IsZero() })
		if d.InQuorum(d.id) || d.has(d.dir) {
			t.Errorf("the backend was created again: %+v", d.backend(d.dir))
		}
	})
}

func TestExtraBackendFollowsItsDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var fails atomic.Bool
		d := startExtraDisks(t, func(c *node.Config) {
			c.FS = vfs.WithErrors(c.FS, func(op vfs.Op) error {
				if fails.Load() && under("/disk2")(op) && !under("/disk2/extra")(op) {
					return syscall.EIO
				}
				return nil
			})
		})
		d.stop()
		d.Node = start(t, d.cfg)
		fails.Store(true)
		d.awaitDisk(d.dir, "the backend fails with its disk", func(b *report.BackendReport) bool { return b.Disk == report.DiskFailed && b.IOErrors > 0 })
		fails.Store(false)
		d.awaitDisk(d.dir, "the backend returns", func(b *report.BackendReport) bool { return b.NotReady == "" })
		d.disk.hang(t, under("/disk2"))
		d.awaitDisk(d.dir, "the backend hangs", func(b *report.BackendReport) bool { return b.Hung })
		d.disk.thaw()
		d.awaitDisk(d.dir, "the backend returns", func(b *report.BackendReport) bool { return b.NotReady == "" })
	})
}

func TestDisksAreMeasured(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := startExtraDisks(t, func(*node.Config) {})
		ask := func(what string, result any) {
			t.Helper()
			reply, err := call(t, dial(t, d.Node), &wire.Ask{What: what})
			if err != nil || json.Unmarshal(reply.Body, result) != nil {
				t.Fatalf("%s: %v", what, err)
			}
		}
		var disks status.Disks
		ask(status.AskDisks, &disks)
		if b := disks.Backends[d.id]; b.Total != diskLimit-64<<20 || b.Free >= b.Total || b.Free == 0 {
			t.Errorf("the extra backend reports %+v", b)
		}
		long := strings.Repeat("/long", 100)
		for dir, want := range map[string]string{"": "/disk3", long: long, "/disk2": "/disk2"} {
			var m status.Measurement
			ask(wire.AskMeasure+dir, &m)
			if len(m.Dirs) != 1 || m.Dirs[0].Dir != want || (m.Dirs[0].Error != "") != (dir == "/disk2") {
				t.Errorf("the measurement of %q is %+v", dir, m)
			}
		}
	})
}

// The new disk takes about a quarter of the first disk's ranges, which is below the usual threshold of compaction.
func TestSpaceReturnsAfterAMove(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, testcluster.Config{
			Dir: "/nodes", Disks: [][]int64{{6 << 30}, {8 << 30}, {8 << 30}},
			Change: func(_ int, cfg *node.Config) {
				cfg.FS, cfg.SegmentBytes = testcluster.Unsynced(vfs.NewCrashable()), 256<<10
			},
		})
		n, first := c.Nodes[0], c.Layout.Backends[0]
		testwait.True(t, hungPatience, "the backend serves", func() bool { return n.InQuorum(first.ID) })
		b, stored := n.OwnBackend(first.ID), make(chan error, 1)
		for i := range 600 {
			b.Put(store(c.Layout, fmt.Sprint(i), strings.Repeat("x", 2<<10)), func(_ bool, err error) { stored <- err })
			if err := <-stored; err != nil {
				t.Fatal(err)
			}
		}
		before := b.Stats().LogBytes
		added := layout.Backend{Node: n.ID(), Dir: "/added", DiskFields: layout.DiskFields{Limit: 2 << 30}}
		if _, err := n.ChangeLayout(t.Context(), &layout.Change{AddBackends: []layout.Backend{added}}, true); err != nil {
			t.Fatal(err)
		}
		testwait.Until(t, hungPatience, "the log shrinks", func() error {
			if s := b.Stats(); s.LogBytes > before*9/10 {
				return fmt.Errorf("%d of %d bytes are live", s.LiveBytes, s.LogBytes)
			}
			return nil
		})
	})
}
