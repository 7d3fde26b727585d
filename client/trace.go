package client

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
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

// TraceStep is one step of an operation.
type TraceStep struct {
	Trace foci.TraceID `json:"trace"`
	At    time.Time    `json:"at"` // At comes from the clock of the process that recorded the step.
	What  string       `json:"what"`
	Node  foci.NodeID  `json:"node,omitzero"` // Node is zero for a step of this client.
	Name  string       `json:"name"`          // Name is the node's name, or "client".
}

// Trace returns the steps of an operation that this client and every node have recorded, sorted by their timestamps,
// which come from each process's own clock. Each process remembers its last 4,096 steps of all operations. If a node
// does not answer, Trace returns the steps from the other processes and an error that names the node.
func (c *Client) Trace(ctx context.Context, id foci.TraceID) (all []TraceStep, err error) {
	steps, err := peer.Trace(ctx, c, id)
	for _, s := range steps {
		all = append(all, TraceStep(s))
	}
	return all, err
}
