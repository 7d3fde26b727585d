package operation

import (
	"cmp"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// IsCopy reports whether the attempt is a copy request. A copy request has no body. It goes to the forwarder that the
// Relay field names. The forwarder adds the body of the attempt with the same Ticket.
func (a *Attempt) IsCopy() bool { return a.Ticket != 0 && a.Copies == 0 }

// Uploaded records how many bytes of an attempt's request its channel has sent. The shell calls it
// after Progress, whose counters show that an attempt is alive but do not measure its speed.
func (m *Machine) Uploaded(now time.Duration, a *Attempt, written int64) {
	if a.request.transfers() && !a.IsCopy() && written > a.written {
		m.txns.Uploaded(now, a.request.id, written-a.written, written)
		a.written = written
	}
}

// sharing returns how many of the leading requests in the asks slice store the same payload, if that payload may be
// forwarded. Otherwise it returns 0.
func (m *Machine) sharing(o *Operation, asks []quorum.Ask) int {
	first, ok := asks[0].Msg.(*wire.Store)
	if !ok {
		return 0
	}
	payload := first.Record.Payload
	size := int64(len(payload))
	if payload == nil {
		size = o.Reread
	}
	if !m.txns.MayForward(size) {
		return 0
	}
	n := 1
	for ; n < min(len(asks), foci.MaxGroups); n++ {
		s, ok := asks[n].Msg.(*wire.Store)
		if !ok || s.Record.ID != first.Record.ID || s.Record.Version != first.Record.Version || s.Record.Hash != first.Record.Hash ||
			s.Record.Shard != first.Record.Shard || len(s.Record.Payload) != len(payload) || (s.Record.Payload == nil) != (payload == nil) {
			break
		}
	}
	return n
}

// askShared submits requests that store the same payload.
func (m *Machine) askShared(o *Operation, asks []quorum.Ask) {
	var submitted [foci.MaxGroups]txn.ReplicaRequest
	var ids [foci.MaxGroups]txn.ReplicaRequestID
	batch := make([]request, len(asks))
	for i := range batch {
		submitted[i] = m.open(o, &batch[i], &asks[i])
	}
	m.work = m.txns.SubmitShared(m.work, m.now, submitted[:len(batch)], ids[:], m.patience(o))
	for i := range batch {
		batch[i].id = ids[i]
	}
}

// patience returns how long an operation waits for a forwarder that shows no progress. The result is at most a quarter
// of the time until the deadline. Detecting a stalled forwarder can take twice that long, and the rest of the time is
// needed to send the payload without the forwarder.
func (m *Machine) patience(o *Operation) time.Duration {
	patience := min(cmp.Or(o.Stall, m.cfg.Txn.Stall), (o.Deadline-m.now)/4)
	if o.Timeout.Length > 0 {
		patience = min(patience, o.Timeout.Length/2)
	}
	return patience
}

// fallbackAttempts is the number of attempts that a request needs if forwarding fails: the copy request, a Have
// request, and the attempt with the body.
const fallbackAttempts = 3

// awaitsTurn reports whether a request of the operation waits for a send window or a forwarder.
func (m *Machine) awaitsTurn(o *Operation) bool {
	return slices.ContainsFunc(o.requests, func(l *request) bool { return m.txns.Queued(l.id) || m.txns.AwaitsForwarder(l.id) })
}

// Queued reports whether a request of the operation has yet to send the payload: either the request waits for a send
// window or a forwarder, or it is a copy request that may have to be resent with the payload.
func (m *Machine) Queued(o *Operation) bool {
	return m.awaitsTurn(o) || slices.ContainsFunc(o.requests, func(l *request) bool { return l.first.IsCopy() })
}
