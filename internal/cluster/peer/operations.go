package peer

import (
	"context"
	"io"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/oprunner"
	"github.com/foci-store/foci/internal/cluster/pathfinder"
	core "github.com/foci-store/foci/internal/core/operation"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

type (
	// Op describes an operation to run.
	Op = oprunner.Op
	// ProgressTimeout is a timeout that starts over while an operation makes progress.
	ProgressTimeout = core.ProgressTimeout
	// Running is an operation that was started.
	Running = oprunner.Running
	// Payload holds the content of a record for as long as it may be sent.
	Payload = oprunner.Payload
	// Bodies owns the bodies of the replies to operations.
	Bodies = oprunner.Bodies
)

// NewPayload makes a payload in memory: see [oprunner.NewPayload].
func NewPayload(free func()) *Payload { return oprunner.NewPayload(free) }

// RereadPayload makes a payload that is read for each attempt: see
// [oprunner.RereadPayload].
func RereadPayload(r io.ReaderAt, size int64, free func()) *Payload {
	return oprunner.RereadPayload(r, size, free)
}

// Run starts an operation: see [oprunner.Runner.Run].
func (p *Peer) Run(m quorum.Machine, op Op) (giveUp func()) { return p.ops.Run(m, op) }

// Start starts an operation: see [oprunner.Runner.Start].
func (p *Peer) Start(m quorum.Machine, op Op) *Running { return p.ops.Start(m, op) }

// RunAndWait runs an operation and waits for its end: see [oprunner.Runner.Wait].
func (p *Peer) RunAndWait(ctx context.Context, m quorum.Machine, op Op) { p.ops.Wait(ctx, m, op) }

// AdmitPayload reserves capacity for an operation with a payload. See [oprunner.Runner.AdmitPayload].
func (p *Peer) AdmitPayload(payload *Payload, bytes int64) error {
	return p.ops.AdmitPayload(payload, bytes)
}

// Admit reserves capacity for an operation. See [oprunner.Runner.Admit].
func (p *Peer) Admit(bytes int64) (release func(), err error) { return p.ops.Admit(bytes) }

// QueryAsync sends a version query to the owner of an ID and returns without
// waiting. The query is resent after stalls and lost channels. The done callback is called once:
// with the response, with an error after the timeout, or immediately if no channel or relay leads
// to the owner.
func (p *Peer) QueryAsync(q *wire.Query, class foci.Class, timeout time.Duration, done func(quorum.Answer)) {
	if s := p.Layout(); s != nil {
		_, node, _ := s.Owner(q.Group, q.ID)
		if !p.paths.IsUp(node) && p.paths.Relay(node).IsZero() {
			done(quorum.Answer{Err: pathfinder.ErrNoLink})
			return
		}
	}
	p.ops.Ask(q, Op{Class: class, Deadline: p.Now() + timeout}, done)
}

// Call sends a request to one target and waits for the response. The request is
// resent after stalls and lost channels.
func (p *Peer) Call(ctx context.Context, m codec.Message, class foci.Class, deadline time.Duration) (codec.Message, []byte, error) {
	return p.CallWith(ctx, m, Op{Class: class, Deadline: deadline})
}

// CallWith is like [Peer.Call], but takes the class, the deadline and further limits from op.
func (p *Peer) CallWith(ctx context.Context, m codec.Message, op Op) (codec.Message, []byte, error) {
	a := p.ops.Call(ctx, m, op)
	return a.Msg, a.Body, p.withNodeName(a.Node, a.Err)
}

// withNodeName adds the node's name next to its ID in the error of a replica request.
func (p *Peer) withNodeName(node foci.NodeID, err error) error {
	e, ok := err.(*foci.Error)
	l := p.Layout()
	if !ok || l == nil || e.Where != "node "+node.Short() || l.NodeName(node) == "" {
		return err
	}
	renamed := *e
	renamed.Where = "node " + l.NodeName(node) + " (" + node.Short() + ")"
	return &renamed
}
