package fscmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/bucketcmd"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/server/settings"
)

func fsList(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "ls",
		Short: "List the file systems with their sizes and mounts",
		Long: `List the file systems that you may read. SIZE includes the metadata and the trash. MOUNTS counts the
active mounts, except for read-only mounts. The state is "unfinished" while a file system is being
created, removed or restored, and after such a command was interrupted. COMPRESSION appears if a file
system compresses new data.

  # Print one JSON object per file system
  foci fs ls --json`,
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, _ []string) error {
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error { return listFileSystems(ctx, a, cl) })
	})
}

func listFileSystems(ctx context.Context, a *command.App, cl *client.Client) (failed error) {
	column, prefix := "GROUPS", ""
	if cl.Bucket("").Automatic {
		column, prefix = "REDUNDANCY", "groups "
	}
	var rows [][]string
	for b, err := range cl.Session(client.SessionOptions{}).Buckets(ctx) {
		if err != nil {
			return err
		}
		if !b.FileSystem {
			continue
		}
		switch s, err := fsadmin.Summarize(ctx, cl, b.Name); {
		case err != nil && ctx.Err() != nil:
			return err
		case err != nil && (foci.KindOf(err) == foci.Denied || foci.KindOf(err) == foci.NotFound):
		case err != nil:
			a.PrintError(fmt.Errorf("file system %s: %w", b.Name, err), command.StatusFailed)
			failed = command.ErrReported
		case a.JSON:
			a.PrintItem(s)
		default:
			rows = append(rows, []string{
				s.Name, cmp.Or(s.Redundancy, prefix+layout.GroupList(s.Groups)), string(s.State), settings.Size(s.Bytes).String(), bucketcmd.QuotaText(s.Quota), strconv.Itoa(s.ActiveMounts()),
				cmp.Or(string(s.Compression), "-"),
			})
		}
	}
	if !a.JSON {
		if err := bucketcmd.PrintTable(a, "NAME "+column+" STATE SIZE QUOTA MOUNTS", rows, "COMPRESSION"); err != nil {
			return err
		}
	}
	return failed
}

func fsStat(a *command.App) *cobra.Command {
	var r command.Remote
	c := &cobra.Command{
		Use:   "stat NAME",
		Short: "Print a file system's settings, size and mounts",
		Long: `Print a file system's settings, size, quota, trash, snapshots and exports, and list its mounts. The size
includes the metadata, the trash and the snapshots. The mounts or the nodes empty the trash in the background.
A deleted file appears in the trash after its mount's next checkpoint.

A mount is "expired" if it has sent no heartbeat for one lease TTL. The next mount or check recovers
its changes. Read-only mounts are not listed, because they write nothing to the cluster.

  # Show which hosts have mounted home
  foci fs stat home`,
		RunE: fileSystemArg(&r, func(ctx context.Context, cl *client.Client, name string) error {
			s, err := fsadmin.Stat(ctx, cl, name)
			if err != nil {
				return err
			}
			return a.Print(s, func() error { return printFileSystem(a, &s) })
		}),
	}
	r.Add(a, c)
	return c
}

func printFileSystem(a *command.App, s *fsadmin.Status) error {
	if s.Estimated {
		a.Message("the size is an estimate, because some disks are down or are receiving data")
	}
	if s.Quota != nil && s.Quota.Bytes > 0 && s.Bytes >= s.Quota.Bytes && s.Snapshots != nil && s.Snapshots.Count > 0 {
		a.Message("the quota is exhausted, and snapshots count towards it: remove some with foci fs snapshot rm, or raise the quota with foci bucket set %s --quota-bytes SIZE", s.Name)
	}
	size := func(n int64) string { return fmt.Sprintf("%d (%v)", n, settings.Size(n)) }
	rows := [][]string{{"file system", s.Name}, placementRow(&s.Summary), {"state", fileSystemState(s)}}
	if s.Mirrored {
		a.Message("a mirror writes to this file system: mount it with --read-only, or end the mirror with foci fs promote %s", s.Name)
	}
	switch s.State {
	case fsadmin.Ready:
		if s.Upgrading {
			a.Message("snapshots and ACLs need format 2: the nodes upgrade the file system by themselves, and log the cause of a delay")
		}
		rows = append(rows, []string{"format", strconv.Itoa(s.Format)})
		rows = append(rows, []string{"created", command.FormatTime(s.Created)}, []string{"lease TTL", s.TTL.String()}, []string{"trash grace", s.Grace.String()})
	case fsadmin.Unfinished:
		if !s.Mirrored {
			a.Message("the file system has no superblock: repeat the interrupted foci fs create, foci fs rm or foci restore")
		}
	case fsadmin.Damaged:
		a.Message("the superblock is damaged: run foci scrub, or restore a backup")
	}
	if s.Inodes > 0 {
		rows = append(rows, []string{"inodes", strconv.FormatInt(s.Inodes, 10)})
	}
	err := a.Columns(slices.Concat(rows, [][]string{
		{"size", size(s.Bytes)},
		{"quota", bucketcmd.QuotaText(s.Quota)},
		{"compression", bucketcmd.CompressionText(s.Compression)},
		{"free", size(s.Free)},
		{"trash", trashText(&s.Trash)},
		{"active mounts", strconv.Itoa(s.ActiveMounts())},
	}, snapshotRows(s.Snapshots), exportRows(s.Exports)))
	if err != nil || len(s.Mounts) == 0 {
		return err
	}
	return printMounts(a, s.Mounts)
}

func printMounts(a *command.App, mounts []fsadmin.Mount) error {
	var rows [][]string
	for _, m := range mounts {
		state := "expired"
		if m.Active {
			state = "active"
		}
		rows = append(rows, []string{
			strconv.Itoa(int(m.Session)), command.Printable(m.Host), command.Printable(m.Path), strconv.Itoa(int(m.PID)), state,
			command.FormatAge(max(time.Since(m.Renewed), 0)) + " ago", command.FormatTime(m.Started),
		})
	}
	if err := a.Line(""); err != nil {
		return err
	}
	return a.Table("SESSION HOST PATH PID STATE ~RENEWED ~STARTED", rows)
}

func exportRows(all []fsadmin.Export) (rows [][]string) {
	for i := range all {
		rows = append(rows, []string{"export", all[i].Name + ": " + bucketcmd.ExportText(&all[i].Export)})
	}
	return rows
}

func fileSystemState(s *fsadmin.Status) string {
	switch {
	case s.FrozenBy == 0:
		return string(s.State)
	case s.Thawed:
		return fmt.Sprintf("%s, session %d has paused the emptying of the trash", s.State, s.FrozenBy)
	}
	return fmt.Sprintf("%s, session %d has paused all changes", s.State, s.FrozenBy)
}

func trashText(t *fsadmin.Trash) string {
	if t.Files+t.Blocks+t.Pages == 0 {
		return "empty"
	}
	return fmt.Sprintf("%s, %s, %s; due by %s", command.Plural(int(t.Files), "file"), command.Plural(int(t.Blocks), "block"), command.Plural(int(t.Pages), "page"), command.FormatTime(t.Due))
}

func placementRow(s *fsadmin.Summary) []string {
	if s.Redundancy != "" {
		return []string{"redundancy", s.Redundancy}
	}
	return []string{"groups", layout.GroupList(s.Groups)}
}
