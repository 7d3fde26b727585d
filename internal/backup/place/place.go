package place

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/cryptrepo"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/backup/s3repo"
	"github.com/foci-store/foci/internal/cluster/recoverykey"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// defaultPatience is the default of [Access.Patience].
const defaultPatience = 2 * time.Minute

// ErrNoRepository is in the chain of the error that [Open] returns for a location without a repository.
var ErrNoRepository = errors.New("the location has no repository of backups")

// Access holds everything that is needed to reach a location.
type Access struct {
	// Client is an administrator's client of the cluster. It is nil if the caller works without a cluster.
	Client *client.Client
	// Destination returns the S3 store of a location. The name is empty for a location that [Location.IsDirect]. If
	// Destination is nil, Client fetches the destination from the cluster.
	Destination func(ctx context.Context, name string) (*destination.Opened, error)
	// FS holds the local directories. Nil means the operating system's file system.
	FS vfs.FS
	// Patience is how long a request is repeated while an S3 store is down. The default is 2 minutes.
	Patience time.Duration
	// RecoveryKey opens an encrypted repository in [Open]. If it is nil, Client fetches the repository's key from the cluster.
	RecoveryKey *recoverykey.Key
	// Want is the kind of repository that a new backup needs; see [cryptrepo.OpenForBackup]. [Open] ignores it.
	Want cryptrepo.Kind
	// AsOf, unless it is zero, makes [Open] show a repository in an S3 store as it was at that time; see [s3repo.Store.AsOf].
	AsOf time.Time
}

// Place is an open location. The caller must close it.
type Place struct {
	Location
	// Store holds the repository. It is nil if Single is set.
	Store repo.Store
	// Repository gives the kind and the keys of Store. It is nil if Single is set.
	Repository *cryptrepo.Repository
	// Single reports that the directory holds one backup in the format of package archive, and no repository.
	Single bool

	raw   repo.Store
	dir   *directory    // dir is the raw store of a local location, and otherwise nil.
	s3    *s3repo.Store // s3 is the raw store of a location in an S3 store as it is now, and otherwise nil.
	close func()
}

// Close releases the connections to the store, or the directory.
func (p *Place) Close() { p.close() }

// Open opens an existing repository, or a directory with a single backup.
func Open(ctx context.Context, l Location, a Access) (*Place, error) {
	existing := func(raw repo.Store) (*cryptrepo.Repository, error) {
		return cryptrepo.Open(ctx, raw, cryptrepo.Access{Key: a.RecoveryKey, Client: a.Client})
	}
	return a.open(ctx, l, existing, func(p *Place) error {
		if p.dir != nil && p.dir.holdsSingle() {
			p.Single = true
			if a.RecoveryKey != nil {
				return cryptrepo.ErrNotEncrypted(l.String())
			}
			return nil
		}
		if !a.AsOf.IsZero() {
			return &foci.Error{
				Kind: foci.NotFound, Where: l.String() + " as of " + a.AsOf.UTC().Format(time.RFC3339), Err: ErrNoRepository,
				Fix: "choose a time after the first backup, and before the repository was deleted",
			}
		}
		return errNoRepository(l)
	})
}

func errNoRepository(l Location) error {
	return &foci.Error{Kind: foci.NotFound, Where: l.String(), Err: ErrNoRepository, Fix: "check the location, and that its disk is mounted; foci backups create makes a repository"}
}

// OpenForBackup is like [Create], but fails like [Open] if the location has no repository.
func OpenForBackup(ctx context.Context, l Location, a Access) (*Place, error) {
	return a.openForBackup(ctx, l, func(*Place) error { return errNoRepository(l) })
}

func (a *Access) openForBackup(ctx context.Context, l Location, absent func(*Place) error) (*Place, error) {
	existing := func(raw repo.Store) (*cryptrepo.Repository, error) {
		return cryptrepo.OpenForBackup(ctx, raw, a.Client, a.Want)
	}
	return a.open(ctx, l, existing, absent)
}

