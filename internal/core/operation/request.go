package operation

import (
	"cmp"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// request is an operation's request to one replica.
type request struct {
	op       *Operation
	ask      quorum.RequestID
	id       txn.ReplicaRequestID
	msg      codec.Message
	method   wire.Method
	group    foci.Group
	size     int64      // body size in bytes
	long     bool       // transferring the request or response may take longer than the stall time
	hint     bool       // hint marks a request that stores a hint. It continues after the caller has its result.
	mutation bool       // mutation reports whether the request stores a record.
	spread   bool       // spread reports whether the request asks one node to store the record in all groups.
	open     []*Attempt // attempts that have no outcome yet

	// Most requests need only one attempt, so its storage is inline.
	first Attempt     // the first attempt
	one   [1]*Attempt // initial backing array of open
}

// requestsPerAlloc is the maximum number of requests in one allocation. A finished request and its payload stay in
// memory until all requests in the same allocation finish, so requests of different phases never share an allocation.
const requestsPerAlloc = 3

// maxShortBody is the largest body, in bytes, for which progress is not tracked.
const maxShortBody = 64 << 10

// ask submits the quorum machine's requests to the transaction machine.
func (m *Machine) ask(o *Operation, asks []quorum.Ask) {
	var batch []request
	for len(asks) > 0 {
		if n := m.sharing(o, asks); n > 1 {
			m.askShared(o, asks[:n])
			asks = asks[n:]
			continue
		}
		if len(batch) == 0 {
			batch = make([]request, min(len(asks), requestsPerAlloc))
		}
		l := &batch[0]
		var err error
		m.work, l.id, err = m.txns.Submit(m.work, m.now, m.open(o, l, &asks[0]))
		if err != nil {
			m.work = append(m.work, txn.Effect{Do: txn.Finish, Ref: l, Outcome: txn.Outcome{Err: err}})
		}
		asks, batch = asks[1:], batch[1:]
	}
}

// open adds the request l to an operation, and returns the request for the transaction machine.
func (m *Machine) open(o *Operation, l *request, a *quorum.Ask) txn.ReplicaRequest {
	target := l.init(o, a)
	if l.transfers() {
		o.acks = 0
	}
	deadline := o.Deadline
	if l.hint {
		deadline = m.now + HintPatience
	}
	o.requests = append(o.requests, l)
	r := txn.ReplicaRequest{
		Target: target, Class: o.Class, Mutation: l.mutation, CanAsk: l.mutation,
		Size: int(l.size), Reread: l.rereads(), Deadline: deadline, Stall: o.Stall, Resends: o.Resends, Ref: l,
		MaxOutage: o.MaxOutage,
	}
	if q, ok := l.msg.(*wire.ObjectLock); ok { // The caller must learn whether a lost attempt may still change the lock.
		r.Mutation = q.Action.Changes()
	}
	if l.spread { // A Have request would describe only one replica.
		r.Delegated, r.CanAsk, r.Resends, r.Stall = true, false, -1, m.spreadStall(o)
	}
	return r
}

// spreadStall returns how long a node that has received a chunk may take to store it in all groups. That node must have
// time to resend its own requests, and the operation must have time to ask other nodes.
func (m *Machine) spreadStall(o *Operation) time.Duration {
	left := o.Deadline - m.now
	if o.Timeout.Length > 0 {
		left = min(left, o.Timeout.Length)
	}
	return max(min(4*cmp.Or(o.Stall, m.cfg.Txn.Stall), left/3), time.Millisecond)
}

// scoped is a message that embeds a [wire.Scope].
type scoped interface {
	Declare(wire.Scope)
	Named() bool
}

// init initializes the request l from the Ask a, adds the trace and scope to the message, and
// returns the target.
func (l *request) init(o *Operation, a *quorum.Ask) txn.Target {
	q := a.Msg.(wire.Aimed)
	to := q.Aim()
	to.Trace = o.Trace
	if m, ok := q.(scoped); ok && o.Scope.Named() && !m.Named() { // A stage that works on another object sets its own scope in the message.
		m.Declare(o.Scope)
	}
	l.op, l.ask, l.msg, l.method, l.group = o, a.RequestID, q, wire.MethodOf(q), to.Group
	l.open = l.one[:0]
	switch m := q.(type) {
	case *wire.Query:
		l.long = m.Inline > maxShortBody
	case *wire.Fetch:
		l.long = m.MaxBytes > maxShortBody
	case *wire.List, *wire.VersionSet, *wire.Changes, *wire.Locate:
		l.long = true
	case *wire.Hint:
		l.hint = !m.Now
	case *wire.Store:
		l.mutation, l.spread, l.size = true, m.Spread, int64(len(m.Record.Payload))
		if l.rereads() {
			l.size = o.Reread
		}
		l.long = l.size > maxShortBody
	}
	return txn.Target{Group: to.Group, Backend: to.Backend, ID: q.About()}
}

// have builds the request that checks whether the replica already has the record.
func (l *request) have() *wire.Have {
	s := l.msg.(*wire.Store)
	return &wire.Have{Target: s.Target, ID: s.Record.ID, Version: s.Record.Version, Hash: s.Record.Hash, Scope: l.op.Scope, Shard: s.Record.Shard}
}

// rereads reports whether the shell reads the body for each attempt.
func (l *request) rereads() bool {
	s, ok := l.msg.(*wire.Store)
	return ok && s.Record.Payload == nil && l.op.Reread > 0
}

// ended passes the outcome of a request to the quorum machine.
func (m *Machine) ended(l *request, o *txn.Outcome) {
	l.op.forget(l) // otherwise its payload would stay in memory as long as the operation
	for _, a := range l.open {
		m.cancel(a)
	}
	if m.cfg.Ended != nil {
		m.cfg.Ended(l.msg, *o)
	}
	if l.transfers() && o.Err == nil {
		l.op.acknowledged(m.now)
	}
	a := quorum.Answer{Node: o.Peer, Msg: o.Msg, Body: o.Body}
	switch {
	case o.Err != nil:
		a.Err, a.Epoch = m.explain(o.Peer, o.Err), o.Epoch
		a.Stray = o.MayApply && !mutant.On(mutant.ForgetAttempts)
	case o.Stored:
		a.Msg = &wire.StoreReply{Epoch: l.msg.(*wire.Store).Epoch, Dup: true}
	}
	m.event(l.op, l.op.Quorum.Answer(m.now, l.ask, a))
}

// Group returns the group that the attempt is addressed to.
func (a *Attempt) Group() foci.Group { return a.request.group }
