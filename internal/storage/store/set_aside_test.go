package store

import (
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// TestInterruptedSetAside stops datadir.SetAside after each rename. The remaining files must never open as a healthy
// backend, which would report its objects as missing.
func TestInterruptedSetAside(t *testing.T) {
	t.Parallel()
	for limit := 1; ; limit++ {
		disk := vfs.NewCrashable()
		o := testOptions(disk)
		if err := open(t, o).Close(); err != nil {
			t.Fatal(err)
		}
		renames := 0
		failing := vfs.WithErrors(disk, func(op vfs.Op) error {
			if op.Kind == errorfs.OpRename {
				renames++
			}
			if renames > limit {
				return syscall.EIO
			}
			return nil
		})
		if _, err := datadir.SetAside(failing, o.Dir, time.Unix(1, 0)); err == nil {
			if limit < 3 {
				t.Errorf("SetAside needed only %d renames", renames)
			}
			return
		}
		b := open(t, o)
		if b.LogDamage() == nil {
			t.Errorf("after %d renames, the backend serves", limit)
		}
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
		if _, err := datadir.SetAside(disk, o.Dir, time.Unix(2, 0)); err != nil || datadir.Exists(disk, o.Dir) {
			t.Fatalf("after %d renames, a second attempt does not empty the directory: %v", limit, err)
		}
	}
}
