package clustercmd

import (
	"cmp"
	"context"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

func repairCommand(a *command.App) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "repair",
		Short: "Compare replicas and repair differences",
		Long: `Each node regularly compares its objects with the other replicas and repairs any differences. This
recovers writes that a replica missed and for which no hint was kept. Repair also replaces damaged
records, and the records of a shortened or missing segment, with copies from another disk.

The comparison runs every minute, or as set by [repair] in foci.toml. Its cost depends on the number
of differences, not on the number of objects.

  # Show the latest results
  foci repair status
  # Repair now, and wait until it finishes
  foci repair run --wait`,
	}, repairStatus(a), repairRun(a))
}

func repairStatus(a *command.App) *cobra.Command {
	s := taskFlags{statusOnly: true}
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the results of the latest replica comparisons",
		Long: `Show one row for each pair of disks that have objects in common:

  COMPARED  when the pair was last compared
  EQUAL     when the pair was last in sync
  DIFFER    objects that differed in the last comparison, which also repairs them
  REPAIRED  objects repaired since the node started

A second table lists the disks that are taking over objects from other disks. For that table as JSON,
use foci layout show --json. The exit status is 1 if a pair could not be compared or repaired, if
a disk lacks shards of a bucket with erasure coding, or if a node does not report.

  # Print tables
  foci repair status
  # Print one JSON object per node
  foci repair status --json`,
		RunE: func(c *cobra.Command, _ []string) error {
			return s.withClient(c, func(ctx context.Context, cl *client.Client) error { return runRepair(ctx, a, cl, &s) })
		},
	}
	s.Add(a, c)
	return c
}

func repairRun(a *command.App) *cobra.Command {
	var s taskFlags
	c := &cobra.Command{
		Use:   "run",
		Short: "Compare and repair replicas on all nodes now",
		Long: `Ask every node to compare its objects with the other replicas now, and to repair the objects that
still differ five seconds later. The repair continues after this command exits. With --wait, the
command also waits until the nodes have rebuilt all missing shards. It fails if they cannot, or if
damaged records remain.

This command needs an administrator credential, such as the admin.credential file that foci serve creates.

  # Start a repair
  foci repair run
  # Start a repair and wait until it finishes
  foci repair run --wait`,
		RunE: func(c *cobra.Command, _ []string) error {
			return s.withClient(c, func(ctx context.Context, cl *client.Client) error { return runRepair(ctx, a, cl, &s) })
		},
	}
	s.Add(a, c)
	c.Flags().BoolVar(&s.wait, "wait", false, "wait until the repair finishes; --timeout applies to each request to the nodes")
	return c
}

func runRepair(ctx context.Context, a *command.App, c *client.Client, s *taskFlags) error {
	t := task[report.ComparisonReport]{client: c, requestReports: topology.Comparisons, run: comparisonRun, add: addComparison}
	all, err := t.follow(ctx, s)
	if err != nil {
		return err
	}
	t.names = readDiskNames(ctx, a, c)
	row := func(node string, r *report.ComparisonReport) []string { return comparisonRow(a, t.names, node, r) }
	if err := t.print(a, all, "NODE GROUP WITH GROUP COMPARED EQUAL DIFFER REPAIRED", row); err != nil {
		return err
	}
	if s.statusOnly && !a.JSON {
		if err := showMoves(ctx, a, c, s, t.names); err != nil {
			return err
		}
	}
	if err := t.incompleteError(all); err != nil || !s.statusOnly && !s.wait {
		return err
	}
	return checkShards(ctx, a, c, s, t.names)
}

// showMoves prints the moves in progress, if there are any.
func showMoves(ctx context.Context, a *command.App, c *client.Client, s *taskFlags, names diskNames) error {
	l, err := fetchLayout(ctx, &s.Remote, c)
	if err != nil || len(l.Moves) == 0 {
		return err
	}
	if err := a.Line(""); err != nil {
		return err
	}
	if !names.byDisk() {
		return printMoves(a, l.Moves)
	}
	var rows [][]string
	for _, m := range mergeReports(l.Moves, func(m *report.MoveReport) foci.BackendID { return names.id(m.Backend) }, addMove) {
		if m.Why != "" {
			a.Message("%s: the move is blocked; foci doctor shows whether you need to act", names.place(m.Node, m.Backend, m.Group))
		}
		rows = append(rows, []string{m.Node, names.cell(m.Backend, m.Group), topology.MoveState(&m), strconv.FormatInt(m.Objects, 10), orDash(m.Began)})
	}
	return a.Table("NODE DISK STATE OBJECTS SINCE", rows)
}

// addMove gives a disk the state of its least advanced move.
func addMove(sum, m *report.MoveReport) {
	sum.Why, sum.Stuck, sum.Merging = cmp.Or(sum.Why, m.Why), sum.Stuck || m.Stuck, sum.Merging && m.Merging
	sum.Began = earlier(sum.Began, m.Began)
	sum.Objects += m.Objects
}

func addComparison(sum, r *report.ComparisonReport) {
	sum.Error, sum.More = cmp.Or(sum.Error, r.Error), sum.More || r.More
	sum.Ended, sum.Equal = earlier(sum.Ended, r.Ended), earlier(sum.Equal, r.Equal)
	sum.Differ += r.Differ
	sum.Repaired += r.Repaired
}

func comparisonRun(r *report.ComparisonReport) taskRun {
	return taskRun{backend: r.Backend, peerBackend: r.With, requested: r.Asked, ended: r.Ended, errorText: &r.Error}
}

func comparisonRow(a *command.App, names diskNames, node string, r *report.ComparisonReport) []string {
	if r.Error != "" {
		a.Message("%s with %s of node %s: %s", names.place(node, r.Backend, r.Group), names.cell(r.With, r.WithGroup), r.WithNode, r.Error)
	}
	differ := strconv.Itoa(r.Differ)
	if r.More {
		differ = "over " + differ
	}
	return []string{
		node, names.cell(r.Backend, r.Group), r.WithNode, names.cell(r.With, r.WithGroup), orDash(r.Ended), orDash(r.Equal),
		differ, strconv.FormatUint(r.Repaired, 10),
	}
}
