package jobcmd

import (
	"cmp"
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/jobs/mirror"
	"github.com/foci-store/foci/internal/remote/backupplan"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
)

// printJob prints a job's status as JSON, or else one line that says what has happened to the job.
func printJob(a *command.App, s *job.Status, happened string) error {
	return a.Print(s, func() error { return a.Line("%s: %s", command.Printable(s.Name), happened) })
}

func pauseJob(a *command.App) *cobra.Command {
	return namedJob(a, &cobra.Command{
		Use: "pause NAME", Short: "Stop a job and keep its position",
		Long: `Pause a job, and wait until its node has stopped it. The lag grows while the job is paused. After a
long pause, a mirror compares its whole bucket, and a notification rule may send a gap event.

  # Pause the mirror photos
  foci jobs pause photos`,
	}, func(ctx context.Context, jobs job.Store, name string) error {
		if err := jobs.Pause(ctx, name); err != nil {
			return err
		}
		ended := a.Waiting("waiting for the job to stop")
		s, err := jobs.AwaitStopped(ctx, name)
		if ended(); err != nil {
			return err
		}
		return printJob(a, &s, string(s.Health))
	})
}

func resumeJob(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "resume NAME", Short: "Continue a paused job",
		Long: `Continue a paused job from its position. A job that was restored from a backup, or whose bucket was
removed and created again, has no position: a mirror compares its whole bucket, and a notification
rule sends a gap event. A restored job stays paused until foci confirm-restore --original-gone.

The destination of such a mirror may hold the only copy of newer data. The command therefore first
compares both sides from this machine, and refuses if the destination has changes that the bucket
lacks. Fetch those changes with foci mirror failback, or give them up with --overwrite.

  # Resume the mirror photos
  foci jobs resume photos`,
	}
	overwrite := c.Flags().Bool("overwrite", false, overwriteUsage)
	return namedJob(a, c, func(ctx context.Context, jobs job.Store, name string) error {
		admin := mirror.Admin{Client: jobs.Session.Client(), Destinations: destination.NewStore(jobs.Session)}
		ended := a.Waiting("checking the destination for newer data")
		err := admin.Resume(ctx, name, *overwrite)
		ended()
		if err != nil {
			return err
		}
		s, err := jobs.Status(ctx, name)
		if err != nil {
			return err
		}
		return printJob(a, &s, "resumed")
	})
}

func retryJob(a *command.App) *cobra.Command {
	return namedJob(a, &cobra.Command{
		Use: "retry NAME", Short: "Retry a job's failing keys now",
		Long: `Retry a job's failing keys without waiting for their next attempt, which can be ten minutes away. A
mirror also compares its whole bucket with the destination, and the mirror of a file system starts a
round. The command does not wait for the result.

  # Retry the keys of the mirror photos after fixing the destination's policy
  foci jobs retry photos`,
	}, func(ctx context.Context, jobs job.Store, name string) error {
		if err := jobs.Compare(ctx, name); err != nil {
			return err
		}
		s, err := jobs.Status(ctx, name)
		if err != nil {
			return err
		}
		if s.Health == job.Paused {
			return printJob(a, &s, "will retry when it is resumed")
		}
		return printJob(a, &s, "retrying")
	})
}

func waitJob(a *command.App) *cobra.Command {
	return namedJob(a, &cobra.Command{
		Use: "wait NAME", Short: "Wait until all changes so far have arrived",
		Long: `Wait until every change that was acknowledged before this command has arrived at the destination.
The command keeps waiting while keys fail, and fails if the job is paused. For the mirror of a file
system and for a backup schedule, it starts a round.

  # Wait at most ten minutes for the mirror photos
  foci jobs wait photos --timeout 10m`,
	}, func(ctx context.Context, jobs job.Store, name string) error {
		ended := a.Waiting("waiting for the job to catch up")
		s, err := jobs.Drain(ctx, name)
		if ended(); err != nil {
			return err
		}
		if err := backupplan.RequireComplete(&s); err != nil {
			return err
		}
		return printJob(a, &s, "all changes until "+command.FormatTime(s.Through)+" have arrived")
	})
}

func skipKeys(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "skip NAME", Short: "Give up the events that a notification rule cannot deliver",
		Long: `Drop the undelivered events of failing keys, if the receiver will never accept them. The notification
rule must be paused. Later changes of these keys produce events as usual.

  # Pause the rule thumbs of the bucket photos
  foci jobs pause photos/thumbs
  # Give up the events of one key
  foci jobs skip photos/thumbs --object 2026/broken.jpg
  # Continue with the other keys
  foci jobs resume photos/thumbs`,
	}
	keys := c.Flags().StringArray("object", nil, "key of a failing object; repeatable")
	all := c.Flags().Bool("all", false, "drop the events of all failing keys, and failing gap events")
	c.PreRunE = func(*cobra.Command, []string) error {
		if *all == (len(*keys) > 0) {
			return command.Usagef("pass either --object or --all")
		}
		return nil
	}
	return namedJob(a, c, func(ctx context.Context, jobs job.Store, name string) error {
		dropped, err := jobs.DropFailures(ctx, name, func(key string) bool { return *all || slices.Contains(*keys, key) })
		if err == nil && len(dropped) == 0 {
			return &foci.Error{Kind: foci.NotFound, Where: "job " + name, Msg: "no such key is failing", Fix: "list the failing keys with foci jobs show"}
		}
		for _, f := range dropped {
			err = cmp.Or(err, a.Print(failingKey{f.Key, f.Failed, f.Attempts, f.Reason}, func() error {
				return a.Line("%s: dropped %s", formatFailingKey(f.Key), command.Plural(len(f.Changes), "event"))
			}))
		}
		return err
	})
}

func removeJob(a *command.App) *cobra.Command {
	return namedJob(a, &cobra.Command{
		Use: "rm NAME", Short: "Remove a job and drop its undelivered changes",
		Long: `Remove a job. Its undelivered changes are dropped, and the data at the
destination stays. The job stops within a few seconds.

  # Remove the notification rule thumbs of the bucket photos
  foci jobs rm photos/thumbs`,
	}, func(ctx context.Context, jobs job.Store, name string) error {
		j, err := jobs.Get(ctx, name)
		if err != nil {
			return err
		}
		remove := jobs.Remove
		if _, notMirror := mirror.SpecOf(&j); notMirror == nil { // A mirror also has records of its copies.
			remove = mirror.Admin{Client: jobs.Session.Client()}.Remove
		}
		if j, err = remove(ctx, name); err != nil {
			return err
		}
		removed := struct {
			Name string   `json:"name"`
			Kind job.Kind `json:"kind"`
		}{j.Name, j.Kind}
		return a.Print(removed, func() error { return a.Line("%s: removed", command.Printable(name)) })
	})
}
