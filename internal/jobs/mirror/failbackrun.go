package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/mirrorplan"
	"github.com/foci-store/foci/internal/remote/job"
)

// secondSite is the destination of a mirror, as a failback reads it.
type secondSite interface {
	// createSource creates the source's bucket if it is missing, with the versioning, the object lock and the default
	// encryption of the destination's bucket.
	createSource(ctx context.Context) error
	// settings reports whether the destination's bucket has versioning and object lock.
	settings(ctx context.Context) (versioned, locked bool)
	// read reads a key from the destination and then from the source.
	read(ctx context.Context, key string) (*remoteKey, error)
}

// failback is one run of a failback.
type failback struct {
	*connection
	options *FailbackOptions
	site    secondSite

	// versioned reports that both buckets are versioned. The keeps field reports that the destination's bucket is
	// versioned.
	versioned, keeps bool
	// restarted reports that the source may have lost versions, because it was restored or removed.
	restarted bool
	// arrived is a cutoff time: the source's earlier writes have reached the destination, except for the failing keys
	// and the backlog. If no such time is known, the arrived field is zero and the backlog field is nil.
	arrived int64
	failing map[string]bool
	backlog *job.Backlog
	// unrelated reports that the destination has no key of the source. It may then be a different bucket, so a missing
	// copy proves nothing.
	unrelated bool
	// identified reports that the destination is a Foci cluster whose identity the mirror has saved.
	identified bool

	reporting wait.Mutex
}

func (a Admin) openFailback(ctx context.Context, j job.Job, o *FailbackOptions) (*failback, error) {
	j.DestinationCreated = time.Time{} // Like a resumed mirror, a failback uses whichever destination currently has that name.
	c, err := connect(ctx, a.Client, a.Destinations, &j, nil)
	if err != nil {
		return nil, err
	}
	f := &failback{connection: c, options: o}
	if err := f.open(ctx); err != nil {
		_ = c.Close() // Nothing was written.
		return nil, err
	}
	return f, nil
}

// open reads the settings of both buckets.
func (f *failback) open(ctx context.Context) error {
	_, err := f.src.Session.StatBucket(ctx, f.src.Bucket) // The call refreshes the source's settings.
	missing := isKind(foci.NotFound, err)
	if err != nil && !missing {
		return err
	}
	if err := explainMissing(f.target.Check(ctx), f.spec.Bucket); err != nil {
		return err
	}
	switch t := f.target.(type) {
	case *fociTarget:
		f.site = newFociSite(f, t)
	case *s3Target:
		if f.site, err = newS3SecondSite(ctx, f, t); err != nil {
			return err
		}
	}
	f.keeps, _ = f.site.settings(ctx)
	f.versioned = f.keeps && (missing || f.src.Settings().Versioning != client.VersioningOff)
	return nil
}

func (a Admin) runFailback(ctx context.Context, j job.Job, o *FailbackOptions) error {
	f, err := a.openFailback(ctx, j, o)
	if err != nil {
		return err
	}
	defer f.Close()
	if j.ID != "" { // The dry run for a new mirror has no job.
		if err := f.loadProgress(ctx, a.jobs(), &j); err != nil {
			return err
		}
	}
	return f.run(ctx)
}

// loadProgress finds out what the mirror had delivered.
func (f *failback) loadProgress(ctx context.Context, jobs job.Store, j *job.Job) error {
	removed, err := jobs.BucketRemoved(ctx, j)
	if err != nil {
		return err
	}
	f.restarted = removed || j.Restored
	status, err := jobs.Status(ctx, j.Name)
	if err != nil {
		return err
	}
	f.src.downtimes = status.State.DowntimesUntil(time.Now())
	arrived, hasRun := status.Arrived(), status.State.Start != 0
	failures, err := jobs.Failures(ctx, j.ID)
	if err != nil {
		return err
	}
	f.failing = make(map[string]bool, len(failures))
	for _, failure := range failures {
		f.failing[failure.Key] = true
	}
	moved := hasRun && status.State.Target != job.TargetOf(&f.destination.Destination)
	if f.cluster != nil && !moved {
		present, err := identifySite(ctx, f.cluster.Client, f.spec.Bucket)
		if err != nil {
			return err
		}
		saved := parseSiteIdentity(status.State.Memo)
		f.identified, moved = saved != nil, saved.replacement(present) != ""
	}
	if arrived.IsZero() || removed || moved {
		if hasRun || j.Restored {
			f.note(unknownArrivals)
		}
		return nil
	}
	f.arrived = arrived.UnixNano()
	f.backlog, err = jobs.Backlog(ctx, &status, arrived)
	if err == nil && f.backlog.Overrun() {
		f.note(unknownArrivals)
	}
	return err
}

