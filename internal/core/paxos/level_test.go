package paxos

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// TestConditionNeedsAQuorum: a caller that is content with one acknowledgement gets a quorum for a
// change with a condition. Else two that create one object could both succeed.
func TestConditionNeedsAQuorum(t *testing.T) {
	p := New(quorum.Config{
		Plan: quorum.Plan{Epoch: 1, Groups: []foci.Group{1, 2, 3}}, Level: foci.One, Deadline: time.Second,
		Clock: func() int64 { return 1000 }, Nonce: func() uint64 { return 1 },
	}, Change{Record: rec(record.OpPut, 0, "x"), If: Condition{Absent: true}})
	r := replica{promises: promise.New(promise.Config{}, promise.Durable{})}
	open, acked := p.Start(0).Asks, 0
	for done := false; !done; {
		out := p.Answer(0, open[0].RequestID, r.serve(open[0].Msg))
		if _, is := open[0].Msg.(*wire.Store); is {
			acked++
		}
		open, done = append(open[1:], out.Asks...), out.Done
	}
	if _, err := p.Result(); err != nil || acked != 2 {
		t.Errorf("it succeeds with %d acknowledgements: %v", acked, err)
	}
}
