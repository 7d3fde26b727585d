package quorum

import (
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// LockCall sends a [wire.ObjectLock] request to one of the object's replicas, which runs the quorum operation. It moves
// on to the next replica if a replica fails or is slow. Even NoQuorum is no final result, because that replica may be
// stopping or cut off.
//
// A refusal of a change is reported only if no other copy of the request can take effect. A slow replica could receive
// its copy after the retention has ended, so the result is OutcomeUnknown otherwise.
type LockCall struct {
	op
	msg    wire.ObjectLock
	groups fanOut
	// unsettled counts the requests of all phases that may have taken effect, or may still take effect.
	unsettled int
	reply     *wire.ObjectLockReply
}

// lockReadPatience is how long a request that changes nothing waits before it also asks the next replica.
const lockReadPatience = time.Second

// NewLockCall returns the machine for one request. It sets the target of the request.
func NewLockCall(cfg Config, q wire.ObjectLock) *LockCall { return &LockCall{op: op{cfg: cfg}, msg: q} }

// Start implements [Machine].
func (c *LockCall) Start(now time.Duration) Out {
	order := c.cfg.Plan.Groups
	if h := &c.cfg.Hedging; h.Budget != nil {
		if up := slices.DeleteFunc(slices.Clone(order), func(g foci.Group) bool { return h.Budget.IsDown(g, h.Token) }); len(up) > 0 {
			order = up
		}
	}
	// Two copies of a change would compete for the lock record, so each replica gets its full share of the time.
	c.cfg.Hedge = max((c.cfg.Deadline-now)/time.Duration(max(len(order), 1)), 1)
	if !c.msg.Action.Changes() {
		c.cfg.Hedge = min(c.cfg.Hedge, lockReadPatience)
	}
	c.groups.start(&c.op, now, c, order, 1)
	return c.output()
}

// Answer handles the result of a replica request.
func (c *LockCall) Answer(now time.Duration, request RequestID, a Answer) Out {
	g, current := c.observe(request, &a)
	if current && foci.KindOf(a.Err).NotApplied() && !a.Stray {
		c.unsettled--
	}
	if !current || c.done || c.awaiting != 0 || c.stale(&a) {
		return c.output()
	}
	c.groups.answered()
	reply, ok := a.Msg.(*wire.ObjectLockReply)
	switch {
	case a.Err == nil && ok:
		c.reply = reply
		c.finish(nil)
	case a.Err == nil:
		c.moveOn(now, g, &a, foci.Errorf(foci.Protocol, "group %d: the response has an unexpected type (%T)", g, a.Msg))
	case isLockVerdict(foci.KindOf(a.Err)):
		c.refuse(a.Err)
	default:
		c.moveOn(now, g, &a, a.Err)
	}
	return c.output()
}

// isLockVerdict reports whether an error is about the request itself, so that another replica would return it too.
func isLockVerdict(k foci.Kind) bool {
	return slices.Contains([]foci.Kind{foci.Denied, foci.Invalid, foci.NotFound, foci.PreconditionFailed, foci.Conflict, foci.Gone}, k)
}

// refuse ends the call with a replica's verdict.
func (c *LockCall) refuse(err error) {
	if e, ok := err.(*foci.Error); ok { // The node and its attempts are irrelevant, and the console shows this text to all users.
		verdict := *e
		verdict.Where, verdict.Err = "", foci.Cause(e.Err)
		err = &verdict
	}
	// NotFound is certain in any case, because a deleted version has no lock that a late request could change.
	if c.msg.Action.Changes() && c.unsettled > 0 && foci.KindOf(err) != foci.NotFound && !mutant.On(mutant.StrayChangeRefused) {
		err = Unrefused(err)
	}
	c.finish(err)
}

func (c *LockCall) moveOn(now time.Duration, g foci.Group, a *Answer, err error) {
	c.fail(g, a, err)
	switch {
	case c.groups.hasUnasked() && !c.expired(now):
		c.groups.askNext(&c.op, now)
	case c.groups.open == 0:
		c.giveUp()
	}
	c.out.Withdraw = !c.done && !c.groups.hasUnasked() // A node that is down must not delay the other replicas' errors.
}

func (c *LockCall) giveUp() {
	if c.msg.Action.Changes() {
		c.finish(c.explain(foci.OutcomeUnknown, "no replica confirmed the change", "repeat the request"))
		return
	}
	c.finish(c.explain(foci.NoQuorum, "no replica could read the lock", "run foci node ls to see which nodes are down"))
}

// Wake must be called at the time in Out.Wake.
func (c *LockCall) Wake(now time.Duration) Out {
	switch {
	case c.done:
	case c.expired(now):
		c.giveUp()
	default:
		c.groups.hedge(&c.op, now)
	}
	return c.output()
}

// Replan switches to a newer layout and asks the groups again.
func (c *LockCall) Replan(now time.Duration, p Plan) Out {
	if c.replan(p) {
		return c.Start(now)
	}
	return c.output()
}

// Result returns the response after Out.Done.
func (c *LockCall) Result() (*wire.ObjectLockReply, error) { return c.reply, c.err }

func (c *LockCall) request(_ time.Duration, to wire.Target) codec.Message {
	c.unsettled++
	q := c.msg
	q.Target = to
	return &q
}

func (c *LockCall) output() Out {
	c.wakeAt(c.groups.nextHedge(&c.op))
	return c.take()
}

// Unrefused returns an OutcomeUnknown error for a request of which one attempt has failed, while another attempt may take
// effect. If the cause includes a denial, the error keeps only its text, so that no caller can mistake it for a refusal.
func Unrefused(cause error) error {
	e := &foci.Error{Kind: foci.OutcomeUnknown, Msg: cause.Error()}
	if foci.KindOf(cause) != foci.OutcomeUnknown {
		e.Msg = "the request may have taken effect, or may still take effect, although one attempt has failed: " + e.Msg
	}
	if !errors.Is(cause, foci.Denied) {
		e.Err = foci.Cause(cause)
	}
	return e
}
