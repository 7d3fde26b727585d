package place

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/backup/cryptrepo"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// ErrVanished is in the chain of the error for a repository that has disappeared from its location.
var ErrVanished = errors.New("the repository has vanished")

// directory is the raw store in a local directory. If the disk is unmounted between a check and a write, the write
// cannot land in the empty mount point, because the directory is pinned.
type directory struct {
	repo.Store
	pin  *vfs.Pin
	path string
	// marked reports that the marker must exist. It is set before the directory is used concurrently.
	marked bool
}

func openDirectory(fsys vfs.FS, path string) (*directory, error) {
	d := &directory{pin: vfs.NewPin(fsys, path, func(string) {}), path: path}
	d.Store = repo.DirectoryOn(d.pin, path)
	if err := d.pin.Attach(); err != nil {
		return nil, d.unusable(err)
	}
	return d, nil
}

func (d *directory) unusable(err error) error {
	return &foci.Error{Kind: foci.Invalid, Where: d.path, Msg: "the directory cannot be used", Err: vfs.Cause(err), Fix: "check the path and its permissions"}
}

func (d *directory) has(name string) bool {
	_, err := d.pin.Stat(d.pin.PathJoin(d.path, name))
	return err == nil
}

// holdsSingle reports whether the directory has a single backup, which may be unfinished.
func (d *directory) holdsSingle() bool {
	return d.has(archive.ManifestName) || d.has(archive.LockName)
}

// create makes the directory for a new repository. It refuses a directory with other files, because a repository would
// overwrite or delete any file whose name it also uses.
func (d *directory) create() error {
	names, err := d.pin.List(d.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return d.unusable(err)
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		isLeftover := strings.HasPrefix(name, "foci-") && strings.HasSuffix(name, ".tmp") || strings.HasPrefix(name, cryptrepo.HeaderPrefix)
		return isLeftover || repo.IsForeign(name)
	})
	switch {
	case d.has(archive.ManifestName):
		return &foci.Error{Kind: foci.Invalid, Where: d.path, Msg: "the directory holds a single backup, so it cannot become a repository", Fix: "specify a new directory"}
	case len(names) > 0:
		return &foci.Error{Kind: foci.Invalid, Where: d.path, Msg: "the directory is neither empty nor a repository of backups", Fix: "specify a new directory, such as " + d.pin.PathJoin(d.path, "foci")}
	}
	if err := d.pin.MakeDir(); err != nil {
		return d.unusable(err)
	}
	return nil
}

func (d *directory) watchMarker() { d.marked = d.has(repo.MarkerName) }

// check returns [ErrVanished] if the repository is no longer at its path, and otherwise passes on the result of the store's call.
func (d *directory) check(result error) error {
	isGone := errors.Is(d.pin.Check(), vfs.ErrDisplaced)
	if d.marked && !isGone {
		_, err := d.pin.Stat(d.pin.PathJoin(d.path, repo.MarkerName))
		isGone = errors.Is(err, fs.ErrNotExist)
	}
	if !isGone {
		return result
	}
	return &foci.Error{Kind: foci.Unreachable, Where: d.path, Msg: "the directory was unmounted, moved or emptied while it was in use", Err: ErrVanished, Fix: "mount its disk, and try again"}
}

func (d *directory) Put(ctx context.Context, name string, data []byte) error {
	if err := d.check(nil); err != nil {
		return err
	}
	return d.check(d.Store.Put(ctx, name, data))
}

func (d *directory) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	b, err := d.Store.Get(ctx, name, offset, length)
	if err != nil {
		return nil, d.check(err)
	}
	return b, nil
}

func (d *directory) List(ctx context.Context, dir string, each func(name string, size int64) error) error {
	return d.check(d.Store.List(ctx, dir, each))
}

func (d *directory) Delete(ctx context.Context, name string) error {
	return d.check(d.Store.Delete(ctx, name))
}
