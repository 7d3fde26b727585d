package doctor

import (
	"cmp"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/remedy"
	"github.com/foci-store/foci/internal/protocol/report"
)

func (e *examination) stuckMoves(nodes []peer.NodeStatus, l *topology.LayoutStatus) {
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
		isPlanned := l.Automatic && slices.ContainsFunc(l.Backends, func(b topology.LayoutBackend) bool { return b.Disk == m.Backend })
		if isPlanned && !m.Merging && slices.Contains(down, m.Node) { // The node has a finding, and healing ends the move.
			continue
		}
		steps := stuckMoveRemedy(&m, down, isPlanned)
		if last := &steps[len(steps)-1]; last.LosesData && topology.MissingShards(nodes) > 0 {
			*last = do("%v; this also gives up the objects that %v lists as unreadable", *last, checkBucket)
		}
		f := e.add(MoveStuck, diskWithID(nodes, m.Node, m.Backend), "the move to this disk cannot finish: "+m.Why, steps...)
		if isPlanned {
			f.Why, f.Detail = "the move to this disk cannot finish with the disks that respond", m.Why
		}
	}
}

// stuckMoveRemedy returns the remedy for a stuck move, given the storage nodes that do not respond.
func stuckMoveRemedy(m *report.MoveReport, down []string, isPlanned bool) remedy.Steps {
	const giveUp = "give up the writes that only they have with"
	replace := "add a replacement to each of their groups"
	if isPlanned {
		replace = "add nodes in their place"
	}
	switch {
	case !m.Merging && slices.Contains(down, m.Node):
		return remedy.Only("start %s, or end the move with %v", m.Node, run("foci disk cancel %s", m.Backend.Short()))
	case len(down) > 0:
		return remedy.Steps{
			do("start %s", strings.Join(down, ", ")),
			lose("only if these nodes are permanently lost, %s, and %s %v", replace, giveUp, run("foci node remove %s --accept-loss", strings.Join(down, " "))),
		}
	}
	return remedy.Steps{
		do("bring back the disks of the other replicas"),
		lose("only if they are permanently lost, %s %v", giveUp, run("%s --accept-loss", refillDisk(m.Backend))),
	}
}
