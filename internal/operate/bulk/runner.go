package bulk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
)

const (
	// objectsAtOnce limits the objects that a run changes concurrently.
	objectsAtOnce = 64
	// maxHeld is the number of versions of one object that a run holds in memory.
	maxHeld = 10_000
)

// Totals describes the changes of a run.
type Totals struct {
	Listed   int64 // Listed counts the objects in the listing.
	Objects  int64 // Objects counts the objects that have changed.
	Versions int64 // Versions counts the deleted versions and delete markers.
	Bytes    int64 // Bytes is the size of the deleted or restored content.
	// Removed counts the objects to which the run has added a delete marker. It also counts an object that was already
	// behind a delete marker if the run has purged that object's newest content.
	Removed int64

	// The following fields count the objects that were left unchanged, completely or in part.

	Locked  int64 // Locked counts the objects with a version that object lock protects.
	Denied  int64 // Denied counts the objects for which Apply has refused a change; see [Runner.SkipDenied].
	Unknown int64 // Unknown counts the objects whose history does not show their state at the earlier time.
	Damaged int64 // Damaged counts the objects that keep their old versions because the current version is damaged.
}

// Add adds the totals of another run.
func (t *Totals) Add(o Totals) {
	t.Listed += o.Listed
	t.Objects += o.Objects
	t.Versions += o.Versions
	t.Bytes += o.Bytes
	t.Removed += o.Removed
	t.Locked += o.Locked
	t.Denied += o.Denied
	t.Unknown += o.Unknown
	t.Damaged += o.Damaged
}

// Result is the result of a run.
type Result struct {
	Totals
	// Lock, Denial and Damage are examples of the errors that Locked, Denied and Damaged count.
	Lock, Denial, Damage error
	// Newest is set by [Rewind] and [FindNewest].
	Newest Newest
	// Next is the last key that a run has finished before it reached a limit. It is empty if the listing has ended.
	Next string
}

// Runner runs tasks on the objects of one bucket.
type Runner struct {
	Bucket string
	// Apply performs a change, usually with [Change.Apply]. It is called concurrently. If it is nil, changes are only counted.
	Apply func(context.Context, *Change) error
	// SkipDenied continues with the next change if Apply fails with Denied.
	SkipDenied bool
	// A run starts no further object once it has listed MaxObjects, or after Deadline. Zero values set no limit.
	MaxObjects int64
	Deadline   time.Time
}

// object is one key of the listing, and the result of its task. An object with more than maxHeld versions is given to
// the task several times, with the newest versions first.
type object struct {
	runner  *Runner
	name    foci.Name
	current client.ObjectVersion
	content *version  // content is the newest listed version that is not a delete marker, or nil.
	older   []version // older holds the noncurrent versions that the task has not seen yet, newest first.
	more    bool      // more reports that the task will be called again, with older versions.
	result  Result
}

// Run gives each object of a listing to the task. The listing must be ordered like [client.Session.ListVersions]. After an
// error, the result counts the changes that are known to be complete.
func (r *Runner) Run(ctx context.Context, versions iter.Seq2[client.ObjectVersion, error], task Task) (Result, error) {
	var mu sync.Mutex
	var total Result // guarded by mu
	record := func(o *object) {
		mu.Lock()
		defer mu.Unlock()
		total.Add(o.result.Totals)
		total.Lock, total.Denial = cmp.Or(total.Lock, o.result.Lock), cmp.Or(total.Denial, o.result.Denial)
		total.Damage = cmp.Or(total.Damage, o.result.Damage)
		if o.result.Newest.Time.After(total.Newest.Time) {
			total.Newest = o.result.Newest
		}
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(objectsAtOnce)
	var next string
	var listed int64
	var stopped error
	for o, err := range r.objects(versions) {
		if stopped = cmp.Or(err, ctx.Err()); stopped != nil {
			break
		}
		if o.more { // The listing continues only after the task has finished with these versions.
			if stopped = task.change(ctx, o); stopped != nil {
				record(o)
				break
			}
			continue
		}
		g.Go(func() error {
			defer record(o)
			return task.change(ctx, o)
		})
		listed++
		if listed == r.MaxObjects || !r.Deadline.IsZero() && time.Now().After(r.Deadline) {
			next = o.name.Key
			break
		}
	}
	if err := cmp.Or(g.Wait(), stopped); err != nil {
		return total, err
	}
	total.Next = next
	return total, nil
}

// objects groups a listing by key.
func (r *Runner) objects(versions iter.Seq2[client.ObjectVersion, error]) iter.Seq2[*object, error] {
	return func(yield func(*object, error) bool) {
		var o *object
		var newer time.Time // newer is the time at which the previous version of the listing was added.
		for v, err := range versions {
			switch {
			case err != nil:
				yield(nil, err)
				return
			case o == nil || v.Key != o.name.Key:
				if o != nil && !yield(o, nil) {
					return
				}
				o = &object{runner: r, name: foci.Name{Bucket: r.Bucket, Key: v.Key}, current: v}
				o.result.Listed = 1
			case len(o.older) == maxHeld:
				o.more = true
				if !yield(o, nil) {
					return
				}
				o.more, o.older = false, append(o.older[:0], versionOf(&v, newer))
			default:
				o.older = append(o.older, versionOf(&v, newer))
			}
			if o.content == nil && !v.DeleteMarker {
				o.content = new(versionOf(&v, newer))
			}
			newer = v.Created
		}
		if o != nil {
			yield(o, nil)
		}
	}
}

// apply passes a change to the runner, and reports whether the change was made. It counts the refusals that concern only
// this object. It ignores a change that another client has made unnecessary or impossible.
func (o *object) apply(ctx context.Context, c Change) (done bool, err error) {
	c.Name = o.name
	if o.runner.Apply != nil {
		err = o.runner.Apply(ctx, &c)
	}
	switch kind := foci.KindOf(err); {
	case err == nil:
		o.result.Objects = 1
		return true, nil
	case errors.Is(err, foci.ErrLocked):
		o.result.Locked, o.result.Lock = 1, err
	case kind == foci.Denied && o.runner.SkipDenied:
		o.result.Denied, o.result.Denial = 1, fmt.Errorf("%q: %w", o.name.Key, err)
	case kind == foci.Corrupt && c.Action == Expire: // Skip the object. Otherwise every run would stop here and never reach the later keys.
		o.result.Damaged, o.result.Damage = 1, err
	case kind == foci.NotFound:
	case kind == foci.PreconditionFailed && c.Action == Expire: // The version has become current, or hides other versions.
	default:
		return false, err
	}
	return false, nil
}

// purge deletes a version with the action Expire or Delete.
func (o *object) purge(ctx context.Context, a Action, v version) (done bool, err error) {
	done, err = o.apply(ctx, Change{Action: a, ID: client.VersionID(v.cursor.String()), IsMarker: v.isMarker})
	if done {
		o.result.Versions++
		o.result.Bytes += v.size
	}
	return done, err
}
