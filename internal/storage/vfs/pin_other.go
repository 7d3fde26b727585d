//go:build !linux

package vfs

import (
	"os"
	"syscall"

	"github.com/foci-store/foci/internal/base/mounts"
)

var systemDeviceErrors []syscall.Errno

// newAnchor identifies the directory named dir, which it finds at path.
func newAnchor(dir, path string) (*anchor, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	os.SameFile(info, info) // On Windows, the first comparison reads the directory's ID through its path.
	return &anchor{dir: dir, info: info}, nil
}

// Mounts returns nil, because the mount table is unknown on this platform.
func Mounts() mounts.Table { return nil }

// MountID returns "" on this platform.
func (*Pin) MountID() string { return "" }

// RealDir returns "" on this platform.
func (*Pin) RealDir() string { return "" }

// CheckWritable returns nil on this platform.
func (*Pin) CheckWritable() error { return nil }

func truncate(_ File, name string, n int64) error { return os.Truncate(name, n) }
