package backups

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/foci-store/foci/internal/backup/cryptrepo"
	"github.com/foci-store/foci/internal/backup/place"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
)

// Origin is the repository from which a cluster was restored.
type Origin struct {
	Location place.Location
	// Host is the machine that has the directory, or the address of an S3 store that is not a destination of the
	// cluster.
	Host string
	Kind cryptrepo.Kind
}

// Inherit adds the repositories of a restored cluster's schedules to the cluster's known repositories. It also adds the
// origin, which may be nil. A run would otherwise create a new repository in the place of a vanished one.
func (a Admin) Inherit(ctx context.Context, origin *Origin) error {
	jobs, err := a.List(ctx)
	if err != nil {
		return err
	}
	stores, err := destination.NewStore(a.Session).All(ctx)
	if err != nil {
		return err
	}
	var items []backupplan.Repository
	if origin != nil {
		if items, err = origin.items(stores); err != nil {
			return err
		}
	}
	for i := range jobs {
		spec, err := backupplan.SpecOf(&jobs[i])
		if err != nil || jobs[i].Kind != job.Backup {
			continue
		}
		if at, err := ParseRepository(spec.Repository); err == nil { // Otherwise the schedule cannot run.
			more, _ := (&Origin{Location: at, Host: spec.Machine}).items(stores) // The path is absolute.
			items = append(items, more...)
		}
	}
	return backupplan.UpdateKnown(ctx, a.Session, func(k backupplan.Known) (backupplan.Known, error) {
		for _, item := range items {
			if !slices.ContainsFunc(k, func(r backupplan.Repository) bool { return r.Location == item.Location && r.Exists() }) {
				k = k.With(item)
			}
		}
		return k, nil
	})
}

// items returns an item for each name under which the cluster can write to the repository.
func (o *Origin) items(stores []*destination.Destination) (items []backupplan.Repository, err error) {
	item := backupplan.Repository{Inherited: true}
	if o.Kind == cryptrepo.Encrypted { // A plain repository may be a forgery, so the first backup into it still needs --plain.
		item.Kind = string(o.Kind)
	}
	if o.Location.Dir != "" {
		item.Host, item.Local = o.Host, true
		item.Location, err = filepath.Abs(o.Location.Dir)
		return []backupplan.Repository{item}, err
	}
	for _, d := range stores {
		if at := o.Location; d.Name == at.S3.Destination || at.IsDirect() && d.Kind == destination.S3 && d.Address == o.Host {
			at.S3.Destination = d.Name
			item.Location, item.Host = at.String(), d.Address
			items = append(items, item)
		}
	}
	return items, nil
}
