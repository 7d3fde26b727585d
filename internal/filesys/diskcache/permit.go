package diskcache

import (
	"context"
	"time"
)

// permitLifetime is how long one response of the cluster allows a reader to use the cache.
const permitLifetime = time.Second

// Permit limits how long cached content can hide a change in the cluster, such as lost rights. It holds the result of
// a request that a reader must have made recently in order to use the cache. A Permit is safe for concurrent use.
type Permit[T any] struct {
	request func(context.Context) (T, error)
	lock    chan struct{} // lock guards the fields below. It is held during the request.
	value   T
	err     error
	expires time.Time
}

// NewPermit returns a permit whose first value comes from a request that began at the given time.
func NewPermit[T any](value T, asked time.Time, request func(context.Context) (T, error)) *Permit[T] {
	return &Permit[T]{request: request, lock: make(chan struct{}, 1), value: value, expires: asked.Add(permitLifetime)}
}

// Get returns the result of a recent request, and repeats the request if necessary.
func (p *Permit[T]) Get(ctx context.Context) (value T, err error) {
	called := time.Now()
	select {
	case p.lock <- struct{}{}:
		defer func() { <-p.lock }()
	case <-ctx.Done():
		return value, ctx.Err()
	}
	if called.Before(p.expires) {
		return p.value, p.err
	}
	asked := time.Now()
	switch value, err = p.request(ctx); {
	case err == nil:
		p.value, p.err, p.expires = value, nil, asked.Add(permitLifetime)
	case ctx.Err() == nil: // The callers that have waited share the failure, and the next caller tries again.
		p.err, p.expires = err, time.Now()
	}
	return value, err
}
