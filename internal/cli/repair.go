package cli

import (
	"context"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/client"
)

func repairCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "repair",
		Short: "Compare the replicas of all groups, and repair what differs",
		Long: `Nodes compare what they store with the other groups by themselves, every minute or as [repair] of
their foci.toml says, and repair what differs: what a replica has missed and no hint was kept for. Bad
records that foci scrub shows are replaced by those of another group. The cost follows the differences,
not the number of objects.

  foci repair status
  foci repair run --wait`,
		Args: usageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	c.AddCommand(repairStatus(a), repairRun(a))
	return c
}

func repairStatus(a *app) *cobra.Command {
	s := taskFlags{show: true}
	c := &cobra.Command{
		Use:   "status",
		Short: "Show how the replicas of all groups compare",
		Long: `Show each pair of backends that have objects in common: when they were last compared, and when they
last had the same objects; how many objects differed in the last comparison, which repairs them; and how many were
repaired since the start of the node. Below are the backends that take over a part of their group, which foci layout
show --json has too. The exit status is 1 if some could not
be compared or repaired, or a node gives no report.

  foci repair status
  foci repair status --json`,
		Args: usageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error {
			return s.withClient(c, func(ctx context.Context, cl *client.Client) error { return a.repair(ctx, cl, &s) })
		},
	}
	s.add(a, c)
	return c
}

func repairRun(a *app) *cobra.Command {
	var s taskFlags
	c := &cobra.Command{
		Use:   "run",
		Short: "Have all nodes compare their replicas now, and repair what differs",
		Long: `Have every node compare what it stores with the other groups now, and repair what still differs after
five seconds. The nodes go on when the command has ended. It needs the credential of an administrator:
admin.credential of foci init.

  foci repair run
  foci repair run --wait      # until the replicas are compared, and what differed is repaired`,
		Args: usageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error {
			return s.withClient(c, func(ctx context.Context, cl *client.Client) error { return a.repair(ctx, cl, &s) })
		},
	}
	s.add(a, c)
	c.Flags().BoolVar(&s.wait, "wait", false, "wait until it is done; --timeout bounds each question to the nodes")
	return c
}

func (a *app) repair(ctx context.Context, c *client.Client, s *taskFlags) error {
	t := task[client.ComparisonReport]{c.Comparisons, comparisonRun}
	all, err := t.follow(ctx, s)
	if err != nil {
		return err
	}
	if err := t.print(a, all, "NODE GROUP WITH GROUP COMPARED EQUAL DIFFER REPAIRED", a.comparisonRow); err != nil {
		return err
	}
	if s.show && !a.json {
		if err := a.showMoves(ctx, c, s); err != nil {
			return err
		}
	}
	return t.undone(all)
}

// showMoves prints which backends take over a part of their group, if any does.
func (a *app) showMoves(ctx context.Context, c *client.Client, s *taskFlags) error {
	l, err := s.layout(ctx, c)
	if err != nil || len(l.Moves) == 0 {
		return err
	}
	if err := a.line(""); err != nil {
		return err
	}
	return a.moves(l.Moves)
}

func comparisonRun(r *client.ComparisonReport) taskRun {
	return taskRun{backend: r.Backend, with: r.With, asked: r.Asked, ended: r.Ended, why: &r.Error}
}

func (a *app) comparisonRow(node string, r *client.ComparisonReport) []string {
	if r.Error != "" {
		a.message("node %s, group %d with %d of node %s: %s", node, r.Group, r.WithGroup, r.WithNode, r.Error)
	}
	differ := strconv.Itoa(r.Differ)
	if r.More {
		differ = "over " + differ
	}
	return []string{
		node, strconv.Itoa(int(r.Group)), r.WithNode, strconv.Itoa(int(r.WithGroup)), orDash(r.Ended), orDash(r.Equal),
		differ, strconv.FormatUint(r.Repaired, 10),
	}
}
