package share

import (
	"cmp"
	"slices"
	"time"

	"github.com/foci-store/foci"
)

// Intake is the admission control of a node for long request bodies. It admits a few bodies for
// each backend, and queues the others until an admitted body has been stored. The sender of a
// queued body gets no flow-control credit, so the rest of the body waits at the sender.
//
// The caller must:
//
//  1. call Enter when the header of a request has arrived, and follow the verdict;
//  2. call Arrived when the body is complete;
//  3. call Leave when the request has a response, whether success or failure;
//  4. call Tick several times a second;
//  5. carry out the decisions that Leave and Tick return.
//
// Invariants:
//
//  1. An admitted body needs only its sender and the local disk to finish. It never waits
//     for another body or node, so replicas that admit in different orders cannot deadlock.
//  2. No body stays queued while there is room for it: the call that frees room also admits the queued bodies that fit.
//  3. Each Tick gives every queued body a verdict, which may be Wait. A body stays queued only as long as the bodies
//     ahead of it make progress.
//  4. Stuck backends never block a body that is meant for a working backend.
//
// Like a [Pool], an Intake has no lock.
type Intake struct {
	perBackend int64
	admitted   *Pool // announced bytes of admitted bodies
	queued     *Pool // bytes that queued bodies may send without credit
	lanes      map[foci.BackendID]*lane
	queue      []*Ticket      // queued tickets, oldest first
	open       []*Ticket      // admitted tickets
	waiters    map[uint64]int // number of queued tickets for each sender

	forQuorums, forStragglers *Pool // bytes of retained bodies; see [RetainedBody]
}

const (
	// slowSender is how long an admitted body that is still arriving counts against its backend. After that time, the
	// body counts against its principal only, so a slow link does not keep a disk idle. If no bytes arrive for this
	// long, the body counts against neither its backend nor its principal until more bytes arrive. A vanished sender
	// therefore does not block other senders of the same principal.
	slowSender = 2 * time.Second

	// stuckAfter is how long a backend may hold complete bodies without finishing one. After that
	// time, no body is queued for the backend.
	stuckAfter = 8 * time.Second

	// yieldFor is how long a queued body lets forwarded copies go first.
	yieldFor = 2 * time.Second
)

// Ticket is one request body in an [Intake]. The caller sets the exported fields.
type Ticket struct {
	Who      Who
	Sender   uint64 // Sender identifies the connection.
	Backend  foci.BackendID
	Size     int64 // Size is the announced length in bytes.
	Buffered int64 // Buffered is how many bytes arrive while the body is queued.
	Ref      any   // Ref is for the caller's use.

	// Forwards reports that this node also sends the body to other replicas.
	Forwards bool
	// Copy reports that the body comes from a forwarder. A queued copy holds memory at its forwarder, and
	// its write has already begun elsewhere, so it is admitted before new uploads.
	Copy bool

	stage    stage
	lane     *lane
	part     *Part         // part is the principal's share of Intake.admitted.
	waiting  *Part         // waiting is the principal's share of Intake.queued.
	backlog  *Part         // backlog is the principal's share of Intake.forQuorums.
	since    time.Duration // since is when the body was queued or admitted.
	heard    time.Duration // heard is when the number of received bytes last changed.
	received int64
	counted  bool // counted reports whether Size is included in lane.used.
	reserved bool // reserved reports whether Size is charged to the part field.
}

type stage uint8

const (
	outside stage = iota
	queued
	arriving
	storing
)

// lane is the state of one backend.
type lane struct {
	tickets     int
	copies      int // copies is the number of tickets with Copy set.
	used        int64
	storing     int           // storing is the number of complete bodies.
	moved       time.Duration // moved is when the backend last responded, or was last idle.
	byPrincipal map[Who]int64 // admitted bytes
	bySender    map[uint64]int64
}

func (l *lane) stuck(now time.Duration) bool { return l.storing > 0 && now-l.moved >= stuckAfter }

// Verdict is the intake's decision about a body.
type Verdict uint8

// These are the verdicts. After QueueFull and Stuck the ticket has left the intake.
const (
	Admit     Verdict = iota + 1 // Grant credit for the rest of the body.
	Wait                         // Grant no credit. If Tick returned this verdict, tell the sender that the body is still queued.
	QueueFull                    // Refuse the request. The backend makes progress, but the queue is full.
	Stuck                        // Refuse the request. Its backend makes no progress.
)