const unknownArrivals = "it is not known which writes had reached the destination, so objects that exist only in this cluster are kept, and are listed as unsent"

func (f *failback) report(finding Finding) {
	f.reporting.Lock()
	defer f.reporting.Unlock()
	f.options.Report(finding)
}

func (f *failback) note(format string, args ...any) {
	f.report(Finding{Kind: Note, Detail: fmt.Sprintf(format, args...)})
}

// hasArrived reports whether a write of the given time precedes the mirror's position, and its key is not failing. Such
// a write has reached the destination, unless it is in the backlog. hasArrived does not check the backlog.
func (f *failback) hasArrived(key string, written int64) bool {
	return written < f.arrived && !f.failing[key]
}

// isLost is called for a write that the source lacks although the destination has the mirror's copy. Given the write's
// time, it reports whether the source may have lost the write, as opposed to having deleted it. A mirror with
// [Spec.Delete] keeps no copies of deleted writes.
func (f *failback) isLost(written int64) bool {
	return f.restarted && (f.spec.Delete || written >= f.arrived)
}

// maxFailures is the number of keys in a row whose failure ends a run.
const maxFailures = 32

func (f *failback) run(ctx context.Context) error {
	if err := f.checkSides(ctx); err != nil {
		return err
	}
	// A key that both sides list as equal needs to be read only to compare its locks, or if the ledger may lack its
	// versions.
	recorded := f.arrived
	if f.spec.Inherit {
		recorded = max(recorded, f.spec.Created.UnixNano())
	}
	var failures atomic.Int64
	keys, running := errgroup.WithContext(ctx)
	keys.SetLimit(cmp.Or(f.options.Parallel, DefaultParallel))
	var listed error
	for p, err := range merge(f.src.Keys(running, ""), f.target.Keys(running, "")) {
		if listed = cmp.Or(err, running.Err()); listed != nil {
			break
		}
		if p.equal && p.newest < recorded && f.src.Settings().ObjectLock == nil {
			continue
		}
		keys.Go(func() error {
			err := f.syncKey(running, p.key)
			if err == nil || running.Err() != nil {
				failures.Store(0)
				return running.Err()
			}
			f.report(Finding{Kind: Failed, Key: p.key, Detail: err.Error()})
			if failures.Add(1) >= maxFailures {
				return fmt.Errorf("the failback stopped after %d failures in a row; fix the cause and run the command again: %w", maxFailures, err)
			}
			return nil
		})
	}
	err := keys.Wait()
	return cmp.Or(context.Cause(ctx), err, listed)
}

// checkSides reports what the source cannot hold, and checks the destination's identity.
func (f *failback) checkSides(ctx context.Context) error {
	empty, err := f.src.isEmpty(ctx)
	if err != nil {
		return err
	}
	if empty && f.options.DryRun {
		return nil
	}
	if _, locked := f.site.settings(ctx); locked && f.src.Settings().ObjectLock == nil {
		f.note("bucket %s has no object lock, so retention and legal holds are not fetched", f.src.Bucket)
	}
	if f.keeps && !f.versioned {
		f.note("bucket %s has no versioning, so only the current version of each key is fetched", f.src.Bucket)
	}
	if empty {
		return nil
	}
	return f.checkIdentity(ctx)
}

// checkIdentity looks for proof that the destination is the bucket that the mirror has filled. If the mirror has not
// saved the destination's identity, the only proof is a copy of an old write.
func (f *failback) checkIdentity(ctx context.Context) error {
	shared := false
	for p, err := range merge(f.src.Keys(ctx, ""), f.target.Keys(ctx, "")) {
		if err != nil {
			return err
		}
		if p.shared && (f.identified || f.arrived == 0 || f.hasOldCopy(ctx, p.key)) {
			return nil
		}
		shared = shared || p.shared
	}
	if shared {
		f.arrived, f.backlog = 0, nil
		f.note("the destination has none of the mirror's earlier copies, so it may be a new bucket; objects that exist only in this cluster are kept, and are listed as unsent")
		return nil
	}
	f.unrelated = true
	f.note("the destination has none of the keys of bucket %s, so it may be a new bucket, and nothing counts as deleted", f.src.Bucket)
	return nil
}

// hasOldCopy reports whether the destination has a copy of a write that precedes f.arrived.
func (f *failback) hasOldCopy(ctx context.Context, key string) bool {
	k, err := f.site.read(ctx, key)
	if err != nil { // The run reads the key again, and reports the error.
		return false
	}
	return slices.ContainsFunc(k.Copies, func(c mirrorplan.Remote) bool {
		return c.Holds >= 0 && k.Source[c.Holds].Written < f.arrived
	})
}
