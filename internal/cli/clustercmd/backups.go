package clustercmd

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/server/settings"
)

func backupsCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "backups", Short: "Schedule, create, verify, look into and remove backups",
		Long: `A repository is a directory or an S3 location to which foci backups create or a schedule adds backups. A local
repository needs no cluster. For dest://DESTINATION/BUCKET[/PREFIX], the cluster supplies the destination.
To restore a backup, use foci restore.

  # Let the cluster back itself up once a day
  foci backups schedule add daily dest://offsite/backups/foci
  # Add a backup to a local repository now
  foci backups create /mnt/backup/repo
  # List the backups
  foci backups ls /mnt/backup/repo
  # Get one object back without the cluster
  foci backups extract /mnt/backup/repo docs/plan.txt .`,
	}
	c.AddCommand(
		backupsCreateCommand(a), backupsStatusCommand(a), backupsVerifyCommand(a), backupsListCommand(a), backupsDiffCommand(a),
		backupsExtractCommand(a), backupsRemoveCommand(a), backupsForgetCommand(a), scheduleCommand(a),
	)
	return c
}

// withBackups calls do with a repository and its backups.
func withBackups(c *cobra.Command, r *locationFlags, name string, do func(context.Context, repo.Store, []repo.Backup) error) error {
	var patience time.Duration
	if c.Flags().Changed("timeout") {
		patience = r.Timeout
	}
	return r.with(c.Context(), name, false, patience, func(ctx context.Context, _ *client.Client, l location) error {
		if err := l.requireRepository(); err != nil {
			return err
		}
		all, err := repo.List(ctx, l.store)
		if err != nil {
			return err
		}
		return do(ctx, l.store, all)
	})
}

// listedBackup is the JSON form of a row of foci backups ls.
type listedBackup struct {
	backup.Report
	State string `json:"state"` // State is "complete", "incomplete", "unfinished" or "damaged".
	// ClusterLabel tells the clusters of a repository apart. It is empty if the repository has only one cluster.
	ClusterLabel string `json:"cluster_label,omitempty"`
}

// listBackups prints the backups of a repository, or a single backup.
func listBackups(ctx context.Context, a *command.App, l location) error {
	if l.dir == "" {
		all, err := repo.List(ctx, l.store)
		if err != nil {
			return err
		}
		return printBackups(a, all)
	}
	from, err := l.open(ctx, "")
	if err != nil {
		return err
	}
	item := listedBackup{Report: backup.Summarize(from), State: "complete"}
	if item.Incomplete {
		item.State = "incomplete"
	}
	return a.Print(item, func() error {
		return a.Line("a single backup of cluster %s that began at %s: %s, %v", command.Printable(item.Cluster), command.FormatTime(item.Began), item.State, settings.Size(item.Size))
	})
}

// stateOf returns the state of a backup whose manifest is readable.
func stateOf(b *repo.Backup) string {
	switch {
	case !b.Complete:
		return "unfinished"
	case b.Marked:
		return "damaged"
	case b.Manifest.Incomplete:
		return "incomplete"
	}
	return "complete"
}

func printBackups(a *command.App, all []repo.Backup) error {
	var rows [][]string
	labels := backup.ClusterLabels(all)
	for _, b := range all {
		item, row := listedBackup{backup.Report{Backup: b.ID}, "damaged", labels[b.ID]}, []string{b.ID, "damaged", "-", "-", "-", "-", "-", "-"}
		if b.Manifest != nil {
			item.Report, item.State = backup.Describe(b.Manifest), stateOf(&b)
			row = []string{
				b.ID, item.State, command.FormatTime(item.Began), command.Printable(cmp.Or(item.ClusterLabel, item.Cluster)),
				command.Printable(cmp.Or(strings.Join(item.Buckets, ","), "all")),
				strconv.FormatUint(item.Live, 10), settings.Size(item.Size).String(), settings.Size(item.Written).String(),
			}
		}
		rows = a.List(rows, item, row)
	}
	if len(all) == 0 {
		a.Message("the repository has no backups")
	}
	if len(rows) == 0 {
		return nil
	}
	cluster := "~CLUSTER" // A narrow terminal may omit the column only if all its values are equal.
	if len(labels) > 0 {
		cluster = "CLUSTER"
	}
	return a.Table("ID STATE BEGAN "+cluster+" BUCKETS ~OBJECTS SIZE ADDED", rows)
}

