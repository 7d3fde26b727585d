package clustercmd

import (
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/cryptrepo"
	"github.com/foci-store/foci/internal/backup/place"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/backup/s3repo"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/destination"
)

// locationFlags are the flags with which a command reaches its LOCATION.
type locationFlags struct {
	command.Remote
	app *command.App
	// direct, secretFile and caFile define the store of an s3:// location.
	direct             destination.Destination
	secretFile, caFile string

	recoveryKey recoveryKeyFlag
	plain       bool
	asOf        time.Time
}

// add adds the flags of a command that needs an existing repository.
func (f *locationFlags) add(a *command.App, c *cobra.Command) {
	flags := c.Flags()
	flags.StringVar(&f.direct.Address, "endpoint", "", "s3://: `URL` of the store, such as https://s3.example.org")
	flags.StringVar(&f.secretFile, "secret", "", "s3://: `file` with the store's access key and secret key, or - for standard input")
	flags.StringVar(&f.direct.Region, "region", "", "s3://: region of the store (default: ask the store)")
	flags.StringVar((*string)(&f.direct.Addressing), "addressing", "", "s3://: name the bucket in the URL's path (path) or in its host (virtual)")
	flags.StringVar(&f.caFile, "ca", "", "s3://: PEM `file` with the only authorities to trust for TLS")
	f.recoveryKey.add(c)
	f.addCluster(a, c)
}

// addForBackup adds the flags of a command that writes a backup.
func (f *locationFlags) addForBackup(a *command.App, c *cobra.Command) {
	c.Flags().BoolVar(&f.plain, "plain", false, "do not encrypt a new repository; it then holds no keys, and the store's operator can read it")
	f.addCluster(a, c)
}

func (f *locationFlags) addCluster(a *command.App, c *cobra.Command) {
	f.app, f.TimeoutPerOperation = a, true
	f.Remote.Add(a, c)
}

func locationArg(c *cobra.Command, args []string) error {
	if err := command.UsageArgs(cobra.ExactArgs(1))(c, args); err != nil {
		return err
	}
	return checkLocation(args[0])
}

func checkLocation(name string) error {
	_, err := parseLocation(name)
	return err
}

func parseLocation(name string) (place.Location, error) {
	if !strings.HasPrefix(name, s3repo.Scheme) && !strings.HasPrefix(name, s3repo.DirectScheme) {
		if err := command.CheckLocalPath("DIR", name); err != nil {
			return place.Location{}, err
		}
	}
	l, err := place.Parse(name)
	return l, command.Usage(err)
}

// withAccess calls do with everything that is needed to reach a location. It connects to the cluster if the caller or
// the location needs the cluster. Otherwise Access.Client is nil.
func (f *locationFlags) withAccess(ctx context.Context, name string, connect bool, patience time.Duration, do func(context.Context, place.Location, place.Access) error) error {
	at, err := parseLocation(name)
	if err != nil {
		return err
	}
	if at.Dir != "" && !f.asOf.IsZero() {
		return command.Usagef("--as-of applies only to an S3 store with versioning; to choose an older backup in a directory, use --at or --backup")
	}
	access := place.Access{Patience: patience, AsOf: f.asOf}
	if access.RecoveryKey, err = f.recoveryKey.load(f.app); err != nil {
		return err
	}
	if f.plain {
		access.Want = cryptrepo.Plain
	}
	if at.IsDirect() {
		d, err := f.directStore()
		if err != nil {
			return err
		}
		access.Destination = func(context.Context, string) (*destination.Opened, error) { return d, nil }
	} else if f.direct.Address+f.direct.Region+string(f.direct.Addressing)+f.secretFile+f.caFile != "" {
		return command.Usagef("--endpoint, --secret, --region, --addressing and --ca apply only to a location of the form %sBUCKET[/PREFIX]", s3repo.DirectScheme)
	}
	if !connect && at.S3.Destination == "" {
		return do(ctx, at, access)
	}
	return f.WithClient(ctx, func(ctx context.Context, cl *client.Client) error {
		access.Client = cl
		return do(ctx, at, access)
	})
}

// with calls do with an existing repository or single backup. The client is nil as in [locationFlags.withAccess], unless
// the cluster has supplied the repository's key.
func (f *locationFlags) with(ctx context.Context, name string, connect bool, patience time.Duration, do func(context.Context, *client.Client, location) error) error {
	return f.withAccess(ctx, name, connect, patience, func(ctx context.Context, at place.Location, access place.Access) error {
		p, err := place.Open(ctx, at, access)
		if errors.Is(err, cryptrepo.ErrLocked) { // The cluster that owns the repository can supply its key.
			cl, dialErr := f.Dial(ctx)
			if dialErr != nil {
				return &foci.Error{
					Kind: foci.Denied, Where: at.String(), Msg: "the repository is encrypted, and no cluster can be reached to supply its key",
					Fix: "give your copy of the recovery key with --recovery-key FILE; foci status shows why the cluster cannot be reached",
				}
			}
			defer func() { _ = command.CloseClient(ctx, cl) }() // The client has written nothing.
			access.Client = cl
			p, err = place.Open(ctx, at, access)
		}
		if err != nil {
			if foci.KindOf(err) != foci.Unreachable { // The search would wait for the store once more.
				f.warnOfTampering(ctx, at, access, true)
			}
			return err
		}
		defer p.Close()
		hasWarned := f.warnOfTampering(ctx, at, access, false)
		err = usePlace(ctx, access.Client, p, do)
		if !hasWarned && (errors.Is(err, foci.Corrupt) || errors.Is(err, backup.ErrIncomplete)) {
			f.warnOfTampering(ctx, at, access, true)
		}
		return err
	})
}

