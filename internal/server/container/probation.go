package container

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/startup"
)

// probation stops a newly created cluster if a foreign node connects. A foreign node belongs to another cluster, and
// expects to find a member of its own cluster at this address.
type probation struct {
	plan  *startup.Plan
	facts *startup.Facts
	calls chan net.Addr // calls holds the address of a foreign node whose connection attempt has not been examined yet.
	// ctx is the context that [Node.Begin] returns, and the stop function cancels it. If the node stops because of a
	// foreign node, [Node.End] returns the cause of that cancellation.
	ctx  context.Context
	stop context.CancelCauseFunc
}

func (p *probation) noteCall(from net.Addr) {
	select {
	case p.calls <- from:
	default: // One call is enough.
	}
}

// yielded wraps the error with which a node has stopped because of a foreign node.
type yielded struct{ error }

// ErrNotServed keeps the listeners closed if a new cluster is stopped before it serves.
var ErrNotServed = errors.New("the node was stopped before it served")

// Begin returns the context in which the node runs. That context ends early if the node has created a new cluster at the
// address of another cluster's member.
func (n *Node) Begin(ctx context.Context) context.Context {
	n.probation.ctx, n.probation.stop = context.WithCancelCause(ctx)
	return n.probation.ctx
}

// End stops the background tasks of a node that has stopped with err. If a foreign node made the context of [Node.Begin]
// end early, End returns that reason. Otherwise it returns err.
func (n *Node) End(err error) error {
	n.probation.stop(nil)
	n.stop()
	if why, ok := errors.AsType[yielded](context.Cause(n.probation.ctx)); ok {
		return why.error
	}
	return err
}

// beginProbation watches for connections from foreign nodes if the cluster is new, and waits until the node may serve
// clients.
func (n *Node) beginProbation(ctx context.Context) error {
	p := &n.probation
	if !p.plan.IsNew {
		return nil
	}
	began := time.Now()
	n.tasks.Go(func() {
		select {
		case <-ctx.Done():
		case from := <-p.calls:
			if p.plan.Yields(time.Since(began), len(n.served.Layout().Nodes)) {
				p.stop(yielded{n.yield(from)})
			}
		}
	})
	if p.plan.Hold > 0 {
		n.log.Info("the new cluster waits before it serves, in case other nodes expect a member at its address", "for", p.plan.Hold)
		wait.For(ctx, p.plan.Hold)
	}
	if ctx.Err() != nil {
		return ErrNotServed
	}
	return nil
}

// yield records the foreign node for the next starts, and returns the explanation. It also ends the probation, so that
// the operator can keep the cluster by removing the record.
func (n *Node) yield(from net.Addr) error {
	host, _, _ := net.SplitHostPort(from.String()) // A TCP address has a port.
	err := n.vol.write(startup.ForeignNodeFile, []byte(host+"\n"))
	if err == nil {
		err = n.vol.update(func(s *volumeState) { s.New = false })
	}
	if err != nil {
		n.log.Warn("cannot record why the node stops", "err", err)
	}
	return n.probation.facts.ExplainStop(host)
}
