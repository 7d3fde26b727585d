package route

import (
	"time"

	"github.com/foci-store/foci"
)

// MaxAbsence is how long a node outside the layout may be unreachable before dialling stops.
// Dialling resumes after a newer entry, a beacon, or a connection from that node.
const MaxAbsence = 10 * time.Minute

// Absences records when each node became unreachable. The zero value is ready to use. Absences is
// not safe for concurrent use.
type Absences struct {
	since map[foci.NodeID]time.Duration
}

// Observe records whether a node is currently unreachable. It returns true once, when the node has
// been unreachable for [MaxAbsence].
func (a *Absences) Observe(id foci.NodeID, absent bool, now time.Duration) (expired bool) {
	if !absent {
		delete(a.since, id)
		return false
	}
	first, known := a.since[id]
	if !known {
		if a.since == nil {
			a.since = make(map[foci.NodeID]time.Duration)
		}
		a.since[id] = now
		return false
	}
	if now-first < MaxAbsence {
		return false
	}
	delete(a.since, id)
	return true
}

// Forget resets a node's absence timer, for example when a newer entry for it arrives.
func (a *Absences) Forget(id foci.NodeID) { delete(a.since, id) }
