package quorum

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Broadcast sends one request to every group, and collects responses of type R. It needs a quorum, and
// waits a short time for the other groups unless the responses so far are enough.
type Broadcast[R codec.Message] struct {
	op
	request func(wire.Target) codec.Message
	enough  func(replies []R, needs int) bool
	open    int
	until   time.Duration // once a quorum has responded, when to stop waiting; otherwise 0
	replies []R
}

// broadcastWait is how long a [Broadcast] that has its quorum waits for the other groups.
const broadcastWait = time.Second

// NewBroadcast returns a machine that sends the result of the request function to each group. The enough
// function reports whether further responses would be useless. Its second argument is the size of a quorum.
func NewBroadcast[R codec.Message](cfg Config, request func(wire.Target) codec.Message, enough func([]R, int) bool) *Broadcast[R] {
	return &Broadcast[R]{op: op{cfg: cfg}, request: request, enough: enough}
}

// Start implements [Machine].
func (b *Broadcast[R]) Start(time.Duration) Out {
	b.begin()
	b.open, b.until, b.replies = len(b.cfg.Plan.Groups), 0, nil
	for _, g := range b.cfg.Plan.Groups {
		b.ask(g, b.request(wire.Target{Epoch: b.cfg.Plan.Epoch, Group: g}))
	}
	return b.output()
}

// Answer handles the result of a replica request.
func (b *Broadcast[R]) Answer(now time.Duration, request RequestID, a Answer) Out {
	g, current := b.observe(request, &a)
	if !current || b.done || b.awaiting != 0 || b.stale(&a) {
		return b.output()
	}
	b.open--
	switch reply, ok := a.Msg.(R); {
	case a.Err != nil:
		b.fail(g, &a, a.Err)
	case !ok:
		b.fail(g, &a, foci.Errorf(foci.Protocol, "group %d: the response has an unexpected type (%T)", g, a.Msg))
	default:
		b.replies = append(b.replies, reply)
	}
	switch needs := b.cfg.needs(); {
	case b.open == 0, len(b.replies)+b.open < needs, len(b.replies) >= needs && b.enough(b.replies, needs):
		b.end()
	case len(b.replies) >= needs && b.until == 0:
		b.until = now + broadcastWait
	}
	return b.output()
}

// Wake must be called at the time in Out.Wake.
func (b *Broadcast[R]) Wake(now time.Duration) Out {
	if !b.done && (b.expired(now) || b.until != 0 && now >= b.until) {
		b.end()
	}
	return b.output()
}

// Replan switches to a newer layout and asks the groups again.
func (b *Broadcast[R]) Replan(now time.Duration, p Plan) Out {
	if b.replan(p) {
		return b.Start(now)
	}
	return b.output()
}

// Result returns the responses of at least a quorum after Out.Done.
func (b *Broadcast[R]) Result() ([]R, error) { return b.replies, b.err }

func (b *Broadcast[R]) end() {
	if len(b.replies) < b.cfg.needs() {
		b.finish(b.noQuorum(len(b.replies)))
	}
	b.finish(nil)
}

func (b *Broadcast[R]) output() Out {
	b.wakeAt(b.until)
	return b.take()
}
