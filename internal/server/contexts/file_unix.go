//go:build unix

package contexts

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// noFollow makes opening a symbolic link fail.
const noFollow = syscall.O_NOFOLLOW

// lockForReading needs no lock on Unix, where a file can be replaced while it is open.
func lockForReading(string) (unlock func()) { return func() {} }

// checkPrivate refuses a file that another user owns or can access.
func checkPrivate(_ *os.File, info fs.FileInfo) error {
	if info.Mode().Perm()&0o077 != 0 {
		return fmt.Errorf("other users can access the file (mode %#o)", info.Mode().Perm())
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); ok && int(owner.Uid) != os.Geteuid() {
		return fmt.Errorf("the file belongs to user %d", owner.Uid)
	}
	return nil
}
