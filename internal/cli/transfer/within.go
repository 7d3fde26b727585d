package transfer

import (
	"context"
	"iter"
	"path"
	"strings"

	"github.com/foci-store/foci"
)

// planWithin plans a copy or move within the store.
func (c *Copy) planWithin(ctx context.Context, o *Options) error {
	c.do = func(ctx context.Context, j job) (int64, error) {
		switch {
		case j.extra:
			return 0, o.Objects.Remove(ctx, j.name)
		case o.Move:
			return o.Objects.Move(ctx, j.name, j.to)
		}
		return o.Objects.Copy(ctx, j.name, j.to)
	}
	if !o.Recursive {
		j := job{name: foci.Name{Bucket: o.From.Bucket, Key: o.From.Key}, to: foci.Name{Bucket: o.To.Bucket, Key: o.To.keyFor(path.Base(o.From.Key))}, rel: path.Base(o.From.Key), size: -1}
		if err := o.checkWithin(&j); err != nil {
			return &ArgumentError{err}
		}
		c.jobs = o.selected(single(j))
		return nil
	}
	if o.From.contains(o.To) && !o.inPlace() {
		return badArgument("DST is inside SRC, so the copy would never end: choose a DST outside SRC")
	}
	jobs, _, err := o.sourceJobs(ctx)
	c.jobs = o.renamed(jobs)
	return err
}

// planSyncWithin plans a sync between two prefixes.
func (c *Copy) planSyncWithin(ctx context.Context, o *Options) error {
	if (o.From.contains(o.To) || o.To.contains(o.From)) && !o.inPlace() {
		return badArgument("SRC and DST overlap: choose two separate prefixes, or restore one prefix in place with --at")
	}
	jobs, _, err := o.sourceJobs(ctx)
	c.jobs = merge(o.renamed(jobs), o.targetObjects(ctx), o.Delete)
	c.do = func(ctx context.Context, j job) (int64, error) {
		same, err := o.sameObject(ctx, &j)
		if err == nil && same {
			same, err = o.encryptedLikeCopy(ctx, &j)
		}
		if err == nil && !same {
			err = o.checkJob(ctx, &j)
		}
		switch {
		case err != nil:
			return 0, err
		case same:
			o.markCopy(ctx, &j)
			return 0, errSame
		case o.DryRun:
			return j.size, nil
		case j.extra:
			return 0, o.Objects.Remove(ctx, j.name)
		}
		return o.Objects.Mirror(ctx, j.name, j.to)
	}
	return err
}

// inPlace reports whether the copy restores a prefix onto itself.
func (o *Options) inPlace() bool { return o.Past && o.From.contains(o.To) && o.To.contains(o.From) }

// contains reports whether every key below the other prefix is also below p.
func (p Place) contains(other Place) bool {
	return p.Bucket == other.Bucket && strings.HasPrefix(other.Prefix(), p.Prefix())
}

// renamed sets the destination of each job to the job's relative name below o.To.
func (o *Options) renamed(jobs iter.Seq[job]) iter.Seq[job] {
	return func(yield func(job) bool) {
		for j := range jobs {
			switch {
			case j.folder && j.rel == "" && o.To.Key == "": // The top level of a bucket has no marker.
				j.extra, j.implied = o.Move, !o.Move
			case j.err == nil:
				j.to = foci.Name{Bucket: o.To.Bucket, Key: o.To.Prefix() + j.rel}
				j.err = o.checkWithin(&j)
			}
			if !yield(j) {
				return
			}
		}
	}
}

// checkWithin sets j.path and validates the source and destination of a copy within the store.
func (o *Options) checkWithin(j *job) error {
	j.path = quoted(j.name.String())
	switch {
	case j.name == j.to && !o.Past:
		return foci.Errorf(foci.Invalid, "%s is both the source and the target", j.path)
	case j.name != j.to && o.Recursive && j.to.Bucket == o.From.Bucket && strings.HasPrefix(j.to.Key, o.From.Prefix()):
		// The copy could replace another source object before that object is read.
		return foci.Errorf(foci.Invalid, "its target %s is inside SRC; handle this object with a separate command", quoted(j.to.String()))
	}
	if err := j.name.Validate(); err != nil {
		return err
	}
	return j.to.Validate()
}
