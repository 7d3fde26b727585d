package report

import (
	"time"

	"github.com/foci-store/foci"
)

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

// Add adds other counters to c.
func (c *TxnCounters) Add(o TxnCounters) {
	c.Submitted += o.Submitted
	c.Refused += o.Refused
	c.Transmitted += o.Transmitted
	c.Asked += o.Asked
	c.Resent += o.Resent
	c.Stalls += o.Stalls
	c.Backoffs += o.Backoffs
	c.Parked += o.Parked
	c.Unparked += o.Unparked
	c.Done += o.Done
	c.Failed += o.Failed
	c.Expired += o.Expired
	c.Late += o.Late
	c.Forwarded += o.Forwarded
	c.ForwardFallbacks += o.ForwardFallbacks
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
	Trace    foci.TraceID  `json:"trace"` // the ID to pass to Client.Trace

	Forwarded bool `json:"forwarded"` // Forwarded reports that Via is a forwarder, which sends the content to Peer.
	Copies    int  `json:"copies"`    // Copies is the number of replicas to which Peer forwards the content of this request.
}

// TraceStep is one step of an operation.
type TraceStep struct {
	Trace foci.TraceID `json:"trace"`
	At    time.Time    `json:"at"` // according to the clock of the process that recorded the step
	What  string       `json:"what"`
	Node  foci.NodeID  `json:"node,omitzero"` // zero: this client
	Name  string       `json:"name"`
}
