package operation

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// endless asks another question whenever one is answered.
type endless struct {
	asked quorum.RequestID
	last  quorum.RequestID // ends it
}

func (e *endless) next() quorum.Out {
	if e.asked == e.last {
		return quorum.Out{Done: true}
	}
	e.asked++
	return quorum.Out{Asks: []quorum.Ask{{RequestID: e.asked, Group: 1, Msg: &wire.Query{}}}}
}

func (e *endless) Start(time.Duration) quorum.Out { return e.next() }

func (e *endless) Answer(time.Duration, quorum.RequestID, quorum.Answer) quorum.Out { return e.next() }

func (e *endless) Wake(time.Duration) quorum.Out { return quorum.Out{} }

func (e *endless) Replan(time.Duration, quorum.Plan) quorum.Out { return quorum.Out{} }

func (e *endless) Idle() bool { return e.asked == e.last }

// TestEndedLegsAreForgotten: a long operation must not keep the payloads of legs
// that it has done with, nor run ever deeper when they are refused at once.
func TestEndedLegsAreForgotten(t *testing.T) {
	m := New(Config{Txn: txn.Config{Route: func(txn.Target, foci.Class) (txn.Path, error) {
		return txn.Path{}, foci.Errorf(foci.NotReady, "no layout")
	}}})
	out, o := m.Start(nil, 0, Op{Quorum: &endless{last: 1000}, Deadline: time.Hour})
	if len(out) != 2 || out[0].Do != Answer || out[1].Do != Idle {
		t.Fatalf("%+v", out)
	}
	if len(o.requests) > 0 || cap(o.requests) > requestsPerAlloc || len(m.work) > 0 {
		t.Errorf("%d legs are kept, room for %d, %d effects", len(o.requests), cap(o.requests), len(m.work))
	}
}

// A listing gives up its requests to the slowest group once a quorum has responded. Operators must not
// see these requests as timeouts.
func TestExpiredCountsOnlyTimeouts(t *testing.T) {
	for _, c := range []struct {
		name     string
		timeout  ProgressTimeout
		giveUpAt time.Duration
		want     uint64
	}{
		{name: "long before the deadline", giveUpAt: time.Second},
		{name: "context ends just before the deadline", giveUpAt: time.Minute - time.Microsecond, want: 1},
		{name: "at the deadline", giveUpAt: time.Minute, want: 1},
		{name: "at the progress timeout", timeout: ProgressTimeout{Length: time.Second, Ends: time.Second}, giveUpAt: time.Second, want: 1},
	} {
		node := foci.NodeID{1}
		m := New(Config{Txn: txn.Config{Route: func(txn.Target, foci.Class) (txn.Path, error) { return txn.Path{Peer: node}, nil }}})
		m.PeerUp(nil, 0, node)
		_, o := m.Start(nil, 0, Op{Quorum: quorum.NewSingle(1, &wire.Buckets{}), Deadline: time.Minute, Timeout: c.timeout})
		m.GiveUp(nil, c.giveUpAt, o)
		if k := m.Counters(); !o.Answered() || k.Failed != 1 || k.Expired != c.want {
			t.Errorf("%s: answered %v, %d failed, %d expired; want true, 1 and %d", c.name, o.Answered(), k.Failed, k.Expired, c.want)
		}
	}
}
