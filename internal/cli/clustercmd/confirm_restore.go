package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/backup/held"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/jobs/mirror"
	"github.com/foci-store/foci/internal/remote/destination"
	"github.com/foci-store/foci/internal/remote/job"
)

const confirmRestoreHelp = `Switch on the users, grants, lifecycle rules and jobs that foci restore has brought back. These items
stay off at first, because you may have revoked them after the backup.

Run the command on a node, with an administrator credential. It lists the items, and asks before it
changes anything. It also asks whether the old cluster key may have been stolen, and --yes does not
answer that question. --revoke and --skip take an item, such as user/ann, or a kind, such as job.

A restored cluster is a trial until you declare that the original cluster is gone for good, at the
prompt or with --original-gone. A trial keeps its jobs paused, because they write to the original's
destinations. It accepts the old credential files but does not renew them, because the original would
refuse a renewed file. --yes alone confirms a trial.

  # Review the items, and switch them on
  foci confirm-restore
  # Switch everything on in a script, after a fire
  foci confirm-restore --yes --old-key-safe --original-gone
  # Keep a former employee and a mistaken lifecycle rule off
  foci confirm-restore --revoke user/ann --revoke lifecycle/photos
  # Switch on only the access in a trial restore
  foci confirm-restore --yes --old-key-safe`

// confirmRestore is one run of foci confirm-restore.
type confirmRestore struct {
	a           *command.App
	choice      held.Choice
	yes, dryRun bool
	isAnswered  bool // isAnswered reports that the flags say whether the original cluster is gone.
	oldKey      oldKeyStep
}

func confirmRestoreCommand(a *command.App) *cobra.Command {
	var r command.Remote
	q := &confirmRestore{a: a, oldKey: oldKeyStep{a: a, remote: &r}}
	c := &cobra.Command{
		Use: "confirm-restore", Short: "Switch on restored access, lifecycle rules and jobs", Long: confirmRestoreHelp,
		RunE: func(c *cobra.Command, _ []string) error {
			q.isAnswered = q.yes || c.Flags().Changed("original-gone")
			return r.Session(c.Context(), a, func(s *client.Session) error { return q.run(c.Context(), s) })
		},
	}
	c.Flags().StringArrayVar(&q.choice.Revoke, "revoke", nil, "discard this `ITEM` or kind of item; can be repeated")
	c.Flags().StringArrayVar(&q.choice.Skip, "skip", nil, "leave this `ITEM` or kind of item off until a later run; can be repeated")
	c.Flags().BoolVar(&q.choice.OriginalGone, "original-gone", false, "the original cluster will never run again, so resume the jobs and renew the old credentials")
	c.Flags().BoolVar(&q.dryRun, "dry-run", false, "only list the items")
	c.Flags().BoolVar(&q.yes, "yes", false, "skip the confirmation prompt")
	q.oldKey.addFlags(c)
	r.Add(a, c)
	return c
}

func (q *confirmRestore) run(ctx context.Context, s *client.Session) error {
	mirrors := mirror.Admin{Client: s.Client(), Destinations: destination.NewStore(s)}
	q.choice.ResumeJob = func(ctx context.Context, name string) error {
		defer q.a.Waiting("resuming job " + command.Printable(name))()
		return mirrors.Resume(ctx, name, false)
	}
	mayAsk := q.a.Interactive() && !q.dryRun
	if err := q.oldKey.choose(ctx, s, &q.choice, mayAsk); err != nil {
		return err
	}
	trial, err := job.Store{Session: s}.Trial(ctx)
	if err != nil {
		return err
	}
	if trial != nil && mayAsk && !q.isAnswered {
		answer := q.a.Ask(ctx, "Is the original cluster gone for good? Answer n for a trial, or if the original may run again. [y/N]")
		q.choice.OriginalGone = answer == "y" || answer == "yes"
	}
	steps, err := held.Plan(ctx, s, q.choice)
	if err != nil {
		return err
	}
	if err := q.print(steps); err != nil || q.dryRun {
		return err
	}
	count := map[held.Action]int{}
	for _, step := range steps {
		count[step.Action]++
	}
	if err := q.ask(ctx, count); err != nil {
		return err
	}
	err = held.Apply(ctx, s, q.choice, steps)
	if err = errors.Join(err, q.oldKey.finish(ctx, s.Client())); err != nil || len(steps) == 0 {
		return err
	}
	done := []string{"switched on " + command.Plural(count[held.SwitchOn], "item")}
	if n := count[held.Revoke]; n > 0 {
		done = append(done, fmt.Sprintf("revoked %d", n))
	}
	if n := count[held.Skip]; n > 0 {
		done = append(done, fmt.Sprintf("left %d off until the next foci confirm-restore", n))
	}
	q.a.Message("%s", strings.Join(done, ", "))
	if trial != nil && !q.choice.OriginalGone {
		q.a.Message("this cluster is a trial, so its jobs stay paused and it renews no old credential; " +
			"once the original cluster is gone for good, run foci confirm-restore --original-gone")
	}
	return nil
}

func (q *confirmRestore) print(steps []held.Step) error {
	var rows [][]string
	for _, step := range steps {
		rows = append(rows, []string{string(step.Action), step.Item.String(), step.Effect})
		q.a.PrintItem(step)
	}
	switch {
	case len(rows) == 0:
		q.a.Message("nothing waits for a confirmation")
	case !q.a.JSON:
		return q.a.Table("ACTION ITEM EFFECT", rows)
	}
	return nil
}

func (q *confirmRestore) ask(ctx context.Context, count map[held.Action]int) error {
	if q.yes || count[held.SwitchOn]+count[held.Revoke] == 0 {
		return nil
	}
	effect := "this switches on " + command.Plural(count[held.SwitchOn], "item")
	if n := count[held.Revoke]; n > 0 {
		effect += fmt.Sprintf(" and revokes %d", n)
	}
	effect += "; use --revoke ITEM for anything that was revoked after the backup"
	if !q.a.Interactive() {
		return command.Usagef("%s, and pass --yes to confirm", effect)
	}
	return q.a.Confirm(ctx, effect)
}
