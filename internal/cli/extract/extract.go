// Package extract copies objects and files from a backup to local files, for foci backups extract.
//
// The names in a backup come from the cluster's clients, and are not trusted. These invariants hold:
//
//  1. Nothing is written outside the target. Every path is resolved in an [os.Root], and a key that is not a clean relative
//     path is left out.
//  2. A file gets its name only when its content is complete and on the disk.
//  3. An existing file stays as it is unless [Request.Overwrite] is set.
//  4. The file that is written for an object is accessible only to its owner. The same holds for each folder whose mode
//     the backup does not record. The files of a file system keep their modes.
//  5. The files of a file system get everything that tar would restore for the same user. Otherwise the browser's report
//     has a failure.
//
// Objects are written concurrently, in the goroutines of [backup.Browser.Read]. The only lock guards the [losses].
package extract

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/cli/transfer"
	"github.com/foci-store/foci/internal/s3proto/ssec"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Request says what [Run] extracts, and where to.
type Request struct {
	// Path is a key, a folder of keys, or a path in a file system. If it is empty, it selects the whole bucket.
	Bucket, Path string
	// Version selects a version of an object, and Snapshot selects a snapshot of a file system.
	Version  client.VersionID
	Snapshot string
	// CustomerKey decrypts the SSE-C objects. It may be nil.
	CustomerKey *ssec.CustomerKey

	// Target is the directory that receives the content of a folder. A single object or file is written to the path
	// Target itself, unless Target is a directory or ends with a slash.
	Target string
	// Output, if not nil, receives the content of one object or file in place of Target.
	Output io.Writer
	// Overwrite replaces the local files that differ from the backup.
	Overwrite bool
}

// Result counts the local files.
type Result struct {
	Extracted int64 `json:"extracted"`
	Unchanged int64 `json:"unchanged"` // Unchanged counts the files that already had the backup's content.
	Bytes     int64 `json:"bytes"`
}

// extraction is one run of [Run].
type extraction struct {
	Request
	from                        *backup.Browser
	extracted, unchanged, bytes atomic.Int64
	lost                        losses
	// isTree reports that a directory of a file system is selected. Only then may Overwrite replace another kind of file,
	// because a single target may be /dev/null, and the key of an object may also be the name of a folder.
	isTree bool
}

// Run extracts the selected objects or files. It continues after a problem with one item, and adds that problem to the
// browser's report.
func Run(ctx context.Context, from *backup.Browser, q Request) (Result, error) {
	x := &extraction{Request: q, from: from, lost: losses{files: map[loss]*affected{}}}
	run := x.objects
	if from.IsFileSystem(q.Bucket) || q.Snapshot != "" {
		run = x.files
	}
	err := run(ctx)
	x.reportLosses()
	return Result{x.extracted.Load(), x.unchanged.Load(), x.bytes.Load()}, err
}

// objects extracts the object with the selected key, or else the folder of that name.
func (x *extraction) objects(ctx context.Context) error {
	isKey := x.Version != "" || x.Output != nil
	if isKey && x.Path == "" {
		return foci.Errorf(foci.Invalid, "--version and the target - need one object: give BUCKET/KEY")
	}
	if !isKey && (x.Path == "" || strings.HasSuffix(x.Path, "/")) {
		return x.folder(ctx, x.Path)
	}
	found := false
	q := backup.Reading{Selection: backup.Selection{Bucket: x.Bucket, Key: x.Path}, Version: x.Version, CustomerKey: x.CustomerKey}
	err := x.from.Read(ctx, q, func(c *backup.Content) error {
		found = true
		return x.single(x.Path, c.Open, func(root *os.Root, name string) error { return x.write(ctx, root, name, fileOf(c)) })
	})
	if kind := foci.KindOf(err); found || isKey || err != nil && kind != foci.NotFound && kind != foci.Gone {
		return err
	}
	if _, failed := x.from.Report(); failed != nil { // The object may exist, although it cannot be read.
		x.from.Warn("to select a folder of that name, end the name with a slash")
		return err
	}
	below := x.folder(ctx, x.Path+"/")
	if foci.KindOf(below) == foci.NotFound {
		return cmp.Or(err, below)
	}
	return below
}

// single extracts one object or file. The key argument is its name in the backup. The write function stores it under a
// name in a directory.
func (x *extraction) single(key string, open func() (io.Reader, error), write func(*os.Root, string) error) error {
	if x.Output != nil {
		r, err := open()
		if err != nil {
			return err
		}
		n, err := io.Copy(x.Output, r)
		x.extracted.Add(1)
		x.bytes.Add(n)
		return err
	}
	dir, name := filepath.Split(x.Target)
	if info, err := os.Stat(x.Target); name == "" || err == nil && info.IsDir() {
		dir, name = x.Target, key[strings.LastIndexByte(key, '/')+1:]
		if !isClean(name) {
			return x.tolerate(key, errUnclean)
		}
	}
	root, err := openRoot(cmp.Or(dir, "."))
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }() // The files are closed.
	return x.tolerate(key, write(root, name))
}

