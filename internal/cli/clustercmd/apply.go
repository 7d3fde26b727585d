package clustercmd

import (
	"context"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/operate/declare"
)

const applyHelp = `Make the cluster match a declaration in YAML, which lists buckets, users, policies, jobs and other
resources. foci export prints the present state in this format.

The command validates the whole declaration, prints the differences, and then applies them. Omitted
settings stay unchanged. If an earlier declaration has set such a setting, --check reports it, and
--prune resets it. No bucket is ever removed. Secrets come from the files or environment variables
that the declaration names. If the command is interrupted, run it again.

On a terminal, the command asks before any change. In a script, --accept-risks and --prune also need
--yes. The command needs an administrator credential.

  # Show the differences, and change nothing
  foci apply -f cluster.yaml --dry-run
  # Apply a declaration
  foci apply -f cluster.yaml
  # In a script, also remove the users and jobs that no file lists
  foci apply -f cluster.yaml -f teams/ --prune --yes
  # Exit with status 5 if the cluster has drifted from the declaration
  foci apply -f cluster.yaml --check`

// statusDrift is the exit status of foci apply --check if the cluster differs from the declaration.
const statusDrift = 5

// applyRequest holds the flags of foci apply.
type applyRequest struct {
	paths              pathList
	dryRun, check, yes bool
	options            declare.Options
}

func applyCommand(a *command.App) *cobra.Command {
	var q applyRequest
	c := &cobra.Command{
		Use: "apply -f FILE", Short: "Make buckets, users and jobs match a declaration", Long: applyHelp,
		Args: command.UsageArgs(cobra.NoArgs),
	}
	f := c.Flags()
	f.VarP(&q.paths, "file", "f", "file or directory with the declaration, or - for standard input; repeatable")
	f.BoolVar(&q.dryRun, "dry-run", false, "show the differences, and change nothing")
	f.BoolVar(&q.check, "check", false, "like --dry-run, but exit with status 5 if there are differences")
	f.BoolVar(&q.options.Prune, "prune", false, "remove unlisted resources except buckets, and reset the settings that were deleted from the declaration")
	f.BoolVar(&q.options.AcceptRisks, "accept-risks", false, "permit changes that remove a setting, expire data, enable a disabled user or cannot be undone")
	f.BoolVar(&q.yes, "yes", false, "skip the confirmation prompt")
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, _ []string) error {
		d, err := readDeclaration(a, q.paths, q.options.Prune)
		if err != nil {
			return command.Usage(err)
		}
		q.dryRun = q.dryRun || q.check
		q.options.Timeout, q.options.Getenv = r.Timeout, os.Getenv
		if a.Env != nil {
			q.options.Getenv = func(name string) string { return a.Env[name] }
		}
		q.options.Notify = func(message string) { a.Message("%s", command.EscapeText(message)) }
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error { return q.run(ctx, a, cl, d) })
	})
}

func (q *applyRequest) run(ctx context.Context, a *command.App, cl *client.Client, d *declare.Declaration) error {
	plan, err := declare.NewPlan(ctx, cl, d, q.options)
	if foci.KindOf(err) == foci.Invalid {
		return command.Usage(err)
	}
	if err != nil {
		return err
	}
	for _, e := range plan.Edits {
		if err := a.Print(e, func() error { return printLines(a, editLines(&e)) }); err != nil {
			return err
		}
	}
	count, outcome := command.Plural(len(plan.Edits), "resource"), "no changes: the cluster matches the declaration"
	if !q.options.Prune && len(plan.Omitted) > 0 {
		for _, omitted := range plan.Omitted {
			q.options.Notify(omitted + "; declare the setting, or reset it with --prune")
		}
		outcome = "no changes, but the cluster keeps " + command.Plural(len(plan.Omitted), "omitted setting")
	}
	switch {
	case len(plan.Edits) == 0 && q.dryRun:
	case len(plan.Edits) == 0:
		if err := plan.Record(ctx); err != nil {
			return err
		}
	case q.dryRun && plan.Check() != nil:
		outcome = count + " would change; the risks need --accept-risks"
	case q.dryRun:
		outcome = count + " would change"
	default:
		if plan, err = q.confirm(ctx, a, cl, d, plan); err != nil {
			return err
		}
		if err := plan.Apply(ctx); err != nil {
			return err
		}
		outcome = count + " changed"
	}
	if !a.JSON {
		if err := a.Line("%s", outcome); err != nil {
			return err
		}
	}
	if q.check && len(plan.Edits)+len(plan.Omitted) > 0 {
		return command.Exit(statusDrift)
	}
	return nil
}

