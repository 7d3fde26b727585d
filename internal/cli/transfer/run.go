package transfer

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/buckets/objmeta"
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

	Updated int64 `json:"updated,omitempty"` // Updated counts the files among Same that got a new time or new permissions.
	Folders int64 `json:"folders,omitempty"` // Folders counts the folder markers that were uploaded, or downloaded as folders.
}

// Event reports the outcome for one file: copied, removed, skipped or failed.
type Event struct {
	Path    string // path of the file, or the object's name if there is no local path
	Bytes   int64  // number of bytes copied
	Removed bool   // the file was removed because the source does not have it
	Skipped string // reason for skipping the file, or ""
	Err     error  // why the file was not copied

	Same    bool  // Same reports that the content was up to date. The event then has Updated or Warning set.
	Updated bool  // Updated reports that only the time or the permissions were copied.
	Warning error // Warning is a problem that did not affect the content, or nil.
}

// An action returns one of these errors if it has succeeded without copying anything.
var (
	errSame     = errors.New("nothing to copy")
	errUpdated  = errors.New("only the attributes were copied")
	errNoChange = errors.New("the path needs no change") // errNoChange is not counted in the summary.
)

// warning is the error of an action that has succeeded, possibly despite a problem.
type warning struct {
	outcome error // outcome is nil if the file was copied, and otherwise one of the errors above.
	problem error // problem may be nil.
}

func (w *warning) Error() string { return fmt.Sprint(w.problem) }

// Copy copies the files of a plan, several at a time, and continues if a file fails.
type Copy struct {
	jobs     iter.Seq[job]
	do       action
	closers  []func() error // closers close the target folders.
	parallel int
	onFile   func(Event)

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
	var extraFolders []job
	for j := range c.jobs {
		if ctx.Err() != nil {
			c.finish(job{path: "interrupted"}, 0, context.Cause(ctx))
			break
		}
		switch {
		case j.implied:
		case j.extra && j.folder && j.item == nil: // A local folder can be removed only after its files.
			extraFolders = append(extraFolders, j)
		default:
			queue <- j
		}
	}
	close(queue)
	workers.Wait()
	for _, j := range slices.Backward(extraFolders) {
		if ctx.Err() == nil {
			c.runJob(ctx, j)
		}
	}
	for _, closeTarget := range c.closers {
		_ = closeTarget() // write errors were already reported when each file was closed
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
	if j.do == nil {
		j.do = c.do
	}
	var n int64
	var err error
	for range maxAttempts {
		n, err = j.do(ctx, j)
		if err == nil || ctx.Err() != nil || !isTransient(err) {
			break
		}
	}
	c.finish(j, n, err)
}

// isTransient also accepts Gone, because the next attempt reads the object's new version.
func isTransient(err error) bool { return foci.IsTemporary(err) || foci.KindOf(err) == foci.Gone }

func (c *Copy) finish(j job, n int64, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := Event{Path: j.path, Removed: j.extra}
	if w, ok := errors.AsType[*warning](err); ok {
		err, e.Warning = w.outcome, w.problem
	}
	switch {
	case errors.Is(err, errNoChange):
		if e.Warning == nil {
			return
		}
		e.Same = true
	case errors.Is(err, errUpdated):
		c.sum.Same++
		c.sum.Updated++
		e.Same, e.Updated = true, true
	case errors.Is(err, errSame):
		c.sum.Same++
		if e.Same = true; e.Warning == nil {
			return
		}
	case err != nil:
		e.Err = err
		c.sum.Errors++
		if c.first == nil {
			c.first = err
		}
	case j.skip != "":
		c.sum.Skipped++
		e.Skipped = j.skip
	case j.extra:
		c.sum.Removed++
	case j.folder && j.to == foci.Name{}: // Within the store, a marker is copied like any object.
		c.sum.Folders++
	default:
		c.sum.Files++
		c.sum.Bytes += n
		e.Bytes = n
	}
	c.onFile(e)
}

// upload copies one local file into the store, or stores the marker of an empty folder.
func (o *Options) upload(ctx context.Context, j job) (int64, error) {
	if j.folder {
		var meta objmeta.Attributes
		if len(j.folders) > 0 && !o.NoPreserve {
			meta.Metadata = map[string]string{folderModesName: j.folders.String()}
		}
		return o.Objects.Put(ctx, j.name, nil, 0, meta)
	}
	f, info, err := openRegular(j.path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	meta := objmeta.Attributes{ContentType: contentType(j.path, j.name.Key)}
	if !o.NoPreserve {
		awaitNextTick(info)
		attributesOf(info, j.folders).addTo(&meta, info.Size())
	}
	return o.Objects.Put(ctx, j.name, f, info.Size(), meta)
}
