package clustercmd

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/jobs/backups"
	"github.com/foci-store/foci/internal/remote/backupplan"
)

func backupsStatusCommand(a *command.App) *cobra.Command {
	return a.QueryCommand(&cobra.Command{
		Use: "status", Short: "List the repositories that the cluster is backed up to, with their state",
		Long: `List the repositories of the schedules and of foci backups create. AGE is the time since the newest complete
backup began. The help of foci backups schedule explains the states.

Manual backups can be late once they have run at regular intervals on four days. Locations that differ only in
a date count as one repository, and the list shows the newest location.

  # Check all backups
  foci backups status`,
	}, func(ctx context.Context, cl *client.Client) error {
		admin := schedulesOf(cl)
		jobs, err := admin.Statuses(ctx)
		if err != nil {
			return err
		}
		known, err := backupplan.ReadKnown(ctx, admin.Session)
		if err != nil {
			return err
		}
		reports := slices.Concat(backupplan.Reports(jobs, time.Now()), known.Reports(time.Now()))
		if len(reports) == 0 {
			a.Message("the cluster has not been backed up: add a schedule with foci backups schedule add")
		}
		return printReports(a, reports, "REPOSITORY STATE AGE ENCRYPTION ~SCHEDULE", func(r *backupplan.Report, age string) []string {
			schedule := command.Printable(r.Name)
			if r.Manual {
				schedule = "-"
			}
			return []string{command.Printable(r.Place()), string(r.State), age, cmp.Or(r.Encryption, "-"), schedule}
		})
	})
}

// printReports prints a table with a row for each report, and then the reasons for their states and their locks.
func printReports(a *command.App, reports []backupplan.Report, header string, rowOf func(r *backupplan.Report, age string) []string) error {
	var rows [][]string
	for _, r := range reports {
		age := "-"
		if !r.Last.IsZero() {
			age = command.FormatAge(r.Age)
		}
		rows = a.List(rows, r, rowOf(&r, age))
	}
	if len(rows) == 0 {
		return nil
	}
	err := a.Table(header, rows)
	for _, r := range reports {
		for _, remark := range r.Remarks() { // A line is never cut to fit the terminal.
			err = cmp.Or(err, a.Line("%s: %s", command.Printable(r.Name), command.EscapeText(remark)))
		}
	}
	return err
}

func backupsForgetCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "forget LOCATION", Short: "Stop reporting on a repository, and accept its loss", Args: locationArg,
		Long: `The cluster remembers each repository that it is backed up to. If a repository has vanished, for example
because its disk is not mounted, backups to its location fail, and foci doctor reports that.

This command ends the reports about the manual backups at LOCATION, and accepts their losses. If the
location has no repository, the next backup creates one. A schedule for the location runs at once. The
command deletes no backup.

  # Let the next backup begin a new repository on a new backup disk
  foci backups forget /mnt/backup/repo`,
	}
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		at, err := backups.ParseRepository(args[0])
		if err != nil && at.Dir != "" {
			at.Dir, err = filepath.Abs(at.Dir)
		}
		if err != nil {
			return command.Usage(err)
		}
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			schedules, err := schedulesOf(cl).Forget(ctx, at.String())
			if err != nil {
				return err
			}
			result := struct {
				Forgotten string   `json:"forgotten"`
				Schedules []string `json:"schedules,omitempty"`
			}{at.String(), schedules}
			return a.Print(result, func() error {
				text := "forgot the repository " + command.Printable(at.String())
				if len(schedules) > 0 {
					text += "; these schedules still write to that location: " + command.Printable(strings.Join(schedules, ", "))
				}
				return a.Line("%s", text)
			})
		})
	})
}
