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

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/jobs/backups"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/server/settings"
)

const restoreHelp = `Restore the newest backup at LOCATION, or the backup that --backup or --at selects. The command needs an
administrator credential. If it is interrupted, run it again.

With --bucket, restore a bucket, a file system or a part of either into a running cluster. Existing
content stays unless you pass --overwrite or --delete.

Without --bucket, restore everything into a new cluster that has never held an object. Run the command
on a node, as root or as the node's user, and let nothing else write meanwhile. Then run foci
confirm-restore to switch on the users and, if the original cluster is gone, the jobs.

If items are damaged, the command restores the rest, lists those items and exits with status 1.

  # Restore a whole cluster
  foci restore /mnt/backup/repo --recovery-key recovery.key
  # Bring back the deleted objects of a folder
  foci restore dest://offsite/backups/foci --bucket photos --prefix 2026/
  # Restore one object from an older backup, under another name
  foci restore /mnt/backup/repo --backup 20260701T020000Z-5f3a9c1e --bucket docs --key plan.txt --as docs/plan-july.txt
  # Preview returning a folder to its state of two days ago
  foci restore /mnt/backup/repo --at "2d ago" --bucket docs --prefix plans/ --overwrite --delete --dry-run
  # Bring back the deleted files of a directory in a file system
  foci restore /mnt/backup/repo --bucket home --path ann/thesis
  # Restore a file system beside the original
  foci restore /mnt/backup/repo --bucket home --as home-restored`

func restoreCommand(a *command.App) *cobra.Command {
	var f restoreFlags
	var q backup.Request
	var as string
	c := &cobra.Command{
		Use: "restore LOCATION", Short: "Restore a cluster, bucket, prefix, object or file system from a backup", Long: restoreHelp, Args: locationArg,
		RunE: func(c *cobra.Command, args []string) error {
			for _, name := range []string{"bucket", "prefix", "key", "path", "as", "overwrite", "no-locks", "delete"} {
				switch {
				case !c.Flags().Changed(name):
				case c.Flag(name).Value.String() == "":
					return command.Usagef("--%s is empty: give it a value, or leave it out", name)
				case q.Bucket == "":
					return command.Usagef("--%s needs --bucket", name)
				}
			}
			if q.Key != "" && q.Prefix != "" {
				return command.Usagef("--key and --prefix cannot be combined")
			}
			if q.Path != "" && q.Key+q.Prefix != "" {
				return command.Usagef("--path cannot be combined with --key or --prefix: it selects files, and they select objects")
			}
			if q.ToBucket, q.ToKey, _ = strings.Cut(strings.TrimPrefix(as, "foci://"), "/"); as != "" && q.ToBucket == "" {
				return command.Usagef("--as %s: want BUCKET, BUCKET/PREFIX, BUCKET/KEY or BUCKET/PATH", command.Printable(as))
			}
			if err := f.check(a, c, &q); err != nil {
				return err
			}
			if q.Bucket != "" {
				return restorePart(a, c, &f, args[0], q)
			}
			if f.dryRun {
				return previewCluster(a, c, &f, args[0])
			}
			return restoreAll(a, c, &f, args[0])
		},
	}
	c.Flags().StringVar(&q.Bucket, "bucket", "", "restore only this bucket, of any kind, into a running cluster")
	c.Flags().StringVar(&q.Prefix, "prefix", "", "restore only the bucket's keys that begin with this prefix")
	c.Flags().StringVar(&q.Key, "key", "", "restore only the bucket's object with this key")
	c.Flags().StringVar(&q.Path, "path", "", "restore only this file or directory of a file system")
	c.Flags().StringVar(&as, "as", "", "restore into `BUCKET[/NAME]`, where NAME replaces the prefix, the key or the path")
	c.Flags().BoolVar(&q.Overwrite, "overwrite", false, "replace objects and files that have other content than in the backup")
	c.Flags().BoolVar(&q.NoLocks, "no-locks", false, "restore without object lock, retention and legal holds")
	c.Flags().BoolVar(&q.Delete, "delete", false, "delete the objects or files of the bucket, prefix or path that the backup lacks")
	c.Flags().BoolVar(&f.yes, "yes", false, "skip the confirmation prompt of --delete")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "only show what would be restored and deleted")
	f.old.add(c)
	f.add(a, c)
	f.addID(c)
	addAt(c)
	return c
}

