package quorum

import (
	"cmp"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// awaited is the state of a read that has its quorum and is waiting for the content, which the
// first group sends along with its version response.
type awaited struct {
	waits      bool
	until      time.Duration // time at which the read stops waiting, so that the content is fetched from a holder instead
	extensions int           // times the timeout was extended
	arrived    bool          // arrived reports that a part of a response has arrived.
	gate       HedgeGate
}

const (
	// defLeastAwaited is the default of [Config.LeastAwaited]. Smaller content is quick to
	// fetch.
	defLeastAwaited = 16 << 10

	// If no content arrives, a read waits for contentWaitHedges hedging delays, within the two
	// bounds below. It waits this long because fetching twice slows a busy group further.
	contentWaitHedges = 10
	minContentWait    = 100 * time.Millisecond
	maxContentWait    = 500 * time.Millisecond

	// maxContentExtensions limits how often arriving bytes restart the wait. It bounds the delay
	// caused by a group that only trickles bytes.
	maxContentExtensions = 32
)

// expects reports whether the read should wait for the first group to send the content inline. The first group must not
// have responded yet, and the other responses must describe a single record. That record must be large enough to wait
// for, and small enough to be sent inline. With a hedging budget, any content is large enough, because fetching it
// again is a hedge.
func (r *Read) expects() bool {
	q, v := &r.query, &r.query.states[0].reply.ReplicaState
	awaits := r.isWorthAwaiting() || r.cfg.Hedging.Budget != nil && v.Size > 0
	return v.Count == 1 && awaits && v.Size <= uint64(q.inline) && r.asking(q.groups.order[0]) && !mutant.On(mutant.ArrivingIsLate)
}

func (r *Read) isWorthAwaiting() bool {
	return r.query.states[0].reply.ReplicaState.Size >= cmp.Or(r.cfg.LeastAwaited, defLeastAwaited)
}

// asking reports whether a group has not responded in the current phase.
func (o *op) asking(g foci.Group) bool {
	for i := range o.requests {
		if l := &o.requests[i]; l.group == g && l.phase == o.phase && !l.ended {
			return true
		}
	}
	return false
}

// awaitContent starts to wait for the first group. If the hedging delay was measured, that group is already late, and only a
// response that is arriving is worth more time.
func (r *Read) awaitContent(now time.Duration) {
	c := &r.content
	*c = awaited{waits: true, until: now + r.contentWait(), arrived: c.arrived}
	if !r.isWorthAwaiting() || r.cfg.Hedging.Measured && !c.arrived {
		c.until = now
		r.wakeContent(now)
	}
}

func (r *Read) contentWait() time.Duration {
	return min(max(contentWaitHedges*r.cfg.Hedge, minContentWait), maxContentWait)
}

// answerContent ends the wait when the first group responds. That group's replica state does
// not affect the result, because a quorum has already agreed.
func (r *Read) answerContent(g foci.Group, a *Answer) {
	if g != r.query.groups.order[0] {
		return
	}
	reply, ok := a.Msg.(*wire.QueryReply)
	if ok && a.Err == nil && reply.Epoch == r.cfg.Plan.Epoch && reply.ReplicaState.Same(&r.query.states[0].reply.ReplicaState) {
		r.query.states = append(r.query.states, state{group: g, reply: *reply, body: a.Body})
	}
	r.resolve()
}

func (r *Read) wakeContent(now time.Duration) {
	switch c := &r.content; {
	case r.expired(now):
		r.resolve()
	case now < c.until:
	case c.gate.Pass(&r.cfg, now, int(r.query.states[0].reply.ReplicaState.Size), r.query.groups.order[:1]):
		r.resolve()
	default:
		c.until = c.gate.EscapeAt()
	}
}

// Arriving reports that a part of a response has arrived since the last event. The shell calls
// it before Wake.
func (r *Read) Arriving(now time.Duration) {
	c := &r.content
	c.arrived = true
	if c.waits && now >= c.until && c.extensions < maxContentExtensions {
		c.extensions++
		c.until = now + r.contentWait()
	}
}
