package client

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/operation"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/peer"
)

// extendOnProgress lets a write of size bytes run past the deadline in cfg while it makes
// progress, but not past limit. It returns the timeout for the operation. A short write, or a
// write whose timeout the caller has set, keeps its deadline.
func (s *Session) extendOnProgress(cfg *quorum.Config, size int64, limit time.Duration) peer.ProgressTimeout {
	if s.fixedTimeout || size <= operation.LongPayload {
		return peer.ProgressTimeout{}
	}
	t := peer.ProgressTimeout{Length: s.opts.Timeout, Ends: cfg.Deadline, Need: cfg.Level.Need(len(cfg.Plan.Groups))}
	cfg.Deadline = limit
	return t
}

// transfers describes the long writes that have held the turn of a key. The default timeout
// of the changes that wait for the turn starts over when one of these writes succeeds.
type transfers struct {
	running   bool          // running reports whether a long write holds the turn.
	succeeded time.Duration // succeeded is when the last long write was acknowledged; 0 = never.
}

func (t *turns) transferBegan(n foci.Name) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.transfers == nil {
		t.transfers = map[foci.Name]transfers{}
	}
	t.transfers[n] = transfers{running: true, succeeded: t.transfers[n].succeeded}
}

func (t *turns) transferEnded(n foci.Name, now time.Duration, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !ok {
		now = t.transfers[n].succeeded
	}
	t.transfers[n] = transfers{succeeded: now}
}

// turnDeadline returns the deadline of a mutation that waits for its turn, or has just got it.
// The result behind reports whether a long write holds the turn. If that write succeeds, the
// deadline moves.
func (m *mutation) turnDeadline() (deadline time.Duration, behind bool) {
	if m.s.fixedTimeout {
		return m.deadline, false
	}
	turns := m.s.turns
	turns.mu.Lock()
	ahead := turns.transfers[m.rec.Name]
	turns.mu.Unlock()
	return max(m.deadline, min(m.limit, ahead.succeeded+m.s.opts.Timeout)), ahead.running
}

// overdue runs when the timer of a mutation that waits for its turn fires. It ends the
// mutation, unless the mutation waits behind long writes that have not failed.
func (m *mutation) overdue() {
	deadline, behind := m.turnDeadline()
	now := m.s.client.peer.Now()
	if behind { // the write ahead has a timeout of its own
		deadline = min(m.limit, now+m.s.opts.Timeout)
	}
	if now >= deadline {
		m.withdraw(errNoTurn)
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.over && m.running == nil && !m.starting {
		m.late.Reset(deadline - now)
	}
}
