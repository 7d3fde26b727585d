package client

import (
	"cmp"
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/status"
)

type traceKey struct{}

// WithTrace returns a context whose operations carry the given trace ID. If the ID comes from
// [foci.TraceID.Note], every process records each step of these operations, and [Client.Trace]
// returns the steps. To join another program's trace, use [foci.TraceParent.ID].
func WithTrace(ctx context.Context, id foci.TraceID) context.Context {
	return context.WithValue(ctx, traceKey{}, id)
}

// traceOf returns the context's trace ID, or 0 if the context has none.
func traceOf(ctx context.Context) foci.TraceID {
	id, _ := ctx.Value(traceKey{}).(foci.TraceID)
	return id
}

// Trace returns the steps of an operation that this client and every node have recorded, sorted by
// their timestamps, which come from each process's own clock. Each process remembers its last 4,096
// steps of all operations. If a node does not answer, Trace returns the steps of the others and an
// error that names the node.
func (c *Client) Trace(ctx context.Context, id foci.TraceID) ([]TraceStep, error) {
	nodes, err := processes[[]TraceStep](ctx, c, status.AskTrace+id.String(), c.peer.Trace(id))
	if err != nil {
		return nil, err
	}
	nodes[0].Name = "client"
	return mergeSteps(nodes)
}

// mergeSteps sorts the steps of several processes by time. The error names a process without a report.
func mergeSteps(nodes []ProcessStatus[[]TraceStep]) (all []TraceStep, err error) {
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
	slices.SortStableFunc(all, func(a, b TraceStep) int { return cmp.Compare(a.At.UnixNano(), b.At.UnixNano()) })
	return all, err
}
