package mirror

import (
	"context"
	"encoding/hex"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/jobs/runner"
)

// checkInterval is how long a worker trusts the result of [Target.Check].
const checkInterval = 5 * time.Second

// worker connects a target to the runner.
type worker struct {
	*connection
	watcher

	checks  singleflight.Group        // checks lets concurrent keys share one check, and its error.
	checked atomic.Pointer[time.Time] // checked is when the last successful check ended, or nil.
}

// check runs [Target.Check] unless a recent check has succeeded.
func (w *worker) check(ctx context.Context) error {
	if at := w.checked.Load(); at != nil && time.Since(*at) < checkInterval {
		return nil
	}
	_, err, _ := w.checks.Do("", func() (any, error) {
		err := explainMissing(w.target.Check(ctx), w.spec.Bucket)
		if now := time.Now(); err == nil {
			w.checked.Store(&now)
		}
		return nil, err
	})
	return err
}

// Admit implements [runner.Filter].
func (w *worker) Admit(c *client.Change) bool { return w.spec.covers(c.Key) }

// Apply implements [runner.Mirror].
func (w *worker) Apply(ctx context.Context, work *runner.Work) error {
	if !w.spec.covers(work.Key) { // The key comes from a retry record of an earlier prefix.
		return runner.ErrSkipped
	}
	if err := w.check(ctx); err != nil {
		return err
	}
	keyWork := workOf(work)
	keyWork.Relocked = relocked(work.Changes)
	return w.target.Sync(ctx, keyWork)
}

func relocked(changes []client.Change) (ids []foci.Version) {
	for _, c := range changes {
		if id, err := foci.ParseVersion(string(c.VersionID)); err == nil && c.Kind == client.ChangeLock {
			ids = append(ids, id)
		}
	}
	return ids
}

func workOf(from *runner.Work) Work {
	w := Work{Key: from.Key}
	if from.Full {
		return Work{Key: w.Key, Full: true}
	}
	for _, c := range from.Changes {
		id, err := foci.ParseVersion(string(c.VersionID))
		switch {
		case c.Kind == client.ChangeLock && err != nil:
			return Work{Key: w.Key, Full: true}
		case c.Kind == client.ChangeRemove:
			w.DeletedThrough = slices.MaxFunc([]foci.Version{w.DeletedThrough, c.Version}, foci.Version.Compare)
		case err != nil: // The bucket is not versioned, so only the current version can have changed.
		case c.Kind == client.ChangePut, c.Kind == client.ChangeDeleteMarker:
			w.Added = append(w.Added, id)
		case c.Kind != client.ChangeVersionDelete:
			w.Updated = append(w.Updated, id)
		case !c.AndOlder:
			w.Deleted = append(w.Deleted, id)
		case w.DeletedThrough.Less(id):
			w.DeletedThrough = id
		}
	}
	return w
}

// positionEvery is the number of keys between two positions of a comparison.
const positionEvery = 500

// Compare implements [runner.Mirror]. A position is the last compared key in hex.
func (w *worker) Compare(ctx context.Context, c runner.Comparison) error {
	if err := w.check(ctx); err != nil {
		return err
	}
	after, err := hex.DecodeString(c.Position())
	if err != nil || !w.spec.covers(string(after)) {
		after = nil // Starting again is always safe.
	}
	n := 0
	for p, err := range merge(w.src.Keys(ctx, string(after)), w.target.Keys(ctx, string(after))) {
		// A digest covers no locks, and if a key with equal digests is older than the mirror, the ledger may lack its
		// versions.
		if err == nil && (!p.equal || w.src.Settings().ObjectLock != nil || w.spec.Inherit) {
			err = c.Check(ctx, p.key)
		}
		if err != nil {
			return err
		}
		if n++; n%positionEvery == 0 {
			c.Reached(hex.EncodeToString([]byte(p.key)))
			w.src.Report("comparing the bucket with the destination")
		}
	}
	return ctx.Err()
}

// fileSystemWorker connects the target of a file system to the runner.
type fileSystemWorker struct{ *connection }

// Sync implements [runner.Periodic].
func (w fileSystemWorker) Sync(ctx context.Context) (time.Time, error) {
	if err := w.Check(ctx); err != nil {
		return time.Time{}, err
	}
	return w.fs.Round(ctx)
}
