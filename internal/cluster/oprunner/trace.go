package oprunner

import (
	"fmt"
	"math/rand/v2"

	"github.com/foci-store/foci"
	core "github.com/foci-store/foci/internal/core/operation"
)

// newTrace returns a random trace ID with step recording turned off.
func newTrace() foci.TraceID { return foci.TraceID(rand.Uint64() &^ 1) }

// isTraced reports whether the steps of an attempt are recorded. They are recorded
// for resends and for traces that request it.
func isTraced(a *core.Attempt) bool { return a.Op.Trace.Noted() || a.Number > 1 }

func (r *Runner) traceAttempt(a *core.Attempt) {
	if !isTraced(a) {
		return
	}
	by := ""
	switch {
	case a.IsCopy():
		by = " through forwarder node " + a.Relay.Short()
	case a.Copies == 1:
		by = ", which forwards 1 copy"
	case a.Copies > 1:
		by = fmt.Sprintf(", which forwards %d copies", a.Copies)
	case !a.Relay.IsZero():
		by = " by relay " + a.Relay.Short()
	}
	r.cfg.Traces.Note(a.Op.Trace, "attempt %d of %v for group %d to node %s%s, class %v", a.Number, a.Method, a.Group(), a.Peer.Short(), by, a.Op.Class)
}

// traceDelivery records the outcome of an attempt in the operation's trace.
func (r *Runner) traceDelivery(a *core.Attempt, err error) {
	switch {
	case !isTraced(a):
	case err != nil:
		r.cfg.Traces.Note(a.Op.Trace, "attempt %d for group %d: %v", a.Number, a.Group(), err)
	default:
		r.cfg.Traces.Note(a.Op.Trace, "attempt %d for group %d: answered", a.Number, a.Group())
	}
}
