package fscmd

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/server/settings"
)

func fsSnapshot(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "snapshot",
		Short: "Create, list, remove and schedule snapshots",
		Long: `A snapshot is a read-only view of a whole file system at one moment. It copies no data, and uses
space only as the files change. Users find their old files under .snapshots in the root of a mount.

  # Take a snapshot of the file system home
  foci fs snapshot create home before-cleanup
  # Let the nodes keep 24 hourly and 7 daily snapshots
  foci fs snapshot schedule home --hourly 24 --daily 7`,
	}, snapshotCreate(a), snapshotList(a), snapshotRemove(a), snapshotSchedule(a))
}

const snapshotCreateHelp = `Take a snapshot that is consistent across all mounts, and keep it until you remove it. The default
name is the time in UTC. Names that start with "auto-" are reserved for the schedule.

Changes pause until every mount has stored its unsaved data. If that takes more than a second, the
mounts resume, and the command tries again when the slow or silent mount is ready. A mount that stays
silent for 30 lease TTLs counts as dead, and the snapshot then holds what that mount had flushed. If
you know that a mount is dead, end the wait with foci fs check --recover-silent. The command needs the
rights to read and to write the bucket.

  # Take a snapshot that is named after the current time
  foci fs snapshot create home
  # Choose the name
  foci fs snapshot create home before-cleanup`

// snapshotChange is the output of foci fs snapshot create and rm with --json.
type snapshotChange struct {
	FileSystem string        `json:"file_system"`
	Name       string        `json:"name"`
	Created    time.Time     `json:"created,omitzero"`
	Paused     time.Duration `json:"paused_ns,omitempty"`
}

func snapshotCreate(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	c := &cobra.Command{Use: "create NAME [SNAPSHOT]", Short: "Take a snapshot of a file system", Long: snapshotCreateHelp, Args: command.UsageArgs(cobra.RangeArgs(1, 2))}
	var request mount.SnapshotRequest
	command.DurationVar(c.Flags(), &request.MaxPause, "max-pause", mount.DefaultMaxPause, "how long the mounts may wait for the slowest mount")
	create := fileSystemArg(&r, func(ctx context.Context, cl *client.Client, name string) error {
		ctx, cancel := withGivenTimeout(ctx, &r)
		defer cancel()
		waited := a.Waiting("waiting for the mounts, for up to 30 lease TTLs if one is silent; foci fs stat " + name + " lists them")
		s, err := fsadmin.CreateSnapshot(ctx, cl, name, request)
		if waited(); err != nil {
			return err
		}
		return a.Print(snapshotChange{name, s.Name, time.Unix(0, s.Time), s.Paused}, func() error {
			return a.Line("snapshot %s of file system %s created; changes paused for %s", command.Printable(s.Name), name, command.FormatAge(s.Paused))
		})
	})
	c.RunE = func(c *cobra.Command, args []string) error {
		if request.MaxPause <= 0 || request.MaxPause > time.Hour {
			return command.Usagef("--max-pause %v: want more than 0 and at most 1h", request.MaxPause)
		}
		if len(args) > 1 {
			if request.Name = args[1]; request.Name == "" {
				return command.Usagef("the snapshot name is empty: omit it to use the current time")
			}
		}
		return create(c, args)
	}
	r.Add(a, c)
	return c
}

// withGivenTimeout applies an explicit --timeout to the whole command, because a session retries failed requests.
func withGivenTimeout(ctx context.Context, r *command.Remote) (context.Context, context.CancelFunc) {
	if r.TimeoutGiven {
		return context.WithTimeout(ctx, r.Timeout)
	}
	return context.WithCancel(ctx)
}

func snapshotList(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	c := &cobra.Command{
		Use:   "ls NAME",
		Short: "List the snapshots and the space that they hold",
		Long: `List the snapshots of a file system, oldest first. EXCLUSIVE is the space that only this snapshot
holds, which its removal frees. SHARED is the space that the snapshot holds together with other
snapshots. Neither includes data that the live files still use. The command needs only the right to
read the bucket.

  # Find the snapshots that hold the most space
  foci fs snapshot ls home`,
		RunE: fileSystemArg(&r, func(ctx context.Context, cl *client.Client, name string) error {
			snapshots, err := fsadmin.Snapshots(ctx, cl, name)
			if err != nil {
				return err
			}
			var rows [][]string
			for _, s := range snapshots {
				rows = a.List(rows, s, []string{command.Printable(s.Name), command.FormatTime(s.Created), settings.Size(s.Exclusive).String(), settings.Size(s.Shared).String()})
			}
			return a.Table("NAME CREATED EXCLUSIVE SHARED", rows)
		}),
	}
	r.Add(a, c)
	return c
}

const snapshotRemoveHelp = `Remove snapshots permanently, and free the space that only they hold. Files that were deleted
within the trash grace period keep their space until that period ends. If the command is interrupted
while it frees the space, the nodes finish the work.

The command pauses no mount, and also works on full disks. It needs the rights to read and to write
the bucket.

  # Remove one snapshot of the file system home
  foci fs snapshot rm home before-cleanup`

func snapshotRemove(a *command.App) *cobra.Command {
	r := command.Remote{TimeoutPerOperation: true}
	c := &cobra.Command{Use: "rm NAME SNAPSHOT...", Short: "Remove snapshots and free their space", Long: snapshotRemoveHelp, Args: command.UsageArgs(cobra.MinimumNArgs(2))}
	c.RunE = fileSystemArg(&r, func(ctx context.Context, cl *client.Client, name string) error {
		ctx, cancel := withGivenTimeout(ctx, &r)
		defer cancel()
		snapshots := slices.Compact(slices.Sorted(slices.Values(c.Flags().Args()[1:])))
		waited := a.Waiting("removing the snapshots and freeing their space")
		err := fsadmin.RemoveSnapshots(ctx, cl, name, snapshots...)
		if waited(); err != nil {
			return err
		}
		for _, s := range snapshots {
			text := func() error { return a.Line("snapshot %s of file system %s removed", command.Printable(s), name) }
			if err := a.Print(snapshotChange{FileSystem: name, Name: s}, text); err != nil {
				return err
			}
		}
		return nil
	})
	r.Add(a, c)
	return c
}
