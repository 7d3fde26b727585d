package transfer

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"os"
	"path"
	"sync"
	"time"

	"github.com/foci-store/foci"
)

// Summary holds the totals of a finished copy.
type Summary struct {
	Files   int64         `json:"files"`
	Bytes   int64         `json:"bytes"`
	Removed int64         `json:"removed,omitempty"` // files that a sync removed
	Same    int64         `json:"same,omitempty"`    // files that were already up to date
	Skipped int64         `json:"skipped"`
	Errors  int64         `json:"errors"`
	Took    time.Duration `json:"took_ns"`
}

// Event reports the outcome for one file: copied, removed, skipped or failed.
type Event struct {
	Path    string // path of the file, or the object's name if there is no local path
	Bytes   int64  // number of bytes copied
	Removed bool   // the file was removed because the source does not have it
	Skipped string // reason for skipping the file, or ""
	Err     error  // why the file was not copied
}

// Copy copies the files of a plan, several at a time, and continues if a file fails.
type Copy struct {
	jobs        iter.Seq[job]
	do          func(context.Context, job) (bytes int64, err error)
	closeTarget func() error // nil if no folder is open
	parallel    int
	onFile      func(Event)

	mu    sync.Mutex // guards the fields below, and is held while onFile runs
	sum   Summary
	first error // error of the first file that failed
}

// Run copies all files and waits for them to finish. It calls onFile after each file, and the calls
// never overlap. It returns the error of the first file that failed.
func (c *Copy) Run(ctx context.Context, onFile func(Event)) (Summary, error) {
	c.onFile = onFile
	began := time.Now()
	queue := make(chan job, c.parallel)
	var workers sync.WaitGroup
	for range c.parallel {
		workers.Go(func() {
			for j := range queue {
				c.runJob(ctx, j)
			}
		})
	}
	for j := range c.jobs {
		if ctx.Err() != nil {
			c.finish(job{path: "interrupted"}, 0, context.Cause(ctx))
			break
		}
		queue <- j
	}
	close(queue)
	workers.Wait()
	if c.closeTarget != nil {
		_ = c.closeTarget() // write errors were already reported when each file was closed
	}
	c.sum.Took = time.Since(began)
	return c.sum, c.first
}

// maxAttempts is the number of attempts for a file after transient errors. Copying a complete file is
// idempotent.
const maxAttempts = 3

func (c *Copy) runJob(ctx context.Context, j job) {
	if j.skip != "" || j.err != nil {
		c.finish(j, 0, j.err)
		return
	}
	var n int64
	var err error
	for range maxAttempts {
		n, err = c.do(ctx, j)
		if err == nil || ctx.Err() != nil || !isTransient(err) {
			break
		}
	}
	c.finish(j, n, err)
}

func isTransient(err error) bool {
	switch foci.KindOf(err) {
	case foci.OutcomeUnknown, foci.Busy, foci.NoQuorum, foci.Unreachable, foci.Stalled, foci.Gone:
		return true
	}
	return false
}

func (c *Copy) finish(j job, n int64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := Event{Path: j.path, Err: err, Removed: j.extra}
	switch {
	case errors.Is(err, errSame):
		c.sum.Same++
		return
	case err != nil:
		c.sum.Errors++
		if c.first == nil {
			c.first = err
		}
	case j.skip != "":
		c.sum.Skipped++
		e.Skipped = j.skip
	case j.extra:
		c.sum.Removed++
	default:
		c.sum.Files++
		c.sum.Bytes += n
		e.Bytes = n
	}
	c.onFile(e)
}

// upload returns a function that copies one local file into the store.
func upload(o Objects) func(context.Context, job) (int64, error) {
	return func(ctx context.Context, j job) (int64, error) {
		f, size, err := openRegular(j.path)
		if err != nil {
			return 0, err
		}
		defer f.Close()
		return o.Put(ctx, j.name, f, size)
	}
}

// download returns a function that copies one object to a file below target. Because target is an
// [os.Root], symbolic links cannot redirect the write outside it. The file gets its final name only
// when it is complete.
func download(o Objects, target *os.Root) func(context.Context, job) (int64, error) {
	return func(ctx context.Context, j job) (n int64, err error) {
		dir := path.Dir(j.path)
		if err := target.MkdirAll(dir, 0o755); err != nil {
			return 0, err
		}
		part := path.Join(dir, partName())
		f, err := target.OpenFile(part, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
		if err != nil {
			return 0, err
		}
		defer func() {
			if err != nil {
				_ = target.Remove(part)
			}
		}()
		n, err = o.Get(ctx, j.name, f)
		if err = errors.Join(err, f.Close()); err != nil {
			return n, err
		}
		if info, e := target.Lstat(j.path); e == nil && info.IsDir() {
			return n, &fs.PathError{Op: "write", Path: j.path, Err: errors.New("is a folder: another key uses this name as a prefix")}
		}
		return n, target.Rename(part, j.path)
	}
}