// folder extracts the objects below a prefix, which is empty or ends with a slash.
func (x *extraction) folder(ctx context.Context, prefix string) error {
	var root *os.Root
	open := sync.OnceValue(func() (err error) { // A mistyped name must not leave a directory behind.
		root, err = openRoot(x.Target)
		return err
	})
	q := backup.Reading{Selection: backup.Selection{Bucket: x.Bucket, Prefix: prefix}, CustomerKey: x.CustomerKey}
	err := x.from.Read(ctx, q, func(c *backup.Content) error {
		if err := open(); err != nil {
			return err
		}
		return x.tolerate(c.Name.Key, x.writeBelow(ctx, root, c.Name.Key[len(prefix):], c))
	})
	if _, failed := x.from.Report(); err == nil && failed == nil { // The bucket may be empty.
		err = open()
	}
	if root != nil {
		_ = root.Close() // The files are closed.
	}
	return err
}

// writeBelow writes an object under the rest of its key. An empty object whose key ends with a slash marks a folder.
func (x *extraction) writeBelow(ctx context.Context, root *os.Root, rest string, c *backup.Content) error {
	dir, isMarker := strings.CutSuffix(rest, "/")
	switch {
	case c.Size == 0 && rest == "":
		return nil
	case c.Size == 0 && isMarker && isClean(dir):
		return makeFolders(root, dir)
	case isMarker || rest == "":
		return &localError{errors.New("its key ends with a slash, but it has content; extract it with the target -")}
	case !isClean(rest):
		return errUnclean
	}
	if err := makeFolders(root, path.Dir(rest)); err != nil {
		return err
	}
	return x.write(ctx, root, rest, fileOf(c))
}

func fileOf(c *backup.Content) *file {
	listed := transfer.Listed{Size: c.Size, Meta: c.Meta, Appends: c.Appends, Modified: time.Unix(0, c.Written.Time)}
	return &file{key: c.Name.Key, size: c.Size, open: c.Open, modified: listed.FileTime()}
}

// isClean reports whether a name with slashes is a path below a directory, and the only spelling of that path.
func isClean(name string) bool {
	for element := range strings.SplitSeq(name, "/") {
		if element == "." || !filepath.IsLocal(element) || strings.ContainsAny(element, "\x00"+string(filepath.Separator)) {
			return false
		}
	}
	return true
}

// localError is a failure of the target, as opposed to a failure of the backup.
type localError struct{ err error }

func (e *localError) Error() string { return vfs.Cause(e.err).Error() }

// local marks an error of the target. It returns nil for nil.
func local(err error) error {
	if err == nil {
		return nil
	}
	return &localError{err}
}

const byItself = "extract it by itself, with the path of a new file as the target"

var (
	errUnclean  = local(errors.New("its name is not a valid local path; " + byItself))
	errInTheWay = local(errors.New("another kind of file is in the way, at its local path or at the path of its folder; " + byItself))
)

func errDiffers(difference string) error {
	return local(errors.New("the local file has " + difference + ", and is left unchanged; use --overwrite or another target"))
}

// tolerate adds the error of one item to the report. It returns the errors that would also affect the remaining items.
func (x *extraction) tolerate(key string, err error) error {
	failure, isLocal := errors.AsType[*localError](err)
	switch {
	case isLocal && vfs.IsFull(failure.err):
		return &foci.Error{Kind: foci.ReadOnly, Where: x.Target, Msg: "the disk is full", Fix: "free disk space, and run the command again"}
	case isLocal || foci.KindOf(err) == foci.Corrupt || errors.Is(err, syscall.EIO):
		x.from.Fail(fmt.Errorf("%s/%s is not extracted: %w", x.Bucket, key, err))
		return nil
	}
	return err
}

func openRoot(dir string) (root *os.Root, err error) {
	if err = os.MkdirAll(dir, privateFolder); err == nil {
		root, err = os.OpenRoot(dir)
	}
	if err != nil {
		return nil, &foci.Error{Kind: foci.Invalid, Where: dir, Msg: "the target directory cannot be used", Err: vfs.Cause(err), Fix: "choose another target"}
	}
	return root, nil
}

func makeFolders(root *os.Root, dir string) error {
	err := root.MkdirAll(dir, privateFolder)
	if errors.Is(err, fs.ErrExist) || errors.Is(err, syscall.ENOTDIR) {
		return errInTheWay
	}
	return local(err)
}