// usePlace calls do with an open location. The client may be nil.
func usePlace(ctx context.Context, cl *client.Client, p *place.Place, do func(context.Context, *client.Client, location) error) error {
	if cl != nil && (p.Single || p.Repository.Kind == cryptrepo.Plain) {
		if err := refuseDowngrade(ctx, cl, p.Location); err != nil {
			return err
		}
	}
	l := location{store: p.Store, repository: p.Repository}
	if p.Single {
		l.dir = p.Dir
	}
	return do(ctx, cl, l)
}

// knownTimeout limits the wait for the cluster's list of repositories.
const knownTimeout = 15 * time.Second

// refuseDowngrade fails if a location holds plain backups, although the cluster knows only an encrypted repository
// there. Nothing authenticates a plain backup, so anybody who can write to the store could otherwise choose the data
// that a restore stores.
func refuseDowngrade(ctx context.Context, cl *client.Client, at place.Location) (err error) {
	name := at.String()
	if at.Dir != "" {
		if name, err = filepath.Abs(at.Dir); err != nil {
			return err
		}
	}
	// Ignore the error, because a cluster that has lost the list must still be able to restore. That is safe: this
	// check protects against the store's operator, who cannot make the cluster lose the list.
	known, _ := backupplan.ReadKnown(ctx, cl.Session(client.SessionOptions{Timeout: knownTimeout}))
	has := func(kind cryptrepo.Kind) bool {
		return slices.ContainsFunc(known, func(r backupplan.Repository) bool {
			return r.Location == name && r.Exists() && r.Kind == string(kind)
		})
	}
	if !has(cryptrepo.Encrypted) || has(cryptrepo.Plain) { // Two machines may have different repositories at one path.
		return nil
	}
	return &foci.Error{
		Kind: foci.Conflict, Where: name, Msg: "the repository was encrypted, and plain backups have taken its place",
		Fix: "find out who has changed the location; if you trust these backups, run " + backupplan.ForgetCommand(name),
	}
}

// directStore returns the store that the flags define.
func (f *locationFlags) directStore() (*destination.Opened, error) {
	if f.direct.Address == "" || f.secretFile == "" {
		return nil, command.Usagef("an %s location needs --endpoint URL and --secret FILE; with a running cluster, you can also use %sDESTINATION/BUCKET[/PREFIX]", s3repo.DirectScheme, s3repo.Scheme)
	}
	d := &destination.Opened{Destination: f.direct, Network: f.app.Network}
	d.Name, d.Kind, d.Address = "endpoint", destination.S3, strings.TrimSuffix(d.Address, "/")
	text, err := f.app.ReadText(f.secretFile, 2*destination.MaxSecret) // UTF-16 doubles the size.
	if unreadable, ok := errors.AsType[*fs.PathError](err); ok {       // The path is omitted, because it may be the secret itself.
		return nil, command.Usagef("the --secret file cannot be read: %v (--secret takes the path of a file, not the secret)", unreadable.Err)
	}
	if err == nil {
		d.Secret, err = destination.ParseSecret(destination.S3, text)
	}
	if err == nil && f.caFile != "" {
		text, err = f.app.ReadText(f.caFile, destination.MaxCA)
		if d.CA = string(text); err == nil && d.CA == "" {
			return nil, command.Usagef("the --ca file is empty")
		}
	}
	if err == nil {
		err = d.Validate()
	}
	return d, command.Usage(err)
}

// location is an open repository, or a single backup of an earlier release.
type location struct {
	store repo.Store
	// dir is the directory of a single backup. It is empty for a repository.
	dir string
	// repository is nil for a single backup.
	repository *cryptrepo.Repository
}

// keys returns the keys for the restore of the backup with the given ID. It returns nil unless a recovery key has opened the
// location.
func (l location) keys(ctx context.Context, id string) (*cryptrepo.Keys, error) {
	if l.repository == nil {
		return nil, nil
	}
	return l.repository.Keys(ctx, id)
}

// open returns the backup with the given ID, or the newest backup.
func (l location) open(ctx context.Context, id string) (backup.Source, error) {
	if l.dir == "" {
		return backup.OpenRepository(ctx, l.store, id)
	}
	if id != "" {
		return nil, l.requireRepository()
	}
	return backup.OpenDirectory(l.dir, backup.Options{})
}

func (l location) requireRepository() error {
	if l.dir == "" {
		return nil
	}
	return &foci.Error{Kind: foci.NotFound, Where: l.dir, Msg: "the directory is not a repository of backups", Fix: "it holds a single backup, which has no ID; delete the directory to remove that backup"}
}
