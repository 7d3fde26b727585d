package oprunner

import (
	"bytes"
	"encoding/binary"
	"errors"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/core/link"
	core "github.com/foci-store/foci/internal/core/operation"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// attemptRequest is the mesh request of one attempt and the receiver of its response.
// It is never reused, because the mesh, a cancellation or the state machine may
// refer to it long after the caller has its result.
type attemptRequest struct {
	lane       *lane
	attempt    *core.Attempt
	req        mesh.Request
	body       *payloadReader // nil: the body is in memory, or there is none
	ended      atomic.Bool    // the outcome was delivered to the state machine
	reader     codec.Reader
	stored     wire.StoreReply         // space for a store response
	queryReply *wire.QueryReply        // space for a query response
	headerBuf  [typicalHeaderSize]byte // inline buffer for the encoded request header
}

// queryRequest is an attemptRequest for a version query, with space for the response.
type queryRequest struct {
	attemptRequest
	queryReply wire.QueryReply
}

// typicalHeaderSize is large enough for the header of a query or record with a 40-byte
// name. At this size, two or three requests fill an allocation.
const typicalHeaderSize = 232

// maxPerAllocation is the maximum number of requests that share one allocation.
const maxPerAllocation = 3

// prepare allocates the mesh request for each Send effect; the request's header is encoded
// later. It also stores a pointer to the request in each Send and Cancel effect, because the
// attempt's own pointer is cleared when the response is delivered. The caller holds the
// lane's lock. Once the lock is released, any goroutine may cancel the requests.
func (l *lane) prepare(out []core.Effect) {
	var requests []attemptRequest
	var queries []queryRequest
	for i := range out {
		e := &out[i]
		switch {
		case e.Do == core.Send && e.Attempt.Method == wire.MethodQuery:
			if len(queries) == 0 {
				queries = make([]queryRequest, sends(out[i:]))
			}
			v := &queries[0]
			v.init(l, e.Attempt)
			v.attemptRequest.queryReply = &v.queryReply
			queries = queries[1:]
		case e.Do == core.Send:
			if len(requests) == 0 {
				requests = make([]attemptRequest, sends(out[i:]))
			}
			requests[0].init(l, e.Attempt)
			requests = requests[1:]
		case e.Do == core.Answer && e.Op.Reread > 0 && l.machine.Queued(e.Op):
			e.Op.Ref.(*Running).Payload.expect()
			continue
		case e.Do != core.Cancel:
			continue
		}
		e.Ref = e.Attempt.Ref
	}
}

// sends counts the Send effects in a list, up to maxPerAllocation.
func sends(out []core.Effect) (n int) {
	for i := range out {
		if out[i].Do == core.Send {
			n++
		}
	}
	return min(n, maxPerAllocation)
}

func (s *attemptRequest) init(l *lane, a *core.Attempt) {
	s.lane, s.attempt, a.Ref = l, a, s
	s.req.Class, s.req.Method, s.req.Body, s.req.Avoid = a.Op.Class, a.Method, a.Body, link.Conn(a.Avoid)
	s.req.Sums = a.Op.Ref.(*Running).Payload.sumsOf(a.Body)
	if a.Reread {
		s.body = a.Op.Ref.(*Running).Payload.read()
		s.req.Source = s.body
	}
	s.req.Reuse = a.Op.Ref.(*Running).Bodies != nil
	s.req.Receiver = s
}

// channel returns the current channel of an attempt, or 0 if it has none.
func channel(a *core.Attempt) txn.Channel {
	s, prepared := a.Ref.(*attemptRequest)
	if !prepared {
		return 0
	}
	ch, _ := s.req.Channel()
	return txn.Channel(ch)
}

// send gives the request to the mesh.
func (s *attemptRequest) send() {
	l, a := s.lane, s.attempt
	s.req.Header = s.header()
	l.traceAttempt(a)
	if err := l.cfg.Paths.Send(a, &s.req); err != nil {
		s.deliver(&txn.Delivery{AttemptOutcome: txn.NotSent, Err: err}, nil)
		return
	}
	ch, table := s.req.Channel()
	if ch == 0 { // the request has finished, or is waiting for a channel
		return
	}
	var others int64
	if a.Long() {
		_, others = s.req.Moved()
	}
	l.mu.Lock()
	l.machine.Sent(a, txn.Channel(ch), table, others)
	l.mu.Unlock()
}

// header encodes the message. Resends are always traced, so that an operator can
// see what is slow.
func (s *attemptRequest) header() []byte {
	b := s.attempt.Msg.Append(s.headerBuf[:0])
	if s.attempt.Number > 1 {
		binary.LittleEndian.PutUint64(b[wire.TraceOffset:], uint64(s.attempt.Op.Trace.Note()))
	}
	return b
}

// Receive delivers the response. The mesh calls it after it has stopped reading
// the request body.
func (s *attemptRequest) Receive(reply *mesh.Reply, err error) {
	d := txn.Delivery{AttemptOutcome: txn.Answered}
	var memory *buffer.Buffer // backs the response body
	if err == nil {
		d.Body, memory = reply.Body, reply.Memory
		d.Msg, err = s.decode(reply)
	}
	if err != nil {
		d = failure(err, s.req.Sent())
	}
	if a := s.attempt; !a.Relay.IsZero() {
		relayed := d // only this copy escapes to the heap
		s.lane.cfg.Paths.Delivered(a.Relay, a.Peer, &relayed)
		d = relayed
	}
	s.deliver(&d, memory)
}

// deliver reports the outcome of the attempt to the state machine and hands the
// response buffer to the operation. Only the first call counts. A second call
// can happen when an attempt is canceled before it is sent and the send then
// finds no link.
func (s *attemptRequest) deliver(d *txn.Delivery, memory *buffer.Buffer) {
	if !s.ended.CompareAndSwap(false, true) {
		memory.Free()
		return
	}
	s.attempt.Op.Ref.(*Running).Bodies.Keep(memory) // safe: the operation is not idle yet, so it holds a reference to Bodies
	if s.body != nil {
		s.body.correctOutcome(d)
		s.body.end()
	}
	l := s.lane
	l.traceDelivery(s.attempt, d.Err)
	l.step(func(out []core.Effect, now time.Duration) []core.Effect {
		s.attempt.Ref = nil // free the request, which a put that waits for a slow replica would otherwise keep in memory
		return l.machine.Delivered(out, now, s.attempt, d)
	})
}

// failure returns the outcome of an attempt that ended with an error. The sent argument reports
// whether a channel had accepted the request. A response that was damaged, or dropped for lack of
// memory, counts as lost, because the request may have been applied.
func failure(err error, sent bool) txn.Delivery {
	d := txn.Delivery{AttemptOutcome: txn.Refused, Err: err}
	var peerErr *mesh.PeerError
	switch k := foci.KindOf(err); {
	case errors.As(err, &peerErr):
		d.Epoch, d.Moved, d.Overload = peerErr.Epoch, peerErr.Moved, peerErr.Overload
	case !sent:
		d.AttemptOutcome = txn.NotSent
	case k == foci.Unreachable, k == foci.Busy, k == foci.Closed:
		d.AttemptOutcome = txn.Lost
	}
	return d
}

// decode decodes a response and verifies its content. The result does not alias
// the header, which belongs to the mesh.
func (s *attemptRequest) decode(r *mesh.Reply) (codec.Message, error) {
	switch s.attempt.Method {
	case wire.MethodQuery:
		m := s.queryReply
		err := s.reader.Unmarshal(r.Header, m)
		m.Meta = bytes.Clone(m.Meta)
		return m, err
	case wire.MethodStore:
		return &s.stored, s.reader.Unmarshal(r.Header, &s.stored)
	}
	m := s.attempt.Method.Row().NewReply()
	if err := codec.Unmarshal(bytes.Clone(r.Header), m); err != nil {
		return nil, err
	}
	if f, ok := m.(*wire.FetchReply); ok {
		return m, quorum.Verify(s.attempt.Msg.(*wire.Fetch), f, r.Body)
	}
	return m, nil
}
