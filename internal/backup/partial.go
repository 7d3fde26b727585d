package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/remote/job"
)

// Request says what [RestorePart] restores, and where to.
type Request struct {
	// Selection must name a bucket. For a file system, it must name nothing else.
	Selection
	// Path, if not empty, selects one file or directory of a file system, which is restored into a running file system.
	Path string
	// ToBucket is the bucket that receives the objects. The default is the selected bucket.
	ToBucket string
	// ToKey, if not empty, replaces the selected key, prefix or path.
	ToKey string
	// Overwrite makes the backup's content current even if the target has other content.
	Overwrite bool
	// NoLocks leaves out object lock, retention and legal holds.
	NoLocks bool
	// Delete makes the restore delete each object of the target that has no content in the backup; see
	// partial_delete.go. It requires an empty Key.
	Delete bool
	// Confirm, if not nil, is called before the first write with the totals that Delete would delete. Its error stops the restore.
	Confirm func(objects, bytes int64) error
	// Preview, if not nil, is called for each change of a dry run.
	Preview func(Change) error
}

// PartReport summarizes a run of [RestorePart].
type PartReport struct {
	Backup string `json:"backup"`
	Bucket string `json:"bucket"` // Bucket is the bucket that received the objects.
	// FileSystem reports that the bucket is a file system. Restored then counts its blocks and pages.
	FileSystem bool  `json:"file_system,omitempty"`
	Export     bool  `json:"export,omitempty"` // Export reports that the bucket is an export, which has no objects.
	Restored   int64 `json:"restored"`         // Restored counts the objects that got content or versions.
	Unchanged  int64 `json:"unchanged"`        // Unchanged counts the objects that needed nothing.
	Conflicts  int64 `json:"conflicts"`        // Conflicts counts the objects that were not restored because the target has other content. The Failures field lists them.
	Deleted    int64 `json:"deleted"`
	Bytes      int64 `json:"bytes"`
	DryRun     bool  `json:"dry_run,omitempty"` // DryRun reports that the counts describe what a restore would do.

	// Path is the restored path of a file system. The counts then refer to its files and directories.
	Path string `json:"path,omitempty"`

	Warnings []string `json:"warnings,omitempty"`
	Failures []string `json:"failures,omitempty"`
}

const (
	// objectsAtOnce is how many objects of one unit are restored concurrently. Each object needs several round
	// trips, and the nodes flush the writes of concurrent objects together.
	objectsAtOnce = 32
	// largeContent is the minimum size of a version that counts against Options.Parallel. Such a version needs several
	// buffers.
	largeContent = 1 << 20
)

// RestorePart restores a bucket, a prefix, an object, a file system or an export into a running cluster, with ordinary writes. It
// deletes nothing unless q.Delete is set, and replaces no content unless q.Overwrite is set. It can be repeated, and then
// stores only what is missing.
//
// If an object has other content, is damaged in the backup or is refused by the cluster, RestorePart restores the rest and
// returns [ErrIncomplete]. It fails with NotFound if the backup has nothing that matches.
func RestorePart(ctx context.Context, c *client.Client, from Source, q Request, o Options) (PartReport, error) {
	q.ToBucket = cmp.Or(q.ToBucket, q.Bucket)
	if err := q.validate(); err != nil {
		return PartReport{}, err
	}
	p := &partial{restoring: newRestoring(c, from, o), Request: q}
	p.session = peer.With(c.Session(client.SessionOptions{}), peer.Options{CustomerSealed: true})
	p.large = semaphore.NewWeighted(int64(p.Parallel))
	p.changes.compare = compareChanges
	defer p.changes.close()
	p.reloadMasterKeys(ctx)
	r := PartReport{Backup: from.report().Backup, Bucket: q.ToBucket, FileSystem: p.m.FileSystem(q.Bucket) != nil}
	run := p.restoreObjects
	_, r.Export = p.m.Exports[q.Bucket]
	switch {
	case q.Path != "":
		run, r.Path = p.restorePath, q.Path
	case r.Export && (p.DryRun || q.Delete):
		return PartReport{}, &foci.Error{Kind: foci.Invalid, Where: "bucket " + q.Bucket, Msg: "--dry-run and --delete do not apply to an export", Fix: "leave out the flag"}
	case r.FileSystem:
		run = p.restoreFileSystem
	case r.Export:
		run = p.restoreExport
	}
	for _, o := range p.m.Omissions {
		if q.describesLoss(o) {
			p.failures.add(errors.New(o.Text))
		}
	}
	if err := run(ctx); err != nil {
		return PartReport{}, orCanceled(ctx, err)
	}
	if err := p.reportChanges(); err != nil {
		return PartReport{}, err
	}
	r.Deleted, r.DryRun = p.deleted.Load(), p.DryRun
	r.Restored, r.Unchanged, r.Conflicts, r.Bytes = p.restored.Load(), p.unchanged.Load(), p.conflicts.Load(), p.Progress.Bytes.Load()
	p.warnIfRemoved(ctx)
	sum, err := p.failures.report(Report{})
	r.Warnings, r.Failures = sum.Warnings, sum.Failures
	return r, err
}

