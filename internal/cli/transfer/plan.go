package transfer

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

// Options describes a copy.
type Options struct {
	Objects   Objects
	From, To  Place // at least one must be remote
	Move      bool  // remove the source after a copy within the store
	Recursive bool  // copy all files below From
	Sync      bool  // copy only the files below From that differ
	Delete    bool  // with Sync, remove the files that exist only in To
	DryRun    bool  // with Sync, change nothing and only report the planned changes as events
	Past      bool  // the source is earlier versions, which may be copied onto their own keys
	Parallel  int   // number of files copied concurrently
	// Encryption, unless it is zero, makes Sync replace the objects in To that are encrypted differently.
	Encryption client.Encryption
	// NoEncrypt makes Sync replace the objects in To that are encrypted. Objects must come from [WithoutEncryption].
	NoEncrypt bool

	More     []Place // More lists further sources. With several sources, To is a folder.
	Filter   Filter  // Filter selects the files to copy and, with Delete, the files to remove.
	Checksum bool    // Checksum makes Sync compare the content of large files even if their times match.
	// NoPreserve makes the copy neither store nor restore modification times and permissions.
	NoPreserve bool
	// EmptyFolders makes an upload store a marker for each empty folder. With Delete, it makes a
	// download remove the folders that the source does not have.
	EmptyFolders bool
}

// ArgumentError reports an invalid source or target.
type ArgumentError struct{ Err error }

func (e *ArgumentError) Error() string { return e.Err.Error() }
func (e *ArgumentError) Unwrap() error { return e.Err }

func badArgument(format string, args ...any) error {
	return &ArgumentError{foci.Errorf(foci.Invalid, format, args...)}
}

// New plans a copy. If the source is a remote prefix, New fetches the first page of its listing. If
// the prefix has no keys, New returns NotFound and creates nothing.
func New(ctx context.Context, o Options) (*Copy, error) {
	c := &Copy{parallel: o.Parallel}
	if len(o.More) > 0 {
		return c, c.planSources(ctx, &o)
	}
	err := o.checkListings(ctx)
	switch {
	case err != nil:
	case o.Sync && o.From.Remote && o.To.Remote:
		err = c.planSyncWithin(ctx, &o)
	case o.Sync:
		err = c.planSync(ctx, &o)
	case o.From.Remote && o.To.Remote:
		err = c.planWithin(ctx, &o)
	case o.Move:
		err = badArgument("both SRC and DST must be %sbucket/key: foci mv does not move local files; use foci cp", Scheme)
	case o.To.Remote:
		err = c.planUpload(&o)
	case o.Recursive:
		err = c.planFolder(ctx, &o)
	default:
		err = c.planDownload(&o)
	}
	if !o.Sync {
		c.do = o.guarded(c.do)
	}
	return c, err
}

// statSource describes a local source, and fails if the source cannot be copied.
func (o *Options) statSource(path string) (os.FileInfo, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, err
	case info.IsDir() && !o.Recursive:
		return nil, badArgument("%s is a folder; use -r to copy folders", path)
	case !info.IsDir() && !info.Mode().IsRegular():
		return nil, notRegular(path, info.Mode())
	}
	return info, nil
}

func (c *Copy) planUpload(o *Options) error {
	info, err := o.statSource(o.From.Path)
	if err != nil {
		return err
	}
	c.do = o.upload
	if info.IsDir() {
		c.jobs = o.localJobs(o.From.Path, o.To)
		return nil
	}
	j := job{name: foci.Name{Bucket: o.To.Bucket, Key: o.To.keyFor(o.From.Path)}, path: o.From.Path, rel: filepath.Base(o.From.Path), size: info.Size()}
	j.err = j.name.Validate()
	c.jobs = o.selected(single(j))
	return nil
}

func (c *Copy) planDownload(o *Options) error {
	name := foci.Name{Bucket: o.From.Bucket, Key: o.From.Key}
	if err := name.Validate(); err != nil {
		return &ArgumentError{err}
	}
	file, err := o.To.fileFor(o.From.Key)
	if err != nil {
		return err
	}
	c.do = o.downloadOne
	c.jobs = o.selected(single(job{name: name, path: file, rel: path.Base(name.Key), size: -1}))
	return nil
}

// planFolder plans the download of all keys below a prefix.
func (c *Copy) planFolder(ctx context.Context, o *Options) error {
	jobs, stop, err := o.sourceJobs(ctx)
	if err != nil {
		return err
	}
	root, err := openTarget(o.To.Path)
	if err != nil {
		stop()
		return err
	}
	c.do, c.jobs, c.closers = o.download(root), downloads(jobs), []func() error{root.Close}
	return nil
}

// openTarget creates the folder that files are copied into and opens it as a root.
func openTarget(path string) (*targetFolder, error) {
	_, err := os.Lstat(path)
	isNew := errors.Is(err, fs.ErrNotExist)
	if err := os.MkdirAll(path, openFolder); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(path)
	if err != nil {
		return nil, err
	}
	return &targetFolder{Root: root, isNew: isNew}, nil
}
