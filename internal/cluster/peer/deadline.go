package peer

import (
	"context"
	"math"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// NoDeadline is the deadline value for an operation that has no deadline. It is small enough that adding
// a duration does not overflow.
const NoDeadline = math.MaxInt64 / 4

// Deadline returns the end of a timeout that begins now, or the deadline of ctx if that is earlier. A negative
// timeout never ends.
func (p *Peer) Deadline(ctx context.Context, timeout time.Duration) time.Duration {
	if timeout < 0 {
		timeout = NoDeadline
	}
	if at, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(at))
	}
	return p.Now() + max(timeout, 0)
}

// pairOutage limits the wait for a node that is down in a cluster of two nodes. Every reboot of a node stops such a
// cluster, so without the limit all requests would pile up for their whole timeout. The limit is still long enough for
// a process to restart.
const pairOutage = 5 * time.Second

// MaxOutage returns how long a node may have been down before a session with the given options stops waiting for that
// node. Zero means no limit.
func (p *Peer) MaxOutage(timeout time.Duration, failFast bool) time.Duration {
	if !failFast {
		return 0
	}
	limit := max(timeout, 0)
	if l := p.Layout(); l != nil && len(l.Nodes) == 2 {
		return min(limit, pairOutage)
	}
	return limit
}

// usageTimeout limits how long a backend that does not respond delays an estimate.
const usageTimeout = 3 * time.Second

// UsageCall returns a function that sends a request for counters to one backend. A deadline of zero means none.
func (p *Peer) UsageCall(deadline, maxOutage time.Duration) func(context.Context, *wire.Usage) (codec.Message, error) {
	return func(ctx context.Context, q *wire.Usage) (codec.Message, error) {
		until := p.Now() + usageTimeout
		if deadline > 0 {
			until = min(until, deadline)
		}
		reply, _, err := p.CallWith(ctx, q, Op{Class: foci.Reg, Deadline: until, MaxOutage: maxOutage})
		return reply, err
	}
}

// Canceled returns the error for an operation that the caller canceled before anything was sent.
func Canceled(cause error) error {
	return foci.Errorf(foci.Canceled, "canceled, nothing was changed: %w", cause)
}

// OrCanceled converts a NoQuorum error to Canceled, with the cause of ctx, if ctx was canceled. It
// returns other errors unchanged, and also keeps NoQuorum if the deadline of ctx has passed.
func OrCanceled(ctx context.Context, err error) error {
	if err != nil && ctx.Err() == context.Canceled && foci.KindOf(err) == foci.NoQuorum {
		return Canceled(context.Cause(ctx))
	}
	return err
}
