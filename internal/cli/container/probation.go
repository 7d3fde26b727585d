package container

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/startup"
)

// probation stops a new cluster if the nodes of another cluster expect one of their members at its address.
type probation struct {
	plan  *startup.Plan
	facts *startup.Facts
	calls chan net.Addr // calls holds the address of a foreign node whose call has not been examined.
	// stop ends the context of [Node.Run]. The cause is the error of Run.
	stop context.CancelCauseFunc
}

func (p *probation) noteCall(from net.Addr) {
	select {
	case p.calls <- from:
	default: // One call is enough.
	}
}

// yielded wraps the reason for which a node has stopped for a foreign node.
type yielded struct{ error }

// errNotServed keeps the listeners closed if a new cluster is stopped before it serves.
var errNotServed = errors.New("the node was stopped before it served")

// Run calls serve, which must run the node until its context ends. If the node has created a new cluster at the address
// of another cluster's member, Run ends that context and fails. Run stops the background tasks before it returns.
func (n *Node) Run(ctx context.Context, serve func(context.Context) error) error {
	defer n.stop()
	ctx, n.probation.stop = context.WithCancelCause(ctx)
	defer n.probation.stop(nil)
	err := serve(ctx)
	if why, ok := errors.AsType[yielded](context.Cause(ctx)); ok {
		return why.error
	}
	if errors.Is(err, errNotServed) {
		return nil
	}
	return err
}

// beginProbation watches the calls of foreign nodes if the cluster is new, and waits until the node may serve clients.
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
		return errNotServed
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
