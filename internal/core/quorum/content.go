package quorum

import (
	"cmp"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// awaited is the state of a read that has its quorum of votes and waits for the content, which
// the group asked first sends with its vote.
type awaited struct {
	waits  bool
	until  time.Duration // when the content is fetched from a holder instead
	spared int           // how often that was put off
}

const (
	// defLeastAwaited is the default of [Config.LeastAwaited]: less is soon fetched.
	defLeastAwaited = 16 << 10

	// Content of which nothing arrives is waited for as long as this many hedging delays, within
	// bounds: to fetch it from a busy group twice makes that slower.
	patientHedges        = 10
	leastContentPatience = 100 * time.Millisecond
	mostContentPatience  = 500 * time.Millisecond

	// mostSparedContent is how often the wait begins anew because more has arrived. It bounds the
	// delay by a group that sends a byte now and then.
	mostSparedContent = 32
)

// expects reports whether the votes say that the group asked first, which has not answered,
// sends the content along.
func (r *Read) expects() bool {
	q, v := &r.query, &r.query.votes[0].reply.Vote
	return v.Count == 1 && v.Size >= cmp.Or(r.cfg.LeastAwaited, defLeastAwaited) && v.Size <= uint64(q.inline) && r.asking(q.order[0]) && !mutant.On(mutant.ArrivingIsLate)
}

// asking reports whether a group has not answered in the present phase.
func (o *op) asking(g foci.Group) bool {
	for i := range o.legs {
		if l := &o.legs[i]; l.group == g && l.phase == o.phase && !l.ended {
			return true
		}
	}
	return false
}

func (r *Read) awaitContent(now time.Duration) {
	r.content = awaited{waits: true, until: now + r.contentPatience()}
}

func (r *Read) contentPatience() time.Duration {
	return min(max(patientHedges*r.cfg.Hedge, leastContentPatience), mostContentPatience)
}

// answerContent ends the wait with the answer of the group that was asked first. Its vote does
// not count any more: a quorum has agreed without it.
func (r *Read) answerContent(g foci.Group, a *Answer) {
	if g != r.query.order[0] {
		return
	}
	reply, ok := a.Msg.(*wire.QueryReply)
	if ok && a.Err == nil && reply.Epoch == r.cfg.Plan.Epoch && reply.Vote.Same(&r.query.votes[0].reply.Vote) {
		r.query.votes = append(r.query.votes, vote{group: g, reply: *reply, body: a.Body})
	}
	r.resolve()
}

func (r *Read) wakeContent(now time.Duration) {
	if now >= r.content.until || r.expired(now) {
		r.resolve()
	}
}

// Arriving reports that a part of an answer has arrived since the last event. The shell calls
// it before Wake.
func (r *Read) Arriving(now time.Duration) {
	if c := &r.content; c.waits && now >= c.until && c.spared < mostSparedContent {
		c.spared++
		c.until = now + r.contentPatience()
	}
}
