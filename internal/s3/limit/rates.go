package limit

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/core/rate"
	"github.com/foci-store/foci/internal/s3proto/s3err"
)

// ErrRateLimited is the cause of every SlowDown that a [Rule] causes.
var ErrRateLimited = errors.New("a rate limit was reached")

// Rule limits the requests and the content of one requester or bucket. A rate of zero is unlimited.
type Rule struct {
	Account
	Requests, Bytes int64 // Requests and Bytes are rates per second.
}

// Account identifies the requests that share an allowance.
type Account struct {
	// Kind and Name describe the owner of the limit in messages, as in "user" and "alice".
	Kind, Name string
	// Holder identifies the requester if a limit gives each requester a separate allowance.
	Holder string
}

// Rates tracks the allowances of one gateway. It is safe for concurrent use.
type Rates struct {
	now     func() time.Time
	refused func(kind, unit string)

	mu         sync.Mutex // mu guards the fields below, and all allowances and passes.
	allowances map[Account]*allowance
	sweepAt    int   // sweepAt is the number of allowances at which the idle ones are dropped.
	paced      int64 // paced is the memory of all paced transfers, which are the transfers that pause to keep to a rate.
}

// allowance is the state of one account.
type allowance struct {
	requests, bytes rate.Limiter
	passes          int   // passes counts the running requests.
	paced           int64 // paced is the memory of the account's paced transfers.
}

// NewRates returns rates that follow the given clock. Unless the refused function is nil, it is called for each refusal
// with the [Account.Kind] and the unit, which is "requests" or "bytes". It must not block.
func NewRates(now func() time.Time, refused func(kind, unit string)) *Rates {
	return &Rates{now: now, refused: refused, allowances: map[Account]*allowance{}}
}

// Pass is an admitted request. The nil Pass stands for a request without limits.
type Pass struct {
	rates   *Rates
	ctx     context.Context
	charges []charge
	// portion is the number of bytes between two pauses. It is zero if no rule limits bytes.
	portion int

	prepaid int64 // prepaid counts the bytes that are charged and not yet transferred.
	memory  int64 // memory is positive while the transfer is paced.
}

// charge is a rule with its allowance.
type charge struct {
	Rule
	*allowance
}

// Admit charges one request to all rules, or fails with SlowDown and charges nothing. Canceling the context interrupts
// the request's pauses. The caller must call [Pass.Done].
func (r *Rates) Admit(ctx context.Context, rules []Rule) (*Pass, error) {
	if len(rules) == 0 {
		return nil, nil
	}
	p := &Pass{rates: r, ctx: ctx, charges: make([]charge, len(rules)), portion: portionOf(rules)}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.now()
	r.sweep(now)
	for i, rule := range rules {
		a := r.allowances[rule.Account]
		if a == nil {
			a = new(allowance)
			r.allowances[rule.Account] = a
		}
		if rule.Requests > 0 && a.requests.Debt(now)+rate.Cost(1, rule.Requests) > burst {
			return nil, r.refuse(&rule, "requests")
		}
		p.charges[i] = charge{rule, a}
	}
	for _, c := range p.charges {
		c.passes++
	}
	p.chargeRequests(now, 1)
	return p, nil
}

// minSweep is the number of allowances below which a sweep is not worthwhile.
const minSweep = 1024

// sweep drops the allowances that are back in their initial state. It runs whenever the number of allowances has doubled.
func (r *Rates) sweep(now time.Time) {
	if len(r.allowances) < max(r.sweepAt, minSweep) {
		return
	}
	maps.DeleteFunc(r.allowances, func(_ Account, a *allowance) bool {
		return a.passes == 0 && a.requests.Debt(now) == 0 && a.bytes.Debt(now) == 0
	})
	r.sweepAt = 2 * len(r.allowances)
}

func (r *Rates) refuse(rule *Rule, unit string) error {
	if r.refused != nil {
		r.refused(rule.Kind, unit)
	}
	const text = "Please reduce your request rate. The %s %s has reached its limit on %s per second."
	return s3err.SlowDown.With(text, rule.Kind, rule.Name, unit).Because(ErrRateLimited)
}

func (p *Pass) chargeRequests(now time.Time, n int64) {
	for _, c := range p.charges {
		if c.Requests > 0 {
			c.requests.Charge(now, rate.Cost(n, c.Requests))
		}
	}
}

// Done ends the request, given the HTTP status of its response. It refunds the bytes that were charged but not
// transferred. It also refunds the charge for the request itself if the request was denied or must be repeated.
func (p *Pass) Done(status int) {
	if p == nil {
		return
	}
	p.rates.mu.Lock()
	defer p.rates.mu.Unlock()
	now := p.rates.now()
	if status == http.StatusForbidden || status == http.StatusServiceUnavailable {
		p.chargeRequests(now, -1)
	}
	p.prepay(now, -p.prepaid)
	p.hold(-p.memory)
	for _, c := range p.charges {
		c.passes--
	}
}

// Next charges a further request to a pass that covers a series of requests, such as the objects of a ZIP file. A
// refusal would break the series, so Next waits instead. It leaves half of the burst to the account's other requests.
func (p *Pass) Next() error {
	if p == nil {
		return nil
	}
	var debt time.Duration
	p.rates.mu.Lock()
	now := p.rates.now()
	p.chargeRequests(now, 1)
	for _, c := range p.charges {
		debt = max(debt, c.requests.Debt(now))
	}
	p.rates.mu.Unlock()
	return p.pause(debt + burst/2)
}
