package client

import (
	"cmp"
	"context"
	"slices"
	"time"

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

// TraceStep is one step of an operation.
type TraceStep struct {
	Trace foci.TraceID `json:"trace"`
	At    time.Time    `json:"at"` // according to the clock of the process that recorded the step
	What  string       `json:"what"`
	Node  foci.NodeID  `json:"node,omitzero"` // zero: this client
	Name  string       `json:"name"`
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

// TxnStatus has the pending transactions and the transaction counters of a process.
type TxnStatus struct {
	Counters TxnCounters  `json:"counters"`
	Pending  []PendingTxn `json:"pending"` // the oldest pending requests
	More     int          `json:"more"`    // number of pending requests that Pending omits
	Bytes    int64        `json:"bytes"`   // payload bytes held by pending transactions
	Hints    int          `json:"hints"`   // pending hints of a node (hinted handoff)

	Served []ServedClass `json:"served,omitempty"` // requests from peers that the process has served, by class
}

// TxnCounters count events of a process's transactions, since its start.
type TxnCounters struct {
	Submitted   uint64 `json:"submitted"`
	Refused     uint64 `json:"refused"`     // transactions refused because too many were pending
	Transmitted uint64 `json:"transmitted"` // requests sent, including resends
	Asked       uint64 `json:"asked"`       // queries that check whether a body has arrived before it is resent
	Resent      uint64 `json:"resent"`      // attempts after the first
	Stalls      uint64 `json:"stalls"`
	Backoffs    uint64 `json:"backoffs"` // delays before a retry, after Busy or a similar error
	Parked      uint64 `json:"parked"`   // requests put on hold because the peer was unreachable
	Unparked    uint64 `json:"unparked"` // parked requests that were sent once the peer was reachable again
	Done        uint64 `json:"done"`
	Failed      uint64 `json:"failed"`
	Expired     uint64 `json:"expired"` // failures that were caused by the deadline
	Late        uint64 `json:"late"`    // responses that arrived after their transaction ended

	Forwarded        uint64 `json:"forwarded"`         // requests whose content a forwarder was asked to pass on
	ForwardFallbacks uint64 `json:"forward_fallbacks"` // forwarded requests that had to be resent without the forwarder
}

// PendingTxn is a pending request from a transaction or query to one replica. Leg identifies that
// replica request.
type PendingTxn struct {
	Leg      uint64        `json:"leg"`
	Peer     foci.NodeID   `json:"peer"`
	Via      foci.NodeID   `json:"via"` // zero: the path is direct
	Class    foci.Class    `json:"class"`
	Table    foci.Table    `json:"table"` // route table of the last attempt
	State    string        `json:"state"`
	Mutation bool          `json:"mutation"`
	Size     int64         `json:"size"`
	Age      time.Duration `json:"age_ns"`
	Attempts int           `json:"attempts"`
	Left     int           `json:"left"`  // remaining resends
	Trace    foci.TraceID  `json:"trace"` // the ID to pass to [Client.Trace]

	Forwarded bool `json:"forwarded"` // Forwarded reports that Via is a forwarder, which sends the content to Peer.
	Copies    int  `json:"copies"`    // Copies is the number of replicas to which Peer forwards the content of this request.
}