func (q *Request) validate() error {
	for _, name := range []string{q.Bucket, q.ToBucket} {
		if err := foci.ValidateBucket(name); err != nil {
			return err
		}
		if strings.HasPrefix(name, rights.Reserved) {
			return &foci.Error{Kind: foci.Invalid, Where: "bucket " + name, Msg: "a reserved bucket is restored only with the whole cluster", Fix: "choose another bucket"}
		}
	}
	if q.Key != "" && q.Prefix != "" {
		return foci.Errorf(foci.Invalid, "a restore takes a key or a prefix, but not both")
	}
	if q.Path != "" && q.Key+q.Prefix != "" {
		return foci.Errorf(foci.Invalid, "a restore takes a path of a file system or the keys of objects, but not both")
	}
	if q.Key != "" && q.Delete {
		return foci.Errorf(foci.Invalid, "a restore of one key cannot delete other objects")
	}
	if q.Path != "" { // A path may have any bytes, and may be longer than a key.
		return nil
	}
	for _, key := range []string{q.Key, q.ToKey} {
		if err := foci.ValidateKey(key); key != "" && err != nil {
			return err
		}
	}
	return nil
}

// isWholeBucket reports whether the request restores a bucket with its keys unchanged.
func (q *Request) isWholeBucket() bool { return q.Key == "" && q.Prefix == "" && q.ToKey == "" }

// target returns the name under which a selected object is restored.
func (q *Request) target(n foci.Name) foci.Name {
	if q.ToKey != "" {
		n.Key = q.ToKey + n.Key[len(q.Prefix)+len(q.Key):]
	}
	return foci.Name{Bucket: q.ToBucket, Key: n.Key}
}

// partial is one run of [RestorePart].
type partial struct {
	*restoring
	Request
	session *client.Session
	large   *semaphore.Weighted
	mirrors []job.Job // mirrors lists the mirrors of the target bucket.

	preparing wait.Once // preparing prepares the bucket when the first object is found. It guards the next four fields.
	prepared  error
	adopted   bool // adopted reports that the bucket was missing or empty, and has received the backup's settings.
	created   bool // created reports that this run has created the bucket.
	bucket    client.Bucket

	restored, unchanged, conflicts atomic.Int64
	deleted, omittedVersions       atomic.Int64
	tagsTested                     atomic.Pointer[bool] // tagsTested caches the result of [partial.testsTags].
	changes                        sorter[Change]       // changes holds the changes of a dry run.
}

func (p *partial) restoreObjects(ctx context.Context) error {
	if err := p.findMirrors(ctx); err != nil {
		return err
	}
	if !p.Delete {
		return p.storeObjects(ctx)
	}
	d := &deletion{began: time.Now()}
	d.compare = func(a, b surplus) int { return strings.Compare(a.Key, b.Key) }
	defer d.close()
	if err := p.planDeletion(ctx, d); err != nil {
		return err
	}
	if err := p.storeObjects(ctx); err != nil {
		return err
	}
	return p.deleteSurplus(ctx, d)
}

func (p *partial) storeObjects(ctx context.Context) error {
	eg, restoring := errgroup.WithContext(ctx)
	eg.SetLimit(p.Parallel)
	for i, u := range p.units {
		if p.mayBeIn(u) {
			eg.Go(func() error { return p.restoreUnit(restoring, i) })
		}
	}
	if err := eg.Wait(); err != nil {
		return err
	}
	if p.bucket.Name == "" { // No object was found.
		if p.failures.total() > 0 {
			return nil
		}
		if err := p.prepareEmpty(ctx); err != nil {
			return err
		}
	}
	if n := p.omittedVersions.Load(); n > 0 {
		p.warn("bucket %s is not versioned, so %d noncurrent versions and delete markers are not restored: enable versioning and run the command again, or choose a new bucket", p.ToBucket, n)
	}
	p.warnOfMirrors()
	if p.DryRun {
		return nil
	}
	return cmp.Or(p.restoreLocks(ctx), p.restoreQuota(ctx))
}

func (p *partial) restoreUnit(ctx context.Context, unit int) error {
	eg, running := errgroup.WithContext(ctx)
	eg.SetLimit(objectsAtOnce)
	err := p.from.objects(running, unit, p.Selection, p.unwrap(running), func(o savedObject) error {
		eg.Go(func() error { return p.tolerate(p.restoreObject(running, o)) })
		return nil
	}, eg.Wait)
	return p.tolerate(err)
}

// tolerate is like [failures.tolerate], and also continues after damage. A missing key stops the restore.
func (p *partial) tolerate(err error) error {
	var stop *stopError
	switch {
	case err == nil || errors.As(err, &stop):
		return err
	case foci.KindOf(err) == foci.Corrupt || foci.KindOf(err) == foci.Gone:
		p.failures.add(err)
		return nil
	}
	return p.failures.tolerate(err)
}

// stopError is an error that would also affect the remaining objects, whatever its kind.
type stopError struct{ error }

func (e *stopError) Unwrap() error { return e.error }

func (p *partial) notFound() error { return notInBackup(p.from, p.Selection) }

// notInBackup returns the error for a selection that matches nothing.
func notInBackup(from Source, sel Selection) error {
	what := "bucket " + sel.Bucket
	if sel.Key != "" {
		what = "object " + sel.Bucket + "/" + foci.Clip(sel.Key)
	} else if sel.Prefix != "" {
		what = fmt.Sprintf("object whose name begins with %s/%s", sel.Bucket, foci.Clip(sel.Prefix))
	}
	fix := "check the name, or choose another backup"
	if buckets := from.report().Buckets; len(buckets) > 0 && !slices.Contains(buckets, sel.Bucket) {
		fix = "choose another backup: this one covers only " + strings.Join(buckets, ", ")
	}
	for _, o := range from.description().Omissions {
		if o.FileSystem == sel.Bucket || sel.describesLoss(o) {
			fix = "choose another backup: " + o.Text
		}
	}
	return &foci.Error{Kind: foci.NotFound, Where: from.String(), Msg: "the backup has no " + what, Fix: fix}
}
