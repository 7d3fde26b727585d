package process

import (
	"os"
	"syscall"
	"testing"
)

// NewDisk returns the mount point of a blank file system, because a node counts the directories of one device as one disk.
func NewDisk(t testing.TB) string {
	if os.Geteuid() != 0 {
		t.Skip("a disk needs root")
	}
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=1g"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return dir
}
