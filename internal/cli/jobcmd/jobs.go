package jobcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/remote/job"
)

const jobsHelp = `Show and control the jobs that the cluster runs, such as mirrors and backup schedules. Without a subcommand,
list all jobs. A notification rule has the name BUCKET/ID. All subcommands need an administrator's
credential.

A job's lag is the age of the oldest change that may not have arrived. An idle job shows a few seconds.
The state is one of these:

  running  a node runs the job, and nothing fails
  failing  the destination is down, or refuses some keys; the job keeps trying
  waiting  no node runs the job at the moment
  stuck    the job has been failing or without progress for five minutes, or waiting for one minute
  paused   the job keeps its position until it is resumed

  # List all jobs
  foci jobs
  # See which keys of the mirror photos fail, and why
  foci jobs show photos
  # Try those keys again, and wait until everything has arrived
  foci jobs retry photos && foci jobs wait photos`

func jobsCommand(a *command.App) *cobra.Command {
	c := jobList(a, &cobra.Command{Use: "jobs", Short: "Show the lag and the failing keys of mirrors and notification rules", Long: jobsHelp}, nil)
	c.AddCommand(listJobs(a), showJob(a), pauseJob(a), resumeJob(a), retryJob(a), skipKeys(a), waitJob(a), removeJob(a))
	return c
}

func jobsOf(cl *client.Client) job.Store {
	return job.Store{Session: cl.Session(client.SessionOptions{})}
}

// listJobs returns a command that lists the jobs of the given kinds, or all jobs.
func listJobs(a *command.App, kinds ...job.Kind) *cobra.Command {
	return jobList(a, &cobra.Command{
		Use: "ls", Short: "List jobs with their state and lag",
		Long: `List jobs. LAG is the age of the oldest change that may not have arrived, and FAILING counts the keys
that the destination refuses. The help of foci jobs explains the states.

  # Print one JSON object per job
  foci jobs ls --json`,
	}, kinds)
}

func jobList(a *command.App, c *cobra.Command, kinds []job.Kind) *cobra.Command {
	return a.QueryCommand(c, func(ctx context.Context, cl *client.Client) error {
		all, err := jobsOf(cl).Statuses(ctx)
		if err != nil {
			return err
		}
		var rows [][]string
		for i := range all {
			s := &all[i]
			if len(kinds) > 0 && !slices.Contains(kinds, s.Kind) {
				continue
			}
			rows = a.List(rows, s, jobRow(s))
		}
		return a.Listing("NAME ~KIND ~SOURCE ~DESTINATION STATE LAG ~PENDING FAILING ~NODE", rows, "there are no jobs to list")
	})
}

func jobRow(s *job.Status) []string {
	return []string{
		command.Printable(s.Name), string(s.Kind), cmp.Or(command.Printable(s.Source()), "-"), cmp.Or(s.Destination, "-"), string(s.Health),
		formatLag(s.Lag), strconv.Itoa(s.Pending), strconv.Itoa(s.Failing), cmp.Or(s.Node, "-"),
	}
}

// formatLag rounds up, so that the text never understates the lag.
func formatLag(lag time.Duration) string {
	return (lag + time.Second - 1).Truncate(time.Second).String()
}

// namedJob completes a command whose only argument is the name of a job.
func namedJob(a *command.App, c *cobra.Command, do func(ctx context.Context, jobs job.Store, name string) error) *cobra.Command {
	return a.RemoteCommand(c, func(c *cobra.Command, r *command.Remote, args []string) error {
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error { return do(ctx, jobsOf(cl), args[0]) })
	})
}

// jobDetail is the output of foci jobs show.
type jobDetail struct {
	job.Status
	// Settings holds the settings of the job's kind.
	Settings    json.RawMessage `json:"settings,omitempty"`
	FailingKeys []failingKey    `json:"failing_keys"`
}

type failingKey struct {
	Key      string    `json:"key"` // Key is empty for a gap event.
	Since    time.Time `json:"since"`
	Attempts int       `json:"attempts"`
	Reason   string    `json:"reason"`
}

