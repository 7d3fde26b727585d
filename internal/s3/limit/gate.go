package limit

import (
	"container/list"
	"context"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/s3proto/s3err"
)

const (
	// minCharge is the least memory that a request is charged, for its headers and buffers.
	minCharge = 64 << 10
	// reviewEvery is how often a gate looks for slow senders while requests wait.
	reviewEvery = 100 * time.Millisecond
	// busyPeriod is the period over which the gate measures whether a request in the slow pool is
	// busy; see [Gate].
	busyPeriod = 500 * time.Millisecond
	// A sender can be evicted if it sends less than evictBytes per evictAfter of waiting time.
	evictAfter = 5 * time.Second
	evictBytes = 5 * 256 << 10
)

// GateConfig holds the limits of a [Gate].
type GateConfig struct {
	Memory  int64         // Memory is the number of bytes that admitted requests may reserve.
	Slow    int64         // Slow is the number of further bytes for requests with slow senders.
	Queue   int           // Queue is the number of requests that may wait.
	Timeout time.Duration // Timeout is how long a request may wait.
}

// Gate admits requests in arrival order, as long as their total memory stays within a limit. A request reserves all of
// its memory at once and keeps it until it ends.
//
// A slow sender holds memory but gives the cluster little work. While requests wait, the gate
// therefore reviews the admitted requests, oldest first:
//
//  1. A request that spends most of its time waiting for its client moves to the slow pool, which
//     makes room for the next request.
//  2. If the slow pool is full, a request that sends less than 256 KiB/s is evicted.
//
// Requests in the slow pool are never evicted, so some uploads finish even if all senders are slow.
// While such a request spends most of its time waiting for the cluster, it counts as busy. Its memory
// then counts against the main limit again, which delays further admissions.
type Gate struct {
	cfg GateConfig

	mu       sync.Mutex
	held     int64     // held is the total memory of the admitted tickets outside the slow pool.
	slowHeld int64     // slowHeld is the memory of the tickets in the slow pool.
	busyHeld int64     // busyHeld is the part of slowHeld that belongs to busy tickets.
	slow     list.List // slow holds the tickets in the slow pool.
	admitted list.List // admitted holds the tickets outside the slow pool, oldest first.
	waiting  list.List // waiting holds the queued tickets, oldest first.
	timerSet bool      // timerSet reports whether a review is scheduled.
	clogged  bool      // clogged reports whether downloads to slow clients hold most of the memory.
}

// Ticket is the reservation of one request. The nil Ticket reserves nothing.
type Ticket struct {
	gate     *Gate
	body     *Body         // body is nil if the request does not read from its client.
	response *Writer       // response is nil unless the request is a download.
	ready    chan struct{} // ready is closed when the gate takes the ticket out of its queue.

	// The lock of the gate guards the remaining fields.
	size          int64
	element       *list.Element
	pool          *int64    // pool is the counter that includes this ticket's size, or nil while the ticket waits.
	released      bool      // released reports whether the reservation has ended.
	busy          bool      // busy reports whether busyHeld includes size.
	clogs         bool      // clogs reports whether a download spent most of the last period waiting for its client.
	periodStart   time.Time // periodStart is the start of the period in which the sender is measured.
	startProgress progress  // startProgress is the body's progress at the start of that period.
}

// NewGate returns a gate with the given limits.
func NewGate(cfg GateConfig) *Gate { return &Gate{cfg: cfg} }

// Admit reserves size bytes for a request that goes on to read body, which may be nil. It fails
// with SlowDown if the queue is full or the wait times out. The caller must release the ticket.
func (g *Gate) Admit(ctx context.Context, size int64, body *Body) (*Ticket, error) {
	return g.await(ctx, g.newTicket(size, body, nil))
}

func (g *Gate) newTicket(size int64, body *Body, response *Writer) *Ticket {
	return &Ticket{gate: g, body: body, response: response, size: min(max(size, minCharge), g.cfg.Memory)}
}

// await returns t when it is admitted, or nil for a download that must proceed without a reservation.
func (g *Gate) await(ctx context.Context, t *Ticket) (*Ticket, error) {
	if err := g.enter(t); err != nil {
		return nil, err
	}
	if t.ready != nil {
		ctx, cancel := context.WithTimeout(ctx, g.cfg.Timeout)
		defer cancel()
		select {
		case <-t.ready:
		case <-ctx.Done():
			t.Release()
			return nil, s3err.SlowDown
		}
	}
	if t.released { // Only this goroutine changes the field once the ticket has left the queue.
		return nil, nil
	}
	return t, nil
}

