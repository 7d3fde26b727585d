package txn

import (
	"iter"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Counters returns the counters.
func (m *Machine) Counters() report.TxnCounters { return m.stats }

// Pending yields each pending request with its Ref, in any order, and leaves Trace unset. The machine
// must not be used during the iteration.
func (m *Machine) Pending(now time.Duration) iter.Seq2[report.PendingTxn, any] {
	return func(yield func(report.PendingTxn, any) bool) {
		for _, p := range m.timers {
			s := report.PendingTxn{
				Leg: uint64(p.id), Peer: m.peers[p.peer].id, Class: p.class, State: stateNames[p.state], Mutation: p.mutation,
				Size: p.size, Age: max(now, m.now) - p.submitted, Attempts: int(p.attempt), Left: int(p.resendsLeft),
			}
			if p.lacksPath() {
				s.State = stateNames[parked] // report any request without a path as parked; the exact state does not matter to an operator
			}
			if s.Forwarded = p.isCopy(); p.upload != nil && !s.Forwarded {
				s.Copies = len(p.upload.copies)
			}
			if p.first != p.peer {
				s.Via = m.peers[p.first].id
			}
			for n := p.log.n; n > 0; n-- {
				e := p.log.entry(n)
				if e == nil {
					break
				}
				if e.flags&wasSent != 0 {
					s.Table = foci.Table(e.table)
					break
				}
			}
			if !yield(s, p.ref) {
				return
			}
		}
	}
}
