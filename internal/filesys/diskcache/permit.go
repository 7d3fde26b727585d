package diskcache

import (
	"context"
	"time"
)

// permitLifetime is how long one response of the cluster allows a reader to use the cache.
const permitLifetime = time.Second

// Permit limits how long a reader that has lost its rights can use cached content. It checks the rights by periodically
// repeating a request that needs them. A Permit is safe for concurrent use.
type Permit struct {
	request func(context.Context) error
	lock    chan struct{} // lock guards the fields below. It is held during the request.
	err     error
	expires time.Time
}

// NewPermit returns a permit for a reader whose last successful request began at the given time.
func NewPermit(asked time.Time, request func(context.Context) error) *Permit {
	return &Permit{request: request, lock: make(chan struct{}, 1), expires: asked.Add(permitLifetime)}
}

// Check returns the result of a recent request, and repeats the request if necessary.
func (p *Permit) Check(ctx context.Context) error {
	called := time.Now()
	select {
	case p.lock <- struct{}{}:
		defer func() { <-p.lock }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if called.Before(p.expires) {
		return p.err
	}
	asked := time.Now()
	err := p.request(ctx)
	if err == nil {
		p.err, p.expires = nil, asked.Add(permitLifetime)
	} else if ctx.Err() == nil { // The callers that have waited share the failure, and the next caller tries again.
		p.err, p.expires = err, time.Now()
	}
	return err
}