// Decision is the verdict on a ticket that was queued.
type Decision struct {
	Ticket  *Ticket
	Verdict Verdict
}

// NewIntake returns an intake. The memory argument limits the bytes of all requests in the process, and the perBackend
// argument limits the admitted bytes of each backend. Admitted bodies get five eighths of the memory and queued bodies
// get a quarter. Both amounts are divided among principals as in a [Pool]. The last admitted body may exceed a limit,
// so that short bodies cannot starve a long body.
func NewIntake(memory, perBackend int64) *Intake {
	return &Intake{
		perBackend: perBackend, admitted: New(memory / 8 * 5), queued: New(memory / 4),
		lanes: map[foci.BackendID]*lane{}, waiters: map[uint64]int{},
		forQuorums: New(memory), forStragglers: New(memory / 2),
	}
}

// Enter returns the verdict for a body when the header of its request has arrived.
func (n *Intake) Enter(now time.Duration, t *Ticket) Verdict {
	if t.lane = n.lanes[t.Backend]; t.lane == nil {
		t.lane = &lane{byPrincipal: map[Who]int64{}, bySender: map[uint64]int64{}}
		n.lanes[t.Backend] = t.lane
	}
	t.lane.tickets++
	if t.Copy {
		t.lane.copies++
	}
	t.part, t.waiting = n.admitted.Join(t.Who), n.queued.Join(t.Who)
	t.backlog, t.since = n.forQuorums.Join(t.Who), now
	switch {
	case n.admits(now, t):
		n.admit(now, t)
		return Admit
	case t.lane.stuck(now):
		n.forget(t)
		return Stuck
	case !n.enqueue(t):
		n.forget(t)
		return QueueFull
	}
	return Wait
}

// Arrived reports that a body is complete. A queued body that is complete counts as admitted.
func (n *Intake) Arrived(now time.Duration, t *Ticket) {
	if t.stage == queued {
		n.dequeue(t)
		n.admit(now, t)
	}
	if t.stage != arriving {
		return
	}
	t.stage = storing
	n.charge(t, true, true)
	if t.lane.storing++; t.lane.storing == 1 {
		t.lane.moved = now
	}
}

// Leave reports that a request has finished, and appends the bodies that are admitted in its place.
// It does nothing for a ticket that has already left the intake.
func (n *Intake) Leave(out []Decision, now time.Duration, t *Ticket) []Decision {
	switch t.stage {
	case outside:
		return out
	case queued:
		n.dequeue(t)
		n.forget(t)
		return out
	case storing:
		t.lane.storing--
		t.lane.moved = now
	}
	n.charge(t, false, false)
	add(t.lane.byPrincipal, t.Who, -t.Size)
	add(t.lane.bySender, t.Sender, -t.Size)
	n.open = without(n.open, t)
	n.forget(t)
	return n.fill(out, now)
}

// Tick appends a decision for every queued body. The received callback returns how many bytes of a
// body have arrived.
func (n *Intake) Tick(out []Decision, now time.Duration, received func(*Ticket) int64) []Decision {
	for _, t := range n.open {
		if t.stage != arriving {
			continue
		}
		if got := received(t); got != t.received {
			t.received, t.heard = got, now
		}
		n.charge(t, now-t.since < slowSender, now-t.heard < slowSender)
	}
	out = n.fill(out, now)
	for _, t := range slices.Clone(n.queue) {
		verdict := Wait
		if t.lane.stuck(now) {
			verdict = Stuck
			n.dequeue(t)
			n.forget(t)
		}
		out = append(out, Decision{t, verdict})
	}
	return out
}

// Len returns the numbers of admitted and of queued bodies.
func (n *Intake) Len() (admitted, queued int) { return len(n.open), len(n.queue) }

func (n *Intake) hasRoom(t *Ticket) bool {
	return t.lane.used < n.perBackend && !n.admitted.Over(t.part)
}

