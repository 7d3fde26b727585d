package clustercmd

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/server/settings"
)

// compactFlags are the flags of compact.
type compactFlags struct {
	taskFlags
	node string
}

func compactCommand(a *command.App) *cobra.Command {
	var s compactFlags
	c := &cobra.Command{
		Use:   "compact",
		Short: "Reclaim the disk space of overwritten and removed data",
		Long: `Ask every node to compact its log now, which frees the space of replaced and deleted content. Nodes also
compact automatically. A log segment with unreadable records stays in place, and foci scrub lists those
records. With --wait, the nodes first free the chunks of deleted large objects.

LOG is the total size of the segments, and LIVE is the live content in them. The other counters start
when the node starts. The exit status is 1 if a node does not report or does not compact.

Except with --status, the command needs an administrator credential.

  # Start compaction on all nodes
  foci compact
  # Show the current state without starting anything
  foci compact --status
  # Start compaction and wait until it finishes
  foci compact --wait
  # Start compaction on all nodes, and print only the report of n2 as JSON
  foci compact --node n2 --json`,
		RunE: func(c *cobra.Command, _ []string) error {
			return s.withClient(c, func(ctx context.Context, cl *client.Client) error { return runCompact(ctx, a, cl, &s) })
		},
	}
	c.Flags().StringVar(&s.node, "node", "", "show only this node's report; all nodes still receive the request")
	s.addTask(a, c, "show the current state without starting compaction", "wait until compaction finishes")
	return c
}

func compactionTask(c *client.Client) task[report.CompactionReport] {
	return task[report.CompactionReport]{client: c, requestReports: topology.Compactions, add: addCompaction, run: func(r *report.CompactionReport) taskRun {
		return taskRun{backend: r.Backend, requested: r.Asked, ended: r.Ended, errorText: &r.Error}
	}}
}

func addCompaction(sum, r *report.CompactionReport) {
	sum.Error, sum.Paused, sum.Why = cmp.Or(sum.Error, r.Error), cmp.Or(sum.Paused, r.Paused), cmp.Or(sum.Why, r.Why)
	sum.Asked, sum.Segment = sum.Asked || r.Asked, cmp.Or(sum.Segment, r.Segment)
	sum.Segments += r.Segments
	sum.Log += r.Log
	sum.Live += r.Live
	sum.Copied += r.Copied
	sum.Freed += r.Freed
	sum.Removed += r.Removed
	sum.Dropped += r.Dropped
	sum.Left += r.Left
}

// freeDeleted frees the chunks of deleted and replaced objects, so that compaction finds them as garbage. It does not
// report a node that fails to respond, because the compaction reports that node.
func freeDeleted(ctx context.Context, a *command.App, c *client.Client) error {
	all, err := topology.Collect(ctx, c, topology.CollectOptions{DeletedOnly: true})
	for _, p := range all {
		if err == nil && p.Is != nil && p.Is.Blocked > 0 {
			a.Message("node %s: some large objects could not be freed: %s", p.Name, p.Is.Why)
		}
	}
	return err
}

func runCompact(ctx context.Context, a *command.App, c *client.Client, s *compactFlags) error {
	if s.wait {
		if err := freeDeleted(ctx, a, c); err != nil {
			return err
		}
	}
	t := compactionTask(c)
	all, err := t.follow(ctx, &s.taskFlags)
	if err != nil {
		return err
	}
	if s.node != "" {
		all = slices.DeleteFunc(all, func(p peer.ProcessStatus[[]report.CompactionReport]) bool { return p.Name != s.node })
	}
	t.names = readDiskNames(ctx, a, c)
	row := func(node string, r *report.CompactionReport) []string { return compactRow(a, t.names, node, r) }
	if err := t.print(a, all, "NODE GROUP STATE SEGMENTS LOG LIVE COPIED FREED REMOVED DROPPED LEFT", row); err != nil {
		return err
	}
	if len(all) == 0 {
		return foci.Errorf(foci.NotFound, "the layout has no node %.80q", s.node)
	}
	return t.incompleteError(all)
}

func compactRow(a *command.App, names diskNames, node string, r *report.CompactionReport) []string {
	place := names.place(node, r.Backend, r.Group)
	if r.Error != "" {
		a.Message("%s: %s", place, r.Error)
	}
	if r.Left > 0 {
		a.Message("%s: %d segments could not be compacted: %s", place, r.Left, r.Why)
	}
	state := "idle"
	switch {
	case r.Paused != "":
		state = "slow: " + r.Paused
	case r.Segment > 0:
		state = "segment " + strconv.FormatUint(r.Segment, 10)
	case r.Asked:
		state = "requested"
	}
	size := func(n uint64) string { return settings.Size(n).String() }
	return []string{
		node, names.cell(r.Backend, r.Group), state, strconv.Itoa(r.Segments), size(r.Log), size(r.Live), size(r.Copied), size(r.Freed),
		strconv.FormatUint(r.Removed, 10), strconv.FormatUint(r.Dropped, 10), strconv.Itoa(r.Left),
	}
}
