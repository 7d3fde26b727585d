package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/remote/job"
)

// Resume continues any job, as [job.Store.Resume] does. The destination of a mirror can be ahead of its source after a
// restore, after the source's bucket was removed, and during a failback. Resume then compares both sides, and fails
// with Conflict if the destination has changes that the source lacks. If the overwrite argument is true, the mirror
// replaces those changes instead.
func (a Admin) Resume(ctx context.Context, name string, overwrite bool) error {
	jobs := a.jobs()
	j, err := jobs.Get(ctx, name)
	if err == nil && j.Restored { // The store refuses too, but only after the steps below have changed the mirror's settings.
		err = jobs.CheckMayRun(ctx, &j)
	}
	switch {
	case err != nil:
	case j.Kind != job.Mirror && overwrite:
		err = errNoOverwrite(name)
	case j.Kind != job.Mirror:
	case overwrite:
		err = a.allowOverwrite(ctx, name)
	case !j.Failback.Complete:
		err = a.refuseNewerData(ctx, j)
	}
	if err != nil {
		return err
	}
	return jobs.ResumeIf(ctx, name, func(present *job.Job) error {
		if j.Kind != job.Mirror || bytes.Equal(j.Spec, present.Spec) {
			return nil
		}
		return requireSamePrefix(&j, present) // The checks above cover only the keys below the earlier prefix.
	})
}

func errNoOverwrite(name string) error {
	return &foci.Error{Kind: foci.Invalid, Where: "job " + name, Msg: "only the mirror of an ordinary bucket can overwrite data", Fix: "leave out --overwrite"}
}

func (a Admin) allowOverwrite(ctx context.Context, name string) error {
	now := time.Now().UTC()
	_, err := a.Change(ctx, name, func(s *Spec, _ *time.Duration) { s.Overwrite = now })
	return err
}

// errNewerData ends the comparison of [Admin.refuseNewerData].
var errNewerData = errors.New("the destination has newer data")

// mayBeNewer examines a finding of a dry run without [FailbackOptions.Delete]. It reports whether the finding concerns
// something that a resumed mirror could destroy. Tags have no timestamp, so the destination's tags may be newer even if
// such a run keeps the source's tags.
func mayBeNewer(f *Finding) bool {
	if f.Kind == Retained {
		return f.keepsMeta
	}
	return f.Kind != Unsent && f.Kind != Note
}

// refuseNewerData fails if the destination may be ahead of the source, and a failback would change the source.
func (a Admin) refuseNewerData(ctx context.Context, j job.Job) error {
	removed, err := a.jobs().BucketRemoved(ctx, &j)
	if err != nil || !removed && !j.Restored && !j.Failback.Active {
		return err
	}
	comparing, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var first *Finding
	err = a.runFailback(comparing, j, &FailbackOptions{DryRun: true, Report: func(f Finding) {
		if first == nil && mayBeNewer(&f) {
			first = &f
			stop(errNewerData)
		}
	}})
	where, discard := "mirror "+j.Name, fmt.Sprintf("to replace the destination's state with this cluster's, run foci mirror resume %s --overwrite", j.Name)
	switch {
	case first != nil && first.Kind == Failed:
		err = fmt.Errorf("key %q: %s", foci.Clip(first.Key), first.Detail)
	case first != nil:
		return &foci.Error{
			Kind: foci.Conflict, Where: where,
			Msg: fmt.Sprintf("the destination has changes that bucket %s lacks, for example in the key %q, and the mirror could destroy them", j.Bucket, foci.Clip(first.Key)),
			Fix: fmt.Sprintf("fetch them with foci mirror failback %s, and then resume the mirror; %s", j.Name, discard),
		}
	case err == nil:
		return nil
	}
	return &foci.Error{Kind: foci.KindOf(err), Where: where, Msg: "cannot check whether the destination has newer data", Err: err, Fix: "fix the cause and try again; " + discard}
}

// Resync creates the destination's bucket again if it is missing, and makes the mirror compare its whole bucket. If the
// overwrite argument is true, the mirror also replaces the changes that others have made at the destination so far.
func (a Admin) Resync(ctx context.Context, name string, overwrite bool) (notes []string, err error) {
	j, err := a.jobs().Get(ctx, name)
	if err != nil {
		return nil, err
	}
	spec, err := SpecOf(&j)
	switch {
	case err != nil:
		return nil, err
	case overwrite && j.Kind != job.Mirror:
		return nil, errNoOverwrite(name)
	}
	spec.Adopt = true // The bucket may hold the mirror's copies.
	if j.Spec, err = spec.encode(); err != nil {
		return nil, err
	}
	c, err := a.connectToWrite(ctx, &j)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	if notes, err = c.Prepare(ctx); err != nil {
		return notes, err
	}
	if overwrite { // Changing the settings also starts a comparison.
		return notes, a.allowOverwrite(ctx, name)
	}
	return notes, a.jobs().Compare(ctx, name)
}
