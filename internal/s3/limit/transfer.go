package limit

import (
	"io"
	"time"

	"github.com/foci-store/foci/internal/base/memory"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/rate"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// A transfer under a limit on bytes per second uses the first of these options that applies. An account's debt is the
// time that the account needs, at its rate, to pay off the bytes that it has been charged.
//
//  1. If the content fits the burst, it is charged in advance and moves at full speed.
//  2. If the pool of paced transfers has room, the transfer pauses after each portion.
//  3. If the debt stays below maxDebt, the content is charged in advance and moves at full speed. Later transfers wait
//     for that debt in [Pass.Await], before they reserve memory.
//  4. The request fails with SlowDown.
//
// These invariants follow:
//
//   - A request never pauses while it holds memory of a [Gate], so a rate-limited request cannot delay requests that
//     have no limit.
//   - A transfer that has begun is never refused, whatever its size.
//   - A pause lasts about maxDebt at most, which is below the timeouts of clients. The stall timeouts do not count pauses.
const (
	// burst is how far an account may run ahead of its rate without a pause or a refusal.
	burst   = time.Second
	maxDebt = 15 * time.Second

	maxPortion = 64 << 10
)

// pacedMemory returns the size of the pool of paced transfers. An account's share may not exceed the memory that
// remains free in the pool, so one account gets at most half of the pool.
func pacedMemory() int64 { return memory.Size(64<<20, 512<<20) }

// portionOf returns the bytes that the strictest rule allows in a tenth of a second, up to maxPortion.
func portionOf(rules []Rule) int {
	var portion int64
	for _, rule := range rules {
		if own := min(rule.Bytes/10+1, maxPortion); rule.Bytes > 0 && (portion == 0 || own < portion) {
			portion = own
		}
	}
	return int(portion)
}

func (p *Pass) limitsBytes() bool { return p != nil && p.portion > 0 }

// debt returns the longest debt that n more bytes would cause, and the rule that would have that debt.
func (p *Pass) debt(now time.Time, n int64) (longest time.Duration, rule *Rule) {
	for i := range p.charges {
		c := &p.charges[i]
		if c.Bytes == 0 {
			continue
		}
		n := min(n, c.Bytes*int64(2*maxDebt/time.Second)) // The cost of a huge size would overflow.
		if debt := c.bytes.Debt(now) + rate.Cost(n, c.Bytes); rule == nil || debt > longest {
			longest, rule = debt, &c.Rule
		}
	}
	return longest, rule
}

// prepay charges n bytes that have yet to be transferred. A negative n is a refund.
func (p *Pass) prepay(now time.Time, n int64) {
	p.prepaid += n
	for _, c := range p.charges {
		if c.Bytes > 0 {
			c.bytes.Charge(now, rate.Cost(n, c.Bytes))
		}
	}
}

// hold changes the transfer's memory in the pool of paced transfers.
func (p *Pass) hold(memory int64) {
	p.memory += memory
	p.rates.paced += memory
	for _, c := range p.charges {
		if c.Bytes > 0 {
			c.paced += memory
		}
	}
}

func (p *Pass) hasRoom(memory int64) bool {
	for _, c := range p.charges {
		if c.Bytes > 0 && c.paced+memory > pacedMemory()-p.rates.paced {
			return false
		}
	}
	return true
}

// Await waits until the debt of the earlier transfers is paid off, or fails with SlowDown if that would take too long.
// Call it before a request that transfers content reserves memory.
func (p *Pass) Await() error {
	if !p.limitsBytes() {
		return nil
	}
	p.rates.mu.Lock()
	debt, rule := p.debt(p.rates.now(), 0)
	p.rates.mu.Unlock()
	if debt > maxDebt {
		return p.rates.refuse(rule, "bytes")
	}
	return p.pause(debt)
}

func (p *Pass) pause(debt time.Duration) error {
	if debt > burst && !wait.For(p.ctx, debt-burst) {
		return s3err.SlowDown // The client has gone, or the gateway is stopping.
	}
	return nil
}

// begin starts a transfer, or fails with SlowDown. A negative size is unknown. If the transfer is paced, begin moves
// the ticket's memory to the pool of paced transfers. The ticket may be nil.
func (p *Pass) begin(size int64, t *Ticket) error {
	memory := int64(MaxRequest)
	if t != nil {
		memory = t.size
	}
	paced, err := p.choose(size, memory)
	if paced {
		t.Release()
	}
	return err
}

func (p *Pass) choose(size, memory int64) (paced bool, err error) {
	p.rates.mu.Lock()
	defer p.rates.mu.Unlock()
	now, known := p.rates.now(), size >= 0
	first := int64(p.portion)
	if known {
		first = min(first, size)
	}
	afterFirst, _ := p.debt(now, first)
	afterAll, rule := p.debt(now, max(size, first))
	switch {
	case p.memory > 0: // A copy can read its source twice.
	case size == 0, known && afterAll <= burst:
		p.prepay(now, size)
	case afterFirst <= maxDebt && p.hasRoom(memory):
		p.hold(memory)
		p.prepay(now, first) // Charging the first portion in advance bounds the number of paced transfers, and thereby their pauses.
	case known && afterAll <= maxDebt:
		p.prepay(now, size)
	default:
		return false, p.rates.refuse(rule, "bytes")
	}
	return p.memory > 0, nil
}

// move charges n bytes unless they are prepaid, and pauses if the transfer is paced.
func (p *Pass) move(n int) error {
	var debt time.Duration
	p.rates.mu.Lock()
	if unpaid := int64(n) - p.prepaid; unpaid > 0 {
		p.prepay(p.rates.now(), unpaid)
	}
	p.prepaid -= int64(n)
	if p.memory > 0 && n > 0 {
		debt, _ = p.debt(p.rates.now(), 0)
	}
	p.rates.mu.Unlock()
	return p.pause(debt)
}

// Reader begins a transfer of size bytes from r, or fails with SlowDown. A negative size is unknown. The ticket holds
// the transfer's memory, and may be nil.
func (p *Pass) Reader(r io.Reader, size int64, t *Ticket) (io.Reader, error) {
	if !p.limitsBytes() {
		return r, nil
	}
	return pacedReader{r, p}, p.begin(size, t)
}

// Writer is like [Pass.Reader] for a transfer to w.
func (p *Pass) Writer(w io.Writer, size int64, t *Ticket) (io.Writer, error) {
	if !p.limitsBytes() {
		return w, nil
	}
	return pacedWriter{w, p}, p.begin(size, t)
}

type pacedReader struct {
	from io.Reader
	pass *Pass
}

func (r pacedReader) Read(b []byte) (int, error) {
	n, err := r.from.Read(b[:min(len(b), r.pass.portion)])
	if stopped := r.pass.move(n); stopped != nil {
		return n, stopped
	}
	return n, err
}

type pacedWriter struct {
	to   io.Writer
	pass *Pass
}

func (w pacedWriter) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		n := min(len(b)-written, w.pass.portion)
		if err = w.pass.move(n); err == nil {
			n, err = w.to.Write(b[written : written+n])
			written += n
		}
	}
	return written, err
}