const backupsRemoveHelp = `Remove backups, and then delete the files that no remaining backup needs. Every other backup stays
complete. The command may run during a backup. If it is interrupted, run it again.

Name the backups, or select them with --older-than and the --keep flags. A backup stays if any of these
flags keeps it. The flags count the backups of each cluster and selection of buckets separately, and
never remove the newest one. They also select the backups that a schedule has made. A damaged or
incomplete backup does not count against an older backup that may have the missing data. Without IDs,
the command also removes each interrupted backup that a later backup has replaced.

  # Keep the 30 newest backups
  foci backups rm dest://offsite/backups/foci --keep 30
  # Keep the first backup of each of the last 7 days and 4 weeks
  foci backups rm /mnt/backup/repo --keep-daily 7 --keep-weekly 4
  # Show which backups are older than 90 days
  foci backups rm /mnt/backup/repo --older-than 90d --dry-run
  # Remove one backup
  foci backups rm /mnt/backup/repo 20260701T020000Z-5f3a9c1e
  # Only free the space that an interrupted command has left
  foci backups rm /mnt/backup/repo`

func backupsRemoveCommand(a *command.App) *cobra.Command {
	var remote locationFlags
	var policy repo.Policy
	var olderThan string
	var dryRun bool
	c := &cobra.Command{
		Use: "rm LOCATION [ID...]", Aliases: []string{"remove"}, Short: "Remove backups and free their space", Long: backupsRemoveHelp,
		RunE: func(c *cobra.Command, args []string) (err error) {
			if err := checkLocation(args[0]); err != nil {
				return err
			}
			if c.Flags().Changed("older-than") {
				if policy.OlderThan, err = display.ParseDuration(olderThan); err != nil || policy.OlderThan <= 0 {
					return command.Usagef("--older-than %q: want a positive duration, such as 90d or 12h", foci.Clip(olderThan))
				}
			}
			if c.Flags().Changed("keep") && policy.Keep < 1 {
				return command.Usagef("--keep %d: want at least 1; to remove the newest backup, give its ID", policy.Keep)
			}
			if counts := policy.Retention.Counts(); hasRetention(c) && (slices.Min(counts[:]) < 0 || slices.Max(counts[:]) == 0) {
				return command.Usagef("the --keep flags must not be negative, and at least one must be positive")
			}
			if len(args) > 1 && policy != (repo.Policy{}) {
				return command.Usagef("give either IDs, or --keep and --older-than")
			}
			return withBackups(c, &remote, args[0], func(ctx context.Context, s repo.Store, all []repo.Backup) error {
				ids := args[1:]
				if len(ids) == 0 {
					leased, err := repo.Leased(ctx, s)
					if err != nil {
						return err
					}
					ids = slices.DeleteFunc(policy.Select(all, time.Now()), func(id string) bool {
						if leased[id] {
							a.Message("backup %s stays, because a restore is reading it or was interrupted; to remove it anyway, give its ID", id)
						}
						return leased[id]
					})
				}
				return removeBackups(ctx, a, s, all, ids, dryRun)
			})
		},
	}
	c.Flags().IntVar(&policy.Keep, "keep", 0, "remove all but this `number` of the newest backups")
	addRetentionFlags(c.Flags(), &policy.Retention)
	c.Flags().StringVar(&olderThan, "older-than", "", "remove the backups that are older than this `duration`")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "only show which backups would be removed")
	remote.add(a, c)
	return c
}

func removeBackups(ctx context.Context, a *command.App, s repo.Store, all []repo.Backup, ids []string, dryRun bool) (err error) {
	for _, id := range ids {
		if !slices.ContainsFunc(all, func(b repo.Backup) bool { return b.ID == id }) {
			return &foci.Error{
				Kind: foci.NotFound, Where: s.String(), Msg: "the repository has no backup " + command.Printable(foci.Clip(id)),
				Fix: "run foci backups ls; to free the space of a backup that is already removed, run the command without IDs",
			}
		}
	}
	result := struct {
		Removed []string   `json:"removed"`
		Freed   repo.Freed `json:"freed"`
		DryRun  bool       `json:"dry_run,omitempty"`
	}{Removed: append([]string{}, ids...), DryRun: dryRun}
	if !dryRun {
		selected := slices.DeleteFunc(slices.Clone(all), func(b repo.Backup) bool { return !slices.Contains(ids, b.ID) })
		if result.Freed, err = repo.Discard(ctx, s, selected); err != nil {
			return err
		}
	}
	return a.Print(result, func() error {
		verb := "removed"
		if dryRun {
			verb = "would remove"
		}
		for _, id := range ids {
			if err := a.Line("%s backup %s", verb, id); err != nil {
				return err
			}
		}
		if dryRun {
			return a.Line("would keep %s", command.Plural(len(all)-len(ids), "backup"))
		}
		return a.Line("freed %v in %s", settings.Size(result.Freed.Bytes), command.Plural(result.Freed.Files, "file"))
	})
}
