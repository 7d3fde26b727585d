//go:build unix

package bucketcmd

import (
	"os"
	"syscall"
)

// copyOwner gives f the owner, group and permissions of another file.
func copyOwner(f *os.File, from os.FileInfo) error {
	if s, ok := from.Sys().(*syscall.Stat_t); ok {
		if err := f.Chown(int(s.Uid), int(s.Gid)); err != nil {
			return err
		}
	}
	return f.Chmod(from.Mode().Perm())
}