func formatFailingKey(key string) string { return cmp.Or(command.Printable(key), "(gap event)") }

// shownKeys is the number of failing keys that foci jobs show prints as text without --all.
const shownKeys = 20

func showJob(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "show NAME", Short: "Show a job's state, and its failing keys with the reasons",
		Long: `Show a job's state and lag, and the keys that the destination refuses, oldest first. The job retries
these keys until they arrive. The JSON output always includes all of them.

  # Show the mirror photos with all its failing keys
  foci jobs show photos --all`,
	}
	all := c.Flags().Bool("all", false, fmt.Sprintf("list all failing keys, instead of the oldest %d", shownKeys))
	return namedJob(a, c, func(ctx context.Context, jobs job.Store, name string) error {
		status, err := jobs.Status(ctx, name)
		if err != nil {
			return err
		}
		failures, err := jobs.Failures(ctx, status.ID)
		if err != nil {
			return err
		}
		d := jobDetail{status, status.Job.Spec, make([]failingKey, len(failures))}
		for i, f := range failures {
			d.FailingKeys[i] = failingKey{f.Key, f.Failed, f.Attempts, f.Reason}
		}
		return a.Print(d, func() error { return d.print(a, *all) })
	})
}

// settingRows lists the settings of any kind of job by their JSON names.
func (d *jobDetail) settingRows() (rows [][]string) {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(d.Settings, &fields) // Settings of another form appear only in the JSON output.
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		label, value := strings.ReplaceAll(name, "_", " "), string(fields[name])
		_ = json.Unmarshal(fields[name], &value) // A value that is not a string stays JSON.
		switch name {
		case "id", "restricted_id", "created":
		case "bytes_per_second":
			n, _ := strconv.ParseInt(value, 10, 64) // The JSON output shows a malformed value.
			rows = append(rows, []string{"bandwidth", display.Size(n).String() + "/s"})
		case "bucket":
			rows = append(rows, []string{"destination bucket", value})
		default:
			rows = append(rows, []string{label, command.Printable(value)})
		}
	}
	if d.Job.Interval > 0 {
		rows = append(rows, []string{"interval", d.Job.Interval.String()})
	}
	return rows
}

func (d *jobDetail) print(a *command.App, allKeys bool) error {
	rows := [][]string{
		{"name", command.Printable(d.Name)},
		{"kind", string(d.Kind)},
		{"source", cmp.Or(command.Printable(d.Source()), "-")},
		{"destination", cmp.Or(d.Destination, "-")},
	}
	rows = append(append(rows, d.settingRows()...), [][]string{
		{"state", string(d.Health)},
		{"node", cmp.Or(d.Node, "-")},
		{"lag", formatLag(d.Lag)},
		{"complete until", command.FormatTime(d.Through)},
		{"pending keys", strconv.Itoa(d.Pending)},
		{"failing keys", strconv.Itoa(d.Failing)},
		{"totals", fmt.Sprintf("%d delivered, %s, %s", d.Delivered, command.Plural(int(d.Errors), "failed attempt"), command.Plural(int(d.Gaps), "gap"))},
	}...)
	if work := d.Work(); work != "" {
		rows = append(rows, []string{"activity", work})
	}
	err := a.Columns(rows)
	if err == nil && d.Reason != "" { // A line is never cut to fit the terminal.
		err = a.Line("reason: %s", d.Reason)
	}
	keys := d.FailingKeys
	if !allKeys {
		keys = keys[:min(len(keys), shownKeys)]
	}
	for _, k := range keys {
		key := formatFailingKey(k.Key)
		err = cmp.Or(err, a.Line(""), a.Line("%s: failing since %s, %s", key, command.FormatTime(k.Since), command.Plural(k.Attempts, "attempt")), a.Line("  %s", k.Reason))
	}
	if more := len(d.FailingKeys) - len(keys); more > 0 {
		a.Message("%d more failing keys are not shown: pass --all to list them", more)
	}
	return err
}
