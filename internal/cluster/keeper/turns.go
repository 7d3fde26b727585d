package keeper

import (
	"context"
	"sync/atomic"
	"time"
)

// turns lets the leader work on one proposal at a time, because only one proposal can succeed for each epoch.
//
// During a move or a conversion, the backends propose a small step as soon as the previous step is committed. An
// administrator's change takes longer to compute, so it would be outdated at every attempt. Such a change can therefore
// reserve the next turn. A reservation expires, because its node may have stopped.
type turns struct {
	taken         chan struct{} // taken has capacity 1, and is full while a proposal has the turn.
	reservedUntil atomic.Pointer[time.Time]
}

// take waits for the turn, and reports whether the caller has got it. Only a proposal from [Keeper.Insist] can take a
// reserved turn.
func (t *turns) take(ctx context.Context, insists bool, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	select {
	case t.taken <- struct{}{}:
	case <-ctx.Done():
		return false
	}
	if until := t.reservedUntil.Load(); !insists && until != nil && time.Now().Before(*until) {
		t.release()
		return false
	}
	return true
}

func (t *turns) release() { <-t.taken }

// reserve reserves the next turn for the given duration, which may be zero. It replaces any earlier reservation.
func (t *turns) reserve(d time.Duration) { t.reservedUntil.Store(new(time.Now().Add(d))) }
