package mounter

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// FSType is the type of Foci's mounts in the kernel's mount table.
const FSType = "fuse.foci"

// Table is the kernel's mount table. It shows which volumes are staged and published, so a restart loses nothing.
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

// IsStacked reports whether a mount at dir is on top of another mount at dir.
func (t Table) IsStacked(dir string) bool {
	var here Table
	for _, m := range t {
		if m.Mountpoint == dir {
			here = append(here, m)
		}
	}
	return slices.ContainsFunc(here, func(upper *mountinfo.Info) bool {
		return slices.ContainsFunc(here, func(lower *mountinfo.Info) bool { return lower.ID == upper.Parent })
	})
}

// SameProcess reports whether two mount points belong to one mount process.
func SameProcess(a, b *mountinfo.Info) bool { return a.Major == b.Major && a.Minor == b.Minor }

// IsDead reports whether a call has failed because the mount's process has ended.
func IsDead(err error) bool {
	return errors.Is(err, unix.ENOTCONN) || errors.Is(err, unix.ECONNABORTED)
}

// probeAttribute is an extended attribute that the kernel never caches, and that the mount of a file system refuses
// without asking the cluster. The driver mounts no ordinary buckets, whose mounts have no extended attributes.
const probeAttribute = "system.foci-probe"

// Probe sends a request to the process of the mount at dir, and returns the error for [IsDead]. It needs no quorum.
func Probe(dir string) error {
	_, err := unix.Lgetxattr(dir, probeAttribute, nil)
	return err
}

// RemoveIfDead removes the mount at dir if its process has ended. It holds the mount open between the test and the
// removal, so that it cannot remove a new mount that another process has just made at dir.
func RemoveIfDead(dir string) error {
	fd, err := unix.Open(dir, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err == unix.ENOENT {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot open the mount point %s: %w", dir, err)
	}
	defer unix.Close(fd)
	held := fmt.Sprintf("/proc/self/fd/%d", fd)
	if _, err := unix.Getxattr(held, probeAttribute, nil); !IsDead(err) {
		return nil
	}
	slog.Warn("removing a mount whose process has died; changes after the last fsync may be lost", "dir", dir)
	if err := unix.Unmount(held, unix.MNT_DETACH); err != nil && err != unix.EINVAL { // EINVAL means that the mount is gone.
		return fmt.Errorf("cannot remove the mount at %s: %w", dir, err)
	}
	return nil
}

// Detach removes a mount point without waiting for the mount, even if programs still use the mount.
func Detach(dir string) error {
	if err := unix.Unmount(dir, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW); err != nil {
		return fmt.Errorf("cannot remove the mount at %s: %w", dir, err)
	}
	return nil
}