// Create opens a repository for a new backup, and makes a repository if the location has none. A local directory must then be empty or missing.
func Create(ctx context.Context, l Location, a Access) (*Place, error) {
	return a.openForBackup(ctx, l, func(p *Place) (err error) {
		if p.dir != nil {
			if err := p.dir.create(); err != nil {
				return err
			}
		}
		// The marker comes last. Otherwise a crash could leave a repository without keys, which would count as plain.
		if p.Repository, err = cryptrepo.Create(ctx, p.raw, a.Client, a.Want); err != nil {
			return err
		}
		return repo.Mark(ctx, p.raw)
	})
}

// open connects to a location. It calls the existing function if the location has a repository, and the absent function
// otherwise.
func (a *Access) open(ctx context.Context, l Location, existing func(raw repo.Store) (*cryptrepo.Repository, error), absent func(*Place) error) (*Place, error) {
	p, err := a.connect(ctx, l)
	if err != nil {
		return nil, err
	}
	exists, err := p.isRepository(ctx)
	switch {
	case err != nil:
	case exists:
		p.Repository, err = existing(p.raw)
	default:
		err = absent(p)
	}
	if err != nil {
		p.Close()
		return nil, err
	}
	if p.Repository != nil {
		p.Store = p.Repository.Store
	}
	if p.dir != nil {
		p.dir.watchMarker()
	}
	return p, nil
}

// connect returns a place that has only its raw store.
func (a *Access) connect(ctx context.Context, l Location) (*Place, error) {
	if l.Dir != "" {
		dir, err := openDirectory(cmp.Or(a.FS, vfs.OS()), l.Dir)
		if err != nil {
			return nil, err
		}
		return &Place{Location: l, raw: dir, dir: dir, close: dir.pin.Release}, nil
	}
	store, err := a.connectS3(ctx, l)
	if err != nil {
		return nil, err
	}
	if a.AsOf.IsZero() {
		return &Place{Location: l, raw: store, s3: store, close: store.S3.Close}, nil
	}
	past, err := store.AsOf(ctx, a.AsOf)
	if err != nil {
		store.S3.Close()
		return nil, err
	}
	return &Place{Location: l, raw: past, close: store.S3.Close}, nil
}

func (a *Access) connectS3(ctx context.Context, l Location) (*s3repo.Store, error) {
	d, err := a.destination(ctx, l.S3.Destination)
	if err != nil {
		return nil, err
	}
	return s3repo.Open(d, l.S3, cmp.Or(a.Patience, defaultPatience))
}

func (a *Access) destination(ctx context.Context, name string) (*destination.Opened, error) {
	switch {
	case a.Destination != nil:
		return a.Destination(ctx, name)
	case name == "" || a.Client == nil:
		return nil, &foci.Error{Kind: foci.Invalid, Msg: "the address of the S3 store is unknown", Fix: "define the store with foci destination add, and use " + s3repo.Scheme + "DESTINATION/BUCKET[/PREFIX]"}
	}
	return destination.NewStore(a.Client.Session(client.SessionOptions{})).Open(ctx, name, destination.S3)
}

// isRepository also accepts a store that has backups but no marker. The marker is the oldest file, so a lifecycle rule
// deletes it first.
func (p *Place) isRepository(ctx context.Context) (bool, error) {
	if marked, err := hasFile(ctx, p.raw, repo.MarkerName); marked || err != nil {
		return marked, err
	}
	if _, isPast := p.raw.(repo.Past); isPast { // The times of the delete markers may be forged.
		if isEncrypted, err := cryptrepo.IsEncrypted(ctx, p.raw); isEncrypted || err != nil {
			return isEncrypted, err
		}
	}
	return repo.HasBackups(ctx, p.raw)
}

func hasFile(ctx context.Context, s repo.Store, name string) (bool, error) {
	_, err := s.Get(ctx, name, 0, 1)
	switch {
	case err == nil || repo.IsDamage(err):
		return true, nil
	case foci.KindOf(err) == foci.NotFound:
		return false, nil
	}
	return false, err
}
