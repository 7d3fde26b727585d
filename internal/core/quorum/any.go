package quorum

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Any fetches an immutable record from a single group. No quorum is needed, because all copies
// of such a record are equal. Any moves on to the next group when a group fails, lacks the
// record or is slow. It reports the record as missing only if every group lacks it.
type Any struct {
	op
	fetch      wire.Fetch
	groups     fanOut
	lack       int
	hedgeSkips int // how often hedging was postponed since the last request
	answer     Answer
	wanted     func(*wire.FetchedEntry) bool
}

// NewAny returns a machine that tries the plan's groups in order.
func NewAny(cfg Config, f wire.Fetch) *Any { return &Any{op: op{cfg: cfg}, fetch: f} }

// Only makes the machine skip a group whose first entry is not the wanted record, as if the group lacked
// the record. A modified client can give one replica another record under the same version.
func (y *Any) Only(wanted func(*wire.FetchedEntry) bool) *Any {
	y.wanted = wanted
	return y
}

// HoldsVersion returns an argument for [Any.Only] that selects the records of one version of an object.
func HoldsVersion(id foci.Version) func(*wire.FetchedEntry) bool {
	return func(e *wire.FetchedEntry) bool {
		h, err := record.VersionHeaderOf(e.Meta)
		return e.Op.HoldsVersion() && err == nil && h.ID == id
	}
}

// Start implements [Machine].
func (y *Any) Start(now time.Duration) Out {
	y.lack = 0
	y.groups.start(&y.op, now, y, y.cfg.Plan.Groups, 1)
	y.groups.bytes = y.cfg.Hedging.Bytes
	return y.output()
}

// Answer handles the result of a replica request.
func (y *Any) Answer(now time.Duration, request RequestID, a Answer) Out {
	g, current := y.observe(request, &a)
	if !current || y.done || y.awaiting != 0 || y.stale(&a) {
		return y.output()
	}
	y.groups.answered()
	m, ok := a.Msg.(*wire.FetchReply)
	switch {
	case foci.KindOf(a.Err) == foci.NotFound && a.Err != nil, a.Err == nil && ok && (len(m.Entries) == 0 || y.wanted != nil && !y.wanted(&m.Entries[0])):
		y.lack++
		y.fail(g, &a, foci.Errorf(foci.NotFound, "the group does not have the requested data"))
	case a.Err != nil && foci.KindOf(a.Err) == foci.Gone && y.cfg.Plan.Erasure != nil: // The node has asked all groups for their shards.
		y.finish(a.Err)
		return y.output()
	case a.Err != nil:
		y.fail(g, &a, a.Err)
	case !ok:
		y.fail(g, &a, foci.Errorf(foci.Protocol, "group %d: the response has an unexpected type (%T)", g, a.Msg))
	default:
		y.answer = a
		y.finish(nil)
		return y.output()
	}
	switch {
	case y.groups.hasUnasked():
		y.groups.askNext(&y.op, now)
	case y.groups.open > 0:
	case y.lack == len(y.cfg.Plan.Groups):
		y.finish(foci.Errorf(foci.NotFound, "no group has the requested record"))
	default:
		y.finish(y.explain(foci.NoQuorum, "no group could serve the requested record", "run foci node ls to see which nodes are down"))
	}
	return y.output()
}

// Arriving reports that part of a response has arrived since the last event. Hedging is then
// postponed, because a second copy from the next group would slow both down. The shell calls
// Arriving before Wake.
func (y *Any) Arriving(now time.Duration) {
	wait, times := y.groups.gate.Patience(&y.cfg, now)
	if now >= y.groups.hedgeAt && y.hedgeSkips < times && !mutant.On(mutant.ArrivingIsLate) {
		y.hedgeSkips++
		y.groups.hedgeAt = now + wait
	}
}

// Wake must be called at the time in Out.Wake.
func (y *Any) Wake(now time.Duration) Out {
	switch {
	case y.done:
	case y.expired(now):
		y.finish(y.explain(foci.NoQuorum, "no group could serve the requested record before the deadline", "run foci node ls to see which nodes are down"))
	default:
		y.groups.hedge(&y.op, now)
	}
	return y.output()
}

// Replan switches to a newer layout and asks the groups again.
func (y *Any) Replan(now time.Duration, p Plan) Out {
	if y.replan(p) {
		return y.Start(now)
	}
	return y.output()
}

// Result returns the response and its body after Out.Done.
func (y *Any) Result() (*wire.FetchReply, []byte, error) {
	m, _ := y.answer.Msg.(*wire.FetchReply)
	return m, y.answer.Body, y.err
}

func (y *Any) request(_ time.Duration, to wire.Target) codec.Message {
	y.hedgeSkips = 0
	f := y.fetch
	f.Target = to
	return &f
}

func (y *Any) output() Out {
	y.wakeAt(y.groups.nextHedge(&y.op))
	return y.take()
}