// admits reports whether t may be admitted now. If the memory that t needs is held only by bodies
// on stuck backends, that memory may never become free. In that case t is admitted over the limit,
// and later bodies wait for t.
func (n *Intake) admits(now time.Duration, t *Ticket) bool {
	if n.backlogged(t) {
		return false
	}
	if n.hasRoom(t) {
		return true
	}
	if t.lane.used >= n.perBackend || t.lane.stuck(now) {
		return false
	}
	ownShare := t.part.used >= t.part.peerLimit
	return !slices.ContainsFunc(n.open, func(ahead *Ticket) bool {
		return ahead.reserved && !ahead.lane.stuck(now) && (!ownShare || ahead.part == t.part)
	})
}

// fill admits queued bodies while there is room. It prefers the principal with the fewest admitted bytes at the
// backend, then urgent bodies, then the sender with the fewest admitted bytes, then the oldest body.
func (n *Intake) fill(out []Decision, now time.Duration) []Decision {
	for {
		var next *Ticket
		for _, t := range n.queue {
			if n.admits(now, t) && (next == nil || t.precedes(next, now)) {
				next = t
			}
		}
		if next == nil {
			return out
		}
		n.dequeue(next)
		n.admit(now, next)
		out = append(out, Decision{next, Admit})
	}
}

func (t *Ticket) precedes(u *Ticket, now time.Duration) bool {
	return cmp.Or(
		cmp.Compare(t.lane.byPrincipal[t.Who], u.lane.byPrincipal[u.Who]),
		cmp.Compare(u.urgency(now), t.urgency(now)),
		cmp.Compare(t.lane.bySender[t.Sender], u.lane.bySender[u.Sender]),
	) < 0
}

// urgency returns 1 for a forwarded copy. It also returns 1 for a body that has waited for the time yieldFor at a
// backend with copies. Otherwise it returns 0.
func (t *Ticket) urgency(now time.Duration) int {
	if t.Copy || t.lane.copies > 0 && now-t.since >= yieldFor {
		return 1
	}
	return 0
}

func (n *Intake) admit(now time.Duration, t *Ticket) {
	t.stage, t.since, t.heard = arriving, now, now
	n.charge(t, true, true)
	add(t.lane.byPrincipal, t.Who, t.Size)
	add(t.lane.bySender, t.Sender, t.Size)
	n.open = append(n.open, t)
}

// enqueue queues a body if the queue has space. Once the queue is half full, it accepts only forwarded copies and
// bodies whose sender has no other queued body, so that busy senders cannot keep a new sender out.
func (n *Intake) enqueue(t *Ticket) bool {
	crowded := 2*t.waiting.used >= t.waiting.peerLimit || 2*n.queued.used >= t.waiting.poolLimit
	if crowded && !t.Copy && n.waiters[t.Sender] > 0 || !n.queued.Take(t.waiting, t.Buffered) {
		return false
	}
	t.stage = queued
	add(n.waiters, t.Sender, 1)
	n.queue = append(n.queue, t)
	return true
}

func (n *Intake) dequeue(t *Ticket) {
	n.queued.Give(t.waiting, t.Buffered)
	add(n.waiters, t.Sender, -1)
	n.queue = without(n.queue, t)
}

// forget releases the lane and the parts of a ticket that is neither queued nor admitted.
func (n *Intake) forget(t *Ticket) {
	n.admitted.Leave(t.part)
	n.queued.Leave(t.waiting)
	n.forQuorums.Leave(t.backlog)
	if t.Copy {
		t.lane.copies--
	}
	if t.lane.tickets--; t.lane.tickets == 0 {
		delete(n.lanes, t.Backend)
	}
	t.stage = outside
}

// charge sets whether a body counts against its backend, and against its principal.
func (n *Intake) charge(t *Ticket, backend, principal bool) {
	switch {
	case backend && !t.counted:
		t.lane.used += t.Size
	case !backend && t.counted:
		t.lane.used -= t.Size
	}
	switch {
	case principal && !t.reserved:
		n.admitted.Force(t.part, t.Size)
	case !principal && t.reserved:
		n.admitted.Give(t.part, t.Size)
	}
	t.counted, t.reserved = backend, principal
}

// add adds to a counter in a map, and deletes the entry when it reaches zero.
func add[K comparable, V int | int64](counters map[K]V, key K, n V) {
	if counters[key] += n; counters[key] == 0 {
		delete(counters, key)
	}
}

func without(all []*Ticket, t *Ticket) []*Ticket {
	at := slices.Index(all, t)
	return slices.Delete(all, at, at+1)
}
