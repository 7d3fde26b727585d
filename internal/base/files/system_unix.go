//go:build unix

package files

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// SyncDir makes creations, renames and removals in a directory durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// CreatePrivateTemp is [os.CreateTemp] for a file that other users can never open.
func CreatePrivateTemp(dir, pattern string) (*os.File, error) {
	return os.CreateTemp(dir, pattern) // mode 0600
}

// MakePrivate removes the access of other users to a file.
func MakePrivate(name string) error { return os.Chmod(name, 0o600) }

// Exposed returns an Exposure if every user of the machine can access the open file f, and nil
// otherwise. name is the path of f.
func Exposed(f fs.File, name string) (*Exposure, error) {
	info, err := f.Stat()
	if err != nil || info.Mode().Perm()&0o007 == 0 {
		return nil, err
	}
	return &Exposure{Detail: fmt.Sprintf("mode %#o", info.Mode().Perm()), Fix: "chmod 600 " + name}, nil
}

// copyOwner gives f the owner, group and permissions of another file.
func copyOwner(f *os.File, from os.FileInfo) error {
	if s, ok := from.Sys().(*syscall.Stat_t); ok {
		if err := f.Chown(int(s.Uid), int(s.Gid)); err != nil {
			return err
		}
	}
	return f.Chmod(from.Mode().Perm())
}
