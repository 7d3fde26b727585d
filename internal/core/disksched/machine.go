package disksched

import (
	"slices"
	"time"
)

// Priority is the importance of background work.
type Priority uint8

// The priorities.
const (
	Low     Priority = iota // Low is for work that is not urgent, such as a scrub that is on schedule.
	Normal                  // Normal is for moves, conversions and compaction.
	Backlog                 // Backlog is for compaction that falls behind the writes of clients.
	Restore                 // Restore is for work that restores lost redundancy.
	Reclaim                 // Reclaim is for compaction on a nearly full disk.
	numPriorities
)

// policies defines the priorities. Work yields to work of a higher rank. While clients use the device, work gets
// 1/parts of the time.
var policies = [numPriorities]struct {
	name  string
	rank  int
	parts time.Duration
}{
	Low:     {"low", 0, 16},
	Normal:  {"normal", 1, 8},
	Backlog: {"backlog", 1, 2},
	Restore: {"restore", 2, 4},
	Reclaim: {"reclaim", 2, 1},
}

// String returns the priority's name.
func (p Priority) String() string { return policies[p].name }

const (
	// Work that yields to work of a higher rank gets 1/outrankedParts of the time.
	outrankedParts = 16

	// clientLinger is how long the device stays reserved after a client's request. A client often sends its next
	// request within this time.
	clientLinger = 10 * time.Millisecond
	// workLinger is how long work of a lower rank keeps yielding after a step has ended. The time covers a network
	// request between two steps.
	workLinger = 100 * time.Millisecond
	// clientMemory is how long steps stay small after a client's request.
	clientMemory = 5 * time.Second
	// Client requests do not shrink the steps as long as they take less than 1/pollParts of the time, in bursts of up
	// to pollBurst. This allowance is needed because the nodes of every cluster regularly poll a few cached records.
	pollParts = 500
	pollBurst = 4 * time.Millisecond

	// MaxTurn is the time after which a turn expires.
	MaxTurn = time.Second
)

// The sizes of steps; see [Machine.Step].
const (
	idleStep      = 80 * time.Millisecond
	maxSharedStep = 10 * time.Millisecond
	minSharedStep = 1250 * time.Microsecond

	// idleStepBytes is the amount that a hard disk transfers in idleStep. Shorter steps transfer proportionally less. A
	// write also needs about 40 ms of seeks and flushes, so a smaller step would waste half of the disk.
	idleStepBytes = 16 << 20

	// latencyWeight is roughly the number of requests that the moving average of client latency covers.
	latencyWeight = 16
	// stepWeight is roughly the number of steps that the moving average of step duration covers.
	stepWeight = 4
)

// Ticket identifies a request for a turn. The zero Ticket identifies no request.
type Ticket uint64

type request struct {
	ticket   Ticket
	priority Priority
}

// lastStep is the most recent step of a priority.
type lastStep struct {
	ended, took time.Duration
	average     time.Duration // average is a moving average of the took field.
	outranks    time.Duration // outranks is the time until which work of lower ranks yields.
}

// Machine schedules one device. The zero Machine is ready for use. Times are durations since any fixed point in the past.
type Machine struct {
	issued  Ticket
	waiting []request // waiting is in the order of arrival.
	running request   // running has a zero ticket if no step has the turn.
	began   time.Duration
	last    [numPriorities]lastStep

	clients    int           // clients counts the requests in progress.
	reserved   time.Duration // reserved is the end of clientLinger.
	remembered time.Duration // remembered is the end of clientMemory.
	ended      time.Duration // ended is the end of the last request.
	recent     time.Duration // recent is the time that recent requests have taken beyond the allowance for polls.
	latency    time.Duration // latency is a moving average of the duration of the clients' requests.
}

// ClientBegan records that a client's request has begun to use the device.
func (m *Machine) ClientBegan() { m.clients++ }

