package datadir

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

const extraPrefix = "extra-"

// ReclaimFile is an empty file that exists until the log has been compacted after a move.
const ReclaimFile = "reclaim"

// AgedFile notes where the log ended at the last search for leftover records.
const AgedFile = "aged.json"

// ExtraDir returns the directory of an extra backend, which is an additional backend on the same disk. That directory
// lies in the directory of the disk's main backend.
func ExtraDir(mainDir string, id foci.BackendID) string {
	return filepath.Join(mainDir, extraPrefix+id.String())
}

// ExtraID returns the ID in the name of an extra backend's directory, or zero for any other directory.
func ExtraID(dir string) (id foci.BackendID) {
	text, ok := strings.CutPrefix(filepath.Base(dir), extraPrefix)
	if !ok || id.UnmarshalText([]byte(text)) != nil || id.String() != text {
		return foci.BackendID{}
	}
	return id
}

// IsExtra reports whether a directory is named after an extra backend.
func IsExtra(dir string) bool { return !ExtraID(dir).IsZero() }

// MainDir returns the directory of the disk that holds the backend in dir.
func MainDir(dir string) string {
	if IsExtra(dir) {
		return filepath.Dir(dir)
	}
	return dir
}

// DeleteExtra deletes the files of a closed extra backend, and its directory unless that holds other files. It takes no
// lock, because only the node of the main backend opens the directory. Calling DeleteExtra again finishes an
// interrupted deletion.
func DeleteExtra(fsys vfs.FS, dir string) error {
	if err := removeData(fsys, dir); err != nil {
		return err
	}
	for _, name := range []string{lockFile, IdentityFile + ".tmp", IdentityFile} {
		if err := fsys.RemoveAll(fsys.PathJoin(dir, name)); err != nil {
			return err
		}
	}
	_ = fsys.Remove(dir) // Files that were set aside stay.
	return vfs.SyncDir(fsys, fsys.PathDir(dir))
}

// DiskSize returns the size of the files of all backends in a main backend's directory, including the files that were set
// aside. With an error, it returns the size of the files that it could examine.
func DiskSize(fsys vfs.FS, mainDir string) (int64, error) {
	return sizeOf(fsys, mainDir, func(name string) bool { return isBackendFile(name) || IsExtra(name) || IsSetAside(name) })
}

func sizeOf(fsys vfs.FS, path string, counts func(name string) bool) (bytes int64, err error) {
	info, err := fsys.Stat(path)
	if err == nil && !info.IsDir() {
		return info.Size(), nil
	}
	var names []string
	if err == nil {
		names, err = fsys.List(path)
	}
	if errors.Is(err, fs.ErrNotExist) { // A compaction has just removed the file.
		return 0, nil
	}
	for _, name := range names {
		if counts == nil || counts(name) {
			n, failure := sizeOf(fsys, fsys.PathJoin(path, name), nil)
			bytes, err = bytes+n, cmp.Or(err, failure)
		}
	}
	return bytes, err
}
