package clustercmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/cli/command"
)

const backupsDiffHelp = `List the objects and files that differ between two backups. A line begins with + for an added item, with
- for a removed item, and with M for a modified item. OLD and NEW are IDs from foci backups ls, and
default to the last two backups.

The command reads no content, so an object that was written again may count as modified although its
content is the same. Users and settings are not compared.

The command needs no running cluster if you pass --recovery-key, and name an S3 store as
s3://BUCKET[/PREFIX] with --endpoint and --secret.

  # Show what the newest backup has changed
  foci backups diff /mnt/backup/repo
  # Show what has changed in one folder since an older backup
  foci backups diff /mnt/backup/repo 20260701T020000Z-5f3a9c1e --path photos/2026/`

func backupsDiffCommand(a *command.App) *cobra.Command {
	var f browseFlags
	var path string
	c := &cobra.Command{
		Use: "diff LOCATION [OLD [NEW]]", Short: "List the objects and files that differ between two backups", Long: backupsDiffHelp,
		RunE: func(c *cobra.Command, args []string) error {
			if slices.Contains(args[1:], "") {
				return command.Usagef("an ID is empty: want an ID from foci backups ls")
			}
			if err := checkLocation(args[0]); err != nil {
				return err
			}
			if c.Flags().Changed("path") {
				if err := f.setPath(path); err != nil {
					return err
				}
			}
			ids := append(slices.Clone(args[1:]), "", "")
			return f.withBrowsing(a, c, args[0], func(ctx context.Context, l *browsing) error { return diffBackups(ctx, a, l, ids[0], ids[1], f.listing) })
		},
	}
	c.Flags().StringVar(&path, "path", "", "compare only `BUCKET[/PREFIX]`, or a directory of a file system")
	f.add(a, c)
	return c
}

func diffBackups(ctx context.Context, a *command.App, l *browsing, oldID, newID string, listing backup.Listing) (err error) {
	if err := l.requireRepository(); err != nil {
		return err
	}
	to, err := l.choose(ctx, backup.Choice{ID: newID, Bucket: listing.Bucket, Own: l.client})
	if err != nil {
		return err
	}
	if newID = backup.Summarize(to).Backup; oldID == "" {
		if oldID, err = previousBackup(ctx, l.store, newID); err != nil {
			return err
		}
	}
	from, err := l.choose(ctx, backup.Choice{ID: oldID})
	if err != nil {
		return err
	}
	a.Message("comparing backup %s with backup %s", oldID, newID)
	older, err := l.browse(ctx, from)
	if err != nil {
		return err
	}
	newer, err := l.browse(ctx, to)
	if err != nil {
		return err
	}
	counts, signs := map[string]int{}, map[string]string{backup.Added: "+", backup.Removed: "-", backup.Modified: "M"}
	err = backup.Diff(ctx, older, newer, listing, func(d backup.Difference) error {
		counts[d.Change]++
		return a.Print(d, func() error { return a.Line("%s %s", signs[d.Change], command.Printable(d.Bucket+"/"+d.Key)) })
	})
	if err == nil {
		a.Message("%d added, %d removed, %d modified", counts[backup.Added], counts[backup.Removed], counts[backup.Modified])
	}
	return reportProblems(a, newer, err)
}

// previousBackup returns the ID of the complete backup that precedes a backup in its series.
func previousBackup(ctx context.Context, s repo.Store, id string) (string, error) {
	all, err := repo.List(ctx, s)
	if err != nil {
		return "", err
	}
	var later *repo.Manifest
	for _, b := range slices.Backward(all) {
		switch {
		case b.ID == id:
			later = b.Manifest
		case later != nil && b.Complete && b.Manifest != nil && b.Manifest.SameSeries(later):
			return b.ID, nil
		}
	}
	return "", &foci.Error{
		Kind: foci.NotFound, Where: s.String(), Msg: fmt.Sprintf("no backup of the same cluster and buckets precedes backup %s", id),
		Fix: "name two backups from foci backups ls",
	}
}
