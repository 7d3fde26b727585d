package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/backup/s3repo"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/server/settings"
)

// maxBackupParallel bounds --parallel, because each range or file in progress needs buffers.
const maxBackupParallel = 64

// backupFlags are the flags of the commands that write or read a backup.
type backupFlags struct {
	command.Remote
	parallel int
	id       string
}

const backupHelp = `Save objects, with their versions, appends and metadata. The cluster stays in service, and the backup
contains every write that was acknowledged before the command started. A minority of the groups may be
down, because the command reads from enough groups to see every such write. To let the cluster make
backups by itself, use foci backups schedule.

LOCATION is a local directory, or dest://DESTINATION/BUCKET[/PREFIX] for an S3 store that foci
destination has defined. There are two kinds of locations:

- A repository holds many backups. Each backup after the first stores only the changes, and each
  can be restored by itself. An S3 location is always a repository. A new directory becomes one
  with --incremental or --bucket. Use foci backups ls to list the backups.
- Any other directory holds one backup of the whole cluster, which is complete once the directory
  contains manifest.json.

Each file system is saved as of one moment, without its snapshots. The command copies the metadata to
memory and to a file in $TMPDIR.

Encrypted objects stay encrypted in the backup. Keep a copy of the nodes' master key file, because a
restore needs it.

If the command is interrupted, run it again: it keeps the saved data and fetches the rest.

This command needs an administrator credential, such as the admin.credential file that foci serve creates.
See docs/operations/backup.md for details.

  # Create one full backup
  foci backups create /mnt/backup/2026-07-01
  # Add a backup to a local repository
  foci backups create --incremental /mnt/backup/repo
  # Add a backup of two buckets to a repository in an S3 store
  foci backups create --bucket photos --bucket home dest://offsite/backups/foci`

func backupsCreateCommand(a *command.App) *cobra.Command {
	var f createFlags
	c := &cobra.Command{
		Use: "create LOCATION", Short: "Back up the cluster or some buckets to a directory or an S3 store", Long: backupHelp, Args: locationArg,
		RunE: func(c *cobra.Command, args []string) error { return f.create(a, c, args[0]) },
	}
	f.add(a, c)
	return c
}

func backupsVerifyCommand(a *command.App) *cobra.Command {
	var f backupFlags
	c := &cobra.Command{
		Use: "verify LOCATION", Short: "Read a whole backup and report its damage", Args: locationArg,
		Long: `Read a whole backup and report its damage. In a repository, the command also marks the damaged files,
so that the next backup stores their content again.

  # Verify a local backup, which needs no cluster
  foci backups verify /mnt/backup/2026-07-01
  # Verify the newest backup in an S3 store, which needs an administrator credential
  foci backups verify dest://offsite/backups/foci`,
		RunE: func(c *cobra.Command, args []string) error { return f.verify(a, c, args[0]) },
	}
	f.add(a, c)
	f.addID(c)
	return c
}

// createFlags are the flags of foci backups create.
type createFlags struct {
	backupFlags
	incremental bool
	plan        backup.Plan
}

func (f *createFlags) add(a *command.App, c *cobra.Command) {
	c.Flags().BoolVar(&f.incremental, "incremental", false, "make a new directory a repository, in which later backups store only the changes")
	c.Flags().BoolVar(&f.plan.Full, "full", false, "store all content again, and share no file with earlier backups")
	c.Flags().StringSliceVar(&f.plan.Buckets, "bucket", nil, "back up only this bucket or file system; may be repeated")
	f.backupFlags.add(a, c)
}

func (f *createFlags) needsRepository() bool {
	return f.incremental || f.plan.Full || len(f.plan.Buckets) > 0
}

func (f *createFlags) create(a *command.App, c *cobra.Command, name string) error {
	return runBackup(a, c, &f.backupFlags, "saved", func(ctx context.Context, o backup.Options) (r backup.Report, err error) {
		err = withLocation(ctx, &f.Remote, name, true, o.Patience, func(ctx context.Context, cl *client.Client, l location) (err error) {
			r, err = l.save(ctx, cl, f.needsRepository(), f.plan, o)
			return err
		})
		return r, err
	})
}

