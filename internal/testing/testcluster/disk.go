package testcluster

import (
	"flag"
	"testing"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/foci-store/foci/internal/storage/vfs"
)

// Unsynced returns fs without fsync, for tests that simulate no loss of power. On a real disk, an fsync only makes
// such a test wait. On a [vfs.Crashable], an fsync copies the whole file.
func Unsynced(fs vfs.FS) vfs.FS { return unsyncedFS{fs} }

// defaultDisk returns the file system of a node. Fsync is skipped only in tests, so that benchmarks and other
// programs measure its cost.
func defaultDisk() vfs.FS {
	bench := flag.Lookup("test.bench")
	if testing.Testing() && bench != nil && bench.Value.String() == "" {
		return Unsynced(vfs.OS())
	}
	return vfs.OS()
}

type unsyncedFS struct{ vfs.FS }

func (fs unsyncedFS) Create(name string, c pebblevfs.DiskWriteCategory) (vfs.File, error) {
	return unsynced(fs.FS.Create(name, c))
}

func (fs unsyncedFS) OpenReadWrite(name string, c pebblevfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	return unsynced(fs.FS.OpenReadWrite(name, c, o...))
}

func (fs unsyncedFS) OpenDir(name string) (vfs.File, error) { return unsynced(fs.FS.OpenDir(name)) }

func (fs unsyncedFS) Unwrap() vfs.FS { return fs.FS }

func unsynced(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

type unsyncedFile struct{ vfs.File }

func (unsyncedFile) Sync() error     { return nil }
func (unsyncedFile) SyncData() error { return nil }

func (unsyncedFile) SyncTo(int64) (fullSync bool, err error) { return true, nil }

// Preallocate does nothing, because its only purpose is to make an fsync faster.
func (unsyncedFile) Preallocate(_, _ int64) error { return nil }
