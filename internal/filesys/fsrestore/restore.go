package fsrestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Outcome is the result for one name.
type Outcome int

// The outcomes.
const (
	Restored  Outcome = iota
	Unchanged         // The target has the saved content.
	Kept              // The target has different content, which is kept. Result.Err says why.
	Deleted
	Failed
)

// Result describes what has happened to one name of the target, or would happen in a dry run.
type Result struct {
	Outcome Outcome
	Path    string
	Dir     bool
	Size    int64
	Err     error
}

// Options are the settings of a restore.
type Options struct {
	// Path and ToPath are the paths in the source and in the target. They must be clean and relative. The root is ".".
	Path, ToPath string
	// Overwrite replaces the files and symbolic links that have other content. It never replaces a directory.
	Overwrite bool
	// DryRun only reports the results. The target may be read-only.
	DryRun bool
	// Parallel is the number of files that are copied at a time. It must be positive.
	Parallel int
	// Patience limits each wait for the target. It must be positive.
	Patience time.Duration

	// Report is called once for each name, and its error stops the restore. Progress is called with the number of bytes
	// of each write. Both may be called concurrently.
	Report   func(Result) error
	Progress func(bytes int64)
}

// Restore is one restore of a path. It is not safe for concurrent use.
type Restore struct {
	Options
	from, to side

	// saved holds the source's inodes from the root to Path. found holds the target's inodes from the root towards ToPath,
	// as far as they exist.
	saved, found []mount.Attr
	names        []string // names holds the elements of ToPath.

	files *errgroup.Group
	// links holds the restored inode for each saved inode that has several names.
	links map[mount.Ino]mount.Attr
	// created holds the new directories. Their timestamps are set last, because each new entry changes those times.
	created []createdDir
}

type createdDir struct {
	ino          mount.Ino
	atime, mtime mount.Timestamp
}

// item is a name that is being restored.
type item struct {
	saved mount.Attr
	dir   mount.Ino // dir is the target's directory. It is 0 if a dry run would have created the directory.
	name  string
	path  string
	// exposure names a saved directory whose protection the item would lose. It is empty if there is none.
	exposure string
}

// Begin finds the paths, and changes nothing. It fails with [fs.ErrNotExist] if the source lacks its path.
func Begin(ctx context.Context, from, to *volume.Volume, o Options) (r *Restore, err error) {
	r = &Restore{
		Options: o, from: side{volume: from, saved: true}, to: side{volume: to, patience: o.Patience},
		names: split(o.ToPath), links: map[mount.Ino]mount.Attr{},
	}
	if r.saved, err = r.from.descend(ctx, split(o.Path)); err != nil {
		return nil, err
	}
	if len(r.saved) <= len(split(o.Path)) {
		return nil, fs.ErrNotExist
	}
	if len(r.names) == 0 && !r.top().Ino.IsDir() {
		return nil, &foci.Error{Kind: foci.Invalid, Where: o.Path, Msg: "a file cannot replace the root directory", Fix: "add the file's new name to --as"}
	}
	r.found, err = r.to.descend(ctx, r.names)
	return r, err
}

func split(path string) []string {
	if path == "." {
		return nil
	}
	return strings.Split(path, "/")
}

// top returns the saved inode of Path.
func (r *Restore) top() *mount.Attr { return &r.saved[len(r.saved)-1] }

// descend returns the inodes from the root along a path, as far as they exist.
func (s side) descend(ctx context.Context, names []string) ([]mount.Attr, error) {
	a, err := s.attr(ctx, s.volume.Root())
	found := []mount.Attr{a}
	for i := 0; i < len(names) && err == nil; i++ {
		if !a.Ino.IsDir() {
			return nil, s.notDirectory(path.Join(names[:i]...))
		}
		if a, err = s.lookup(ctx, a.Ino, names[i]); a.Ino == 0 {
			break
		}
		found = append(found, a)
	}
	return found, err
}

