package node_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/vfs"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
)

func (d *manyDisks) awaitDisk(dir, what string, holds func(*report.BackendReport) bool) {
	d.t.Helper()
	testwait.Until(d.t, hungPatience, what, func() error {
		if b := d.backend(dir); !holds(&b) {
			return fmt.Errorf("%+v", b)
		}
		return nil
	})
}

// startFailingDisks starts a node whose /disk1 fails every call for which the stored function returns true.
func startFailingDisks(t *testing.T, fails *atomic.Pointer[func(vfs.Op) bool], cause error) *manyDisks {
	return startManyDisks(t, 2, func(c *node.Config) {
		c.FS = vfs.WithErrors(c.FS, func(op vfs.Op) error {
			if f := fails.Load(); f != nil && under("/disk1")(op) && (*f)(op) {
				return cause
			}
			return nil
		})
	})
}

func TestDiskFailsAndReturnsRepeatedly(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var fails atomic.Pointer[func(vfs.Op) bool]
		d := startFailingDisks(t, &fails, syscall.EIO)
		for i := 1; i <= diskhealth.MaxOutages; i++ {
			fails.Store(new(func(vfs.Op) bool { return true }))
			d.awaitDisk("/disk1", "the disk counts as failed", func(b *report.BackendReport) bool { return b.Disk == report.DiskFailed })
			testwait.True(t, hungPatience, "the node refuses reads", func() bool { return foci.KindOf(d.read(1)) == foci.NotReady })
			fails.Store(nil)
			d.awaitDisk("/disk1", "the disk is back", func(b *report.BackendReport) bool { return b.NotReady == "" })
			testwait.Until(t, hungPatience, "the disk serves its object", func() error { return d.read(1) })
			if b := d.backend("/disk1"); strings.Contains(b.Failing, "failed and recovered") != (i == diskhealth.MaxOutages) || b.IOErrors == 0 {
				t.Fatalf("after %d outages, the backend is %+v", i, b)
			}
		}
		if b := d.backend("/disk2"); b.Failing != "" || b.IOErrors > 0 {
			t.Errorf("the other backend is %+v", b)
		}
	})
}

func TestReadOnlyDiskIsFailingButServesReads(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		var fails atomic.Pointer[func(vfs.Op) bool]
		d := startFailingDisks(t, &fails, syscall.EROFS)
		fails.Store(new(func(op vfs.Op) bool { return strings.HasSuffix(op.Path, "PROBE") }))
		d.awaitDisk("/disk1", "the disk is failing", func(b *report.BackendReport) bool { return b.Failing != "" && b.Disk == "" })
		testwait.Until(t, hungPatience, "the disk serves its object", func() error { return d.read(1) })
		fails.Store(nil)
		d.awaitDisk("/disk1", "the disk is healthy", func(b *report.BackendReport) bool { return b.Failing == "" })
	})
}

func TestDamageInManySegmentsMakesADiskFailing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		d := startManyDisks(t, 2, func(c *node.Config) { c.SegmentBytes, c.NoCompaction = 4<<10, true })
		content, link := strings.Repeat("fragile ", 1<<10), dial(t, d.Node)
		for i := range diskhealth.MaxDamagedSegments {
			m := store(d.layout, fmt.Sprint("key", i), content)
			m.Group = 1
			if _, err := call(t, link, m); err != nil {
				t.Fatal(err)
			}
		}
		names, _ := d.disk.List("/disk1/segments")
		for _, name := range names {
			path := "/disk1/segments/" + name
			b, _ := vfs.ReadFile(d.disk, path, 1<<20) // A temporary file may be gone.
			if at := strings.Index(string(b), content[:64]); at >= 0 {
				f, err := d.disk.OpenReadWrite(path, "")
				if err == nil {
					_, err = f.WriteAt([]byte("F"), int64(at))
				}
				if err != nil || f.Close() != nil {
					t.Fatal(err)
				}
			}
		}
		if err := d.OwnBackend(d.backend("/disk1").ID).Integrity().RequestScrub(); err != nil {
			t.Fatal(err)
		}
		d.awaitDisk("/disk1", "the disk is failing", func(b *report.BackendReport) bool { return strings.Contains(b.Failing, "damaged records") })
	})
}
