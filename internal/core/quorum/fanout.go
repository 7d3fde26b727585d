package quorum

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// fanOut sends the requests of a phase that needs responses from only some groups. It asks the nearest
// groups first, and one more whenever a group fails or [Config.Hedge] passes after the last request
// (hedging). A hedge must pass a [HedgeGate]. Each group is asked at most once in a phase.
//
// A machine uses it as follows:
//
//  1. Call start to begin the phase.
//  2. Call answered for each response of the phase, and askNext if the response does not count.
//  3. Ask to be woken at nextHedge, and call hedge when woken.
type fanOut struct {
	maker   requestMaker
	order   []foci.Group
	asked   int           // asked counts the groups that have been asked. They are at the front of the order field.
	open    int           // open counts the requests without a response.
	hedgeAt time.Duration // hedgeAt is the time at which the next group is asked.
	gate    HedgeGate
	bytes   int // bytes is the content that a hedge reads.
}

// requestMaker builds the requests of a fanOut.
type requestMaker interface {
	// request returns a new message for one group. The message is sent at the time now.
	request(now time.Duration, to wire.Target) codec.Message
}

// start begins a phase and asks the first groups in the given order. The need argument says how many. Without a hedging
// delay, it asks all groups.
func (f *fanOut) start(o *op, now time.Duration, maker requestMaker, order []foci.Group, need int) {
	o.begin()
	*f = fanOut{maker: maker, order: order}
	for f.hasUnasked() && (f.asked < need || o.cfg.Hedge == 0) {
		f.askNext(o, now)
	}
}

// hasUnasked reports whether a group remains to be asked.
func (f *fanOut) hasUnasked() bool { return f.asked < len(f.order) }

// askNext asks one more group and restarts the hedging delay. It does nothing if no group remains.
func (f *fanOut) askNext(o *op, now time.Duration) {
	if !f.hasUnasked() {
		return
	}
	g := f.order[f.asked]
	o.ask(g, f.maker.request(now, wire.Target{Epoch: o.cfg.Plan.Epoch, Group: g}))
	f.asked++
	f.open++
	f.hedgeAt, f.gate = now+o.cfg.Hedge, HedgeGate{}
}

// answered records that a request has finished, with a response or an error.
func (f *fanOut) answered() { f.open-- }

// hedge asks one more group if the hedging delay has passed and the operation is not suspended.
func (f *fanOut) hedge(o *op, now time.Duration) {
	switch {
	case o.awaiting != 0 || now < f.hedgeAt || !f.hasUnasked():
	case f.gate.Pass(&o.cfg, now, f.bytes, o.silent()):
		f.askNext(o, now)
	default:
		f.hedgeAt = f.gate.EscapeAt()
	}
}

// nextHedge returns the time at which to call hedge, or 0 if the operation is suspended or no group remains.
func (f *fanOut) nextHedge(o *op) time.Duration {
	if o.awaiting != 0 || !f.hasUnasked() {
		return 0
	}
	return f.hedgeAt
}
