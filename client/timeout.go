package client

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/operation"
	"github.com/foci-store/foci/internal/core/paxos"
	"github.com/foci-store/foci/internal/core/quorum"
)

// extends reports whether progress restarts the timeout of a write of size bytes.
func (s *Session) extends(size int64) bool { return !s.fixedTimeout && size > operation.LongPayload }

// extendOnProgress lets a write of size bytes run past the deadline in cfg while it makes progress,
// but not past the given limit. It returns the timeout for the operation. A short write, or a write
// whose timeout the caller has set, keeps its deadline.
func (s *Session) extendOnProgress(cfg *quorum.Config, size int64, limit time.Duration) peer.ProgressTimeout {
	if !s.extends(size) {
		return peer.ProgressTimeout{}
	}
	t := peer.ProgressTimeout{Length: s.opts.Timeout, Ends: cfg.Deadline, Need: cfg.Level.Need(len(cfg.Plan.Groups))}
	cfg.Deadline = limit
	return t
}

// extendOnProgress is [Session.extendOnProgress] for a mutation. The proposes argument reports whether the mutation
// runs as a compare-and-set, which may need more replicas than the session's consistency level requires.
func (m *mutation) extendOnProgress(cfg *quorum.Config, proposes bool) peer.ProgressTimeout {
	if proposes {
		cfg.Level = paxos.Level(cfg.Level)
	}
	return m.s.extendOnProgress(cfg, int64(m.rec.Length), m.ctxDeadline)
}

// transfers tracks the large writes in a key's write queue that have started to run. When such a write succeeds, the
// default timeout of the writes queued behind it restarts.
type transfers struct {
	running   bool          // running reports whether a large write to the key is in progress.
	succeeded time.Duration // succeeded is when the last large write was acknowledged, or 0 if none was.
}

func (t *writeQueues) transferBegan(n foci.Name) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.transfers == nil {
		t.transfers = map[foci.Name]transfers{}
	}
	t.transfers[n] = transfers{running: true, succeeded: t.transfers[n].succeeded}
}

func (t *writeQueues) transferEnded(n foci.Name, now time.Duration, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !ok {
		now = t.transfers[n].succeeded
	}
	t.transfers[n] = transfers{succeeded: now}
}

func (t *writeQueues) transfersOf(n foci.Name) transfers {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.transfers[n]
}

// extraWait returns how much longer a caller whose timeout has expired may wait in a key's write
// queue. The result is positive only if the caller is queued behind large writes that have not failed.
func (s *Session) extraWait(n foci.Name) time.Duration {
	switch ahead := s.queues.transfersOf(n); {
	case s.fixedTimeout:
		return 0
	case ahead.running: // The running write is limited by its own timeout.
		return s.opts.Timeout
	default:
		return ahead.succeeded + s.opts.Timeout - s.client.peer.Now()
	}
}

// queueDeadline returns the deadline of a mutation that is waiting in its key's queue or has just
// reached the front. behindTransfer reports whether a large write to the key is in progress. If
// that write succeeds, the deadline is extended.
func (m *mutation) queueDeadline() (deadline time.Duration, behindTransfer bool) {
	if m.s.fixedTimeout {
		return m.deadline, false
	}
	ahead := m.s.queues.transfersOf(m.rec.Name)
	return max(m.deadline, min(m.ctxDeadline, ahead.succeeded+m.s.opts.Timeout)), ahead.running
}

// onQueueTimeout is called when a queued mutation's timer fires. It fails the mutation, unless the mutation
// is queued behind large writes that have not failed.
func (m *mutation) onQueueTimeout() {
	deadline, behindTransfer := m.queueDeadline()
	now := m.s.client.peer.Now()
	if behindTransfer { // The running write is limited by its own timeout.
		deadline = min(m.ctxDeadline, now+m.s.opts.Timeout)
	}
	if now >= deadline {
		m.withdraw(errQueueTimeout)
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.finished && m.running == nil && !m.starting {
		m.queueTimer.Reset(deadline - now)
	}
}
