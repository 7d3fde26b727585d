package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/regroup"
)

// Regroups is added to the seed of any workload except [Slots] to change the bucket's groups during the run.
const Regroups = 16 * Swaps

// regroupOps is the number of operations after which a run with changes of groups ends early.
const regroupOps = 120

// RegroupCounts records how often each event of a change of groups occurred.
type RegroupCounts struct {
	Grown, Shrunk, Relocated int // finished changes that led to more, fewer or equally many groups
	JoinedOdd, JoinedEven    int // steps that added a group, by the size of the new set
	LeftOdd, LeftEven        int // steps that removed a group, by the size of the new set
	Rejoined, LeftDead       int // steps that added a former member; steps that removed a dead group
	Reversed, Undone         int // changes canceled; steps undone while their set was unsettled
	MovedUnsettled           int // range moves that finished while the set was unsettled
	RefilledUnsettled        int // refills that finished while the set was unsettled
	Swept                    int // objects that a former member dropped
	Distrusted, Proven       int // refused records that a merge marked as in doubt; refused records that a quorum acknowledged
	Doubted                  int // objects that the stage Inherit marked as in doubt
}

// regroupState holds what a run records about changes of groups.
type regroupState struct {
	dead   []foci.Group       // dead lists the group whose nodes do not restart, if there is one.
	left   [topGroup + 1]bool // left reports, by group, whether the group has ever left.
	stages int                // stages counts the stages that have begun.
	// pauseAt is 0 unless an ambush will pause the change. Once the stages field reaches pauseAt, the current stage
	// cannot end.
	pauseAt   int
	pauseWork bool           // pauseWork reports that the work of the paused stage does not begin either.
	ambush    *regroupAmbush // ambush is the running ambush, or nil.
}

// groupChange is the running change in a layout, like layout.Regroup in production. Each token range of a
// group stands for one backend.
type groupChange struct {
	regroup.Change
	since foci.Epoch // since is the epoch at which the stage began.
	done  [topGroup + 1][ranges]bool
}

// members returns the groups that form the quorums in the newest layout.
func (c *cluster) members() []foci.Group { return c.layouts[c.epoch].set }

// isMember reports whether a node owns a token range in one of the groups that form the quorums.
func (l *layout) isMember(n *node, tokenRange int) bool {
	return slices.Contains(l.set, l.groupOf(n.at, tokenRange))
}

// unsettled returns [regroup.Change.Unsettled], or 0 if no change is running.
func (l *layout) unsettled() foci.Group {
	if l.regroup == nil {
		return 0
	}
	return l.regroup.Unsettled()
}

// inStep reports whether a group has joined or left, and that step is not complete yet.
func (l *layout) inStep() bool { return l.regroup != nil && len(l.regroup.Previous) > 0 }

// sources returns the groups of which a quorum must hold each acknowledged write.
func (l *layout) sources() []foci.Group {
	if l.regroup == nil {
		return l.set
	}
	return l.regroup.Sources()
}

// retains reports whether a group keeps the records that it stored before the epoch l.regrouped.
func (l *layout) retains(g foci.Group) bool {
	if l.regroup == nil {
		return slices.Contains(l.set, g)
	}
	return slices.Contains(l.regroup.From, g)
}

// hasWork reports whether the owner of a group's token range has to do the work of the current stage. In a run with healing,
// an owner also works on the ranges that another backend is copying, because it reports all its ranges together.
func (l *layout) hasWork(g foci.Group, tokenRange int) bool {
	r := l.regroup
	return r != nil && !r.done[g][tokenRange] && slices.Contains(r.Workers(), g) &&
		!slices.ContainsFunc(l.moves, func(m move) bool {
			return m.group == g && m.tokenRange == tokenRange && (m.switched != 0 || l.projection == nil)
		})
}

// moveSets returns the sets of groups from which a refill or a range move in group g merges.
func (n *node) moveSets(g foci.Group) [][]foci.Group {
	switch l := n.layouts[n.epoch]; {
	case l.regroup != nil && (n.mutant != RefillFromCurrent || !slices.Contains(l.set, g)):
		return l.regroup.MoveSets(g)
	case slices.Contains(l.set, g):
		return [][]foci.Group{l.set}
	}
	return nil
}

// advanceRegroup moves the change past each stage that is complete. It edits the layout named next, which becomes the
// layout of epoch e.
func (c *cluster) advanceRegroup(next *layout, e foci.Epoch) {
	if next.regroup == nil {
		return
	}
	for _, m := range next.moves {
		next.regroup.done[m.group][m.tokenRange] = false
	}
	done := func(g foci.Group) bool {
		return !slices.Contains(next.regroup.done[g][:], false) || c.mutant == StepUnmerged && next.regroup.Stage == regroup.Merge
	}
	for next.regroup != nil && next.regroup.Ready(done) {
		c.enterStage(next, e, next.regroup.Advance(nil))
	}
}

// enterStage stores a new state of the change in the layout named next, which becomes the layout of epoch e.
func (c *cluster) enterStage(next *layout, e foci.Epoch, state regroup.Change) {
	stepped := !slices.Equal(state.Groups, next.set)
	if stepped || !slices.Equal(state.Previous, next.regroup.Previous) || state.Stage == regroup.Finished {
		next.changeAll(e)
	}
	if stepped {
		c.countStep(&state)
	}
	r := &c.regrouping
	if r.stages++; r.pauseAt > r.stages && stepped && c.Chance(0.3) { // Ambushes prefer the moment after a step.
		r.pauseAt = r.stages
	}
	next.set, next.regroup = state.Groups, &groupChange{Change: state, since: e}
	if state.Stage != regroup.Finished {
		return
	}
	next.regroup, next.regrouped = nil, e
	switch {
	case len(state.Groups) > len(state.From):
		c.Regroup.Grown++
	case len(state.Groups) < len(state.From):
		c.Regroup.Shrunk++
	case !slices.Equal(state.Groups, state.From):
		c.Regroup.Relocated++
	}
}

func (c *cluster) countStep(state *regroup.Change) {
	g, joined := state.Stepped()
	switch odd := len(state.Groups)%2 == 1; {
	case joined && odd:
		c.Regroup.JoinedOdd++
	case joined:
		c.Regroup.JoinedEven++
	case odd:
		c.Regroup.LeftOdd++
	default:
		c.Regroup.LeftEven++
	}
	switch {
	case joined && c.regrouping.left[g]:
		c.Regroup.Rejoined++
	case !joined && slices.Contains(c.regrouping.dead, g):
		c.Regroup.LeftDead++
	}
	c.regrouping.left[g] = c.regrouping.left[g] || !joined
}

// countMove counts a move that finishes in layout l.
func (c *cluster) countMove(l *layout, m *move) {
	if l.coding.scheme != nil && m.from == m.to {
		c.Code.CodedRefills++
	} else if l.coding.scheme != nil {
		c.Code.CodedMoves++
	}
	switch {
	case l.unsettled() == 0 || !slices.Contains(l.set, m.group):
	case m.from == m.to:
		c.Regroup.RefilledUnsettled++
	default:
		c.Regroup.MovedUnsettled++
	}
}

// notifyWorkers sends the newest layout to the nodes that have work in it. These nodes may receive no requests.
func (c *cluster) notifyWorkers() {
	l := c.layouts[c.epoch]
	for _, n := range c.nodes {
		for tokenRange := range ranges {
			if l.hasWork(l.groupOf(n.at, tokenRange), tokenRange) || l.moveTo(n.at, tokenRange) != nil {
				n.fetchLayout(20 * time.Millisecond)
				break
			}
		}
	}
}
