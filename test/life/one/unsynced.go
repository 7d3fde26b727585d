package main

import (
	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/foci-store/foci/internal/storage/vfs"
)

// unsynced is a file system that skips the fsyncs of files. With fsyncs on a busy disk, every put would
// overlap a heartbeat, and the heartbeat's code would count as part of the put.
type unsynced struct{ vfs.FS }

func (u unsynced) Create(name string, category pebblevfs.DiskWriteCategory) (vfs.File, error) {
	return withoutSync(u.FS.Create(name, category))
}

func (u unsynced) OpenReadWrite(name string, category pebblevfs.DiskWriteCategory, options ...pebblevfs.OpenOption) (vfs.File, error) {
	return withoutSync(u.FS.OpenReadWrite(name, category, options...))
}

func withoutSync(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

type unsyncedFile struct{ vfs.File }

func (unsyncedFile) Sync() error     { return nil }
func (unsyncedFile) SyncData() error { return nil }
