package extract

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client/focifs"
	"github.com/foci-store/foci/internal/backup"
)

// accessACL is the extended attribute that holds the POSIX ACL of a file.
const accessACL = "system.posix_acl_access"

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
		t.root, err = openRoot(t.Target)
		return err
	default:
		open, done := contentOf(f)
		defer done()
		return t.single(f.Path, open, func(root *os.Root, name string) error { return t.writeFile(root, name, f) })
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

// Leave gives a directory its attributes. The target directory keeps its own attributes. If the original parent
// directories were private, those attributes may be the only protection of the extracted files.
func (t *tree) Leave(f *backup.File) error {
	if f.Below == "." || !t.created[f.Below] && !t.Overwrite {
		return nil
	}
	delete(t.created, f.Below)
	dir, err := t.root.Open(f.Below)
	if err != nil {
		return t.tolerate(f.Path, local(err))
	}
	_ = t.root.Chtimes(f.Below, time.Time{}, f.Info.ModTime()) // If this fails, the files have already caused the same warning.
	return t.tolerate(f.Path, cmp.Or(t.describe(dir, f), local(dir.Close())))
}

// unfinishedFolder is the mode of a new directory until [tree.Leave]. The sticky bit has no effect on a private directory.
// The bit lets a repeated extraction distinguish such a directory from the user's own directories, which keep their modes.
const unfinishedFolder = fs.ModeSticky | privateFolder

func (t *tree) makeDirectory(name string) error {
	err := t.root.Mkdir(name, privateFolder)
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return local(err)
	}
	isNew := err == nil
	info, err := t.root.Lstat(name)
	if err != nil || !info.IsDir() {
		return errInTheWay
	}
	if isNew {
		_ = t.root.Chmod(name, info.Mode()|fs.ModeSticky) // Leave warns if the target refuses modes.
	}
	if isNew || info.Mode()&(fs.ModeSticky|fs.ModePerm) == unfinishedFolder {
		t.created[name] = true
	}
	return nil
}

// contentOf returns a function that reads a file from its beginning, and a function that closes the file.
func contentOf(f *backup.File) (open func() (io.Reader, error), done func()) {
	var in *focifs.File
	open = func() (_ io.Reader, err error) {
		if in == nil {
			in, err = f.FS.OpenFile(f.Path, os.O_RDONLY, 0)
		}
		return io.NewSectionReader(in, 0, f.Info.Size()), err
	}
	return open, func() {
		if in != nil {
			_ = in.Close() // The file was only read.
		}
	}
}

// writeFile writes anything but a directory.
func (t *tree) writeFile(root *os.Root, name string, f *backup.File) error {
	if f.Info.Mode().Type() == fs.ModeSymlink {
		return t.writeSymlink(root, name, f)
	}
	if !f.Info.Mode().IsRegular() {
		t.from.Warn("devices, FIFOs and sockets are not extracted, because they have no content")
		return nil
	}
	stat, _ := f.Info.Sys().(*focifs.Stat)
	if first, ok := t.links[stat.Ino]; ok && root.Link(first, name) == nil {
		t.extracted.Add(1)
		return nil
	}
	open, done := contentOf(f)
	defer done()
	describe := func(out *os.File) error { return t.describe(out, f) }
	err := t.write(t.ctx, root, name, &file{size: f.Info.Size(), modified: f.Info.ModTime(), open: open, describe: describe})
	if err == nil && stat.Nlink > 1 {
		t.links[stat.Ino] = name
	}
	return err
}

// writeSymlink keeps the link's target as it is. The extraction itself never follows a link out of its root.
func (t *tree) writeSymlink(root *os.Root, name string, f *backup.File) error {
	target, err := f.FS.Readlink(f.Path)
	if err != nil {
		return err
	}
	if _, err := root.Lstat(name); err == nil {
		switch old, err := root.Readlink(name); {
		case err != nil:
			return errInTheWay
		case old == target:
			t.unchanged.Add(1)
			return nil
		case !t.Overwrite:
			return errExists
		}
		if err := root.Remove(name); err != nil {
			return local(err)
		}
	}
	if err := root.Symlink(target, name); err != nil {
		return local(err)
	}
	if stat, _ := f.Info.Sys().(*focifs.Stat); os.Geteuid() == 0 {
		_ = root.Lchown(name, int(stat.UID), int(stat.GID)) // The owner of a link grants no access.
	}
	t.extracted.Add(1)
	return nil
}

// describe gives a file or a directory its extended attributes and its mode. It also restores the owner if the process
// runs as root.
func (t *tree) describe(out *os.File, f *backup.File) error {
	mode := f.Info.Mode()
	stat, _ := f.Info.Sys().(*focifs.Stat)
	if os.Geteuid() != 0 || out.Chown(int(stat.UID), int(stat.GID)) != nil {
		mode &^= fs.ModeSetuid | fs.ModeSetgid // These bits would grant the rights of the wrong owner.
	}
	names, err := f.FS.ListXattr(f.Path)
	if err != nil {
		return err
	}
	for _, name := range names {
		value, err := f.FS.GetXattr(f.Path, name)
		if err != nil {
			return err
		}
		switch err := setXattr(out, name, value); {
		case err != nil && name == accessACL: // The group's bits hold the ACL's mask, and the ACL may deny access to others.
			mode &^= 0o077
			t.from.Warn("the files with an ACL are private, because the target refuses ACLs: " + err.Error())
		case err != nil:
			t.from.Warn("some files lack the extended attribute " + name + ": " + err.Error())
		}
	}
	if err := out.Chmod(mode); err != nil {
		t.from.Warn("some files do not have their permissions: " + local(err).Error())
	}
	return nil
}
