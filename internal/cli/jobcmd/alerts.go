package jobcmd

import (
	"context"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/operate/alerts"
	"github.com/foci-store/foci/internal/remote/destination"
)

func alertsCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "alerts",
		Short: "Send the cluster's problems to a webhook",
		Long: `Send a message to a webhook when a finding of foci doctor appears or ends, and when healing acts.
The messages suit Slack and compatible chat services. The nodes also send them while the cluster has
no quorum or its disks are full.

These commands need an administrator credential, such as the admin.credential file that foci serve creates.

  # Send alerts to the destination chat
  foci alerts add chat`,
	}, alertsAdd(a), alertsList(a), alertsRemove(a), alertsTest(a))
}

// alertsResult is the JSON output of a command that acts on the alerts to one destination.
type alertsResult struct {
	Destination string `json:"destination"`
	Job         string `json:"job"`
}

// alertsAction completes a command whose argument is a destination. The format of the success message has one %s.
func alertsAction(a *command.App, c *cobra.Command, success string, do func(alerts.Store, context.Context, string) error) *cobra.Command {
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		to := args[0]
		if err := destination.CheckName(to); err != nil {
			return command.Usage(err)
		}
		ctx, cancel := context.WithTimeout(c.Context(), max(r.Timeout, 0))
		defer cancel()
		return r.Session(ctx, a, func(s *client.Session) error {
			if err := do(alerts.Store{Session: s}, ctx, to); err != nil {
				return err
			}
			return a.Print(alertsResult{to, alerts.JobName(to)}, func() error { return a.Line(success, to) })
		})
	})
}

// maxAlertsInterval limits the delay of a message, which is sent only after three checks.
const maxAlertsInterval = time.Hour

func alertsAdd(a *command.App) *cobra.Command {
	var interval time.Duration
	c := alertsAction(a, &cobra.Command{
		Use:   "add DESTINATION",
		Short: "Start sending alerts to a webhook",
		Long: `Start sending alerts to a webhook destination, or change their interval. Define the destination
first with foci destination add. A finding is reported when three checks have seen it, including
the findings that exist already. It ends when four checks in a row have not seen it.

  # Send alerts to the destination chat
  foci alerts add chat
  # Report only the problems that last for ten minutes
  foci alerts add pager --interval 5m`,
	}, "alerts are sent to %s; to try them, run foci alerts test %[1]s", func(s alerts.Store, ctx context.Context, to string) error {
		return s.Add(ctx, to, interval)
	})
	c.PreRunE = func(*cobra.Command, []string) error {
		if interval < time.Second || interval > maxAlertsInterval {
			return command.Usagef("--interval %v: want 1s to 1h", interval)
		}
		return nil
	}
	command.DurationVar(c.Flags(), &interval, "interval", alerts.DefaultInterval, "time between two checks of the cluster")
	return c
}

func alertsRemove(a *command.App) *cobra.Command {
	return alertsAction(a, &cobra.Command{
		Use:   "rm DESTINATION",
		Short: "Stop sending alerts to a webhook",
		Long: `Stop sending alerts to a destination, and drop the undelivered messages. To silence the alerts
for a while, run foci jobs pause alerts-DESTINATION instead.

  # Stop the alerts to the destination chat
  foci alerts rm chat`,
	}, "removed the alerts to %s", alerts.Store.Remove)
}

func alertsTest(a *command.App) *cobra.Command {
	return alertsAction(a, &cobra.Command{
		Use:   "test DESTINATION",
		Short: "Have a node send a test message",
		Long: `Queue a test message, and wait until a node has delivered it. The message takes the same path as
every alert. If the delivery fails, the message stays queued.

  # Check that alerts arrive
  foci alerts test chat`,
	}, "%s has accepted the test message", alerts.Store.Test)
}

func alertsList(a *command.App) *cobra.Command {
	return a.QueryCommand(&cobra.Command{
		Use:   "ls",
		Short: "List the destinations of alerts",
		Long: `List the destinations of alerts. OPEN counts the findings that were reported and have not ended,
and WAITING counts the undelivered messages.

  # Check that the alerts work
  foci alerts ls`,
	}, func(ctx context.Context, cl *client.Client) error {
		all, err := alerts.Store{Session: cl.Session(client.SessionOptions{})}.List(ctx)
		if err != nil {
			return err
		}
		var rows [][]string
		for _, s := range all {
			a.PrintItem(s)
			rows = append(rows, []string{s.Destination, s.Interval.String(), string(s.State), strconv.Itoa(s.Open), strconv.Itoa(s.Waiting), s.Reason})
		}
		return a.Listing("DESTINATION INTERVAL STATE OPEN WAITING REASON", rows, "no alerts are sent; start them with foci alerts add")
	})
}
