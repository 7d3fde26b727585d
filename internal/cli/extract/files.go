package extract

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/backup"
)

// files extracts a file or a directory tree of a file system.
func (x *extraction) files(ctx context.Context) error {
	if x.CustomerKey != nil {
		return foci.Errorf(foci.Invalid, "--sse-c-key applies only to objects, and %s is a file system", x.Bucket)
	}
	t := &tree{extraction: x, ctx: ctx, links: map[uint64]string{}, created: map[string]bool{}}
	err := x.from.Walk(ctx, backup.Listing{Bucket: x.Bucket, Prefix: x.Path, Snapshot: x.Snapshot, Versions: x.Version != ""}, t)
	if t.root != nil {
		_ = t.root.Close() // The files are closed.
	}
	return err
}

// tree writes the files of a file system. It implements [backup.FileVisitor].
type tree struct {
	*extraction
	ctx  context.Context
	root *os.Root // root is nil unless a directory is selected.
	// links maps the inode number of each file with several names to the first name that was written.
	links map[uint64]string
	// created holds the unfinished directories on the current path. They stay private until their entries are written.
	created map[string]bool
}

func (t *tree) Visit(f *backup.File) (err error) {
	switch {
	case f.Below != ".":
	case t.Output != nil && !f.Info.Mode().IsRegular():
		return foci.Errorf(foci.Invalid, "the target - needs a regular file, and %s/%s is not one", t.Bucket, f.Path)
	case f.Info.IsDir():
		return t.openTarget()
	default:
		content, done := contentOf(f)
		defer done()
		return t.single(f.Path, content.open, func(root *os.Root, name string) error { return t.writeFile(root, name, f) })
	}
	switch {
	case !isClean(f.Below):
		err = errUnclean
	case f.Info.IsDir():
		err = t.makeDirectory(f.Below)
	default:
		err = t.writeFile(t.root, f.Below, f)
	}
	if err != nil && f.Info.IsDir() {
		return cmp.Or(t.tolerate(f.Path, err), fs.SkipDir)
	}
	return t.tolerate(f.Path, err)
}

func (t *tree) openTarget() (err error) {
	_, absent := os.Lstat(t.Target)
	if t.root, err = openRoot(t.Target); err != nil {
		return err
	}
	t.isTree = true
	info, err := t.root.Lstat(".")
	if err == nil {
		t.noteDirectory(".", info, absent != nil)
	}
	return err
}

// Leave gives a directory its attributes.
func (t *tree) Leave(f *backup.File) error {
	a, err := t.attributesOf(f)
	if err != nil {
		return err
	}
	isNew := t.created[f.Below]
	delete(t.created, f.Below)
	switch {
	case f.Below == ".":
		err = t.finishTarget(*a, isNew)
	case isNew || t.Overwrite:
		err = t.finishDirectory(f.Below, a)
	default:
		if old, statErr := t.root.Lstat(f.Below); statErr == nil {
			if difference := t.difference(t.root, f.Below, old, a); difference != "" {
				err = errDiffers(difference)
			}
		}
	}
	return t.tolerate(f.Path, err)
}

// finishTarget keeps a new target private, and leaves an existing target alone. If the original parent directories were
// private, the target's mode is the only protection of the extracted files.
func (t *tree) finishTarget(a attributes, isNew bool) (err error) {
	saved := a.mode.Perm()
	if isNew {
		a.mode = a.mode&(fs.ModeDir|fs.ModeSetgid) | privateFolder
		delete(a.xattrs, accessACL)
		err = t.finishDirectory(".", &a)
	}
	if info, err := t.root.Lstat("."); err == nil && hasPermissions && (info.Mode().Perm() != saved || isRoot() && !a.isOwnerOf(info)) {
		t.from.Warn(fmt.Sprintf("the target directory differs from the saved directory, which has the mode %o and the owner %d:%d", saved, a.uid, a.gid))
	}
	return err
}

func (t *tree) finishDirectory(name string, a *attributes) error {
	dir, err := t.root.Open(name)
	if err != nil {
		return local(err)
	}
	t.restoreTime(t.root, name, a.key, a.modified)
	return cmp.Or(t.restore(dir, a), local(dir.Close()))
}

