package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cli/settings"
)

// maxBackupParallel bounds --parallel, because each range or file in progress uses up to 40 MiB.
const maxBackupParallel = 64

// backupFlags are the flags of backup and restore.
type backupFlags struct {
	command.Remote
	parallel int
}

func backupCommand(a *command.App) *cobra.Command {
	f := backupFlags{Remote: command.Remote{TimeoutPerOperation: true}}
	var verify bool
	c := &cobra.Command{
		Use:   "backup DIR",
		Short: "Back up the whole cluster to a local directory",
		Long: `Save every object, with its versions, appends and metadata, to files in DIR. DIR is created if
necessary. The cluster stays in service, and the backup contains every write that was acknowledged
before the command started. A minority of the groups may be down, because the command reads from
enough groups to see every such write.

Each file system is saved as of one moment, without its snapshots. The command copies the metadata to
memory and to a file in $TMPDIR. In format 1, the mounts cannot make changes during that copy.

Encrypted objects stay encrypted in the backup. Keep a copy of the nodes' master key file, because a
restore needs it.

The backup is complete once DIR contains manifest.json. If the command is interrupted, run it again:
it verifies and keeps the complete files, and fetches the rest.

This command needs an administrator credential, such as the admin.credential that foci init creates.
See docs/operations/backup.md for details.

  # Create a backup
  foci backup /mnt/backup/2026-07-01
  # Verify a backup, which needs no cluster
  foci backup --verify /mnt/backup/2026-07-01`,
		Args: command.DirectoryArg,
		RunE: func(c *cobra.Command, args []string) error {
			if verify {
				return runBackup(a, c, &f, "verified", func(ctx context.Context, o backup.Options) (backup.Report, error) {
					return backup.Verify(ctx, args[0], o)
				})
			}
			return runBackup(a, c, &f, "saved", f.connected(func(ctx context.Context, cl *client.Client, o backup.Options) (backup.Report, error) {
				return backup.Save(ctx, cl, args[0], o)
			}))
		},
	}
	c.Flags().BoolVar(&verify, "verify", false, "verify the backup in DIR instead of creating one")
	f.add(a, c)
	return c
}

func restoreCommand(a *command.App) *cobra.Command {
	f := backupFlags{Remote: command.Remote{TimeoutPerOperation: true}}
	c := &cobra.Command{
		Use:   "restore DIR",
		Short: "Load a backup into a new, empty cluster",
		Long: `Load the backup in DIR into a newly created cluster. Every object is restored byte for byte, with
its versions, appends and metadata. The new cluster may have different nodes and groups than the
original. The command refuses a cluster that contains or has ever contained an object. Nothing else
may write to the cluster during the restore.

File systems are recreated, and can be mounted when the command has finished.

The whole backup is verified first, and nothing is stored if it is damaged, or if the nodes lack a
master key that the backup needs. If the command is interrupted, run it again to resume. If the
cluster refuses single items, the command restores the rest, lists those items and exits with status 1.

This command needs an administrator credential, such as the admin.credential that foci init creates.

  # Restore a backup
  foci restore /mnt/backup/2026-07-01`,
		Args: command.DirectoryArg,
		RunE: func(c *cobra.Command, args []string) error {
			return runBackup(a, c, &f, "restored", f.connected(func(ctx context.Context, cl *client.Client, o backup.Options) (backup.Report, error) {
				r, err := backup.Restore(ctx, cl, args[0], o)
				if err == nil || errors.Is(err, backup.ErrIncomplete) {
					r.Warnings = lockoutWarnings(ctx, a, cl)
				}
				return r, err
			}))
		},
	}
	f.add(a, c)
	return c
}

func (f *backupFlags) add(a *command.App, c *cobra.Command) {
	c.Flags().IntVar(&f.parallel, "parallel", 4, "number of files to process concurrently; each uses up to 40 MiB of memory")
	f.Remote.Add(a, c)
}

// connected wraps do in a function that connects to the cluster first and disconnects afterwards.
func (f *backupFlags) connected(do func(context.Context, *client.Client, backup.Options) (backup.Report, error)) func(context.Context, backup.Options) (backup.Report, error) {
	return func(ctx context.Context, o backup.Options) (r backup.Report, err error) {
		err = f.WithClient(ctx, func(ctx context.Context, cl *client.Client) error {
			r, err = do(ctx, cl, o)
			return err
		})
		return r, err
	}
}

// runBackup runs a backup, verification or restore with a progress display, and prints a summary. The
// summary starts with verb, such as "saved".
func runBackup(a *command.App, c *cobra.Command, f *backupFlags, verb string, do func(context.Context, backup.Options) (backup.Report, error)) error {
	if f.parallel < 1 || f.parallel > maxBackupParallel {
		return command.Usagef("--parallel %d: want 1 to %d", f.parallel, maxBackupParallel)
	}
	o := backup.Options{Parallel: f.parallel, Progress: new(backup.Progress)}
	if c.Flags().Changed("timeout") {
		o.Patience = f.Timeout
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
		kept := ""
		if r.Kept > 0 {
			kept = fmt.Sprintf(" (%d kept from an earlier run)", r.Kept)
		}
		return a.Line("%s %d objects, %d of them removed, with %d versions: %v in %d files%s, in %s",
			verb, r.Objects, r.Objects-r.Live, r.Records, settings.Size(r.Size), r.Files, kept, command.FormatAge(time.Since(began)))
	})
	return cmp.Or(err, printErr)
}

// showBackup displays the progress of a backup or restore if standard error is a terminal.
func showBackup(a *command.App, p *backup.Progress) (finish func()) {
	if !a.OnTerminal() {
		return func() {}
	}
	all := mpb.New(mpb.WithOutput(a.Stderr))
	line := all.New(0, mpb.NopStyle(), mpb.PrependDecorators(decor.Any(func(decor.Statistics) string {
		s := fmt.Sprintf("%d objects, %v", p.Objects.Load(), settings.Size(p.Bytes.Load()))
		if total := p.Total.Load(); total > 0 {
			s += fmt.Sprintf(" of about %v", settings.Size(total))
		}
		return s
	})))
	return func() {
		line.Abort(true)
		all.Wait()
	}
}

// lockoutWarnings returns a warning if restored users need a cluster key that the nodes may lack. A backup from
// an older release does not identify that key, so the key is unknown until a node has tried its own keys.
func lockoutWarnings(ctx context.Context, a *command.App, cl *client.Client) []string {
	nodes, _ := cl.Nodes(ctx) // Without the nodes' keys, there is nothing to compare.
	names := bucketcmd.LockedOutUsers(ctx, a, cl, nodes)
	if len(names) == 0 {
		return nil
	}
	return []string{"the secrets of " + command.Plural(len(names), "S3 user") + " need the cluster key of the old cluster: unless cluster.key has that key, " +
		"add it as the second line, or issue new secrets with foci user key NAME --only; foci doctor lists the users"}
}
