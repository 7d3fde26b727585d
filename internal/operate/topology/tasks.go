package topology

import (
	"context"
	"slices"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Scrubs returns the scrub status of every node. If start is set, each node also starts a scrub,
// which requires administrator rights.
func Scrubs(ctx context.Context, c *client.Client, start bool) ([]peer.ProcessStatus[[]report.ScrubReport], error) {
	return tasks[report.ScrubReport](ctx, c, status.AskScrub, start)
}

// Compactions returns the compaction status of every node. If start is set, each node also starts a
// compaction, which requires administrator rights.
func Compactions(ctx context.Context, c *client.Client, start bool) ([]peer.ProcessStatus[[]report.CompactionReport], error) {
	return tasks[report.CompactionReport](ctx, c, status.AskCompact, start)
}

// Comparisons returns the anti-entropy status of every node. Each pair of backends is reported by
// one of its two nodes. If start is set, each node also compares its replicas and repairs any
// differences, which requires administrator rights.
func Comparisons(ctx context.Context, c *client.Client, start bool) ([]peer.ProcessStatus[[]report.ComparisonReport], error) {
	return tasks[report.ComparisonReport](ctx, c, status.AskRepair, start)
}

// tasks requests every node's reports on a background task, and returns them in layout order. It skips the
// nodes whose backends are all vacant.
func tasks[T any](ctx context.Context, c *client.Client, topic string, start bool) ([]peer.ProcessStatus[[]T], error) {
	if start {
		topic = wire.Do + topic
	}
	snap := peer.Of(c).Layout()
	nodes := storageNodes(snap)
	all := make([]peer.ProcessStatus[[]T], len(nodes))
	for i, p := range peer.Ask[[]T](ctx, c, snap, nodes, topic) {
		all[i] = p
	}
	return all, ctx.Err()
}

// storageNodes returns the nodes of a layout that take part in a task on all stored data.
func storageNodes(l *layout.Snapshot) []layout.Node {
	return slices.DeleteFunc(slices.Clone(l.Nodes), func(n layout.Node) bool { return l.IsVacated(n.ID) })
}
