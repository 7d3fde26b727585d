package cli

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
	"github.com/foci-store/foci/internal/cli/settings"
)

// maxBackupParallel bounds --parallel, because each range or file in progress uses up to 40 MiB.
const maxBackupParallel = 64

// backupFlags are the flags of backup and restore.
type backupFlags struct {
	remoteFlags
	parallel int
}

func backupCommand(a *app) *cobra.Command {
	f := backupFlags{remoteFlags: remoteFlags{timeoutPerOperation: true}}
	var verify bool
	c := &cobra.Command{
		Use:   "backup DIR",
		Short: "Back up the whole cluster to a local directory",
		Long: `Save every object, with its versions, appends and metadata, to files in DIR. DIR is created if
necessary. The cluster stays in service, and the backup contains every write that was acknowledged
before the command started. A minority of the groups may be down, because the command reads from
enough groups to see every such write.

Each file system is saved as of one moment. Its mounts cannot make changes while the command copies
its metadata to memory and to a file in $TMPDIR.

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
		Args: directoryArg,
		RunE: func(c *cobra.Command, args []string) error {
			if verify {
				return a.runBackup(c, &f, "verified", func(ctx context.Context, o backup.Options) (backup.Report, error) {
					return backup.Verify(ctx, args[0], o)
				})
			}
			return a.runBackup(c, &f, "saved", f.connected(func(ctx context.Context, cl *client.Client, o backup.Options) (backup.Report, error) {
				return backup.Save(ctx, cl, args[0], o)
			}))
		},
	}
	c.Flags().BoolVar(&verify, "verify", false, "verify the backup in DIR instead of creating one")
	f.add(a, c)
	return c
}

func restoreCommand(a *app) *cobra.Command {
	f := backupFlags{remoteFlags: remoteFlags{timeoutPerOperation: true}}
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
		Args: directoryArg,
		RunE: func(c *cobra.Command, args []string) error {
			return a.runBackup(c, &f, "restored", f.connected(func(ctx context.Context, cl *client.Client, o backup.Options) (backup.Report, error) {
				r, err := backup.Restore(ctx, cl, args[0], o)
				if err == nil || errors.Is(err, backup.ErrIncomplete) {
					r.Warnings = a.lockoutWarnings(ctx, cl)
				}
				return r, err
			}))
		},
	}
	f.add(a, c)
	return c
}

func (f *backupFlags) add(a *app, c *cobra.Command) {
	c.Flags().IntVar(&f.parallel, "parallel", 4, "number of files to process concurrently; each uses up to 40 MiB of memory")
	f.remoteFlags.add(a, c)
}

// connected wraps do in a function that connects to the cluster first and disconnects afterwards.
func (f *backupFlags) connected(do func(context.Context, *client.Client, backup.Options) (backup.Report, error)) func(context.Context, backup.Options) (backup.Report, error) {
	return func(ctx context.Context, o backup.Options) (r backup.Report, err error) {
		err = f.withClient(ctx, func(ctx context.Context, cl *client.Client) error {
			r, err = do(ctx, cl, o)
			return err
		})
		return r, err
	}
}

// runBackup runs a backup, verification or restore with a progress display, and prints a summary. The
// summary starts with verb, such as "saved".
func (a *app) runBackup(c *cobra.Command, f *backupFlags, verb string, do func(context.Context, backup.Options) (backup.Report, error)) error {
	if f.parallel < 1 || f.parallel > maxBackupParallel {
		return usagef("--parallel %d: want 1 to %d", f.parallel, maxBackupParallel)
	}
	o := backup.Options{Parallel: f.parallel, Progress: new(backup.Progress)}
	if c.Flags().Changed("timeout") {
		o.Patience = f.timeout
	}
	began := time.Now()
	finish := a.showBackup(o.Progress)
	r, err := do(c.Context(), o)
	finish()
	if err != nil && !errors.Is(err, backup.ErrIncomplete) {
		return err
	}
	for _, w := range slices.Concat(r.Warnings, r.Failures) {
		a.message("%s", printable(w))
	}
	printErr := a.print(r, func() error {
		for _, s := range r.FileSystems {
			if err := a.line("%s file system %s as of %s: %v", verb, s.Name, formatTime(s.Frozen), settings.Size(s.Size)); err != nil {
				return err
			}
		}
		kept := ""
		if r.Kept > 0 {
			kept = fmt.Sprintf(" (%d kept from an earlier run)", r.Kept)
		}
		return a.line("%s %d objects, %d of them removed, with %d versions: %v in %d files%s, in %s",
			verb, r.Objects, r.Objects-r.Live, r.Records, settings.Size(r.Size), r.Files, kept, formatAge(time.Since(began)))
	})
	return cmp.Or(err, printErr)
}

// showBackup displays the progress of a backup or restore if standard error is a terminal.
func (a *app) showBackup(p *backup.Progress) (finish func()) {
	if !a.onTerminal() {
		return func() {}
	}
	all := mpb.New(mpb.WithOutput(a.stderr))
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
