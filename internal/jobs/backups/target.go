package backups

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/cryptrepo"
	"github.com/foci-store/foci/internal/backup/place"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// target is the repository of a run, before it is opened.
type target struct {
	at     place.Location
	access place.Access
	// item describes the repository for the list of known repositories. Its Kind is set once the repository is open.
	item backupplan.Repository
}

// newTarget describes a location. The destination is nil for a directory, whose path must be absolute.
func newTarget(at place.Location, a place.Access, host string, d *destination.Opened) *target {
	t := &target{at: at, access: a, item: backupplan.Repository{Location: at.String(), Host: host, Local: d == nil}}
	if d != nil {
		t.item.Host = d.Address
		t.access.Destination = func(context.Context, string) (*destination.Opened, error) { return d, nil }
	} else {
		t.item.Mount = vfs.Mounts().PointOf(realPath(at.Dir))
	}
	return t
}

// realPath resolves the symbolic links in the part of an absolute path that exists.
func realPath(path string) string {
	resolved, err := filepath.EvalSymlinks(path)
	if parent := filepath.Dir(path); err != nil && parent != path {
		return filepath.Join(realPath(parent), filepath.Base(path))
	}
	return cmp.Or(resolved, path)
}

// expect makes the target refuse a repository whose kind differs from that of the known repository. The argument may be
// nil. Without this check, anybody who can write to the store could replace an encrypted repository with a plain one,
// and read the next backup.
func (t *target) expect(known *backupplan.Repository) {
	if known != nil && known.Exists() && t.access.Want == "" {
		t.access.Want = cryptrepo.Kind(known.Kind)
	}
}

// open opens the repository. If the location has no repository, open creates it, unless the cluster expects an existing
// repository there.
func (t *target) open(ctx context.Context, isExpected bool) (p *place.Place, isNew bool, err error) {
	p, err = place.OpenForBackup(ctx, t.at, t.access)
	if errors.Is(err, place.ErrNoRepository) {
		if isExpected {
			return nil, false, t.vanished()
		}
		isNew = true
		p, err = place.Create(ctx, t.at, t.access)
	}
	if err != nil {
		return nil, false, err
	}
	t.item.Kind = string(p.Repository.Kind)
	return p, isNew, nil
}

func (t *target) vanished() error {
	cause := "find out what has emptied the store (in a bucket with versioning, foci backups ls shows how to read the earlier state)"
	if t.item.Local {
		cause = "mount its disk"
	}
	return &foci.Error{
		Kind: foci.PreconditionFailed, Where: t.item.Location, Msg: "earlier backups went to this location", Err: place.ErrVanished,
		Fix: cause + ", or begin a new repository there with " + backupplan.ForgetCommand(t.item.Location),
	}
}

// remember adds the target to the known repositories.
func (t *target) remember(ctx context.Context, s *client.Session) error {
	return backupplan.UpdateKnown(ctx, s, func(k backupplan.Known) (backupplan.Known, error) { return k.With(t.item), nil })
}
