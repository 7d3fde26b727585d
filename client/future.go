package client

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// Future is a pending operation. It ends exactly once, by its deadline at the latest.
type Future[T any] struct {
	done        chan struct{}
	value       T     // value is valid once done is closed.
	err         error // err is valid once done is closed.
	callback    func(T, error)
	ended       atomic.Bool
	stop        atomic.Pointer[func(error)] // stop cancels the operation. It is nil unless the operation is running.
	cancelCause atomic.Pointer[error]       // cancelCause is the reason for the cancellation.
	cleanup     func()                      // cleanup, if not nil, is called after the callback returns.
	payload     *peer.Payload               // payload, if not nil, is released after the callback returns.
	pool        *callbacks
}

func newFuture[T any](c *Client, callback func(T, error)) *Future[T] {
	f := new(Future[T])
	f.init(c, callback)
	return f
}

func (f *Future[T]) init(c *Client, callback func(T, error)) {
	f.done, f.callback, f.pool = make(chan struct{}), callback, &c.callbacks
}

// Done is closed when the operation has ended.
func (f *Future[T]) Done() <-chan struct{} { return f.done }

// Result waits for the end of the operation and returns its result.
func (f *Future[T]) Result() (T, error) {
	<-f.done
	return f.value, f.err
}

// Wait waits until the operation completes or ctx ends. If ctx ends first, Wait fails with
// OutcomeUnknown and the operation continues; the callback and later calls of Wait get its result.
// To stop the operation, call Cancel.
func (f *Future[T]) Wait(ctx context.Context) (T, error) {
	select {
	case <-f.done:
	default:
		select {
		case <-f.done:
		case <-ctx.Done():
			var none T
			return none, &foci.Error{
				Kind: foci.OutcomeUnknown, Msg: "the wait ended, but the operation is still running: " + context.Cause(ctx).Error(),
				Fix: "call Wait again, or call Cancel to stop the operation", Err: foci.Cause(context.Cause(ctx)),
			}
		}
	}
	return f.value, f.err
}

var errCancelCalled = foci.Errorf(foci.Canceled, "Cancel was called")

// Cancel stops the operation as if its context had ended, and returns without waiting. A write that
// was already sent may still be applied, and then fails with OutcomeUnknown. Cancel has no effect
// on a completed operation.
func (f *Future[T]) Cancel() { f.cancel(errCancelCalled) }

func (f *Future[T]) cancel(cause error) {
	f.cancelCause.CompareAndSwap(nil, &cause)
	if stop := f.stop.Load(); stop != nil {
		(*stop)(cause)
	}
}

// onCancel sets the function that cancels the operation, and calls it if the
// operation is already canceled.
func (f *Future[T]) onCancel(stop func(error)) {
	f.stop.Store(&stop)
	if cause := f.cancelCause.Load(); cause != nil {
		stop(*cause)
	}
}

// follow cancels the operation when ctx ends.
func (f *Future[T]) follow(ctx context.Context) {
	if ctx.Done() == nil {
		return
	}
	unhook := context.AfterFunc(ctx, func() { f.cancel(context.Cause(ctx)) })
	cleanup := f.cleanup
	f.cleanup = func() {
		unhook()
		if cleanup != nil {
			cleanup()
		}
	}
}

// complete ends the operation; only the first call has an effect. The callback runs
// later, on a goroutine of the client.
func (f *Future[T]) complete(v T, err error) {
	if !f.ended.CompareAndSwap(false, true) {
		return
	}
	f.value, f.err = v, err
	f.stop.Store(nil)
	close(f.done)
	if f.callback == nil {
		f.runCleanup()
		return
	}
	f.pool.add(func() {
		defer f.runCleanup()
		f.callback(f.value, f.err)
	})
}

func (f *Future[T]) runCleanup() {
	if f.cleanup != nil {
		f.cleanup()
	}
	if p := f.payload; p != nil {
		f.payload = nil // The caller may keep the future, which must not pin the payload.
		p.Release()
	}
}

// maxWorkers limits how many goroutines run callbacks concurrently.
const maxWorkers = 64

// callbacks is a worker pool that runs completion callbacks. A callback may be slow and may call the
// client, so callbacks run with no lock held and never on the goroutines that read from the network.
// The workers exit when the queue is empty. The limit of pending operations bounds the queue.
type callbacks struct {
	mu      sync.Mutex
	queue   []func()
	next    int // next is the index of the next callback in queue.
	workers int
}

// add queues f.
func (c *callbacks) add(f func()) {
	c.mu.Lock()
	c.queue = append(c.queue, f)
	more := c.workers < maxWorkers
	if more {
		c.workers++
	}
	c.mu.Unlock()
	if more {
		go c.work()
	}
}

func (c *callbacks) work() {
	for {
		c.mu.Lock()
		if c.next == len(c.queue) {
			c.queue, c.next = nil, 0
			c.workers--
			c.mu.Unlock()
			return
		}
		f := c.queue[c.next]
		c.queue[c.next] = nil
		if c.next++; c.next > 1024 && c.next > len(c.queue)/2 {
			c.queue = append([]func(){}, c.queue[c.next:]...)
			c.next = 0
		}
		c.mu.Unlock()
		f()
	}
}
