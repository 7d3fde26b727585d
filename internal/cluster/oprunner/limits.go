package oprunner

import (
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/foci-store/foci"
)

const (
	defaultMaxOps  = 65536
	defaultMaxHeld = 256 << 20
)

// limits bounds the number of running operations and the payload bytes that they hold. An operation
// that would exceed the limits is rejected before anything is sent or a version is chosen. This
// provides backpressure.
type limits struct {
	ops  *semaphore.Weighted
	held *semaphore.Weighted
}

func (l *limits) init(ops int, held int64) {
	if ops <= 0 {
		ops = defaultMaxOps
	}
	if held <= 0 {
		held = defaultMaxHeld
	}
	l.ops, l.held = semaphore.NewWeighted(int64(ops)), semaphore.NewWeighted(held)
}

// Admit reserves capacity for an operation with the given payload size, or
// fails with Busy. The caller must call release once, after the operation has
// ended.
func (r *Runner) Admit(bytes int64) (release func(), err error) {
	if err := r.limits.acquire(bytes); err != nil {
		return nil, err
	}
	return func() { r.limits.release(bytes) }, nil
}

// AdmitPayload reserves capacity like Admit and initializes p, which must be
// zero, as an in-memory payload. The last release of p returns the capacity.
func (r *Runner) AdmitPayload(p *Payload, bytes int64) error {
	if err := r.limits.acquire(bytes); err != nil {
		return err
	}
	p.limits, p.admitted = &r.limits, bytes
	p.refs.Store(1)
	return nil
}

func (l *limits) acquire(bytes int64) error {
	if !l.ops.TryAcquire(1) {
		return busy("the limit of concurrent operations is reached")
	}
	if !l.held.TryAcquire(bytes) {
		l.ops.Release(1)
		return busy("running operations have reached the payload memory limit")
	}
	return nil
}

func (l *limits) release(bytes int64) {
	l.held.Release(bytes)
	l.ops.Release(1)
}

func busy(msg string) error {
	return &foci.Error{Kind: foci.Busy, Msg: msg, Fix: "try again, or run fewer operations at a time", RetryAfter: 50 * time.Millisecond}
}
