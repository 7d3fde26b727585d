package operation

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/sim/engine"
)

// TestForwardersFailNoWrite runs concurrent large writes through small send windows. The replicas
// always work, but forwarding fails in every way, or is slow, at random. Every write must succeed,
// and must count only the acknowledgements of replicas that have the payload.
func TestForwardersFailNoWrite(t *testing.T) {
	var sum report.TxnCounters
	for seed := range uint64(200) {
		r := newForwardRun(t, seed)
		const writes = 12
		for i := range writes {
			r.After(r.UpTo(20*time.Second), func() { r.write(i) })
		}
		r.Run(func() bool { return r.Ran < 100_000 })
		if _, pending := r.m.NextWake(); pending || r.idle != writes {
			t.Fatalf("seed %d: %d of %d writes are idle, timers pending: %t", seed, r.idle, writes, pending)
		}
		n := r.m.Counters()
		sum.Forwarded += n.Forwarded
		sum.ForwardFallbacks += n.ForwardFallbacks
	}
	if sum.ForwardFallbacks < sum.Forwarded/10 || sum.ForwardFallbacks > sum.Forwarded*9/10 || sum.Forwarded < 1000 {
		t.Errorf("%d of %d copy requests fell back, want many of both outcomes", sum.ForwardFallbacks, sum.Forwarded)
	}
}

// forwardRun is the shell of one seed.
type forwardRun struct {
	*engine.World
	t      *testing.T
	seed   uint64
	m      *Machine
	groups []foci.Group
	stored map[*Operation]map[foci.Group]bool
	copies map[uint64]int  // copies counts the announced copy requests that were not sent, by ticket.
	slow   map[uint64]bool // slow holds the tickets of the uploads that take slowUpload.
	idle   int
}

func newForwardRun(t *testing.T, seed uint64) *forwardRun {
	r := &forwardRun{World: engine.New(seed, 0), t: t, seed: seed, stored: map[*Operation]map[foci.Group]bool{}, copies: map[uint64]int{}}
	r.slow = map[uint64]bool{}
	r.groups = []foci.Group{1, 2, 3, 4, 5}[:2+r.Rand.IntN(4)]
	r.m = New(Config{Txn: txn.Config{
		Window: 1 << (20 + r.Rand.IntN(4)),
		Route: func(to txn.Target, _ foci.Class) (txn.Path, error) {
			return txn.Path{Peer: foci.NodeID{byte(to.Group)}}, nil
		},
		Forward: txn.ForwardConfig{Peer: func(foci.NodeID) txn.PeerKind { return txn.ForwardingPeer }, Ticket: rand.Uint64},
	}})
	for _, g := range r.groups {
		node := foci.NodeID{byte(g)}
		r.m.PeerUp(nil, 0, node)
		r.After(r.UpTo(40*time.Second), func() {
			r.do(r.m.PeerDown(nil, r.Now, node))
			r.After(r.UpTo(time.Second), func() { r.do(r.m.PeerUp(nil, r.Now, node)) })
		})
	}
	return r
}

func (r *forwardRun) write(i int) {
	cfg := quorum.Config{Plan: quorum.Plan{Epoch: 1, Groups: r.groups}, Deadline: r.Now + time.Hour}
	out, _ := r.m.Start(nil, r.Now, Op{
		Quorum: quorum.NewChunk(cfg, record.Record{ID: foci.ID{byte(i)}}), Deadline: cfg.Deadline, Reread: 1 << 20,
		Timeout: ProgressTimeout{Length: 10 * time.Second, Ends: r.Now + 10*time.Second, Need: len(r.groups)/2 + 1},
	})
	r.do(out)
}

func (r *forwardRun) do(out []Effect) {
	for _, e := range out {
		switch a := e.Attempt; e.Do {
		case Send:
			r.send(a)
		case Cancel:
			r.deliver(a, 0, txn.Delivery{AttemptOutcome: txn.Lost, Err: foci.Errorf(foci.Canceled, "canceled")})
		case Answer:
			if _, err := e.Op.Quorum.(*quorum.Write).Result(); err != nil || len(r.stored[e.Op]) <= len(r.groups)/2 {
				r.t.Fatalf("seed %d: a write ended with %v, and is stored in %v", r.seed, err, r.stored[e.Op])
			}
		case Idle:
			r.idle++
		}
	}
	for ticket, n := range r.copies {
		if delete(r.copies, ticket); n != 0 {
			r.t.Fatalf("seed %d: an upload announced %d more copy requests than it sent", r.seed, n)
		}
	}
	if due, ok := r.m.NextWake(); ok {
		r.After(due-r.Now, func() {
			if due, ok := r.m.NextWake(); ok && due <= r.Now {
				r.do(r.m.Tick(nil, r.Now))
			}
		})
	}
}

func (r *forwardRun) send(a *Attempt) {
	if r.copies[a.Ticket] += int(a.Copies); a.IsCopy() {
		r.copies[a.Ticket]--
	}
	took := r.UpTo(500 * time.Millisecond)
	failures := []txn.Delivery{
		{AttemptOutcome: txn.Lost, Relayed: a.IsCopy(), Err: foci.Errorf(foci.Unreachable, "lost")},
		{AttemptOutcome: txn.NotSent, Relayed: a.IsCopy(), Err: foci.Errorf(foci.NoRoute, "not sent")},
		{AttemptOutcome: txn.Refused, Relayed: a.IsCopy(), Err: foci.Errorf(foci.Busy, "busy")},
		{AttemptOutcome: txn.Refused, Err: foci.Errorf(foci.Protocol, "unknown method")},
	}
	if a.Copies > 0 && r.Chance(0.1) {
		r.slow[a.Ticket] = true
		r.trickle(a, 1)
	}
	if r.slow[a.Ticket] {
		took += slowUpload
	}
	switch k := r.Rand.IntN(20); {
	case a.Method == wire.MethodHint:
		r.deliver(a, took, txn.Delivery{AttemptOutcome: txn.Answered, Msg: &wire.HintReply{Epoch: 1}})
	case a.Method == wire.MethodHave:
		r.deliver(a, took, txn.Delivery{AttemptOutcome: txn.Answered, Msg: &wire.HaveReply{Epoch: 1, State: wire.HaveNo}})
	case a.Ticket != 0 && k < len(failures):
		r.deliver(a, took, failures[k])
	case a.Ticket != 0 && k == len(failures): // the forwarder is silent
	default:
		if r.stored[a.Op] == nil {
			r.stored[a.Op] = map[foci.Group]bool{}
		}
		r.stored[a.Op][a.Group()] = true
		r.deliver(a, took, txn.Delivery{AttemptOutcome: txn.Answered, Msg: &wire.StoreReply{Epoch: 1}})
	}
}

const slowUpload = 20 * time.Second

// trickle reports one more byte of an upload each second, until the upload ends.
func (r *forwardRun) trickle(a *Attempt, sent int64) {
	r.After(time.Second, func() {
		if !a.delivered && time.Duration(sent)*time.Second < slowUpload {
			r.m.Progress(r.Now, a, sent, 0)
			r.m.Uploaded(r.Now, a, sent)
			r.do(nil)
			r.trickle(a, sent+1)
		}
	})
}

func (r *forwardRun) deliver(a *Attempt, after time.Duration, d txn.Delivery) {
	r.After(after, func() {
		if !a.delivered {
			r.do(r.m.Delivered(nil, r.Now, a, &d))
		}
	})
}
