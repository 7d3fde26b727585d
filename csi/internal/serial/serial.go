// Package serial runs one operation at a time for each key, and lets an operation outlast its request.
//
// Kubernetes cancels a request after a timeout, and repeats it. A copy of a large volume would never finish if it
// ended with its request, and a call on a mount without a quorum cannot be canceled at all.
//
// Each running operation has one goroutine. Runner.mu is never held with another lock.
package serial

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"

	"github.com/foci-store/foci"
)

// Runner tracks the running operations. The zero value is ready for use.
type Runner struct {
	mu      sync.Mutex
	running map[string]chan struct{} // running holds a channel for each key, which is closed when the operation ends.
}

// Do waits until no operation with the key is running, and then runs op. If ctx ends first, Do fails with Busy. An
// operation that has started then continues, and its failure is logged.
func Do[T any](ctx context.Context, r *Runner, key string, op func(context.Context) (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	var none T
	if !r.acquire(ctx, key) {
		return none, stillRunning(key)
	}
	done := make(chan result)
	go func() {
		var res result
		defer func() {
			if cause := recover(); cause != nil { // Recover, because a crash of the mount service would end all mounts of the node.
				slog.Error("an operation has panicked", "key", key, "stack", string(debug.Stack()))
				res.err = fmt.Errorf("%s: internal error: %v", key, cause)
			}
			r.release(key)
			select {
			case done <- res:
			case <-ctx.Done():
				if res.err != nil {
					slog.Warn("an operation has failed after its request had ended", "key", key, "err", res.err.Error())
				}
			}
		}()
		res.value, res.err = op(context.WithoutCancel(ctx))
	}()
	select {
	case res := <-done:
		return res.value, res.err
	case <-ctx.Done():
		return none, stillRunning(key)
	}
}

// Do is like the function [Do] for an operation without a result.
func (r *Runner) Do(ctx context.Context, key string, op func(context.Context) error) error {
	_, err := Do(ctx, r, key, func(ctx context.Context) (struct{}, error) { return struct{}{}, op(ctx) })
	return err
}

func stillRunning(key string) error {
	return &foci.Error{Kind: foci.Busy, Where: key, Msg: "an operation is still running", Fix: "repeat the request"}
}

func (r *Runner) acquire(ctx context.Context, key string) bool {
	for ctx.Err() == nil {
		r.mu.Lock()
		ended, busy := r.running[key]
		if !busy {
			if r.running == nil {
				r.running = map[string]chan struct{}{}
			}
			r.running[key] = make(chan struct{})
		}
		r.mu.Unlock()
		if !busy {
			return true
		}
		select {
		case <-ended:
		case <-ctx.Done():
		}
	}
	return false
}

func (r *Runner) release(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.running[key])
	delete(r.running, key)
}
