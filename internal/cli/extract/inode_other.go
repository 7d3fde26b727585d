//go:build !unix

package extract

import (
	"errors"
	"io/fs"
	"os"
	"time"
)

const hasPermissions = false

func inodeOf(fs.FileInfo) inode { return inode{} }

func setTime(root *os.Root, name string, modified time.Time) error {
	if info, err := root.Lstat(name); err == nil && info.Mode().Type() == fs.ModeSymlink {
		return errors.ErrUnsupported
	}
	return root.Chtimes(name, time.Time{}, modified)
}