func (g *Gate) enter(t *Ticket) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case g.waiting.Len() == 0 && g.fits(t):
		g.admit(t)
	case g.clogged && t.response != nil:
		t.released = true
	case g.waiting.Len() >= g.cfg.Queue:
		return s3err.SlowDown
	default:
		t.ready, t.element = make(chan struct{}), g.waiting.PushBack(t)
		g.scheduleReview()
	}
	return nil
}

// Usage returns the reserved memory and the number of waiting requests.
func (g *Gate) Usage() (reserved int64, waiting int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.held + g.slowHeld, g.waiting.Len()
}

func (g *Gate) fits(t *Ticket) bool { return g.held+g.busyHeld+t.size <= g.cfg.Memory }

func (g *Gate) admit(t *Ticket) {
	g.held += t.size
	t.pool, t.element = &g.held, g.admitted.PushBack(t)
	t.periodStart = time.Now()
	switch {
	case t.body != nil:
		t.startProgress, _ = t.body.state()
	case t.response != nil:
		t.startProgress.waited = t.response.waited()
	}
}

func (g *Gate) admitWaiting() {
	for e := g.waiting.Front(); e != nil && g.fits(e.Value.(*Ticket)); e = g.waiting.Front() {
		t := g.waiting.Remove(e).(*Ticket)
		g.admit(t)
		close(t.ready)
	}
}

func (g *Gate) scheduleReview() {
	if !g.timerSet && (g.clogged || g.waiting.Len() > 0) {
		g.timerSet = true
		time.AfterFunc(reviewEvery, g.review)
	}
}

// review moves or evicts slow senders. It stops as soon as that will free enough memory for the waiting requests.
func (g *Gate) review() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for e := g.slow.Front(); e != nil; e = e.Next() {
		e.Value.(*Ticket).measure()
	}
	missing := g.held + g.busyHeld - g.cfg.Memory
	for e := g.waiting.Front(); e != nil; e = e.Next() {
		missing += e.Value.(*Ticket).size
	}
	for e := g.admitted.Front(); e != nil && missing > 0; {
		t := e.Value.(*Ticket)
		e = e.Next()
		if t.body != nil && g.cfg.Slow > 0 && g.displace(t) {
			missing -= t.size
		}
	}
	g.reviewDownloads()
	g.admitWaiting()
	g.timerSet = false
	g.scheduleReview()
}

// displace moves or evicts t if its sender is slow. It reports whether the memory of t is free or
// is about to be released.
func (g *Gate) displace(t *Ticket) bool {
	total, ended := t.body.state()
	if ended != nil {
		return ended == error(errEvicted)
	}
	recent, elapsed := total.since(t.startProgress), time.Since(t.periodStart)
	switch {
	case recent.waited >= max(reviewEvery, elapsed/2) && g.slowHeld+t.size <= g.cfg.Slow:
		g.admitted.Remove(t.element)
		g.held -= t.size
		g.slowHeld += t.size
		t.pool, t.element = &g.slowHeld, g.slow.PushBack(t)
		t.startProgress, t.periodStart = total, time.Now()
		return true
	case recent.waited < evictAfter:
		return false
	case recent.bytes < int64(evictBytes*(recent.waited.Seconds()/evictAfter.Seconds())):
		t.body.evict()
		return true
	}
	t.startProgress, t.periodStart = total, time.Now()
	return false
}

// measure decides whether a ticket in the slow pool is busy.
func (t *Ticket) measure() {
	if elapsed := time.Since(t.periodStart); elapsed >= busyPeriod {
		total, _ := t.body.state()
		t.setBusy(total.since(t.startProgress).waited < elapsed/2)
		t.startProgress, t.periodStart = total, time.Now()
	}
}

func (t *Ticket) setBusy(busy bool) {
	switch {
	case busy && !t.busy:
		t.gate.busyHeld += t.size
	case !busy && t.busy:
		t.gate.busyHeld -= t.size
	}
	t.busy = busy
}

// Shrink reduces the reservation to size bytes. It never increases the reservation.
func (t *Ticket) Shrink(size int64) {
	if t == nil {
		return
	}
	g := t.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if size = max(size, minCharge); size < t.size && !t.released {
		t.setBusy(false)
		*t.pool -= t.size - size
		t.size = size
		g.admitWaiting()
	}
}

// Release ends the reservation. Further calls do nothing.
func (t *Ticket) Release() {
	if t == nil {
		return
	}
	g := t.gate
	g.mu.Lock()
	defer g.mu.Unlock()
	if t.released {
		return
	}
	t.released = true
	switch t.pool {
	case nil:
		g.waiting.Remove(t.element)
	case &g.held:
		g.held -= t.size
		g.admitted.Remove(t.element)
	default:
		t.setBusy(false)
		g.slowHeld -= t.size
		g.slow.Remove(t.element)
	}
	g.admitWaiting()
}
