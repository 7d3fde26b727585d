package transfer

import (
	"context"
	"iter"
	"path"
	"strings"

	"github.com/foci-store/foci"
)

// planWithin plans a copy within the store. The data passes through this process.
func (c *Copy) planWithin(ctx context.Context, o *Options) error {
	c.do = func(ctx context.Context, j job) (int64, error) {
		n, err := o.Objects.Copy(ctx, j.name, j.to)
		if err == nil && o.Move {
			err = o.Objects.Remove(ctx, j.name)
		}
		return n, err
	}
	if !o.Recursive {
		j := job{name: foci.Name{Bucket: o.From.Bucket, Key: o.From.Key}, to: foci.Name{Bucket: o.To.Bucket, Key: o.To.keyFor(path.Base(o.From.Key))}, size: -1}
		if err := checkWithin(&j); err != nil {
			return &ArgumentError{err}
		}
		c.jobs = single(j)
		return nil
	}
	if o.From.Bucket == o.To.Bucket && strings.HasPrefix(o.To.Prefix(), o.From.Prefix()) {
		return badArgument("DST is inside SRC, so the copy would never end: choose a DST outside SRC")
	}
	jobs, _, err := requireNonEmpty(listed(ctx, o.Objects, o.From), o.From)
	c.jobs = renamed(jobs, o.To)
	return err
}

// renamed sets the destination of each job to the job's relative name below destination.
func renamed(jobs iter.Seq[job], destination Place) iter.Seq[job] {
	return func(yield func(job) bool) {
		for j := range jobs {
			if j.err == nil {
				j.to = foci.Name{Bucket: destination.Bucket, Key: destination.Prefix() + j.rel}
				j.err = checkWithin(&j)
			}
			if !yield(j) {
				return
			}
		}
	}
}

// checkWithin sets j.path and validates the source and destination of a copy within the store.
func checkWithin(j *job) error {
	j.path = quoted(j.name.String())
	if j.name == j.to {
		return foci.Errorf(foci.Invalid, "%s is both the source and the target", j.path)
	}
	if err := j.name.Validate(); err != nil {
		return err
	}
	return j.to.Validate()
}
