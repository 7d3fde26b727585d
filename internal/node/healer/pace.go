package healer

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/healplan"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
)

const (
	idlePause = 10 * time.Second // idlePause separates the rounds while healing moves no data.
	// movePause separates the rounds while healing moves data, because a round may have to hold a move before its switch.
	movePause = time.Second
	// minPause and pausePerNode limit the rate of rounds, and with it the rate of requests.
	minPause     = 25 * time.Millisecond
	pausePerNode = 2 * time.Millisecond
	// roundsPerDelay is the minimum number of rounds that run between a failure and the end of healing's delay for that
	// failure.
	roundsPerDelay = 4
)

// isWatcher reports whether a node runs the rounds. The layout may be nil.
func isWatcher(l *layout.Snapshot, node foci.NodeID) bool {
	return l != nil && slices.Contains(l.KeeperIDs(), node)
}

// round describes a finished round.
type round struct {
	layout      *layout.Snapshot
	ended       time.Time
	hasMore     bool // hasMore means that the round's action has changed the layout, or was overtaken by another change.
	maintenance []healing.Maintenance
	isPlacing   bool
}

// isPlacing reports whether automatic placement has blocked work that may soon become possible without a change of the
// layout. For example, a node may open a new disk, or the keepers may elect a leader.
func isPlacing(l *layout.Snapshot, d *healplan.Decision) bool {
	return l.IsAutomatic() && (d.Action != nil || slices.ContainsFunc(d.Waits, func(w healing.Wait) bool {
		return w.Node.IsZero() && (w.Reason == healing.Busy || w.Reason == healing.Settling)
	}))
}

// pause returns the time from the end of the round to the start of the next round, given the present layout. The argument
// isAsked reports whether a request waits for the next round.
func (r *round) pause(l *layout.Snapshot, isAsked bool) time.Duration {
	shortest, policy := max(minPause, pausePerNode*time.Duration(len(l.Nodes))), l.HealingPolicy()
	if isAsked || r.hasMore || policy != r.layout.HealingPolicy() || !slices.Equal(l.Maintenance, r.layout.Maintenance) {
		return shortest
	}
	if l.IsAutomatic() && l.Epoch != r.layout.Epoch && len(l.Moves) == 0 && l.Regroup == nil { // The next round of moves may be due.
		return shortest
	}
	pause := min(idlePause, policy.DiskDelay/roundsPerDelay, policy.NodeDelay/roundsPerDelay)
	if r.isPlacing || slices.ContainsFunc(l.Moves, func(m layout.Move) bool { return m.Healing }) {
		pause = min(pause, movePause)
	}
	for _, m := range r.maintenance {
		pause = min(pause, max(m.Left, movePause))
	}
	return max(pause, shortest)
}
