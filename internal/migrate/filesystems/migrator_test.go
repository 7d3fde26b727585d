package filesystems

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/filesys/fscopy"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/oldfs"
	"github.com/foci-store/foci/internal/testing/testcluster"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/testing/testwait"
)

// patience includes the wait for a silent mount.
var patience = mount.SilenceLimit(volume.DefaultTTL) + time.Minute

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// rig is a cluster of one node.
type rig struct {
	*testcluster.Cluster
	t     *testing.T
	admin *client.Client
}

func start(t *testing.T, change func(int, *node.Config)) *rig {
	t.Helper()
	c := testcluster.Start(t, testcluster.Config{Tables: testcluster.Nodes(1), Change: change})
	r := &rig{Cluster: c, t: t}
	r.admin = r.dial()
	return r
}

func (r *rig) dial() *client.Client {
	r.t.Helper()
	c, err := client.Dial(r.t.Context(), client.Config{Remotes: r.Addrs, Network: r.Network, Logger: testcluster.Logger()})
	must(r.t, err)
	r.t.Cleanup(func() { _ = c.Close() }) // The test may have closed the client.
	return c
}

// createOld stores a file system of format 1 with one synced file, and returns its mount, which uses the client c.
func (r *rig) createOld(c *client.Client, bucket string) *focifs.FS {
	r.t.Helper()
	must(r.t, oldfs.Create(r.t.Context(), c, bucket, fsformat.Format1, volume.CreateOptions{Mode: 0o777}))
	m, err := focifs.Open(r.t.Context(), c, bucket, focifs.Options{})
	must(r.t, err)
	r.t.Cleanup(func() { _ = m.WithContext(r.t.Context()).Close() }) // The context has ended, so Close does not wait.
	must(r.t, errors.Join(m.WriteFile("file", []byte("kept"), 0o644), m.Sync()))
	return m
}

func (r *rig) wantFile(bucket string) {
	r.t.Helper()
	m, err := focifs.Open(r.t.Context(), r.admin, bucket, focifs.Options{ReadOnly: true})
	must(r.t, err)
	if data, err := m.ReadFile("file"); err != nil || string(data) != "kept" {
		r.t.Errorf("%s: the file has %q, %v", bucket, data, err)
	}
	must(r.t, m.Close())
}

func (r *rig) wantUpgraded(bucket string) {
	r.t.Helper()
	s, err := fsadmin.Stat(r.t.Context(), r.admin, bucket)
	if err != nil || s.Format != fsformat.Format2 || s.Snapshots == nil || s.Inodes != 2 || !volume.IsMarked(r.admin, bucket) {
		r.t.Errorf("%s: the status is %+v, %v", bucket, s, err)
	}
	r.wantFile(bucket)
}

// awaitUpgrade runs a migrator until it has marked the bucket.
func (r *rig) awaitUpgrade(bucket string) {
	r.t.Helper()
	ctx, cancel := context.WithCancel(r.t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { NewMigrator(r.admin, testcluster.Logger()).Run(ctx, r.Nodes[0].ID()) })
	testwait.True(r.t, patience, "the upgrade", func() bool { return volume.IsMarked(r.admin, bucket) })
}

func TestMigratorResumesAfterEachStep(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, ctx := start(t, nil), t.Context()
		steps := []func(bucket string) error{
			func(bucket string) error {
				return fscopy.WhileFrozen(ctx, r.admin, bucket, freezing, "store the catalog", (*mount.Call).Upgrade)
			},
			func(bucket string) error {
				super, err := volume.Superblock(ctx, r.admin, bucket)
				return errors.Join(err, upgradeSuperblock(ctx, r.admin, bucket, super))
			},
			func(bucket string) error { return countInodes(ctx, r.admin, bucket) },
		}
		buckets := []string{"untouched", "catalog", "superblock", "count"}
		for done, bucket := range buckets {
			r.createOld(r.admin, bucket)
			for _, step := range steps[:done] {
				must(t, step(bucket))
			}
		}
		// An earlier release marks a bucket before the first step.
		r.createOld(r.admin, "marked")
		must(t, volume.Mark(ctx, r.admin, "marked", "test"))

		NewMigrator(r.admin, testcluster.Logger()).check(ctx, time.Now)
		for _, bucket := range append(buckets, "marked") {
			r.wantUpgraded(bucket)
		}
	})
}

func TestMigratorRestsUntilAFileSystemReturns(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r, ctx := start(t, nil), t.Context()
		must(t, volume.Create(ctx, r.admin, "home", volume.CreateOptions{}))
		m := NewMigrator(r.admin, testcluster.Logger())
		m.check(ctx, time.Now)

		// A backup of format 1 replaces the file system between two checks.
		_, err := fsadmin.Remove(ctx, r.admin, "home", fsadmin.RemoveOptions{})
		must(t, err)
		must(t, r.createOld(r.admin, "home").Close())
		m.check(ctx, time.Now)
		r.wantUpgraded("home")

		must(t, r.admin.Close()) // Any request would fail.
		m.check(ctx, time.Now)
		if s := m.states["home"]; s != (state{isDone: true}) {
			t.Errorf("the migrator has checked an upgraded file system again: %+v", s)
		}
	})
}

func TestUpgradeRecoversACrashedMount(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		r := start(t, nil)
		crashed := r.dial()
		r.createOld(crashed, "home")
		must(t, crashed.Close())
		r.awaitUpgrade("home")
		r.wantUpgraded("home")
	})
}

func TestFullDiskDelaysTheUpgrade(t *testing.T) {
	testmain.Slow(t)
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var isFull atomic.Bool
		refusing, stop := context.WithCancel(t.Context())
		defer stop()
		writes := []errorfs.OpKind{errorfs.OpFileWrite, errorfs.OpFileWriteAt, errorfs.OpCreate, errorfs.OpFilePreallocate}
		r := start(t, func(_ int, c *node.Config) {
			c.FS = vfs.WithErrors(vfs.OS(), func(op vfs.Op) error {
				if !isFull.Load() || !slices.Contains(writes, op.Kind) || !strings.Contains(op.Path, "segments") {
					return nil
				}
				stop()
				return syscall.ENOSPC
			})
		})
		must(t, r.createOld(r.admin, "home").Close())
		isFull.Store(true)
		if _, err := Upgrade(refusing, r.admin, "home"); err == nil {
			t.Fatal("the upgrade has succeeded on a full disk")
		}
		r.wantFile("home")
		isFull.Store(false)
		r.awaitUpgrade("home")
		r.wantUpgraded("home")
	})
}
