package datadir

import (
	"errors"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/indexdir"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// backendFiles lists the files and directories that a backend creates, apart from its identity and its lock.
var backendFiles = []string{
	SegmentsDir, "index", "index.damaged", indexdir.File, LeftFile, "copied.json", "destroyed", "destroyed.complete", TakeoverFile,
	"promises.json", "digest", "scrub", "PROBE", ReclaimFile, AgedFile, RunsFile,
}

func isBackendFile(name string) bool {
	return slices.Contains(backendFiles, strings.TrimSuffix(name, ".tmp")) || strings.HasPrefix(name, "digest-")
}

// Empty deletes the files of the given backend from dir, and keeps all other files. It does nothing if dir does not
// hold that backend, and fails with Busy if the backend is open. The identity is deleted last, so calling Empty again
// finishes an interrupted deletion.
func Empty(fs vfs.FS, dir string, id foci.BackendID) error {
	if id.IsZero() || Held(fs, dir) != id {
		return nil
	}
	lock, err := fs.Lock(fs.PathJoin(dir, lockFile))
	if err != nil {
		return &foci.Error{Kind: foci.Busy, Where: dir, Msg: "cannot lock the directory", Err: err, Fix: "stop the process that uses the directory"}
	}
	if err := errors.Join(removeBackend(fs, dir), lock.Close()); err != nil {
		return &foci.Error{Kind: foci.ReadOnly, Where: dir, Msg: "cannot delete the files of a drained backend", Err: err, Fix: "check the disk and the directory's permissions"}
	}
	return nil
}

func removeBackend(fs vfs.FS, dir string) error {
	if err := removeData(fs, dir); err != nil {
		return err
	}
	return errors.Join(fs.Remove(fs.PathJoin(dir, IdentityFile)), fs.Remove(fs.PathJoin(dir, lockFile)), vfs.SyncDir(fs, dir))
}

// removeData durably deletes a backend's files, apart from its identity and its lock.
func removeData(fs vfs.FS, dir string) error {
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !isBackendFile(name) {
			continue
		}
		if err := fs.RemoveAll(fs.PathJoin(dir, name)); err != nil {
			return err
		}
	}
	return vfs.SyncDir(fs, dir)
}

// Delete is like [Empty], and then removes the directory unless it holds other files.
func Delete(fs vfs.FS, dir string, id foci.BackendID) error {
	if err := Empty(fs, dir, id); err != nil {
		return err
	}
	_ = fs.Remove(dir) // A directory that is missing or not empty needs no further work.
	return nil
}
