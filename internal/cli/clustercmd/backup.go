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

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/place"
	"github.com/foci-store/foci/internal/backup/s3repo"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/jobs/backups"
	"github.com/foci-store/foci/internal/server/settings"
)

// maxBackupParallel bounds --parallel, because each range or file in progress needs buffers.
const maxBackupParallel = 64

// backupFlags are the flags of the commands that write or read a backup.
type backupFlags struct {
	locationFlags
	parallel int
	id       string
}

const backupHelp = `Back up the cluster or some buckets while the cluster keeps serving. The backup contains every write
that was acknowledged before the command started. For regular backups, use foci backups schedule.

LOCATION is a repository: a local directory, or dest://DESTINATION/BUCKET[/PREFIX] for an S3 store that
foci destination has defined. A new directory must be empty or missing. Each backup stores only the
changes, and can be restored by itself.

A new repository is encrypted, so first save and confirm the recovery key; see foci help recovery-key.
If the command is interrupted, run it again. It needs an administrator credential.

  # Add a backup to a local repository
  foci backups create /mnt/backup/repo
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

  # Verify a local backup without a cluster
  foci backups verify /mnt/backup/repo --recovery-key recovery.key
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
	verifyRuns int
	plan       backup.Plan
}

func (f *createFlags) add(a *command.App, c *cobra.Command) {
	c.Flags().BoolVar(&f.plan.Full, "full", false, "store all content again, and share no file with earlier backups")
	c.Flags().StringSliceVar(&f.plan.Buckets, "bucket", nil, "back up only this bucket or file system; may be repeated")
	c.Flags().IntVar(&f.verifyRuns, "verify-runs", 0, "verify the whole repository in this `number` of runs (default: 30, or fewer if runs are less frequent than daily)")
	f.addParallel(c)
	f.addForBackup(a, c)
}

func (f *createFlags) create(a *command.App, c *cobra.Command, name string) error {
	if strings.HasPrefix(name, s3repo.DirectScheme) {
		return command.Usagef("LOCATION cannot be an s3:// URL: define the store with foci destination add, and use %sDESTINATION/BUCKET[/PREFIX]", s3repo.Scheme)
	}
	if f.verifyRuns < 0 {
		return command.Usagef("--verify-runs %d: want at least 1, or 0 for the default", f.verifyRuns)
	}
	return runBackup(a, c, &f.backupFlags, "saved", func(ctx context.Context, o backup.Options) (r backup.Report, err error) {
		err = f.withAccess(ctx, name, true, o.Patience, func(ctx context.Context, at place.Location, access place.Access) error {
			r, err = backups.Manual{
				Location: at, Access: access, Host: a.Host().Hostname(), Plan: f.plan, Options: o, VerifyRuns: f.verifyRuns, Unattended: !a.Interactive(),
			}.Run(ctx)
			return err
		})
		return r, err
	})
}

func (f *backupFlags) verify(a *command.App, c *cobra.Command, name string) error {
	return runBackup(a, c, f, "verified", func(ctx context.Context, o backup.Options) (r backup.Report, err error) {
		err = f.with(ctx, name, false, o.Patience, func(ctx context.Context, _ *client.Client, l location) error {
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
	f.addParallel(c)
	f.locationFlags.add(a, c)
	f.addAsOf(c)
}

func (f *backupFlags) addParallel(c *cobra.Command) {
	c.Flags().IntVar(&f.parallel, "parallel", 4, "number of parts to process concurrently; each uses up to 200 MiB of memory")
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

// runBackup runs a backup, verification or restore with a progress display, and prints a summary. The summary starts
// with the verb argument, such as "saved".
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
			snapshots := ""
			if s.Snapshots > 0 {
				snapshots = ", with " + command.Plural(s.Snapshots, "snapshot")
			} else if s.OmittedSnapshots > 0 {
				snapshots = ", without its " + command.Plural(s.OmittedSnapshots, "snapshot")
			}
			if err := a.Line("%s file system %s as of %s: %v%s", verb, s.Name, command.FormatTime(s.Frozen), settings.Size(s.Size), snapshots); err != nil {
				return err
			}
		}
		if err := describeStored(a, &r, verb == "saved"); err != nil {
			return err
		}
		kept := ""
		if r.Kept > 0 {
			kept = fmt.Sprintf(" (%d kept from an earlier run)", r.Kept)
		}
		return a.Line("%s %s, counting Foci's own records: %v in %s%s, in %s", verb, command.Plural(int(r.Live), "object"),
			settings.Size(r.Size), command.Plural(r.Files, "backup file"), kept, command.FormatAge(time.Since(began)))
	})
	return cmp.Or(err, printErr)
}

// describeStored prints the line that identifies a backup of a repository. isNew reports that the command has made the backup.
func describeStored(a *command.App, r *backup.Report, isNew bool) error {
	if !r.InRepository {
		return nil
	}
	kind := "full"
	if r.Parent != "" {
		kind = "incremental"
	}
	if !isNew {
		return a.Line("backup %s of %s: %s", r.Backup, scopeOf(r), kind)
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
