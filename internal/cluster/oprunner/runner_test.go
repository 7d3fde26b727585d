package oprunner

import (
	"strconv"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	core "github.com/foci-store/foci/internal/core/operation"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

var node = foci.NodeID{1}

// network is one node that owns everything and, unless a test says so, gets
// nothing.
type network struct {
	send func(a *core.Attempt, q *mesh.Request) error
}

func (n *network) Send(a *core.Attempt, q *mesh.Request) error  { return n.send(a, q) }
func (*network) Outage(foci.NodeID) time.Duration               { return 0 }
func (*network) Delivered(_, _ foci.NodeID, _ *txn.Delivery)    {}
func (*network) WhyDown(foci.NodeID) error                      { return nil }
func (*network) Observe(txn.Target, path.Sample)                {}
func (*network) Route(txn.Target, foci.Class) (txn.Path, error) { return txn.Path{Peer: node}, nil }
func (*network) Nearest(*layout.Snapshot, string, foci.ID) []foci.Group {
	return nil
}
func (*network) Need(foci.Epoch, time.Duration, func(*layout.Snapshot)) {}

func runner(t *testing.T, n *network) *Runner {
	began := time.Now()
	r := New(Config{Paths: n, Layouts: n, Traces: new(status.Traces), Now: func() time.Duration { return time.Since(began) }})
	r.PeerUp(node)
	t.Cleanup(r.Close)
	return r
}

// TestPayloadIsFreeWhenDoneHasReturned: an operation that is idle while its caller
// is being answered holds the payload until that is over.
func TestPayloadIsFreeWhenDoneHasReturned(t *testing.T) {
	var asked *mesh.Request
	r := runner(t, &network{send: func(_ *core.Attempt, q *mesh.Request) error {
		asked = q
		return nil
	}})
	freed := 0
	p := NewPayload(func() { freed++ })
	giveUp := r.Run(quorum.NewSingle(1, new(wire.Query)), Op{Deadline: r.cfg.Now() + time.Hour, Payload: p, Done: func() {
		p.Release()
		if freed > 0 {
			t.Error("freed while the caller is being answered")
		}
	}})
	giveUp() // cancels the request: nothing is on its way any more
	if asked == nil || freed != 1 {
		t.Fatalf("freed %d times", freed)
	}
	for _, l := range r.lanes {
		if n := l.beginClosing(); n != 0 {
			t.Errorf("%d operations linger", n)
		}
	}
}

// TestCanceledIsDeliveredOnce: an attempt is canceled before it is sent, and then
// finds no link. The payload may be in use for something else by then.
func TestCanceledIsDeliveredOnce(t *testing.T) {
	n := &network{}
	r := runner(t, n)
	freed, sent, done := 0, 0, 0
	n.send = func(*core.Attempt, *mesh.Request) error {
		sent++
		r.Close()
		if freed != 1 {
			t.Error("not freed")
		}
		return foci.Errorf(foci.NoRoute, "no channel to the node")
	}
	p := NewPayload(func() { freed++ })
	r.Run(quorum.NewSingle(1, new(wire.Query)), Op{Deadline: r.cfg.Now() + time.Hour, Payload: p, Done: func() {
		done++
		p.Release()
	}})
	if sent != 1 || done != 1 || freed != 1 {
		t.Fatalf("sent %d times, answered %d times, freed %d times", sent, done, freed)
	}
}

// TestSumsGoWithTheirBytes: a request carries the checksums of the payload if that is its body, and
// not if its body is other bytes of the same length.
func TestSumsGoWithTheirBytes(t *testing.T) {
	var asked *mesh.Request
	r := runner(t, &network{send: func(_ *core.Attempt, q *mesh.Request) error {
		asked = q
		return nil
	}})
	summed := []byte("summed")
	for want, body := range [][]byte{[]byte("others"), summed} {
		p, m := NewPayload(func() {}), new(wire.Store)
		p.Summed(summed, []uint32{7})
		m.Record.Payload = body
		r.Run(quorum.NewSingle(1, m), Op{Deadline: r.cfg.Now() + time.Hour, Payload: p, Done: p.Release})
		if string(asked.Body) != string(body) || len(asked.Sums) != want {
			t.Errorf("body %q has %d sums, want %q with %d", asked.Body, len(asked.Sums), body, want)
		}
	}
}

func TestLanes(t *testing.T) {
	r := runner(t, &network{send: func(*core.Attempt, *mesh.Request) error { return nil }})
	payload := func(size int64) *Payload {
		p := new(Payload)
		if err := r.AdmitPayload(p, size); err != nil {
			t.Fatal(err)
		}
		return p
	}
	used := map[*lane]bool{}
	const objects = 1000
	for i := range objects {
		id := foci.ObjectID(foci.Name{Bucket: "photos", Key: strconv.Itoa(i)})
		op := Op{ID: id, Class: foci.Reg, Deadline: r.cfg.Now() + time.Hour, Done: func() {}}
		l := r.Start(quorum.NewSingle(1, new(wire.Query)), op).lane
		used[l] = true
		op.Payload = payload(txn.LongPayload)
		if r.laneOf(&op) != l {
			t.Fatalf("a read and a small write of object %d use different lanes", i)
		}
	}
	if len(used) != len(r.lanes)-1 || used[r.lanes[0]] {
		t.Errorf("small operations use %d of %d lanes", len(used), len(r.lanes))
	}
	for _, op := range []Op{{Class: foci.Bulk}, {Class: foci.Reg, Payload: payload(txn.LongPayload + 1)}, {Class: foci.Reg, Payload: NewPayload(func() {})}} {
		if r.laneOf(&op) != r.lanes[0] {
			t.Errorf("%+v would bypass the send windows", op)
		}
	}
	clear(used)
	for range 2000 { // A lane stays unused with a probability below 1e-25.
		used[r.laneOf(&Op{ID: foci.ObjectID(foci.Name{Bucket: "photos"}), Class: foci.Reg, Trace: newTrace(), IsUnordered: true})] = true
	}
	if len(used) != len(r.lanes)-1 {
		t.Errorf("the listings of one prefix use %d of %d lanes", len(used), len(r.lanes))
	}
	s, legs := r.Status(), map[uint64]bool{}
	for _, p := range s.Pending {
		legs[p.Leg] = true
	}
	if s.Counters.Submitted != objects || len(legs) != objects {
		t.Errorf("the status counts %d requests, and shows %d different ones", s.Counters.Submitted, len(legs))
	}
}
