package mirror

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/remote/job"
)

// FailbackOptions describe one run of [Admin.Failback].
type FailbackOptions struct {
	// Destination and Bucket name the second site. They are needed only if the mirror does not exist.
	Destination, Bucket string
	// Prefix is the prefix of the mirror that the run adds. For an existing mirror, it must be empty or the mirror's prefix.
	Prefix string

	DryRun bool // DryRun reports what a run would do, and changes nothing.
	// Delete also brings back the changes that discard something in the source: permanent deletions, older content,
	// replaced tags and weakened locks. Each such change is only reported as [Review] until it is confirmed.
	Delete bool
	// Confirmed reports whether the administrator has confirmed the change with a [Finding.ID]. It is called concurrently.
	// If it is nil, no change is confirmed.
	Confirmed func(id string) bool
	// Overwrite resolves each [Conflict] in favor of the destination's content.
	Overwrite      bool
	AllowPlaintext bool // AllowPlaintext stores encrypted objects in plain text if the cluster has no master key for them.
	OpaqueETags    bool // OpaqueETags accepts content from an S3 store whose MD5 differs from its ETag.
	// Parallel is the number of keys in progress. Zero means [DefaultParallel].
	Parallel int

	// Report receives the findings, one at a time. It must not be nil.
	Report func(Finding)
}

// DefaultParallel is the default number of keys that a failback works on at once.
const DefaultParallel = 16

// FindingKind classifies a [Finding].
type FindingKind string

// The kinds of findings. In a dry run, Fetched, Updated and Removed describe what a run would do. Only Review, Conflict and
// Failed make a run incomplete.
const (
	Fetched  FindingKind = "fetched"  // a version, a delete marker or an object was added to the source
	Updated  FindingKind = "updated"  // the tags, the metadata or the lock of a version were changed
	Removed  FindingKind = "removed"  // something that was deleted at the destination was deleted in the source
	Retained FindingKind = "kept"     // a deletion or a weakened lock was not applied to the source, or the source keeps its own deletion
	Unsent   FindingKind = "unsent"   // the source keeps a write that may never have reached the destination
	Review   FindingKind = "review"   // a change would discard something in the source, and has not been confirmed
	Conflict FindingKind = "conflict" // both sides have changed the content, and neither was changed
	Failed   FindingKind = "failed"   // a key could not be compared or changed
	Note     FindingKind = "note"     // the administrator should check something
)

// Finding is one thing that a failback did, or could not do.
type Finding struct {
	Kind FindingKind `json:"kind"`
	Key  string      `json:"key,omitempty"`
	// Version is a version ID of the source, or of the destination if the source has no such version.
	Version string `json:"version_id,omitempty"`
	Detail  string `json:"detail,omitempty"`
	// ID identifies the change of a [Review] in later runs.
	ID string `json:"id,omitempty"`

	// keepsMeta reports that the source has kept tags or metadata that the destination lacks.
	keepsMeta bool
}

// Failback fetches the changes that were made at the destination of a paused mirror, and lets the mirror treat the
// destination's data as its own copies. It changes no object at the destination, and can be repeated.
//
// If the mirror does not exist, Failback first adds it, paused, for the bucket of the same name. It creates a missing bucket
// like the destination's. Failback reports the keys that it cannot fetch, and returns an error only if the run ended early.
func (a Admin) Failback(ctx context.Context, name string, o *FailbackOptions) error {
	j, err := a.mirrorToFailBack(ctx, name, o)
	if err != nil {
		return err
	}
	if o.DryRun {
		return a.runFailback(ctx, j, o)
	}
	if _, err := a.jobs().AwaitStopped(ctx, name); err != nil {
		return err
	}
	if j, err = a.noteFailback(ctx, &j, false); err != nil {
		return err
	}
	complete, counting := true, *o
	counting.Report = func(f Finding) {
		complete = complete && f.Kind != Review && f.Kind != Conflict && f.Kind != Failed
		o.Report(f)
	}
	if err := a.runFailback(ctx, j, &counting); err != nil || !complete {
		return err
	}
	_, err = a.noteFailback(ctx, &j, true)
	return err
}

