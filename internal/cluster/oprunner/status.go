package oprunner

import (
	"slices"

	"github.com/foci-store/foci/internal/protocol/report"
)

// maxShown is the maximum number of pending replica requests in a status.
const maxShown = 1000

// Status describes the pending replica requests of this process, oldest first.
func (r *Runner) Status() report.TxnStatus {
	r.mu.Lock()
	s := report.TxnStatus{Counters: r.machine.Counters(), Bytes: r.machine.Bytes()}
	s.Pending = slices.Collect(r.machine.Pending(r.cfg.Now()))
	r.mu.Unlock()
	slices.SortFunc(s.Pending, func(a, b report.PendingTxn) int { return int(b.Age - a.Age) })
	if s.More = len(s.Pending) - maxShown; s.More > 0 {
		s.Pending = s.Pending[:maxShown]
	}
	s.More = max(s.More, 0)
	return s
}
