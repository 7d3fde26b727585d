package client

import (
	"context"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/txn"
)

// maxQueued bounds the changes of a session that wait for an earlier one of the same
// key.
const maxQueued = 16384

// turns runs the changes of one key one at a time. mu guards the other fields.
type turns struct {
	mu        sync.Mutex
	order     *txn.Order[foci.Name, turn]
	transfers map[foci.Name]transfers // transfers has an entry for each busy key that has had a long write.
}

// turn is an entry in a key's write queue: a mutation, or a caller of [Session.Update].
type turn interface {
	// start starts the write. It returns false if the write has already ended, so that the next
	// write can start.
	start() bool
}

func newTurns() *turns {
	return &turns{order: txn.NewOrder[foci.Name, turn](maxQueued)}
}

// awaitKey waits for the turn of a key, which the caller must release.
func (s *Session) awaitKey(ctx context.Context, n foci.Name) error {
	if ctx.Err() != nil {
		return canceled(context.Cause(ctx))
	}
	t, c := s.turns, make(caller)
	t.mu.Lock()
	now, err := t.order.Acquire(n, c)
	t.mu.Unlock()
	if now || err != nil {
		return err
	}
	var late <-chan time.Time
	if s.opts.Timeout > 0 {
		late = time.After(s.opts.Timeout)
	}
	for err == nil {
		select {
		case <-c:
			return nil
		case <-ctx.Done():
			err = canceled(context.Cause(ctx))
		case <-late:
			if more := s.extraWait(n); more > 0 {
				late = time.After(more)
			} else {
				err = errNoTurn
			}
		}
	}
	t.mu.Lock()
	waited := t.order.Withdraw(n, c)
	t.mu.Unlock()
	if !waited { // its turn has just come
		t.release(n)
	}
	return err
}

// caller is a goroutine that waits for a turn. The channel is closed when it has come.
type caller chan struct{}

func (c caller) start() bool {
	close(c)
	return true
}

// release ends the turn of a key's change and starts the next one. It loops over
// changes that end while they start, so that a long queue needs no deep stack.
func (t *turns) release(n foci.Name) {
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

var errNoTurn = &foci.Error{Kind: foci.Busy, Msg: "timed out behind earlier writes to the same key; nothing was sent", Fix: "try again, or increase the timeout"}