// unfinishedFolder is the mode of a new directory until [tree.Leave]. The sticky bit has no effect on a private directory.
// The bit lets a repeated extraction distinguish such a directory from the user's own directories, which keep their modes.
const unfinishedFolder = fs.ModeSticky | privateFolder

func (t *tree) makeDirectory(name string) error {
	if old, err := t.root.Lstat(name); err == nil && !old.IsDir() {
		if !t.Overwrite {
			return errDiffers(otherKind)
		}
		if err := t.root.Remove(name); err != nil {
			return local(err)
		}
	}
	err := t.root.Mkdir(name, privateFolder)
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return local(err)
	}
	isNew := err == nil
	info, err := t.root.Lstat(name)
	if err != nil || !info.IsDir() {
		return errInTheWay
	}
	if t.Overwrite && info.Mode()&privateFolder != privateFolder {
		_ = t.root.Chmod(name, info.Mode()|privateFolder) // The entries report a directory that stays read-only.
	}
	t.noteDirectory(name, info, isNew)
	return nil
}

// noteDirectory records a directory as unfinished if this extraction or an interrupted one has created it.
func (t *tree) noteDirectory(name string, info fs.FileInfo, isNew bool) {
	if isNew {
		_ = t.root.Chmod(name, info.Mode()|fs.ModeSticky) // Leave reports a target that refuses modes.
	}
	if isNew || info.Mode()&(fs.ModeSticky|fs.ModePerm) == unfinishedFolder {
		t.created[name] = true
	}
}

// contentOf returns a regular file without its attributes, and a function that closes the file.
func contentOf(f *backup.File) (content *file, done func()) {
	var in *focifs.File
	content = &file{key: f.Path, size: f.Info.Size(), modified: f.Info.ModTime()}
	content.open = func() (_ io.Reader, err error) {
		if in == nil {
			in, err = f.FS.OpenFile(f.Path, os.O_RDONLY, 0)
		}
		return io.NewSectionReader(in, 0, f.Info.Size()), err
	}
	content.nextData = func(offset int64) (start, end int64, err error) { return in.NextData(offset) }
	return content, func() {
		if in != nil {
			_ = in.Close() // The file was only read.
		}
	}
}

// writeFile writes anything but a directory.
func (t *tree) writeFile(root *os.Root, name string, f *backup.File) (err error) {
	kind := f.Info.Mode().Type()
	if kind == fs.ModeSocket {
		t.from.Warn("sockets are not extracted, because only a running program can create them")
		return nil
	}
	stat, _ := f.Info.Sys().(*focifs.Stat)
	first, isLink := t.links[stat.Ino]
	var linkErr error
	if isLink {
		if linkErr = t.link(root, first, name); linkErr == nil {
			return nil
		}
	}
	content, done := contentOf(f)
	defer done()
	if content.saved, err = t.attributesOf(f); err != nil {
		return err
	}
	if kind == fs.ModeSymlink { // The link's target stays as it is. The extraction itself never follows a link out of its root.
		content.size = 0
		if content.target, err = f.FS.Readlink(f.Path); err != nil {
			return err
		}
	}
	switch err := t.write(t.ctx, root, name, content); {
	case err != nil:
		return err
	case errors.Is(linkErr, fs.ErrExist):
		return errDiffers("no hard link to " + first)
	case isLink:
		t.lose("their hard links, and are copies instead", f.Path, linkErr)
	case stat.Nlink > 1:
		t.links[stat.Ino] = name
	}
	return nil
}

// link gives an extracted file a further name. It fails with [fs.ErrExist] if another file keeps that name.
func (t *tree) link(root *os.Root, first, name string) error {
	original, err := root.Lstat(first)
	if err != nil {
		return err
	}
	switch old, err := root.Lstat(name); {
	case err == nil && os.SameFile(original, old):
		t.unchanged.Add(1)
		return nil
	case err == nil && !t.Overwrite:
		return fs.ErrExist
	}
	part := partName(name)
	defer func() { _ = root.Remove(part) }() // A rename has already removed the name.
	if err := root.Link(first, part); err != nil {
		return err
	}
	if err := t.publish(root, part, name); err != nil {
		return err
	}
	t.extracted.Add(1)
	return nil
}