// restoreFlags are the flags of foci restore that are not part of a [backup.Request].
type restoreFlags struct {
	backupFlags
	dryRun, yes bool
	chosen      backup.Choice
	old         oldKeyFlags
}

// check validates the flags that choose the backup, and the flags of --delete.
func (f *restoreFlags) check(a *command.App, c *cobra.Command, q *backup.Request) (err error) {
	switch {
	case c.Flags().Changed("old-key") && f.old.file == "", c.Flags().Changed("dir") && f.old.dir == "":
		return command.Usagef("--old-key or --dir is empty: give it a value, or leave it out")
	case q.Bucket != "" && f.old != oldKeyFlags{}:
		return command.Usagef("--old-key and --dir apply only to the restore of a whole cluster")
	case q.Delete && q.Key != "":
		return command.Usagef("--delete and --key cannot be combined: --delete applies to a bucket or a prefix")
	case q.Delete && !f.yes && !f.dryRun && !a.Interactive():
		return command.Usagef("--delete needs a confirmation: see its effect with --dry-run, and pass --yes")
	}
	f.chosen, err = f.choice(c, q.Bucket)
	return err
}

// withSource calls do with the chosen backup.
func (f *restoreFlags) withSource(ctx context.Context, name string, o *backup.Options, do func(context.Context, *client.Client, location, backup.Source) error) error {
	return f.with(ctx, name, true, o.Patience, func(ctx context.Context, cl *client.Client, l location) error {
		f.chosen.Own = cl
		from, err := l.choose(ctx, f.chosen)
		if err != nil {
			return err
		}
		announceBackup(f.app, "using", from, f.chosen.At)
		o.DryRun = f.dryRun
		if f.dryRun {
			return do(ctx, cl, l, from)
		}
		return withLease(ctx, f.app, from, func() error { return do(ctx, cl, l, from) })
	})
}

func restoreAll(a *command.App, c *cobra.Command, f *restoreFlags, name string) error {
	return runBackup(a, c, &f.backupFlags, "restored", func(ctx context.Context, o backup.Options) (r backup.Report, err error) {
		err = f.withSource(ctx, name, &o, func(ctx context.Context, cl *client.Client, l location, from backup.Source) error {
			old, err := f.old.forRestore(ctx, &f.locationFlags, cl, l, from)
			if err != nil {
				return err
			}
			o.OldKeys = old
			defer explainRestoreStalls(ctx, a, cl, o.Progress)()
			if r, err = backup.RestoreFrom(ctx, cl, from, o); err == nil || errors.Is(err, backup.ErrIncomplete) {
				r.Warnings = slices.Concat(old.notes, lockoutWarnings(ctx, a, cl), f.inheritRepositories(ctx, cl, name, l), r.Warnings)
			}
			return err
		})
		return r, err
	})
}

// inheritRepositories adds the original cluster's repositories to the restored cluster's list of known repositories. It
// returns a failure as a warning, because the data is already restored.
func (f *restoreFlags) inheritRepositories(ctx context.Context, cl *client.Client, name string, l location) []string {
	var origin *backups.Origin
	if at, err := parseLocation(name); err == nil && l.repository != nil {
		origin = &backups.Origin{Location: at, Host: strings.TrimSuffix(f.direct.Address, "/"), Kind: l.repository.Kind}
		if at.Dir != "" {
			origin.Host = f.app.Host().Hostname()
		}
	}
	var admin backups.Admin
	admin.Session = cl.Session(client.SessionOptions{})
	if err := admin.Inherit(ctx, origin); err != nil {
		return []string{"the cluster does not know its old backup repositories, so check that each repository is in place before the next backup to it: " + err.Error()}
	}
	return nil
}