// confirm returns the plan to apply. After a prompt, it plans again, because the cluster may have changed meanwhile.
func (q *applyRequest) confirm(ctx context.Context, a *command.App, cl *client.Client, d *declare.Declaration, plan *declare.Plan) (*declare.Plan, error) {
	dangerous := slices.ContainsFunc(plan.Edits, func(e declare.Edit) bool { return e.Action == declare.Remove || len(e.Risks) > 0 })
	dangerous = dangerous || q.options.Prune && len(plan.Omitted) > 0
	switch err := plan.Check(); {
	case err != nil:
		return nil, command.Usage(err)
	case q.yes, !a.Interactive() && !dangerous:
		return plan, nil
	case !a.Interactive():
		return nil, command.Usagef("nothing was changed, because the changes have risks or remove resources or settings; pass --yes to confirm")
	}
	if err := a.Confirm(ctx, command.Plural(len(plan.Edits), "resource")+" will change"); err != nil {
		return nil, err
	}
	again, err := declare.NewPlan(ctx, cl, d, q.options)
	if err == nil && !reflect.DeepEqual(again.Edits, plan.Edits) {
		err = &foci.Error{Kind: foci.Conflict, Msg: "nothing was changed, because the diff became outdated during the prompt", Fix: "run the command again"}
	}
	return again, err
}

func printLines(a *command.App, lines []string) error {
	for _, line := range lines {
		if err := a.Line("%s", line); err != nil {
			return err
		}
	}
	return nil
}

// editLines formats an edit. Every line of a value has a prefix, so a value cannot pose as another edit.
func editLines(e *declare.Edit) []string {
	sign := map[string]string{declare.Create: "+", declare.Change: "~", declare.Remove: "-"}[e.Action]
	lines := []string{sign + " " + e.Kind + " " + command.Printable(e.Name)}
	for _, d := range e.Differences {
		switch {
		case strings.HasSuffix(d.From, "\n") || strings.HasSuffix(d.To, "\n"):
			lines = append(append(lines, "    "+d.Setting+":"), changedLines(d.From, d.To)...)
		case e.Action == declare.Create:
			lines = append(lines, "    "+d.Setting+": "+d.To)
		default:
			lines = append(lines, "    "+d.Setting+": "+d.From+" -> "+d.To)
		}
	}
	for _, text := range e.Warnings {
		lines = append(lines, "    warning: "+text)
	}
	for _, text := range e.Risks {
		lines = append(lines, "    risk: "+text)
	}
	return lines
}

// changedLines compares two values of a [declare.Difference], and omits the equal lines at their start and their end.
func changedLines(from, to string) (lines []string) {
	split := func(text string) []string {
		parts := strings.Split(text, "\n")
		return parts[:len(parts)-1] // An empty setting has no final newline, and therefore no lines.
	}
	old, next := split(from), split(to)
	for len(old) > 0 && len(next) > 0 && old[0] == next[0] {
		old, next = old[1:], next[1:]
	}
	for len(old) > 0 && len(next) > 0 && old[len(old)-1] == next[len(next)-1] {
		old, next = old[:len(old)-1], next[:len(next)-1]
	}
	for _, line := range old {
		lines = append(lines, "      - "+line)
	}
	for _, line := range next {
		lines = append(lines, "      + "+line)
	}
	return lines
}

func exportCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "export", Short: "Print buckets, users and jobs as a declaration",
		Long: `Print the cluster's settings in the format of foci apply. A secret appears as a reference to a file in the
folder secrets. The declaration has no objects, file systems, credentials, master keys or layout, and
only those named keys that have a chosen access key. Messages on standard error name the settings that
the format cannot express.

This command needs an administrator credential.

  # Save the present state
  foci export >cluster.yaml`,
	}
	return a.LongCommand(c, func(c *cobra.Command, r *command.Remote, _ []string) error {
		return r.WithClient(c.Context(), func(ctx context.Context, cl *client.Client) error {
			s, err := declare.Export(ctx, cl)
			if err != nil {
				return err
			}
			for _, note := range s.Notes {
				a.Message("%s", command.EscapeText(note))
			}
			if a.JSON {
				v, err := s.Value()
				if err != nil {
					return err
				}
				return a.Print(v, nil)
			}
			text, err := s.YAML()
			if err != nil {
				return err
			}
			return printLines(a, strings.Split(strings.TrimSuffix(text, "\n"), "\n"))
		})
	})
}
