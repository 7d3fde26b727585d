//go:build unix

package extract

import (
	"io/fs"
	"os"
	"path"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// hasPermissions reports whether local files have owners and permission bits.
const hasPermissions = true

func inodeOf(info fs.FileInfo) inode {
	st, _ := info.Sys().(*syscall.Stat_t)
	return inode{uid: st.Uid, gid: st.Gid, links: uint64(st.Nlink), device: uint64(st.Rdev)}
}

// setTime sets the modification time of a file, or of a symbolic link itself.
func setTime(root *os.Root, name string, modified time.Time) error {
	return inFolder(root, name, func(folder int, base string) error {
		mtime, err := unix.TimeToTimespec(modified)
		if err != nil {
			return err
		}
		now, _ := unix.TimeToTimespec(time.Now())
		return unix.UtimesNanoAt(folder, base, []unix.Timespec{now, mtime}, unix.AT_SYMLINK_NOFOLLOW)
	})
}

// inFolder makes a system call that [os.Root] lacks, without leaving the root.
func inFolder(root *os.Root, name string, call func(folder int, base string) error) error {
	folder, err := root.Open(path.Dir(name))
	if err != nil {
		return err
	}
	defer func() { _ = folder.Close() }() // The folder was only read.
	return call(int(folder.Fd()), path.Base(name))
}
