package cli

import (
	"context"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cli/settings"
)

// compactFlags are the flags of compact.
type compactFlags struct {
	taskFlags
	node string
}

func compactCommand(a *app) *cobra.Command {
	var s compactFlags
	c := &cobra.Command{
		Use:   "compact",
		Short: "Have all nodes give back the space of what was overwritten or removed",
		Long: `Have every node compact the segments of its log now: what counts of a segment with enough garbage is
written again at the end of the log, and the segment is removed. Nodes do that by themselves; [retention]
and [compaction] of their foci.toml say how much of what was replaced they keep, and how fast they copy. Content
is never touched. Segments of which something cannot be read are left as they are; foci scrub shows the
records. LOG is what the segments take, LIVE what of it is content; the other numbers count since the
start of the node. It needs the credential of an administrator: admin.credential of foci init; --status
does not. The exit status is 1 if a node gives no report, or does not compact.

  foci compact
  foci compact --status       # ask for nothing
  foci compact --wait         # until it is done
  foci compact --node n2 --json`,
		Args: usageArgs(cobra.NoArgs),
		RunE: func(c *cobra.Command, _ []string) error {
			return s.withClient(c, func(ctx context.Context, cl *client.Client) error { return a.compact(ctx, cl, &s) })
		},
	}
	c.Flags().StringVar(&s.node, "node", "", "show only the node with this name; all are asked")
	s.addTask(a, c, "only show how it is", "show it until it is done")
	return c
}

func (a *app) compact(ctx context.Context, c *client.Client, s *compactFlags) error {
	t := task[client.CompactionReport]{c.Compactions, func(r *client.CompactionReport) taskRun {
		return taskRun{backend: r.Backend, asked: r.Asked, ended: r.Ended, why: &r.Error}
	}}
	all, err := t.follow(ctx, &s.taskFlags)
	if err != nil {
		return err
	}
	if s.node != "" {
		all = slices.DeleteFunc(all, func(p client.ProcessStatus[[]client.CompactionReport]) bool { return p.Name != s.node })
	}
	if err := t.print(a, all, "NODE GROUP STATE SEGMENTS LOG LIVE COPIED FREED REMOVED DROPPED LEFT", a.compactRow); err != nil {
		return err
	}
	if len(all) == 0 {
		return foci.Errorf(foci.NotFound, "the layout has no node %.80q", s.node)
	}
	return t.undone(all)
}

func (a *app) compactRow(node string, r *client.CompactionReport) []string {
	if r.Error != "" {
		a.message("node %s, group %d: %s", node, r.Group, r.Error)
	}
	if r.Left > 0 {
		a.message("node %s, group %d: %d segments are left as they are: %s", node, r.Group, r.Left, r.Why)
	}
	state := "idle"
	switch {
	case r.Paused != "":
		state = "slow: " + r.Paused
	case r.Segment > 0:
		state = "segment " + strconv.FormatUint(r.Segment, 10)
	case r.Asked:
		state = "asked"
	}
	size := func(n uint64) string { return settings.Size(n).String() }
	return []string{
		node, strconv.Itoa(int(r.Group)), state, strconv.Itoa(r.Segments), size(r.Log), size(r.Live), size(r.Copied), size(r.Freed),
		strconv.FormatUint(r.Removed, 10), strconv.FormatUint(r.Dropped, 10), strconv.Itoa(r.Left),
	}
}
