package path

import (
	"time"

	"github.com/foci-store/foci"
)

// Outage returns how long a node has had neither an open channel nor a response through a relay. It returns 0 if
// the node is up, or if the last relayed request reached the node. A relay that has not been tried may still work.
func (m *Machine) Outage(node foci.NodeID, now time.Duration) time.Duration {
	if p := m.peers[node]; p != nil && p.out {
		return now - p.outSince
	}
	return 0
}

// beginOutage starts the peer's outage, unless the peer is up or its outage has already begun.
func (p *peer) beginOutage(now time.Duration) {
	if !p.up && !p.out {
		p.out, p.outSince = true, now
	}
}