// ClientEnded records the end of a client's request, and the time that the request took.
func (m *Machine) ClientEnded(now, took time.Duration) {
	m.clients--
	m.reserved = now + clientLinger
	m.recent = min(max(m.recent-(now-m.ended)/pollParts, 0)+took, pollBurst)
	m.ended = now
	if m.recent == pollBurst {
		m.remembered = now + clientMemory
	}
	m.latency += (min(took, idleStep) - m.latency) / latencyWeight
}

// HasClients reports whether clients are using the device.
func (m *Machine) HasClients(now time.Duration) bool { return m.clients > 0 || now < m.reserved }

// Step returns the bytes and the time after which a step should end.
//
// While clients use the device, a step lasts about as long as a client's request. But a small step on a hard disk
// would consist mostly of its seek and its flush. The bytes therefore also grow with the measured duration of steps,
// until such fixed costs are about a quarter of a step.
func (m *Machine) Step(now time.Duration, p Priority) (bytes int64, length time.Duration) {
	if m.clients == 0 && now >= m.remembered {
		return idleStepBytes, idleStep
	}
	length = min(max(m.latency, minSharedStep), maxSharedStep)
	transfer := min(max(length, m.last[p].average*3/4), maxSharedStep)
	return idleStepBytes * int64(transfer) / int64(idleStep), length
}

// Request queues a request for a turn.
func (m *Machine) Request(p Priority) Ticket {
	m.issued++
	m.waiting = append(m.waiting, request{m.issued, p})
	return m.issued
}

// Release ends a turn, or withdraws a request that is still waiting. It ignores a turn that has expired.
func (m *Machine) Release(now time.Duration, t Ticket) {
	if t == m.running.ticket {
		m.endTurn(now)
		return
	}
	m.waiting = slices.DeleteFunc(m.waiting, func(r request) bool { return r.ticket == t })
}

func (m *Machine) endTurn(now time.Duration) {
	last := &m.last[m.running.priority]
	last.ended, last.took, last.outranks = now, min(now-m.began, MaxTurn), now+workLinger
	last.average += (min(last.took, idleStep) - last.average) / stepWeight
	m.running = request{}
}

// Next grants the turn to a waiting request if one may run, and otherwise returns the zero Ticket. wake is the time at
// which to call Next again, or 0 if no request is waiting.
func (m *Machine) Next(now time.Duration) (granted Ticket, wake time.Duration) {
	if len(m.waiting) == 0 {
		return 0, 0
	}
	if m.running.ticket != 0 {
		if expiry := m.began + MaxTurn; now < expiry {
			return 0, expiry
		}
		m.endTurn(m.began + MaxTurn)
	}
	for i, r := range m.waiting { // The oldest request that may run wins, so no work starves.
		at := m.earliest(r.priority)
		if at > now {
			if wake == 0 || at < wake {
				wake = at
			}
			continue
		}
		m.running, m.began = r, now
		m.waiting = slices.Delete(m.waiting, i, i+1)
		if len(m.waiting) == 0 {
			return r.ticket, 0
		}
		return r.ticket, now + MaxTurn
	}
	return 0, wake
}

// earliest returns the time at which work of a priority may take its next step, unless an event comes first.
func (m *Machine) earliest(p Priority) time.Duration {
	last := m.last[p]
	afterClients := last.ended + last.took*(policies[p].parts-1)
	if m.clients == 0 {
		afterClients = min(afterClients, m.reserved)
	}
	afterWork := last.ended + last.took*(outrankedParts-1)
	outranks := func(q Priority) bool { return policies[q].rank > policies[p].rank }
	if !slices.ContainsFunc(m.waiting, func(r request) bool { return outranks(r.priority) }) {
		var free time.Duration
		for q := range numPriorities {
			if outranks(q) {
				free = max(free, m.last[q].outranks)
			}
		}
		afterWork = min(afterWork, free)
	}
	return max(afterClients, afterWork)
}