func (s side) notDirectory(path string) error {
	e := &foci.Error{Kind: foci.Invalid, Msg: fmt.Sprintf("%.200q is a file or a symbolic link in the file system, and a restore follows no links", path)}
	if e.Fix = "move it away, or choose another place with --as"; s.saved {
		e.Msg = fmt.Sprintf("%.200q is a file or a symbolic link in the backup, and a restore follows no links", path)
		e.Fix = "give a path without symbolic links"
	}
	return e
}

// Run copies the path. It continues after the failure of a single name, and returns when the changes are durable.
func (r *Restore) Run(caller context.Context) error {
	files, ctx := errgroup.WithContext(caller)
	files.SetLimit(r.Parallel)
	r.files = files
	err := r.restoreTop(ctx)
	if err = cmp.Or(files.Wait(), err); err != nil || r.DryRun {
		return err
	}
	for _, d := range r.created {
		err := r.setAttr(caller, d.ino, mount.AttrChange{Atime: &d.atime, Mtime: &d.mtime})
		if err != nil && err != mount.ESTALE { // A user may have removed the directory.
			return err
		}
	}
	return r.sync(caller)
}

func (r *Restore) sync(ctx context.Context) error {
	return r.to.do(ctx, func(c *mount.Call) error { return c.Sync(nil) })
}

func (r *Restore) restoreTop(ctx context.Context) error {
	if len(r.names) == 0 {
		root := item{saved: *r.top(), path: ".", exposure: r.exposureBelow(r.found)}
		return r.restoreEntries(ctx, root, r.found[0].Ino, exposureIn(root, &r.found[0]))
	}
	parents := slices.Clone(r.found[:min(len(r.found), len(r.names))])
	for len(parents) < len(r.names) {
		made, err := r.makeParent(ctx, parents)
		if err != nil {
			return fmt.Errorf("create %.200q: %w", path.Join(r.names[:len(parents)]...), err)
		}
		parents = append(parents, made)
	}
	return r.restore(ctx, item{*r.top(), parents[len(parents)-1].Ino, r.names[len(r.names)-1], r.ToPath, r.exposureBelow(parents)})
}

// makeParent creates the next directory below some parents of ToPath. If the directory is also a parent of Path, it
// gets its saved attributes. Any other directory is accessible only to its owner, because it takes the place of saved
// parents that may have been private.
func (r *Restore) makeParent(ctx context.Context, parents []mount.Attr) (mount.Attr, error) {
	n := len(parents)
	it := item{dir: parents[n-1].Ino, name: r.names[n-1], path: path.Join(r.names[:n]...)}
	if r.isCommon(n) {
		it.saved = r.saved[n]
	} else {
		top := r.top()
		it.saved = mount.Attr{Mode: fsformat.ModeDir | 0o700, UID: top.UID, GID: top.GID, Atime: top.Atime, Mtime: top.Mtime}
	}
	ino, err := r.makeDirectory(ctx, it)
	it.saved.Ino = ino
	return it.saved, err
}

// report passes on the result for a name. If err concerns only that name, the restore continues.
func (r *Restore) report(it item, outcome Outcome, err error) error {
	errno, _ := errors.AsType[mount.Errno](err)
	switch errno {
	case mount.EEXIST, mount.ENOENT, mount.ESTALE, mount.EISDIR, mount.ENOTDIR, mount.ENOTEMPTY:
		outcome, err = Failed, errors.New("it has changed during the restore")
	case mount.EIO:
		outcome, err = Failed, errors.New("it is damaged in the file system: run foci fs check")
	case mount.EOPNOTSUPP:
		outcome, err = Failed, errors.New("it has an ACL, which the file system cannot store until the nodes have upgraded its format")
	default:
		if _, isExposed := errors.AsType[exposedError](err); isExposed || errors.Is(err, ErrDamaged) {
			outcome = Failed
		} else if err != nil && outcome != Kept {
			return err
		}
	}
	return r.Report(Result{outcome, it.path, typeOf(&it.saved) == fsformat.ModeDir, sizeOf(&it.saved), err})
}

