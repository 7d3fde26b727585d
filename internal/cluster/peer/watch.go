package peer

import (
	"context"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
)

// Watch turns the writes of an administrative change into compare-and-set operations. The code that makes the writes
// does not need to know about the Watch. The caller does the following, in order:
//
//  1. Read the resource through a client that has the Watch in its [Options].
//     The client records the version of each record that it reads.
//  2. For a bucket, call [Watch.SawBucket], because the layout holds some of its settings.
//  3. Call [Watch.Seal].
//  4. Make the change through the same client. A write fails with [ErrChanged] if another client has changed the record,
//     or the bucket's settings in the layout, since step 1. Records that were not read are written as usual.
//
// The zero value is ready for use. All methods are safe for concurrent use. A nil Watch records and checks nothing.
type Watch struct {
	// AfterRead, if not nil, is called at the end of each read. Set it before the first use.
	AfterRead func()

	mu       sync.Mutex
	versions map[foci.Name]foci.Version // versions has the zero version for a missing record.
	bucket   *status.BucketCondition
	isSealed bool

	hasWritten, hasConflict bool
}

// ErrChanged is the error of a write that a [Watch] has stopped. Its kind is not PreconditionFailed, because many
// callers retry their write after a PreconditionFailed error.
var ErrChanged error = &foci.Error{Kind: foci.Conflict, Msg: "another client has changed the resource during the request"}

// Saw records the result of a read. Only the first read of a record counts.
func (w *Watch) Saw(n foci.Name, v foci.Version, err error) {
	if w == nil {
		return
	}
	if w.AfterRead != nil {
		w.AfterRead()
	}
	if err != nil && foci.KindOf(err) != foci.NotFound {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, isKnown := w.versions[n]; isKnown || w.isSealed {
		return
	}
	if w.versions == nil {
		w.versions = map[foci.Name]foci.Version{}
	}
	if err != nil {
		v = foci.Version{}
	}
	w.versions[n] = v
}

// SawBucket records the settings that a layout has for a bucket.
func (w *Watch) SawBucket(l *layout.Layout, name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.bucket = &status.BucketCondition{Name: name, Sum: l.SettingsSum(name)}
}

// Forget stops watching a record.
func (w *Watch) Forget(n foci.Name) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.versions, n)
}

// Seal ends the recording of reads.
func (w *Watch) Seal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isSealed = true
}

// Expected returns the version that a write must replace, and reports whether the record is watched.
func (w *Watch) Expected(n foci.Name) (foci.Version, bool) {
	if w == nil {
		return foci.Version{}, false
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	v, isWatched := w.versions[n]
	return v, isWatched
}

// Wrote records that a write has given a record the version v, which is zero after a removal.
func (w *Watch) Wrote(n foci.Name, v foci.Version) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if _, isWatched := w.versions[n]; isWatched {
		w.versions[n], w.hasWritten = v, true
	}
}

// Conflict records that a watched record has changed, and returns [ErrChanged].
func (w *Watch) Conflict() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.hasConflict = true
	return ErrChanged
}

// MayRestart reports whether a conflict has stopped the change before the change wrote any watched record or setting.
func (w *Watch) MayRestart() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.hasConflict && !w.hasWritten
}

// ChangeLayout is like [Peer.ChangeLayout], but adds the condition on the watched bucket to the request.
func (w *Watch) ChangeLayout(
	ctx context.Context, p *Peer, node foci.NodeID, request *status.ChangeRequest, dryRun bool,
) (*status.Change, error) {
	if w == nil || dryRun {
		return p.ChangeLayout(ctx, node, request, dryRun)
	}
	q := *request
	w.mu.Lock()
	q.IfBucket = w.bucket
	w.mu.Unlock()
	done, err := p.ChangeLayout(ctx, node, &q, false)
	switch {
	case q.IfBucket == nil:
	case err == nil:
		w.mu.Lock()
		defer w.mu.Unlock()
		w.bucket, w.hasWritten = done.Bucket, true
	case foci.KindOf(err) == foci.Conflict:
		err = w.Conflict()
	}
	return done, err
}
