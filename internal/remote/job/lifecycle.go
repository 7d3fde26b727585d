package job

import (
	"context"
	"slices"
	"time"
)

// lifecycleName is the name of the [Lifecycle] job, unless another job has that name.
const lifecycleName = "lifecycle"

// LifecycleInterval is the time between two runs of the lifecycle rules.
const LifecycleInterval = 23 * time.Hour

// SetLifecycle defines the cluster's [Lifecycle] job if a bucket has rules, and removes the job otherwise. A paused job stays,
// so that later rules do not end the pause. SetLifecycle writes nothing if the definitions are already right.
func (s Store) SetLifecycle(ctx context.Context, hasRules bool) error {
	all, err := s.List(ctx)
	if err != nil {
		return err
	}
	isLifecycle := func(j Job) bool { return j.Kind == Lifecycle }
	isUnused := func(j Job) bool { return j.Kind == Lifecycle && !j.Paused }
	switch {
	case !hasRules && slices.ContainsFunc(all, isUnused):
		return s.edit(ctx, func(all []Job) ([]Job, error) { return slices.DeleteFunc(all, isUnused), nil })
	case !hasRules || slices.ContainsFunc(all, isLifecycle):
		return nil
	}
	j := Job{Name: lifecycleName, Kind: Lifecycle, Interval: LifecycleInterval}
	if err := s.prepare(ctx, &j); err != nil {
		return err
	}
	return s.edit(ctx, func(all []Job) ([]Job, error) {
		if slices.ContainsFunc(all, isLifecycle) {
			return nil, errUnchanged
		}
		named := j
		if _, err := find(all, j.Name); err == nil {
			named.Name += "-" + j.ID
		}
		return append(all, named), nil
	})
}
