package fscmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/filesys/fsadmin"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

const snapshotScheduleHelp = `Show or replace the snapshot schedule of a file system. The nodes run the schedule, so it needs neither
cron nor a mount. They take one snapshot at once, and then one at the start of each period. Periods
follow UTC, and weeks start on Monday.

The flags replace the whole schedule. Scheduled snapshots have names that start with "auto-". They
expire only when a new scheduled snapshot is taken, and other snapshots never expire. Changing the
schedule needs the rights to read and to write the bucket.

  # Keep 24 hourly and 7 daily snapshots
  foci fs snapshot schedule home --hourly 24 --daily 7
  # Keep two hours of snapshots at 15-minute intervals, and 12 monthly snapshots
  foci fs snapshot schedule home --every 15m --keep 8 --monthly 12
  # Show the schedule
  foci fs snapshot schedule home
  # Stop the schedule, and keep its snapshots
  foci fs snapshot schedule home --off`

func snapshotSchedule(a *command.App) *cobra.Command {
	var r command.Remote
	c := &cobra.Command{Use: "schedule NAME", Short: "Show or set the schedule of automatic snapshots", Long: snapshotScheduleHelp, Args: command.UsageArgs(cobra.ExactArgs(1))}
	var s fsformat.Schedule
	f := c.Flags()
	f.Uint16Var(&s.Hourly, "hourly", 0, "number of hourly snapshots to keep")
	f.Uint16Var(&s.Daily, "daily", 0, "number of daily snapshots to keep")
	f.Uint16Var(&s.Weekly, "weekly", 0, "number of weekly snapshots to keep")
	f.Uint16Var(&s.Monthly, "monthly", 0, "number of monthly snapshots to keep")
	command.DurationVar(f, &s.Every, "every", 0, "custom interval between snapshots, at least 1m; needs --keep")
	f.Uint16Var(&s.Keep, "keep", 0, "number of snapshots to keep at the interval of --every")
	off := f.Bool("off", false, "stop taking and expiring snapshots")
	run := fileSystemArg(&r, func(ctx context.Context, cl *client.Client, name string) (err error) {
		var status fsadmin.ScheduleStatus
		if *off || s.Total() > 0 {
			status, err = fsadmin.SetSchedule(ctx, cl, name, s)
		} else {
			status, err = fsadmin.Schedule(ctx, cl, name)
		}
		if err != nil {
			return err
		}
		if status.Surplus > 0 {
			a.Message("%s of an earlier schedule will expire with the next scheduled snapshot", command.Plural(status.Surplus, "snapshot"))
		}
		return a.Print(status, func() error { return a.Columns(scheduleRows(&status)) })
	})
	c.RunE = func(c *cobra.Command, args []string) error {
		switch given := slices.ContainsFunc([]string{"hourly", "daily", "weekly", "monthly", "every", "keep"}, f.Changed); {
		case given && *off:
			return command.Usagef("--off cannot be combined with a schedule")
		case s.Total() > fsformat.MaxSnapshots:
			return command.Usagef("the schedule keeps %d snapshots: want at most %d", s.Total(), fsformat.MaxSnapshots)
		case !s.Valid():
			return command.Usagef("a custom interval needs --every of at least 1m and --keep of at least 1, such as --every 15m --keep 8")
		case given && s.Total() == 0:
			return command.Usagef("the schedule keeps no snapshots: pass --off to stop the schedule")
		}
		return run(c, args)
	}
	r.Add(a, c)
	return c
}

func scheduleRows(s *fsadmin.ScheduleStatus) [][]string {
	var rules []string
	add := func(keep uint16, period string) {
		if keep > 0 {
			rules = append(rules, fmt.Sprintf("%d %s", keep, period))
		}
	}
	add(s.Keep, "at intervals of "+s.Every.String())
	add(s.Hourly, "hourly")
	add(s.Daily, "daily")
	add(s.Weekly, "weekly")
	add(s.Monthly, "monthly")
	rows := [][]string{{"schedule", cmp.Or(strings.Join(rules, ", "), "off")}}
	if !s.Last.IsZero() {
		rows = append(rows, []string{"last scheduled", command.FormatTime(s.Last)})
	}
	if s.Error != "" {
		rows = append(rows, []string{"schedule error", command.Printable(s.Error)})
	}
	return rows
}

// snapshotRows returns the lines of foci fs stat that describe the snapshots.
func snapshotRows(s *fsadmin.SnapshotStatus) [][]string {
	text := "none"
	switch {
	case s == nil:
		return nil
	case s.Damaged:
		return [][]string{{"snapshots", "the list of snapshots is damaged"}}
	case s.Count > 0:
		text = fmt.Sprintf("%d, newest from %s", s.Count, command.FormatTime(s.Newest))
	}
	return append([][]string{{"snapshots", text}}, scheduleRows(&s.Schedule)...)
}