func restorePart(a *command.App, c *cobra.Command, f *restoreFlags, name string, q backup.Request) error {
	o, err := f.options(c)
	if err != nil {
		return err
	}
	var r backup.PartReport
	began := time.Now()
	err = f.withSource(c.Context(), name, &o, func(ctx context.Context, cl *client.Client, _ location, from backup.Source) (err error) {
		hide := showRestore(ctx, a, cl, o.Progress)
		defer func() { hide() }()
		q.Preview = func(change backup.Change) error {
			hide()
			return printChange(a, &q, change)
		}
		if !f.yes {
			q.Confirm = func(objects, bytes int64) error {
				hide()
				defer func() { hide = showRestore(ctx, a, cl, o.Progress) }()
				return a.Confirm(ctx, deleteWarning(cl, &q, objects, bytes))
			}
		}
		r, err = backup.RestorePart(ctx, cl, from, q, o)
		return err
	})
	if err != nil && !errors.Is(err, backup.ErrIncomplete) {
		return err
	}
	for _, w := range slices.Concat(r.Warnings, r.Failures) {
		a.Message("%s", command.Printable(w))
	}
	return cmp.Or(err, a.Print(r, func() error {
		size, took := settings.Size(r.Bytes), command.FormatAge(time.Since(began))
		deleted := ""
		if q.Delete && r.DryRun {
			deleted = fmt.Sprintf(", %d would be deleted", r.Deleted)
		} else if q.Delete {
			deleted = fmt.Sprintf(", %d deleted", r.Deleted)
		}
		if r.DryRun && r.FileSystem && r.Path == "" {
			return a.Line("dry run of backup %s: file system %s would be restored (%v); nothing was changed", r.Backup, r.Bucket, size)
		}
		if r.DryRun {
			return a.Line("dry run of backup %s into %s: %d would be restored (%v), %d unchanged, %d kept with other content%s; nothing was changed",
				r.Backup, r.Bucket, r.Restored, size, r.Unchanged, r.Conflicts, deleted)
		}
		if r.Export {
			return a.Line("restored export %s from backup %s", r.Bucket, r.Backup)
		}
		if r.Path != "" {
			return a.Line("restored %s to file system %s from backup %s: %v in %s; %d unchanged, %d kept with other content%s",
				command.Plural(int(r.Restored), "item"), r.Bucket, r.Backup, size, took, r.Unchanged, r.Conflicts, deleted)
		}
		if r.FileSystem {
			return a.Line("restored file system %s from backup %s: %v in %s", r.Bucket, r.Backup, size, took)
		}
		return a.Line("restored %s to bucket %s from backup %s: %v in %s; %d unchanged, %d kept with other content%s",
			command.Plural(int(r.Restored), "object"), r.Bucket, r.Backup, size, took, r.Unchanged, r.Conflicts, deleted)
	}))
}

// explainRestoreStalls names the nodes for which a restore waits, until stop is called.
func explainRestoreStalls(ctx context.Context, a *command.App, cl *client.Client, p *backup.Progress) (stop func()) {
	steps := func() int64 { return p.Objects.Load() + p.Bytes.Load() }
	return a.ExplainStalls(ctx, cl, steps, "a restore needs a quorum, and every group for locks and for old versions with --bucket")
}

// lockoutWarnings returns warnings if restored users or destinations need a cluster key that the nodes may lack. A backup from
// an older release does not identify that key, so the key is unknown until a node has tried its own keys.
func lockoutWarnings(ctx context.Context, a *command.App, cl *client.Client) (warnings []string) {
	const needKey = " need the cluster key of the old cluster: give it to foci cluster-key recover --old-key FILE, or "
	nodes, _ := peer.Nodes(ctx, cl) // Without the nodes' keys, there is nothing to compare.
	if names := bucketcmd.LockedOutUsers(ctx, a, cl, nodes); len(names) > 0 {
		warnings = append(warnings, "the secrets of "+command.Plural(len(names), "S3 user")+needKey+"issue new secrets with foci user rotate-secret NAME --only; foci doctor lists the users")
	}
	destinations := destination.NewStore(cl.Session(client.SessionOptions{}))
	_ = destinations.SealURLs(ctx)                 // An old backup has unencrypted URLs. If encrypting them fails here, a node encrypts them at its next start.
	names, _ := destinations.LockedOut(ctx, nodes) // The restore is complete, and foci doctor repeats the check.
	if len(names) > 0 {
		warnings = append(warnings, "the secrets of "+command.Plural(len(names), "destination")+needKey+"store them again with foci destination set NAME --secret FILE")
	}
	return warnings
}
