package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/zeebo/xxh3"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client/focifs"
)

// File is a file or a directory of a file system in a backup.
type File struct {
	FS *focifs.FS
	// Path is the file's path in FS. Below is the same path relative to the selected path, or "." for the selected path
	// itself.
	Path, Below string
	Info        fs.FileInfo
}

// FileVisitor receives the files of [Browser.Walk]. If a method fails because of damage, the walk notes the file and continues.
type FileVisitor interface {
	// Visit is called for each file, and for each directory before its entries. It may return [fs.SkipDir] for a directory.
	Visit(f *File) error
	// Leave is called after the entries of a directory.
	Leave(f *File) error
}

// Walk visits the file or the directory tree that l.Prefix names, in the order of the names. It follows no symbolic link at the
// end of a path.
func (b *Browser) Walk(ctx context.Context, l Listing, v FileVisitor) error {
	b.noteOmissions(Selection{Bucket: l.Bucket})
	if err := b.check(l); err != nil {
		return err
	}
	return b.walkFrom(ctx, l, v)
}

func (b *Browser) walkFrom(ctx context.Context, l Listing, v FileVisitor) (err error) {
	start := path.Clean("./" + strings.TrimPrefix(path.Clean("/"+l.Prefix), "/"))
	missing := "the backup has no file " + l.Bucket + "/" + foci.Clip(start)
	if l.Snapshot == "" {
		if l.Snapshot, start, err = splitSnapshot(ctx, b.from, l.Bucket, start, b.unwrap(ctx)); err != nil {
			return err
		}
	}
	files, err := OpenFileSystem(ctx, b.from, l.Bucket, l.Snapshot, b.unwrap(ctx))
	if err != nil {
		return err
	}
	defer func() { _ = files.Close() }() // The file system was only read.
	f := &File{FS: files, Path: start, Below: "."}
	f.Info, err = files.Lstat(f.Path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return &foci.Error{Kind: foci.NotFound, Where: b.from.String(), Msg: missing, Fix: "check the path, or choose another backup"}
	}
	if err == nil {
		err = b.walk(ctx, l.Bucket, f, v)
	}
	return orCanceled(ctx, b.tolerateFile(l.Bucket, f.Path, err))
}

func (b *Browser) walk(ctx context.Context, bucket string, f *File, v FileVisitor) error {
	b.Progress.Objects.Add(1)
	if err := v.Visit(f); errors.Is(err, fs.SkipDir) {
		return nil
	} else if err != nil || !f.Info.IsDir() {
		return err
	}
	dir, err := f.FS.OpenFile(f.Path, os.O_RDONLY, 0) // FS.ReadDir refuses a path that is not UTF-8.
	if err != nil {
		return err
	}
	entries, err := dir.ReadDir(-1)
	if err := b.tolerateFile(bucket, f.Path, errors.Join(err, dir.Close())); err != nil {
		return err
	}
	slices.SortFunc(entries, func(x, y fs.DirEntry) int { return strings.Compare(x.Name(), y.Name()) })
	for _, e := range entries {
		child := &File{FS: f.FS, Path: path.Join(f.Path, e.Name()), Below: path.Join(f.Below, e.Name())}
		if child.Info, err = e.Info(); err == nil {
			err = b.walk(ctx, bucket, child, v)
		}
		if err := errors.Join(b.tolerateFile(bucket, child.Path, err), context.Cause(ctx)); err != nil {
			return err
		}
	}
	return v.Leave(f)
}

// tolerateFile is like [Browser.tolerate] for an error of a file system.
func (b *Browser) tolerateFile(bucket, name string, err error) error {
	if !errors.Is(err, syscall.EIO) && !isDamage(err) {
		return err
	}
	b.failures.add(fmt.Errorf("%s/%s is damaged in the backup: %w", bucket, name, err))
	return nil
}

// Snapshots returns the snapshots of a file system.
func (b *Browser) Snapshots(ctx context.Context, bucket string) ([]focifs.Snapshot, error) {
	files, err := OpenFileSystem(ctx, b.from, bucket, "", b.unwrap(ctx))
	if err != nil {
		return nil, err
	}
	defer func() { _ = files.Close() }() // The file system was only read.
	return files.Snapshots()
}

// listFiles calls visit for the selected file, or for the entries of the selected directory.
func (b *Browser) listFiles(ctx context.Context, l Listing, visit func(Item) error) error {
	return b.walkFrom(ctx, l, &fileLister{l, visit})
}

type fileLister struct {
	Listing
	visit func(Item) error
}

func (*fileLister) Leave(*File) error { return nil }

func (l *fileLister) Visit(f *File) (err error) {
	if f.Below == "." && f.Info.IsDir() {
		return nil
	}
	stat, _ := f.Info.Sys().(*focifs.Stat)
	item := Item{Bucket: l.Bucket, Key: f.Path, Type: TypeSpecial, Modified: f.Info.ModTime().UTC(), Mode: f.Info.Mode().String()}
	// A program can set the modification time back, but not the change time. A directory's times are ignored, because
	// they only reflect changes of its entries.
	state := fmt.Append(nil, stat.Ino, stat.Ctime.UnixNano(), f.Info.ModTime().UnixNano(), f.Info.Size())
	switch f.Info.Mode().Type() {
	case 0:
		item.Type, item.Size = TypeFile, f.Info.Size()
	case fs.ModeDir:
		item.Type, item.Key, state = TypeFolder, f.Path+"/", nil
	case fs.ModeSymlink:
		item.Type = TypeSymlink
		if item.Target, err = f.FS.Readlink(f.Path); err != nil {
			return err
		}
	}
	item.Stamp = xxh3.Hash(fmt.Appendf(state, " %s %d %d", item.Mode, stat.UID, stat.GID))
	if err := l.visit(item); err != nil || l.Recursive || !f.Info.IsDir() {
		return err
	}
	return fs.SkipDir
}
