// Package healplan connects the state machine of package healing to layouts. It turns a layout and the nodes' reports
// into the machine's input, checks each action against the ring, the buckets and the free space, and builds the next layout.
// Nodes and the simulator use the same code. A [Forecaster] asks the same planner about failures that have not happened.
// See docs/internals/healing.md.
//
// The package has no goroutines, locks or clock. The caller does the following, in order:
//
//  1. Call [New] on every keeper, so that the delays survive a change of the leader.
//  2. Call [Decider.Step] on every keeper about once a second, and at least once a minute. Pass the time of a monotonic clock.
//  3. On the leader, propose [Decision.Next] as the successor of exactly the layout that the step has seen. Unless the
//     action is routine, first record it with [layout.Timeline.Record]. If the proposal fails, do not retry it.
//  4. On the leader, log each committed action and each new wait, and show them to the operator.
package healplan

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
)

// Observation holds what a process knows about the nodes and their disks.
type Observation struct {
	Up       map[foci.NodeID]bool // Up holds the nodes that respond.
	Troubles map[foci.NodeID]healing.Trouble
	// Disks holds the latest reports about the backends, including the vacant backends. The reports of a node that is
	// down are used only for their field Device.
	Disks map[foci.BackendID]healing.Disk
	// Places should include the last known places of the nodes that are down.
	Places layout.Places
}

// Decision is the result of a step.
type Decision struct {
	healing.Decision
	Next *layout.Layout // Next is the layout that carries out the action. It is nil if there is no action.
}

// Decider makes the decisions of healing. It is not safe for concurrent use.
type Decider struct {
	machine  *healing.Machine
	refusals refusals
}

// New returns a decider that has observed nothing.
func New() *Decider { return &Decider{machine: healing.New()} }

// Step returns the next action and the reasons for all waits. It assumes nothing about the outcome of earlier actions.
func (d *Decider) Step(now time.Duration, l *layout.Snapshot, o *Observation) Decision {
	p := newPlanner(l, o)
	p.refusals = &d.refusals
	d.refusals.expire(now, p)
	decision := d.machine.Step(now, p.cluster, p)
	return Decision{Decision: decision, Next: p.next}
}

func newPlanner(l *layout.Snapshot, o *Observation) *planner {
	p := &planner{
		now: l, seen: o, cluster: &healing.Cluster{Policy: healing.Policy(l.HealingPolicy())},
		backends: make(map[foci.BackendID]*healing.Backend, len(l.Backends)),
	}
	nodes, keepers := make(map[foci.NodeID]*healing.Node, len(l.Nodes)), l.KeeperIDs()
	for i := range l.Nodes {
		n := &l.Nodes[i]
		nodes[n.ID] = &healing.Node{
			ID: n.ID, Name: n.Name, Machine: o.Places[n.ID].Machine, IsUp: o.Up[n.ID] && !o.Troubles[n.ID].IsStuck(), Trouble: o.Troubles[n.ID],
			IsKeeper: slices.Contains(keepers, n.ID), IsLeaving: n.Leaving, InMaintenance: l.InMaintenance(n.ID),
		}
		p.cluster.Nodes = append(p.cluster.Nodes, nodes[n.ID])
	}
	for _, m := range l.Maintenance {
		p.cluster.Maintenance = append(p.cluster.Maintenance, healing.Maintenance(m))
	}
	p.addBackends(nodes)
	p.addMoves()
	return p
}

// addBackends describes the backends and the vacancies of the groups that are in use.
func (p *planner) addBackends(nodes map[foci.NodeID]*healing.Node) {
	unused := p.now.UnusedGroups()
	add := func(b *healing.Backend) {
		if slices.Contains(unused, b.Group) {
			return
		}
		if d := p.seen.Disks[b.ID]; b.Node.IsUp || b.Node.Trouble.IsStuck() && d.State == healing.Failed {
			b.Disk = d
		}
		p.backends[b.ID] = b
		p.cluster.Backends = append(p.cluster.Backends, b)
	}
	for i := range p.now.Backends {
		b := &p.now.Backends[i]
		n := nodes[b.Node]
		add(&healing.Backend{ID: b.ID, Node: n, Group: b.Group, Birth: b.Birth, HasRanges: len(b.Points) > 0, IsBeingRemoved: n.IsLeaving})
	}
	for _, v := range p.now.Vacancies {
		if v.State == layout.Vacant {
			add(&healing.Backend{ID: v.ID, Node: nodes[v.Node], Group: v.Group})
		}
		if b := p.backends[v.ID]; b != nil {
			b.Stage, b.Cause, b.Failures = healing.Stage(v.State), healing.Cause(v.Cause), int(v.Failures)
			b.IsRetired, b.IsPastSwitch, b.IsCanceled = v.Retired, v.PastSwitch, v.Canceled
		}
	}
}

// addMoves describes the moves, and their effect on the old owners.
func (p *planner) addMoves() {
	owners := make(map[*healing.Backend]bool)
	for i := range p.now.Moves {
		m := &p.now.Moves[i]
		target := p.backends[m.To]
		if target == nil {
			continue
		}
		target.Move = &healing.Move{IsHealing: m.Healing, IsSwitched: m.Switched != 0, IsHeld: m.Held, IsAccepted: m.Accepted}
		for _, a := range m.TokenRanges {
			if owner := p.backends[a.Owner]; owner != target && !slices.Contains(target.Move.Owners, owner) {
				target.Move.Owners = append(target.Move.Owners, owner)
				owner.IsSource = owner.IsSource || m.Switched != 0
				owners[owner] = true
			}
		}
	}
	for owner := range owners {
		b := p.now.Backend(owner.ID)
		owner.IsGivingUpAll = p.now.IsGivingUpAll(b)
		owner.IsBeingRemoved = owner.IsBeingRemoved || owner.IsGivingUpAll && owner.Stage != healing.Draining
	}
}
