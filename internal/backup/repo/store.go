package repo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"path"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/archive"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Store holds the files of a repository. Names are relative paths with slashes. All methods may be called
// concurrently, and each call must see the effects of the calls that have returned.
type Store interface {
	// Put creates or replaces a file, atomically and durably.
	Put(ctx context.Context, name string, data []byte) error
	// Get reads up to length bytes, and returns fewer only at the end of the file. It fails with NotFound if the
	// file does not exist, and with Corrupt if the disk has lost the bytes.
	Get(ctx context.Context, name string, offset, length int64) ([]byte, error)
	// List passes the files below a directory to the callback each. The directory need not exist. The files of one
	// directory are listed together, in ascending order.
	List(ctx context.Context, dir string, each func(name string, size int64) error) error
	// Delete deletes a file durably. It succeeds if the file does not exist.
	Delete(ctx context.Context, name string) error
	// String names the repository in messages.
	String() string
}

// fixFull is the remedy for a full disk. It protects the newest backup, because the next backup may not fit even
// into an empty store. An error with this remedy must be short, because a job's status cuts off a long error.
const fixFull = "free disk space, use a larger location, or remove unfinished and older backups with foci backups rm LOCATION ID; " +
	"foci backups ls shows the IDs; keep the newest complete backup"

// Directory returns the store in a local directory, which is created with its first file.
func Directory(dir string) Store { return DirectoryOn(vfs.OS(), dir) }

// DirectoryOn is like [Directory] for any file system.
func DirectoryOn(fsys vfs.FS, dir string) Store { return &directory{fsys, dir} }

type directory struct {
	fs  vfs.FS
	dir string
}

func (d *directory) String() string { return d.dir }

func (d *directory) Put(ctx context.Context, name string, data []byte) error {
	name = d.fs.PathJoin(d.dir, name)
	if err := errors.Join(context.Cause(ctx), vfs.MkdirAll(d.fs, d.fs.PathDir(name))); err != nil {
		return d.explain(ctx, err)
	}
	// Two processes may put the same file at once, for example while both create the repository.
	tmp := fmt.Sprintf("%s.%08x.tmp", name, rand.Uint32())
	f, err := vfs.CreatePrivate(d.fs, tmp)
	if err != nil {
		return d.explain(ctx, err)
	}
	if _, err = f.Write(data); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = d.fs.Rename(tmp, name)
	}
	if err != nil {
		_ = d.fs.Remove(tmp) // Garbage collection deletes a leftover.
		return d.explain(ctx, err)
	}
	return d.explain(ctx, vfs.SyncDir(d.fs, d.fs.PathDir(name)))
}

func (d *directory) Get(ctx context.Context, name string, offset, length int64) ([]byte, error) {
	f, err := d.fs.Open(d.fs.PathJoin(d.dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrMissing()
	}
	if err != nil {
		return nil, d.explain(ctx, err)
	}
	defer func() { _ = f.Close() }() // The file was only read.
	info, err := f.Stat()
	if err != nil || ctx.Err() != nil {
		return nil, d.explain(ctx, errors.Join(err, ctx.Err()))
	}
	b := make([]byte, max(0, min(length, info.Size()-offset)))
	n, err := f.ReadAt(b, offset)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	if archive.IsBadSector(err) {
		return nil, corrupt("the disk cannot read the file: %v", err)
	}
	return b[:n], d.explain(ctx, err)
}

func (d *directory) List(ctx context.Context, dir string, each func(name string, size int64) error) error {
	names, err := d.fs.List(d.fs.PathJoin(d.dir, dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil || ctx.Err() != nil {
		return d.explain(ctx, errors.Join(err, ctx.Err()))
	}
	names = slices.DeleteFunc(names, IsForeign) // Only the NAS itself may be able to read such a folder.
	slices.Sort(names)
	var below []string
	for _, name := range names {
		name = path.Join(dir, name)
		switch info, err := d.fs.Stat(d.fs.PathJoin(d.dir, name)); {
		case errors.Is(err, fs.ErrNotExist):
			if err := each(name, 0); err != nil { // The reader must learn that the directory has changed.
				return err
			}
		case err != nil:
			return d.explain(ctx, err)
		case info.IsDir():
			below = append(below, name)
		default:
			if err := each(name, info.Size()); err != nil {
				return err
			}
		}
	}
	for _, name := range below {
		if err := d.List(ctx, name, each); err != nil {
			return err
		}
	}
	return nil
}

func (d *directory) Delete(ctx context.Context, name string) error {
	name = d.fs.PathJoin(d.dir, name)
	if ctx.Err() != nil {
		return d.explain(ctx, ctx.Err())
	}
	err := d.fs.Remove(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = vfs.SyncDir(d.fs, d.fs.PathDir(name))
	}
	return d.explain(ctx, err)
}

// explain adds a remedy to a disk error.
func (d *directory) explain(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return foci.Errorf(foci.Canceled, "canceled: %w", context.Cause(ctx))
	case vfs.IsFull(err):
		return &foci.Error{Kind: foci.ReadOnly, Where: d.dir, Msg: "the disk is full", Err: vfs.Cause(err), Fix: fixFull}
	}
	return &foci.Error{Kind: foci.Internal, Where: d.dir, Msg: "a disk operation failed", Err: err, Fix: "check the directory and its permissions, and run the command again"}
}

// foreignPrefixes begin the names that operating systems and file servers add to a directory. No file of a repository
// has such a name.
var foreignPrefixes = []string{
	".", "@", "#", "$", "lost+found", "System Volume Information", "Network Trash Folder", "Temporary Items", "Thumbs.db", "desktop.ini",
}

// IsForeign reports whether an operating system or a file server has created the file or folder with this base name.
func IsForeign(name string) bool {
	return slices.ContainsFunc(foreignPrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// SizesIn returns the sizes of the files in a directory by their base names. It omits the subfolders, in which a file
// server may keep its metadata under the same names.
func SizesIn(ctx context.Context, s Store, dir string) (map[string]int64, error) {
	sizes := map[string]int64{}
	err := s.List(ctx, dir, func(name string, size int64) error {
		if path.Dir(name) == dir && !IsForeign(path.Base(name)) {
			sizes[path.Base(name)] = size
		}
		return nil
	})
	return sizes, err
}

// damaged returns the error for a file that is missing or has the wrong content. It passes other errors through.
func damaged(s Store, name string, err error) error {
	if err == nil || foci.KindOf(err) != foci.NotFound && foci.KindOf(err) != foci.Corrupt {
		return err
	}
	err = &foci.Error{
		Kind: foci.Corrupt, Where: s.String() + "/" + name, Msg: "the backup is damaged, or has just been removed", Err: foci.Errorf(foci.Corrupt, "%v", err),
		Fix: "use another backup or another copy of this file",
	}
	if strings.HasPrefix(name, dataDir+"/") && dataName.MatchString(path.Base(name)) {
		return &fileDamage{err, name}
	}
	return err
}

func corrupt(format string, args ...any) error { return foci.Errorf(foci.Corrupt, format, args...) }

// ErrMissing returns the error of [Store.Get] for a file that does not exist.
func ErrMissing() error { return foci.Errorf(foci.NotFound, "the file is missing") }

func isMissing(err error) bool { return err != nil && foci.KindOf(err) == foci.NotFound }

// IsDamage reports whether an error describes a missing or damaged file, and not a failure of the store.
func IsDamage(err error) bool { return err != nil && foci.KindOf(err) == foci.Corrupt }
