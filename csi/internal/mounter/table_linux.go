package mounter

import (
	"errors"
	"fmt"
	"slices"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// FSType is the type of Foci's mounts in the kernel's mount table.
const FSType = "fuse.foci"

// Table is the kernel's mount table. It is the driver's only record of its mounts, so a restart loses nothing.
type Table []*mountinfo.Info

// ReadTable reads the mount table without accessing any mount.
func ReadTable() (Table, error) {
	all, err := mountinfo.GetMounts(nil)
	if err != nil {
		return nil, fmt.Errorf("cannot read the mount table: %w", err)
	}
	return all, nil
}

// At returns the topmost mount at a path without symbolic links, or nil.
func (t Table) At(dir string) *mountinfo.Info {
	for _, m := range slices.Backward(t) {
		if m.Mountpoint == dir {
			return m
		}
	}
	return nil
}

// SameProcess reports whether two mount points belong to one mount process.
func SameProcess(a, b *mountinfo.Info) bool { return a.Major == b.Major && a.Minor == b.Minor }

// IsDead reports whether a call has failed because the mount's process has ended.
func IsDead(err error) bool {
	return errors.Is(err, unix.ENOTCONN) || errors.Is(err, unix.ECONNABORTED)
}

// Probe tests a mount with a call that bypasses the kernel's cache, and returns the call's error.
func Probe(dir string) error { return unix.Statfs(dir, new(unix.Statfs_t)) }

// Detach removes a mount point without waiting for the mount, even if programs still use the mount.
func Detach(dir string) error {
	if err := unix.Unmount(dir, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW); err != nil {
		return fmt.Errorf("cannot remove the mount at %s: %w", dir, err)
	}
	return nil
}
