package txn

import (
	"fmt"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/invariant"
)

// finish ends a request and emits its only Finish effect.
func (m *Machine) finish(out []Effect, p *pending, o Outcome) []Effect {
	invariant.Check(m.find(p.id) == p, "a request finishes once, and is pending until then")
	o.Peer, o.Class = m.peers[p.peer].id, p.class
	o.Attempts = int(p.attempt)
	o.Took = m.now - p.submitted
	if o.Err == nil {
		m.stats.Done++
	} else {
		m.stats.Failed++
		o.MayApply = p.mayApply()
	}
	out = append(out, Effect{Do: Finish, Class: p.class, Attempt: p.attempt, Leg: p.id, Ref: p.ref, Peer: o.Peer, Outcome: o})
	m.free(p)
	return out
}

// fail ends a request with an error of the given kind. The lastErr argument is the most recently
// reported error, or nil.
func (m *Machine) fail(out []Effect, p *pending, kind foci.Kind, lastErr error) []Effect {
	e := &foci.Error{Kind: kind, Err: m.history(&p.log, lastErr)}
	if p.peer != noPeer {
		e.Where = "node " + m.peers[p.peer].id.Short()
	}
	switch {
	case lastErr != nil:
		// A replica's error already begins with its name.
		e.Msg = strings.TrimPrefix(lastErr.Error(), e.Where+": ")
		e.RetryAfter = retryAfter(lastErr)
	default:
		e.Msg, e.Fix = m.explain(p, kind)
	}
	return m.finish(out, p, Outcome{Err: e})
}

// refused ends a request with its replica's error.
func (m *Machine) refused(out []Effect, p *pending, d *Delivery) []Effect {
	out = m.fail(out, p, foci.KindOf(d.Err), d.Err)
	out[len(out)-1].Outcome.Epoch = d.Epoch
	return out
}

// explain returns the error message and remedy for a request that got no response.
func (m *Machine) explain(p *pending, kind foci.Kind) (msg, fix string) {
	took := (m.now - p.submitted).Round(time.Millisecond)
	switch kind {
	case foci.Stalled:
		return fmt.Sprintf("no answer in %v", took), "run foci mesh to check the node's links"
	case foci.OutcomeUnknown:
		return fmt.Sprintf("no response after %v: the request may have been applied, or may still be applied", took), "retry the request, or read the object to check"
	case foci.Unreachable:
		return fmt.Sprintf("no channel to the node for %v", took), "check that the node is up, and run foci mesh"
	case foci.NoRoute:
		return fmt.Sprintf("no path to the node for %v", took), "run foci route to check the paths"
	case foci.Busy:
		return fmt.Sprintf("the node stayed too busy for %v", took), "try again later"
	}
	return fmt.Sprintf("the request ended after %v", took), ""
}

// expire ends a request whose deadline has passed.
func (m *Machine) expire(out []Effect, p *pending) []Effect {
	m.stats.Expired++
	return m.giveUp(out, p)
}

// giveUp ends a request with an error that says why the request has no response yet.
func (m *Machine) giveUp(out []Effect, p *pending) []Effect {
	if p.mayApply() {
		return m.fail(out, p, foci.OutcomeUnknown, nil)
	}
	switch {
	case p.waiting() || p.state == storing:
		// The request is a query that got no response, or a mutation that no channel accepted.
		if p.mutation {
			return m.fail(out, p, foci.Busy, nil)
		}
		return m.fail(out, p, foci.Stalled, nil)
	case p.cause == foci.Closed:
		return m.fail(out, p, foci.Unreachable, nil)
	}
	return m.fail(out, p, p.cause, nil)
}

// abandon ends a request whose caller no longer waits.
func (m *Machine) abandon(out []Effect, p *pending, kind foci.Kind, why string) []Effect {
	if p.mayApply() {
		return m.fail(out, p, foci.OutcomeUnknown, foci.Errorf(foci.OutcomeUnknown, "%s before the response arrived: the request may have been applied, or may still be applied", why))
	}
	return m.fail(out, p, kind, foci.Errorf(kind, "%s", why))
}