func (f *backupFlags) verify(a *command.App, c *cobra.Command, name string) error {
	return runBackup(a, c, f, "verified", func(ctx context.Context, o backup.Options) (r backup.Report, err error) {
		err = withLocation(ctx, &f.Remote, name, false, o.Patience, func(ctx context.Context, _ *client.Client, l location) error {
			from, err := l.open(ctx, f.id)
			if err == nil {
				r, err = backup.VerifySource(ctx, from, o)
			}
			return err
		})
		return r, err
	})
}

func (f *backupFlags) add(a *command.App, c *cobra.Command) {
	c.Flags().IntVar(&f.parallel, "parallel", 4, "number of files to process concurrently; each uses up to 40 MiB of memory, or 200 MiB in a repository")
	f.TimeoutPerOperation = true
	f.Remote.Add(a, c)
}

// addID adds the flag of the commands that read a backup.
func (f *backupFlags) addID(c *cobra.Command) {
	c.Flags().StringVar(&f.id, "backup", "", "`ID` of the backup to read from a repository (default the newest)")
}

// options validates the flags and converts them.
func (f *backupFlags) options(c *cobra.Command) (backup.Options, error) {
	o := backup.Options{Parallel: f.parallel, Progress: new(backup.Progress)}
	if f.parallel < 1 || f.parallel > maxBackupParallel {
		return o, command.Usagef("--parallel %d: want 1 to %d", f.parallel, maxBackupParallel)
	}
	if c.Flags().Changed("backup") && f.id == "" {
		return o, command.Usagef("--backup is empty: want an ID from foci backups ls")
	}
	if c.Flags().Changed("bucket") && c.Flag("bucket").Value.String() == "[]" {
		return o, command.Usagef("--bucket is empty: want the name of a bucket")
	}
	if c.Flags().Changed("timeout") {
		o.Patience = f.Timeout
	}
	return o, nil
}

func locationArg(c *cobra.Command, args []string) error {
	if err := command.UsageArgs(cobra.ExactArgs(1))(c, args); err != nil {
		return err
	}
	return checkLocation(args[0])
}

func checkLocation(name string) error {
	if strings.HasPrefix(name, s3repo.Scheme) {
		if _, err := s3repo.Parse(name); err != nil {
			return command.Usagef("%v", err)
		}
		return nil
	}
	if strings.HasPrefix(name, "s3://") {
		return command.Usagef("LOCATION cannot be an s3:// URL: define the store with foci destination add, and use %sDESTINATION/BUCKET[/PREFIX]", s3repo.Scheme)
	}
	return command.CheckLocalPath("DIR", name)
}

// location is the place of a repository or of a single backup.
type location struct {
	store repo.Store
	// dir is the path of a local directory that is not a repository yet. Otherwise it is empty.
	dir string
}

// defaultPatience is how long a command waits for an S3 store that is down.
const defaultPatience = 2 * time.Minute

// withLocation calls do with the location that has the given name. It connects to the cluster if the caller or the
// location needs the cluster. Otherwise the client is nil.
func withLocation(ctx context.Context, r *command.Remote, name string, connect bool, patience time.Duration, do func(context.Context, *client.Client, location) error) error {
	if at, err := s3repo.Parse(name); err == nil {
		return r.WithClient(ctx, func(ctx context.Context, cl *client.Client) error {
			d, err := destination.NewStore(cl.Session(client.SessionOptions{})).Open(ctx, at.Destination, destination.S3)
			if err != nil {
				return err
			}
			store, err := s3repo.Open(d, at, cmp.Or(patience, defaultPatience))
			if err != nil {
				return err
			}
			defer store.S3.Close()
			return do(ctx, cl, location{store: store})
		})
	}
	l := location{store: repo.Directory(name)}
	if !backup.IsRepository(name) {
		l.dir = name
	}
	if !connect {
		return do(ctx, nil, l)
	}
	return r.WithClient(ctx, func(ctx context.Context, cl *client.Client) error { return do(ctx, cl, l) })
}

