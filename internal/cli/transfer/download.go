package transfer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// localFolder is the part of [os.Root] that reads and sets the attributes of files.
type localFolder interface {
	Lstat(name string) (fs.FileInfo, error)
	Chmod(name string, mode fs.FileMode) error
	Chtimes(name string, atime, mtime time.Time) error
}

// workingFolder is a localFolder for paths that the user named, which are not confined to one folder.
type workingFolder struct{}

func (workingFolder) Lstat(name string) (fs.FileInfo, error)    { return os.Lstat(name) }
func (workingFolder) Chmod(name string, mode fs.FileMode) error { return os.Chmod(name, mode) }
func (workingFolder) Chtimes(name string, atime, mtime time.Time) error {
	return os.Chtimes(name, atime, mtime)
}

// apply sets the known attributes on a file.
func (a attributes) apply(folder localFolder, name string) error {
	var timeErr, modeErr error
	if !a.mtime.IsZero() {
		if err := folder.Chtimes(name, time.Time{}, a.mtime); err != nil {
			timeErr = fmt.Errorf("cannot set the modification time: %w", vfs.Cause(err))
		}
	}
	if a.hasMode {
		if err := folder.Chmod(name, a.mode); err != nil {
			if file, e := folder.Lstat(name); e != nil || file.Mode().Perm() != a.mode {
				modeErr = fmt.Errorf("cannot set the permissions: %w", vfs.Cause(err))
			}
		}
	}
	return errors.Join(timeErr, modeErr)
}

// attributesFor returns the recorded attributes that a download restores. The error describes invalid values.
func (o *Options) attributesFor(content Content) (a attributes, invalid error) {
	if o.NoPreserve {
		return a, nil
	}
	item := content.Listed()
	return item.restored()
}

// replacing adapts the attributes to the file at path. The argument old describes the existing file, or is nil.
//
// Any writer of the bucket can choose the recorded mode. The file therefore gains no permission that the umask forbids,
// and none that a private folder blocked at the source. If the new permissions are unknown, the file keeps its present
// permissions. A file that only its owner can access stays private; the error then reports that the mode was not
// restored.
func (a attributes) replacing(path string, old fs.FileInfo) (_ attributes, withheld error) {
	recorded, forbidden := a.mode, umask|a.folders.exposedAt(path)
	switch {
	case !hasModes || old == nil || !old.Mode().IsRegular():
		a.mode &^= forbidden
	case !a.hasMode:
		a.mode, a.hasMode = old.Mode().Perm(), true
	default:
		a.mode &^= forbidden &^ old.Mode()
		if old.Mode()&sharedBits == 0 && a.mode&sharedBits != 0 {
			withheld = fmt.Errorf("the file stays private although the object has the mode %03o; use chmod to give other users access", recorded)
			a.mode &^= sharedBits
		}
	}
	return a, withheld
}

// createMode returns the mode for a new file, which must not be more open than the final mode.
func (a attributes) createMode() fs.FileMode {
	if a.hasMode {
		return a.mode | 0o600
	}
	return 0o666
}

// copiedDespite returns the outcome of a download whose content is complete. Problems with attributes
// are only a warning.
func copiedDespite(problems ...error) error {
	if err := errors.Join(problems...); err != nil {
		return &warning{nil, fmt.Errorf("the content was copied, but %s", strings.ReplaceAll(err.Error(), "\n", ", and "))}
	}
	return nil
}

// download returns a function that copies one object to a file below target, or creates the folder for a
// folder marker. Because target is an [os.Root], symbolic links cannot redirect the write outside it. The
// file gets its final name only when it is complete.
func (o *Options) download(target *targetFolder) action {
	return func(ctx context.Context, j job) (int64, error) {
		content, err := o.Objects.Open(ctx, j.name)
		if err != nil {
			return 0, err
		}
		defer content.Close()
		dir := path.Dir(j.path)
		a, ignored := o.attributesFor(content)
		if err := target.makeFolders(dir, a.folders); err != nil || j.folder {
			return 0, err
		}
		old, _ := target.Lstat(j.path) // old is nil for a new file.
		a, withheld := a.replacing(filepath.Join(o.To.Path, j.path), old)
		part := path.Join(dir, partName())
		f, err := target.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_EXCL, a.createMode())
		if err != nil {
			return 0, err
		}
		n, err := content.Save(f)
		err = errors.Join(err, f.Close())
		if info, e := target.Lstat(j.path); err == nil && e == nil && info.IsDir() {
			err = &fs.PathError{Op: "write", Path: j.path, Err: errors.New("is a folder: another key uses this name as a prefix")}
		}
		var refused error
		if err == nil {
			refused = a.apply(target, part)
			err = target.Rename(part, j.path)
		}
		if err != nil {
			_ = target.Remove(part)
			return n, err
		}
		return n, copiedDespite(ignored, withheld, refused)
	}
}

// downloadOne copies one object to the file or into the folder that the user named.
func (o *Options) downloadOne(ctx context.Context, j job) (int64, error) {
	content, err := o.Objects.Open(ctx, j.name)
	if err != nil {
		return 0, err
	}
	defer content.Close()
	if item := content.Listed(); item.isFolder() {
		return 0, badArgument("%s%s is a folder; use -r to copy folders", Scheme, quoted(j.name.String()))
	}
	if o.To.endsWithSlash() {
		if err := os.MkdirAll(filepath.Dir(j.path), 0o755); err != nil {
			return 0, foci.Errorf(foci.Invalid, "%s: cannot create the folder: %w", o.To.Path, vfs.Cause(err))
		}
	}
	if j.path == o.To.Path { // The user named the file, not its folder.
		if j.path, err = followLinks(j.path); err != nil {
			return 0, err
		}
	}
	old, _ := os.Lstat(j.path) // old is nil for a new file.
	a, ignored := o.attributesFor(content)
	a, withheld := a.replacing(j.path, old)
	var refused error
	f, commit, err := create(j.path, old, a, &refused)
	if err != nil {
		return 0, err
	}
	n, err := content.Save(f)
	if err := commit(err); err != nil {
		return n, err
	}
	return n, copiedDespite(ignored, withheld, refused)
}
