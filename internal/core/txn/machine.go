package txn

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Machine holds the pending requests of one process. It is not safe for concurrent
// use. Methods that take a slice of effects append to it and return it.
//
// Times are durations on one monotonic clock of the shell.
type Machine struct {
	cfg    Config
	now    time.Duration
	closed bool
	seq    uint64
	count  int
	bytes  int64
	slots  []slot
	// generation is the initial generation of a new slot. It exceeds the generation of every discarded slot.
	generation uint64
	vacant     []uint32   // indices of free slots
	spare      []*pending // finished requests, kept for reuse
	timers     []*pending // heap of all pending requests, ordered by due time
	peers      []*peer    // peers[noPeer] is where requests without a path wait
	index      map[foci.NodeID]uint16
	down       int        // number of peers that are not up
	scratch    []*pending // temporary storage within one call
	uploaded   int64      // uploaded counts the bytes of long payloads that were sent.
	stats      report.TxnCounters
}

// slot holds one pending request. A ReplicaRequestID combines the slot's index and generation, so the ID
// of a finished request never matches a reused slot.
type slot struct {
	request    *pending
	generation uint64
}

const (
	slotBits = 24 // low bits of a ReplicaRequestID; the high bits are the generation
	slotMask = 1<<slotBits - 1
)

const maxSpare = 1024

// New returns a machine. Every peer counts as down until PeerUp is called for it.
func New(cfg Config) *Machine {
	m := &Machine{cfg: cfg.withDefaults(), index: make(map[foci.NodeID]uint16)}
	m.peers = append(m.peers, &peer{})
	m.index[foci.NodeID{}] = noPeer
	return m
}

// Submit accepts a request and sends it, or parks it while its peer is unreachable. If Submit
// returns an error, the request was not accepted and no Finish effect follows. The error is
// Busy if a limit is reached, Canceled if the deadline has passed, Closed, Invalid, or the
// router's error.
func (m *Machine) Submit(out []Effect, now time.Duration, request ReplicaRequest) ([]Effect, ReplicaRequestID, error) {
	m.advance(now)
	r, err := m.receive(&request)
	if err != nil {
		return out, 0, err
	}
	id := r.id
	return m.start(out, r), id, nil
}

// receive admits and routes a request.
func (m *Machine) receive(request *ReplicaRequest) (routed, error) {
	if err := m.admit(request); err != nil {
		m.stats.Refused++
		return routed{}, err
	}
	path, err := m.cfg.Route(request.Target, request.Class)
	if err != nil && foci.KindOf(err) != foci.Unreachable {
		m.stats.Refused++
		return routed{}, err
	}
	return routed{pending: m.accept(request), path: path, err: err}, nil
}

// start sends a new request, or parks it.
func (m *Machine) start(out []Effect, r routed) []Effect {
	if r.err != nil {
		return m.awaitRoute(out, r.pending, r.path, retryAfter(r.err))
	}
	return m.dispatch(out, r.pending, r.path, false)
}

func (m *Machine) admit(request *ReplicaRequest) error {
	switch {
	case m.closed:
		return foci.Errorf(foci.Closed, "this process is shutting down")
	case request.Deadline <= 0 || request.Size < 0 || request.Stall < 0:
		return foci.Errorf(foci.Invalid, "a replica request needs a deadline, and its size and stall timeout must not be negative")
	case request.Deadline <= m.now:
		return foci.Errorf(foci.Canceled, "the deadline passed before anything was sent")
	case m.count >= m.cfg.MaxRequests:
		return &foci.Error{Kind: foci.Busy, Msg: "too many requests are pending", Fix: "try again later", RetryAfter: firstBackoff}
	case !request.Reread && int64(request.Size) > m.cfg.MaxBytes-m.bytes:
		return &foci.Error{Kind: foci.Busy, Msg: "the pending requests hold too many payload bytes", Fix: "try again later", RetryAfter: firstBackoff}
	}
	return nil
}

// accept assigns a slot, a resend counter and a timer to the request.
func (m *Machine) accept(request *ReplicaRequest) *pending {
	var p *pending
	if n := len(m.spare); n > 0 {
		p, m.spare = m.spare[n-1], m.spare[:n-1]
	} else {
		p = &pending{}
	}
	at := uint32(len(m.slots))
	if n := len(m.vacant); n > 0 {
		at, m.vacant = m.vacant[n-1], m.vacant[:n-1]
	} else {
		m.slots = append(m.slots, slot{generation: m.generation})
	}
	s := &m.slots[at]
	s.generation++
	s.request = p
	m.seq++
	m.count++
	m.stats.Submitted++
	*p = pending{
		id: ReplicaRequestID(s.generation<<slotBits | uint64(at)), seq: m.seq, ref: request.Ref, target: request.Target, class: request.Class,
		mutation: request.Mutation, canAsk: request.CanAsk && request.Size > m.cfg.AskAbove, size: int64(request.Size), reread: request.Reread,
		delegated: request.Delegated, maxOutage: request.MaxOutage,
		submitted: m.now, deadline: request.Deadline, stall: request.Stall, state: parked, cause: foci.Unreachable,
	}
	if p.stall == 0 {
		p.stall = m.cfg.Stall
	}
	p.stall = min(max(p.stall, minStall), p.deadline-m.now)
	resends := request.Resends
	if resends == 0 {
		resends = m.cfg.Resends
	}
	p.resendsLeft = int16(min(max(resends, 0), maxResends))
	m.bytes += p.held()
	m.push(p, p.deadline)
	m.assign(p, noPeer)
	return p
}

// find returns the pending request with the given ID, or nil.
func (m *Machine) find(id ReplicaRequestID) *pending {
	at := id & slotMask
	if uint64(at) >= uint64(len(m.slots)) || m.slots[at].generation != uint64(id>>slotBits) {
		return nil
	}
	return m.slots[at].request
}

// free frees the slot of a request.
func (m *Machine) free(p *pending) {
	m.leaveUpload(p)
	if p.trailsAt != noPeer {
		m.peers[p.trailsAt].trailing -= p.size
	}
	m.remove(p)
	m.unlink(p)
	m.leaveWindow(p)
	at := uint32(p.id & slotMask)
	m.slots[at].request = nil
	m.vacant = append(m.vacant, at)
	m.count--
	m.bytes -= p.held()
	invariant.Check(m.count == len(m.timers), "each of %d pending requests has a timer; there are %d", m.count, len(m.timers))
	invariant.Check(m.bytes >= 0 && (m.count > 0 || m.bytes == 0), "%d requests hold %d bytes", m.count, m.bytes)
	if len(m.spare) < maxSpare {
		*p = pending{}
		m.spare = append(m.spare, p)
	}
	if m.count == 0 {
		m.idle()
	}
}

// idle releases the memory left over from a burst of requests.
func (m *Machine) idle() {
	m.scratch = nil
	if len(m.slots) > maxSpare {
		for i := range m.slots {
			m.generation = max(m.generation, m.slots[i].generation)
		}
		m.slots, m.vacant, m.timers = nil, nil, nil
	}
	m.forgetPeers()
}

// advance updates the machine's current time, which never decreases.
func (m *Machine) advance(now time.Duration) { m.now = max(m.now, now) }

// Parked reports whether a request waits for its peer, or for a path.
func (m *Machine) Parked(id ReplicaRequestID) bool {
	p := m.find(id)
	return p != nil && p.lacksPath()
}

// Len is the number of pending requests.
func (m *Machine) Len() int { return m.count }

// Bytes returns the number of payload bytes that pending requests hold in memory.
func (m *Machine) Bytes() int64 { return m.bytes }