func (r *Restore) restore(ctx context.Context, it item) error {
	switch {
	case it.saved.Ino.IsDir():
		return r.restoreDirectory(ctx, it)
	case it.saved.Nlink > 1: // Other hard links need the restored inode, and only this goroutine may use r.links.
		return r.restoreFile(ctx, it)
	}
	r.files.Go(func() error { return r.restoreFile(ctx, it) })
	return nil
}

func (r *Restore) restoreDirectory(ctx context.Context, it item) error {
	found, err := r.to.lookup(ctx, it.dir, it.name)
	switch {
	case err != nil:
	case found.Ino.IsDir():
		return r.restoreEntries(ctx, it, found.Ino, exposureIn(it, &found))
	case refuseExposure(it) != nil:
		err = refuseExposure(it)
	case found.Ino != 0 && !r.Overwrite:
		return r.report(it, Kept, errors.New("it is a directory in the backup, but not in the file system: pass --overwrite to replace it"))
	case found.Ino != 0 && !r.DryRun:
		err = r.remove(ctx, it.dir, it.name, &found)
	}
	var made mount.Ino
	if err == nil {
		made, err = r.makeDirectory(ctx, it)
	}
	if err != nil {
		return r.report(it, Failed, err)
	}
	return r.restoreEntries(ctx, it, made, "") // The directory is not exposed, or is accessible only to its owner.
}

// makeDirectory creates a directory and reports it. It returns 0 in a dry run.
func (r *Restore) makeDirectory(ctx context.Context, it item) (mount.Ino, error) {
	if r.DryRun {
		return 0, r.report(it, Restored, nil)
	}
	xattrs, err := r.from.xattrs(ctx, it.saved.Ino)
	if err != nil {
		return 0, err
	}
	// The directory starts with its saved owner and mode, because a repeated restore leaves an existing directory alone.
	node := mount.NewNode{Mode: it.saved.Mode, UID: it.saved.UID, GID: it.saved.GID}
	made, err := get(ctx, r.to, func(c *mount.Call) (mount.Attr, error) { return c.Create(it.dir, it.name, node) })
	if err != nil {
		return 0, err
	}
	if err := r.setAttributes(ctx, made.Ino, &it.saved, xattrs); err != nil {
		_ = r.remove(ctx, it.dir, it.name, &made) // The first error is the cause.
		return 0, err
	}
	r.created = append(r.created, createdDir{made.Ino, it.saved.Atime, it.saved.Mtime})
	return made.Ino, r.report(it, Restored, nil)
}

// restoreEntries restores the entries of a saved directory into a directory of the target.
func (r *Restore) restoreEntries(ctx context.Context, parent item, dir mount.Ino, exposure string) error {
	for e, err := range r.from.entries(ctx, parent.saved.Ino, true) {
		if err != nil {
			return r.report(parent, Failed, err)
		}
		it := item{dir: dir, name: e.Name, path: path.Join(parent.path, e.Name), exposure: exposure}
		if it.saved, err = r.from.child(ctx, parent.saved.Ino, e); err != nil {
			err = r.report(it, Failed, err)
		} else {
			err = r.restore(ctx, it)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// remove removes a name of the target, unless the name or its file has changed.
func (r *Restore) remove(ctx context.Context, dir mount.Ino, name string, was *mount.Attr) error {
	if err := r.requireSame(ctx, dir, name, was); err != nil {
		return err
	}
	return r.to.do(ctx, func(c *mount.Call) error {
		if was.Ino.IsDir() {
			return c.Rmdir(dir, name)
		}
		return c.Unlink(dir, name)
	})
}

// requireSame fails with ENOENT if a name is gone, and with ESTALE if the name has another inode or its file has been written.
func (r *Restore) requireSame(ctx context.Context, dir mount.Ino, name string, was *mount.Attr) error {
	switch now, err := r.to.lookup(ctx, dir, name); {
	case err != nil:
		return err
	case now.Ino == 0:
		return mount.ENOENT
	case now.Ino != was.Ino, !now.Ino.IsDir() && (now.Size != was.Size || now.Mtime != was.Mtime):
		return mount.ESTALE
	}
	return nil
}
