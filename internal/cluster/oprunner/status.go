package oprunner

import (
	"slices"

	"github.com/foci-store/foci/internal/protocol/report"
)

// maxShown is the maximum number of pending replica requests in a status.
const maxShown = 1000

// Status describes the pending replica requests of this process, oldest first.
func (r *Runner) Status() report.TxnStatus {
	var s report.TxnStatus
	for i, l := range r.lanes {
		l.mu.Lock()
		s.Counters.Add(l.machine.Counters())
		s.Bytes += l.machine.Bytes()
		for p := range l.machine.Pending(r.cfg.Now()) {
			p.Leg = p.Leg*uint64(len(r.lanes)) + uint64(i) // Each lane numbers its own requests.
			s.Pending = append(s.Pending, p)
		}
		l.mu.Unlock()
	}
	slices.SortFunc(s.Pending, func(a, b report.PendingTxn) int { return int(b.Age - a.Age) })
	if s.More = len(s.Pending) - maxShown; s.More > 0 {
		s.Pending = s.Pending[:maxShown]
	}
	s.More = max(s.More, 0)
	return s
}