func (l location) save(ctx context.Context, cl *client.Client, needsRepository bool, plan backup.Plan, o backup.Options) (backup.Report, error) {
	switch {
	case l.dir != "" && !needsRepository:
		return backup.Save(ctx, cl, l.dir, o)
	case l.dir != "" && backup.IsSingle(l.dir):
		return backup.Report{}, &foci.Error{Kind: foci.Invalid, Where: l.dir, Msg: "the directory holds a single backup, so it cannot become a repository", Fix: "specify a new directory"}
	}
	return backup.SaveTo(ctx, cl, l.store, plan, o)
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

// openForBucket is like open, for the restore of one bucket into the cluster of cl.
func (l location) openForBucket(ctx context.Context, cl *client.Client, id, bucket string) (backup.Source, error) {
	if l.dir == "" {
		return backup.OpenForBucket(ctx, cl, l.store, id, bucket)
	}
	return l.open(ctx, id)
}

func (l location) requireRepository() error {
	if l.dir == "" {
		return nil
	}
	return &foci.Error{Kind: foci.NotFound, Where: l.dir, Msg: "the directory is not a repository of backups", Fix: "check the path; foci backups create --incremental creates a repository"}
}

// runBackup runs a backup, verification or restore with a progress display, and prints a summary. The
// summary starts with verb, such as "saved".
func runBackup(a *command.App, c *cobra.Command, f *backupFlags, verb string, do func(context.Context, backup.Options) (backup.Report, error)) error {
	o, err := f.options(c)
	if err != nil {
		return err
	}
	began := time.Now()
	finish := showBackup(a, o.Progress)
	r, err := do(c.Context(), o)
	finish()
	if err != nil && !errors.Is(err, backup.ErrIncomplete) {
		return err
	}
	for _, w := range slices.Concat(r.Warnings, r.Failures) {
		a.Message("%s", command.Printable(w))
	}
	printErr := a.Print(r, func() error {
		for _, s := range r.FileSystems {
			omitted := ""
			if s.OmittedSnapshots > 0 {
				omitted = ", without its " + command.Plural(s.OmittedSnapshots, "snapshot")
			}
			if err := a.Line("%s file system %s as of %s: %v%s", verb, s.Name, command.FormatTime(s.Frozen), settings.Size(s.Size), omitted); err != nil {
				return err
			}
		}
		if err := describeStored(a, &r); err != nil {
			return err
		}
		kept := ""
		if r.Kept > 0 {
			kept = fmt.Sprintf(" (%d kept from an earlier run)", r.Kept)
		}
		err := a.Line("%s %d objects, %d of them removed, with %d versions: %v in %d files%s, in %s",
			verb, r.Objects, r.Objects-r.Live, r.Records, settings.Size(r.Size), r.Files, kept, command.FormatAge(time.Since(began)))
		if err != nil || r.Objects == r.Live {
			return err
		}
		return a.Line("the counts include Foci's own records; the removed objects were deleted before the backup")
	})
	return cmp.Or(err, printErr)
}

// describeStored prints the line that identifies a backup of a repository.
func describeStored(a *command.App, r *backup.Report) error {
	if !r.InRepository {
		return nil
	}
	kind := "full"
	if r.Parent != "" {
		kind = "incremental"
	}
	return a.Line("backup %s of %s: %s, added %v", r.Backup, scopeOf(r), kind, settings.Size(r.Written))
}

func scopeOf(r *backup.Report) string {
	return command.Printable(cmp.Or(strings.Join(r.Buckets, ","), "the whole cluster"))
}

// showBackup displays the progress of a backup or restore if standard error is a terminal.
func showBackup(a *command.App, p *backup.Progress) (finish func()) {
	if !a.OnTerminal() {
		return func() {}
	}
	all := a.NewProgressLine()
	line := all.New(0, mpb.NopStyle(), mpb.PrependDecorators(decor.Any(func(decor.Statistics) string {
		s := fmt.Sprintf("%d objects, %v", p.Objects.Load(), settings.Size(p.Bytes.Load()))
		if total := p.Total.Load(); total > 0 {
			s += fmt.Sprintf(" of about %v", settings.Size(total))
		}
		if reason := p.AwaitedMount.Load(); reason != nil {
			s += "; " + *reason
		}
		return s
	})))
	return func() {
		line.Abort(true)
		all.Wait()
	}
}
