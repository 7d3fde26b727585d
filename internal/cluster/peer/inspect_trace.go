package peer

import (
	"cmp"
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Trace returns the steps of an operation that this process and every node have recorded, sorted by time. If a node
// does not respond, Trace returns the steps of the other processes and an error that names the node.
func Trace(ctx context.Context, c Owner, id foci.TraceID) ([]report.TraceStep, error) {
	nodes, err := processes(ctx, c, status.AskTrace+id.String(), Of(c).Trace(id))
	if err != nil {
		return nil, err
	}
	nodes[0].Name = "client"
	return mergeSteps(nodes)
}

// mergeSteps sorts the steps of several processes by time. The error names a process without a report.
func mergeSteps(nodes []ProcessStatus[[]report.TraceStep]) (all []report.TraceStep, err error) {
	for _, t := range nodes {
		if t.Is == nil {
			err = foci.Errorf(foci.Unreachable, "cannot query node %s: %s", t.Name, t.Error)
			continue
		}
		for _, s := range *t.Is {
			s.Node, s.Name = t.ID, t.Name
			all = append(all, s)
		}
	}
	slices.SortStableFunc(all, func(a, b report.TraceStep) int { return cmp.Compare(a.At.UnixNano(), b.At.UnixNano()) })
	return all, err
}
