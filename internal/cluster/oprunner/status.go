package oprunner

import (
	"slices"

	"github.com/foci-store/foci/internal/cluster/status"
)

// maxShown is the maximum number of pending replica requests in a status.
const maxShown = 1000

// Status describes the pending replica requests of this process, oldest first.
func (r *Runner) Status() status.Txns {
	r.mu.Lock()
	s := status.Txns{Counters: r.machine.Counters(), Bytes: r.machine.Bytes()}
	for request, trace := range r.machine.Pending(r.cfg.Now()) {
		s.Pending = append(s.Pending, status.PendingRequest{Status: request, Trace: trace})
	}
	r.mu.Unlock()
	slices.SortFunc(s.Pending, func(a, b status.PendingRequest) int { return int(b.Age - a.Age) })
	if s.More = len(s.Pending) - maxShown; s.More > 0 {
		s.Pending = s.Pending[:maxShown]
	}
	s.More = max(s.More, 0)
	return s
}
