package client

import (
	"context"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/txn"
)

// maxQueued limits how many of a session's writes may wait for an earlier write to the same key.
const maxQueued = 16384

// writeQueues holds a write queue for each key, so that writes to the same key run one at a time.
// The write at the front of a queue is the one that is running. mu guards the other fields.
type writeQueues struct {
	mu        sync.Mutex
	order     *txn.Order[foci.Name, queuedWrite]
	transfers map[foci.Name]transfers // transfers has an entry for each key whose current queue has included a large write.
}

// queuedWrite is an entry in a key's write queue: a mutation, or a caller of [Session.Update].
type queuedWrite interface {
	// start starts the write. It returns false if the write has already ended, so that the next
	// write can start.
	start() bool
}

func newWriteQueues() *writeQueues {
	return &writeQueues{order: txn.NewOrder[foci.Name, queuedWrite](maxQueued)}
}

// awaitKey waits until all earlier writes to a key have finished. The caller is then at the front
// of the key's queue, and must call [writeQueues.release] when it has finished.
func (s *Session) awaitKey(ctx context.Context, n foci.Name) error {
	if ctx.Err() != nil {
		return canceled(context.Cause(ctx))
	}
	t, c := s.queues, make(waiter)
	t.mu.Lock()
	now, err := t.order.Acquire(n, c)
	t.mu.Unlock()
	if now || err != nil {
		return err
	}
	var timeout <-chan time.Time
	if s.opts.Timeout > 0 {
		timeout = time.After(s.opts.Timeout)
	}
	for err == nil {
		select {
		case <-c:
			return nil
		case <-ctx.Done():
			err = canceled(context.Cause(ctx))
		case <-timeout:
			if more := s.extraWait(n); more > 0 {
				timeout = time.After(more)
			} else {
				err = errQueueTimeout
			}
		}
	}
	t.mu.Lock()
	waited := t.order.Withdraw(n, c)
	t.mu.Unlock()
	if !waited { // The caller has just reached the front of the queue.
		t.release(n)
	}
	return err
}

// waiter represents a goroutine that waits in a key's write queue. The channel is closed when the
// goroutine reaches the front.
type waiter chan struct{}

func (c waiter) start() bool {
	close(c)
	return true
}

// release finishes a key's current write and starts the next queued write. If that write ends
// immediately, release continues in a loop instead of recursing, so that a long queue does not need a
// deep stack.
func (t *writeQueues) release(n foci.Name) {
	for {
		t.mu.Lock()
		next, ok := t.order.Release(n)
		if !ok {
			delete(t.transfers, n)
		}
		t.mu.Unlock()
		if !ok || next.start() {
			return
		}
	}
}

var errQueueTimeout = &foci.Error{Kind: foci.Busy, Msg: "timed out behind earlier writes to the same key; nothing was sent", Fix: "try again, or increase the timeout"}
