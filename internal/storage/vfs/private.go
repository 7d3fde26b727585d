package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"
)

// sharedBits are the permissions of the group and of other users.
const sharedBits = 0o077

// MakeDirPrivate keeps other users from reading the files below an existing directory. It removes their access to the
// directory itself if it can, and otherwise to each entry of the directory. It does not recurse, so its cost does not grow
// with the tree.
//
// These directories stay accessible to other users:
//   - A directory of another user, such as a mount point that root owns.
//   - A sticky directory, which is meant to be shared.
//   - A setgid directory, but only to its group. Kubernetes marks the volumes of a pod's fsGroup in that way. If the
//     group lost its access, the kubelet would give the group access to every file at each start.
func MakeDirPrivate(fsys FS, dir string) error {
	if pebblevfs.Root(fsys) != OS() {
		return nil
	}
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	bits := fs.FileMode(sharedBits)
	if info.Mode()&fs.ModeSetgid != 0 {
		bits = 0o007
	}
	if left, _ := withdraw(dir, info, bits); left&sharedBits == 0 { // After an error, restrict the entries instead.
		return nil
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		info, statErr := e.Info()
		if statErr == nil && (info.IsDir() || info.Mode().IsRegular()) && e.Name() != "lost+found" {
			_, chmodErr := withdraw(filepath.Join(dir, e.Name()), info, sharedBits)
			err = errors.Join(err, chmodErr)
		}
	}
	return err
}

// withdraw removes permission bits from a file, unless the file is sticky or belongs to another user. It returns the
// resulting mode.
func withdraw(path string, info fs.FileInfo, bits fs.FileMode) (fs.FileMode, error) {
	mode := info.Mode()
	if mode&bits == 0 || mode&fs.ModeSticky != 0 || !isOwn(info) {
		return mode, nil
	}
	if err := os.Chmod(path, mode&^bits); err != nil {
		return mode, err
	}
	return mode &^ bits, nil
}
