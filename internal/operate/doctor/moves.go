package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/operate/topology"
)

// StuckMove is the kind of finding for a move that cannot finish with the backends that respond.
const StuckMove Kind = "stuck move"

func (e *examination) stuckMoves(nodes []client.NodeStatus, l *client.LayoutStatus) {
	var down []string
	for i := range nodes {
		if n := &nodes[i]; n.Node == nil && len(n.Groups) > 0 {
			down = append(down, n.Name)
		}
	}
	disks, reported := topology.DiskIDs(l), map[foci.BackendID]bool{}
	for _, m := range l.Moves {
		m.Backend = cmp.Or(disks[m.Backend], m.Backend)
		if !m.Stuck || reported[m.Backend] {
			continue
		}
		reported[m.Backend] = true
		isPlanned := l.Automatic && slices.ContainsFunc(l.Backends, func(b client.LayoutBackend) bool { return b.Disk == m.Backend })
		if isPlanned && !m.Merging && slices.Contains(down, m.Node) { // The node has a finding, and healing ends the move.
			continue
		}
		remedy := stuckMoveRemedy(&m, down, isPlanned)
		if topology.MissingShards(nodes) > 0 && strings.HasSuffix(remedy, "--accept-loss") {
			remedy += "; this also gives up the objects that foci bucket check lists as unreadable"
		}
		e.add(StuckMove, m.Node+" "+m.Backend.Short(), "the move to this backend cannot finish: "+m.Why, remedy)
	}
}

// stuckMoveRemedy returns the remedy for a stuck move, given the storage nodes that do not respond.
func stuckMoveRemedy(m *client.MoveReport, down []string, isPlanned bool) string {
	replace := "add a replacement to each of their groups"
	if isPlanned {
		replace = "add nodes in their place"
	}
	switch {
	case !m.Merging && slices.Contains(down, m.Node):
		return fmt.Sprintf("start %s, or end the move with foci backend cancel %s", m.Node, m.Backend.Short())
	case len(down) > 0:
		return fmt.Sprintf("start %s; only if these nodes are permanently lost, %s, and give up the writes that only they have with foci node remove %s --accept-loss",
			strings.Join(down, ", "), replace, strings.Join(down, " "))
	}
	return "bring back the disks of the other replicas; only if they are permanently lost, give up the writes that only they have with foci backend refill " + m.Backend.Short() + " --accept-loss"
}
