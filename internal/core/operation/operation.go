package operation

import (
	"math"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/coded"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Op describes an operation.
type Op struct {
	Quorum   quorum.Machine
	Scope    wire.Scope // the names that the ID is derived from; empty if the requests carry them or need none
	Class    foci.Class
	Deadline time.Duration // on the same clock as the now arguments
	Trace    foci.TraceID
	Stall    time.Duration // a request with no response for this long is stalled; 0 = the machine's default
	Resends  int           // maximum resends after stalls; 0 = the machine's default, < 0 = none
	// MaxOutage is [txn.ReplicaRequest.MaxOutage] for all requests.
	MaxOutage time.Duration
	// Reread is the length of a payload that is kept outside the record and that the shell reads
	// again for each attempt. It is 0 if the payload is in the record.
	Reread int64
	// Timeout ends the operation before its deadline when it makes no progress.
	Timeout ProgressTimeout
	Ref     any // for the shell's use
}

// Operation is a running operation.
type Operation struct {
	Op
	requests       []*request                 // open requests
	inlineRequests [requestsPerAlloc]*request // inlineRequests is the initial backing array of requests.
	openAttempts   int                        // number of attempts that were sent and have no outcome yet
	answered       bool                       // the Answer effect was emitted
	idle           bool
	progress       bool          // an attempt made progress since the last wake of the quorum machine
	arrives        bool          // part of a response has arrived since the quorum machine was last woken
	wake           time.Duration // time of the next wake; 0 = none
	quorumWake     time.Duration // quorumWake is when the quorum machine wants to be woken; 0 = never
	acks           int           // acks counts the replicas that have acknowledged the most recently sent long payload.
	lingerUntil    time.Duration // lingerUntil is the latest time until which requests that make progress may continue. It is set when the result is returned.
	heapIndex      int           // index in the wakes heap, or -1 if the operation is not in it
}

// Start begins an operation.
func (m *Machine) Start(out []Effect, now time.Duration, op Op) ([]Effect, *Operation) {
	o := &Operation{Op: op}
	return m.Begin(out, now, o), o
}

// Begin is like Start for an Operation that the caller allocated. o.Op must be set.
func (m *Machine) Begin(out []Effect, now time.Duration, o *Operation) []Effect {
	m.enter(out, now)
	o.heapIndex, o.requests = -1, o.inlineRequests[:0]
	m.event(o, o.Quorum.Start(m.now))
	return m.leave()
}

// GiveUp ends an operation for its caller, as if the deadline had passed. It does nothing if the
// operation has returned its result.
func (m *Machine) GiveUp(out []Effect, now time.Duration, o *Operation) []Effect {
	m.enter(out, now)
	m.giveUp(o)
	return m.leave()
}

// Replan gives an operation the plan of a newer layout: see NeedLayout.
func (m *Machine) Replan(out []Effect, now time.Duration, o *Operation, p quorum.Plan) []Effect {
	m.enter(out, now)
	m.event(o, o.Quorum.Replan(m.now, p))
	return m.leave()
}

// event carries out the output of an operation's quorum machine.
func (m *Machine) event(o *Operation, q quorum.Out) {
	if q.Done {
		invariant.Check(!o.answered, "an operation is answered once")
		o.answered = true
		m.lingering++
		o.progress, o.lingerUntil = false, m.now+maxLingerFactor*m.cfg.Linger
		m.out = append(m.out, Effect{Do: Answer, Op: o})
	}
	m.ask(o, q.Asks)
	if q.Withdraw {
		for _, l := range o.requests {
			m.work = m.txns.Withdraw(m.work, m.now, l.id)
		}
	}
	switch {
	case q.Done && !mutant.On(mutant.EndlessLinger):
		m.wakes.set(o, m.now+m.cfg.Linger)
	case q.Done:
		m.wakes.set(o, q.Wake)
	case !o.answered:
		o.quorumWake = q.Wake
		m.wakes.set(o, o.nextWake(m.now))
	}
	if q.Done {
		m.cancelUnneeded(o, false)
	}
	m.checkIdle(o)
	switch {
	case q.Layout == 0:
	case m.closed:
		m.giveUp(o) // Replan will not be called after this point
	default:
		m.out = append(m.out, Effect{Do: NeedLayout, Op: o, Epoch: q.Layout, Until: o.end()})
	}
}

// giveUp ends an operation because it has timed out, its caller has given up, or the machine is closed.
// It ends the requests first, so that the error contains the outcome of each.
func (m *Machine) giveUp(o *Operation) {
	if o.answered {
		return
	}
	m.expire(o)
	m.event(o, o.Quorum.Wake(math.MaxInt64))
}

// deadlineSlack is the margin within which a GiveUp before the deadline still counts as a timeout. The
// caller's context has its own timer, which may fire slightly before the operation's deadline.
const deadlineSlack = 10 * time.Millisecond

// expire ends the open requests of an operation. The quorum machine gets the outcomes. The requests count as expired
// only if the operation has run out of time, because callers also abandon operations whose results they do not need.
func (m *Machine) expire(o *Operation) {
	endRequest := m.txns.Expire
	if m.now < o.end()-deadlineSlack {
		endRequest = m.txns.GiveUp
	}
	for _, l := range slices.Clone(o.requests) {
		m.work = endRequest(m.work, m.now, l.id)
	}
	m.drain()
}

// woken wakes the quorum machine of an operation, or ends the requests of an operation that has
// already returned its result.
func (m *Machine) woken(o *Operation) {
	if o.answered {
		if (o.progress || m.awaitsTurn(o)) && m.now < o.lingerUntil && !m.closing && !mutant.On(mutant.SlowIsMissed) {
			o.progress = false
			m.wakes.set(o, m.now+m.cfg.Linger)
			return
		}
		m.cancelUnneeded(o, true)
		return
	}
	if o.Timeout.Length > 0 && m.checkProgress(o) {
		return
	}
	if m.now >= o.Deadline {
		m.expire(o)
	}
	switch q := o.Quorum.(type) {
	case *quorum.Any:
		if o.progress {
			q.Arriving(m.now)
		}
	case *coded.Read:
		if o.progress {
			q.Arriving(m.now)
		}
	case *quorum.Read:
		if o.arrives {
			q.Arriving(m.now)
		}
	}
	o.progress, o.arrives = false, false
	m.event(o, o.Quorum.Wake(m.now))
}

// cancelUnneeded cancels the requests that are not needed once the result is returned: queries, and writes to
// a node that is unreachable or far behind. Such a node gets a hint instead (hinted handoff).
// If the includeWrites argument is true, it cancels the other writes too. Requests that store hints have
// their own deadline and are never canceled here.
func (m *Machine) cancelUnneeded(o *Operation, includeWrites bool) {
	for _, l := range o.requests {
		if !l.hint && (includeWrites || !l.mutation || m.txns.Parked(l.id) || m.txns.Behind(l.id) || !m.txns.Trail(l.id)) {
			m.work = m.txns.Cancel(m.work, m.now, l.id)
		}
	}
}

// checkIdle emits Idle once an operation has no open request or attempt.
func (m *Machine) checkIdle(o *Operation) {
	if o.idle || !o.answered || o.openAttempts > 0 || !o.Quorum.Idle() {
		return
	}
	invariant.Check(len(o.requests) == 0, "an idle operation has %d open replica requests", len(o.requests))
	o.idle = true
	m.lingering--
	m.wakes.set(o, 0)
	m.out = append(m.out, Effect{Do: Idle, Op: o})
}

// forget removes a request that has ended.
func (o *Operation) forget(l *request) {
	last := len(o.requests) - 1
	if at := slices.Index(o.requests, l); at >= 0 {
		o.requests[at] = o.requests[last]
		o.requests[last] = nil
		o.requests = o.requests[:last]
	}
}

// Answered reports whether the Answer effect of the operation was emitted.
func (o *Operation) Answered() bool { return o.answered }