// noteFailback stores the state of the failback in the mirror's definition.
func (a Admin) noteFailback(ctx context.Context, began *job.Job, complete bool) (job.Job, error) {
	return a.jobs().Update(ctx, began.Name, func(j *job.Job) error {
		if j.ID != began.ID || !j.Paused || !j.Resumed.Equal(began.Resumed) {
			return &foci.Error{Kind: foci.Conflict, Where: "mirror " + j.Name, Msg: "the mirror was resumed or replaced during the failback", Fix: "pause it, and run the command again"}
		}
		if err := requireSamePrefix(began, j); err != nil {
			return err
		}
		if !j.Failback.Active {
			j.Failback = job.Failback{Began: time.Now().UTC(), Active: true}
		}
		j.Failback.Complete = complete
		return nil
	})
}

// mirrorToFailBack returns the mirror of a failback, and makes sure that its bucket exists unless the run is a dry run.
func (a Admin) mirrorToFailBack(ctx context.Context, name string, o *FailbackOptions) (job.Job, error) {
	j, err := a.jobs().Get(ctx, name)
	if isKind(foci.NotFound, err) {
		if o.Destination == "" {
			return j, withFix(foci.Errorf(foci.NotFound, "there is no mirror %s", foci.Clip(name)), "in a new cluster, also name the second site, as in foci mirror failback BUCKET DESTINATION")
		}
		return a.addForFailback(ctx, name, o)
	}
	if err != nil {
		return j, err
	}
	spec, err := SpecOf(&j)
	refuse := func(msg, fix string) (job.Job, error) {
		return j, &foci.Error{Kind: foci.Invalid, Where: "mirror " + name, Msg: msg, Fix: fix}
	}
	switch {
	case err != nil:
		return j, err
	case j.Kind != job.Mirror:
		return refuse("a file system cannot be merged with its copy", fixFileSystemFailback)
	case o.Destination != "" && (o.Destination != j.Destination || o.Bucket != spec.Bucket):
		return refuse(fmt.Sprintf("the mirror writes to %s/%s", j.Destination, spec.Bucket), "leave out the destination")
	case o.Prefix != "" && o.Prefix != spec.Prefix:
		return refuse(fmt.Sprintf("the mirror has the prefix %q", spec.Prefix), "leave out --prefix")
	case !j.Paused && !o.DryRun:
		return refuse("the mirror is not paused, and could undo the changes at the destination", "run foci mirror pause "+name)
	}
	exists, err := a.jobs().Session.BucketExists(ctx, j.Bucket)
	if err != nil || exists {
		return j, err
	}
	return j, a.createSource(ctx, j, o)
}

const fixFileSystemFailback = "promote the copy with foci fs promote, and mirror it to a new bucket of this cluster"

// addForFailback adds a paused mirror. In a dry run, it only returns the definition.
func (a Admin) addForFailback(ctx context.Context, name string, o *FailbackOptions) (j job.Job, err error) {
	d := Definition{Name: name, Bucket: name, Destination: o.Destination, Paused: true, Spec: Spec{Bucket: o.Bucket, Adopt: true, Prefix: o.Prefix}}
	j = job.Job{Name: name, Kind: job.Mirror, Bucket: name, Destination: o.Destination, Start: job.Start{Number: 1}}
	spec := Spec{ID: newID(), Bucket: o.Bucket, Prefix: o.Prefix}
	if j.Spec, err = spec.encode(); err != nil {
		return j, err
	}
	others, err := a.jobs().List(ctx)
	if err = cmp.Or(err, j.Validate(), a.CheckRestrictions(&spec, false), checkOthers(&j, &d.Spec, others)); err != nil {
		return j, err
	}
	if a.Client.Bucket(name).FileSystem {
		return j, withFix(foci.Errorf(foci.Invalid, "bucket %s holds a file system", name), fixFileSystemFailback)
	}
	empty, err := NewSource(a.Client, name).isEmpty(ctx)
	if err == nil && empty {
		err = a.createSource(ctx, j, o)
	}
	if err != nil || o.DryRun {
		return j, err
	}
	if j, _, err = a.Add(ctx, d); err == nil {
		o.Report(Finding{Kind: Note, Detail: fmt.Sprintf("added the mirror %s, paused; give it its options with foci mirror set", name)})
	}
	return j, err
}

// createSource creates the mirror's bucket if it is missing, and gives it the settings of the destination's bucket.
func (a Admin) createSource(ctx context.Context, j job.Job, o *FailbackOptions) error {
	if o.DryRun {
		o.Report(Finding{Kind: Note, Detail: fmt.Sprintf("bucket %s would get the versioning, the object lock and the default encryption of the destination", j.Bucket)})
		return nil
	}
	f, err := a.openFailback(ctx, j, o)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.site.createSource(ctx)
}
