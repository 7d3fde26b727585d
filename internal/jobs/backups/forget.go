package backups

import (
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/job"
)

// Forget stops the status reports about the manual backups at a location, and lets the next run create a new repository
// there. It changes nothing at the location. A directory's path must be absolute. Forget returns the names of the
// location's schedules.
func (a Admin) Forget(ctx context.Context, location string) (schedules []string, err error) {
	jobs, err := a.List(ctx)
	if err != nil {
		return nil, err
	}
	for i := range jobs {
		if spec, err := backupplan.SpecOf(&jobs[i]); err == nil && jobs[i].Kind == job.Backup && spec.Repository == location {
			schedules = append(schedules, jobs[i].Name)
		}
	}
	err = backupplan.UpdateKnown(ctx, a.Session, func(k backupplan.Known) (backupplan.Known, error) {
		isNamed := func(r backupplan.Repository) bool { return r.Location == location || r.Series() == location }
		switch {
		case slices.ContainsFunc(k, isNamed):
		case len(schedules) > 0: // The schedule has not run since an upgrade or a restore.
			k = append(k, backupplan.Repository{Location: location})
		default:
			return nil, &foci.Error{Kind: foci.NotFound, Where: foci.Clip(location), Msg: "the cluster knows no repository at this location", Fix: "list the repositories with foci backups status"}
		}
		for i := range k {
			if isNamed(k[i]) {
				k[i].Forgotten, k[i].Manual = true, nil
			}
		}
		return k, nil
	})
	if err != nil {
		return nil, err
	}
	for _, name := range schedules { // Request a run, which clears the report that the repository has vanished.
		if err := a.Compare(ctx, name); err != nil {
			return nil, err
		}
	}
	return schedules, nil
}
