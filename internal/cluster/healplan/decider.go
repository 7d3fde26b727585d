// Package healplan connects the state machine of package healing to layouts. It turns a layout and the nodes' reports
// into the machine's input, checks each action against the ring, the buckets and the free space, and builds the next layout.
// Nodes and the simulator use the same code. A [Forecaster] asks the same planner about failures that have not happened.
// See docs/internals/healing.md.
//
// The package has no goroutines, locks or clock. The caller does the following, in order:
//
//  1. Call [New] on every keeper, so that healing's timers keep running when the leader changes.
//  2. Call [Decider.Step] on every keeper about once a second, and at least once a minute. Pass the time of a monotonic clock.
//  3. On the leader, propose [Decision.Next] as the successor of exactly the layout that the step has seen. Unless the
//     action is routine, first record it with [layout.Timeline.Record]. If the proposal fails, do not retry it.
//  4. On the leader, log each committed action and each new reason for waiting, and show them to the operator.
package healplan

import (
	"cmp"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/core/mutant"
)

// Observation holds what a process knows about the nodes and their disks.
type Observation struct {
	Up       map[foci.NodeID]bool // Up holds the nodes that respond.
	Troubles map[foci.NodeID]healing.Trouble
	// OtherProtocol holds the nodes that run, but refuse the handshake because they speak another protocol.
	OtherProtocol map[foci.NodeID]bool
	// Disks holds the latest reports about the backends, including the vacant backends. The reports of a node that is
	// down are used only for their field Device.
	Disks map[foci.BackendID]healing.Disk
	// Places should include the last known places of the nodes that are down.
	Places layout.Places
}

// Decision is the result of a step.
type Decision struct {
	healing.Decision
	Next      *layout.Layout // Next is the layout that carries out the action. It is nil if there is no action.
	BytesLeft int64          // BytesLeft estimates the size of the running and the future moves of automatic placement.
}

// Decider makes the decisions of healing. It is not safe for concurrent use.
type Decider struct {
	machine  *healing.Machine
	refusals refusals
	backlog  backlog
}

// New returns a decider that has observed nothing.
func New() *Decider { return &Decider{machine: healing.New()} }

// Step returns the next action and the reasons for all waits. It assumes nothing about the outcome of earlier actions.
func (d *Decider) Step(now time.Duration, l *layout.Snapshot, o *Observation) Decision {
	if mutant.On(mutant.PlacementMovesManualData) {
		l = withAllPlanned(l)
	}
	p := newPlanner(l, o)
	p.refusals, p.backlog = &d.refusals, &d.backlog
	if l.IsAutomatic() {
		p.addUpdates()
	}
	d.refusals.expire(now, p)
	decision := d.machine.Step(now, p.cluster, p)
	return Decision{Decision: decision, Next: p.next, BytesLeft: p.bytesLeft()}
}

// withAllPlanned marks all backends as planned. It is used only for mutation testing.
func withAllPlanned(l *layout.Snapshot) *layout.Snapshot {
	all := l.Clone()
	all.Automatic = cmp.Or(l.Automatic, &layout.Automatic{Replicas: len(l.DefaultGroups)})
	for i := range all.Backends {
		all.Backends[i].Disk = all.Backends[i].DiskID()
	}
	s, _ := layout.NewSnapshot(all)
	return cmp.Or(s, l)
}

func newPlanner(l *layout.Snapshot, o *Observation) *planner {
	p := &planner{
		now: l, seen: o, cluster: &healing.Cluster{Policy: healing.Policy(l.HealingPolicy()), IsAutomatic: l.IsAutomatic()},
		places: placesOf(l, o), needs: map[foci.Group][]need{}, sizes: map[foci.Group]float64{}, tolerances: map[int]layout.Tolerance{},
		backends: make(map[foci.BackendID]*healing.Backend, len(l.Backends)),
	}
	nodes, keepers := make(map[foci.NodeID]*healing.Node, len(l.Nodes)), l.KeeperIDs()
	for i := range l.Nodes {
		n := &l.Nodes[i]
		nodes[n.ID] = &healing.Node{
			ID: n.ID, Name: n.Name, Machine: p.places[n.ID].Machine, IsUp: o.Up[n.ID] && !o.Troubles[n.ID].IsStuck(), Trouble: o.Troubles[n.ID],
			IsKeeper: slices.Contains(keepers, n.ID), IsLeaving: n.Leaving,
			InMaintenance: l.InMaintenance(n.ID) || o.OtherProtocol[n.ID], AwaitsUpgrade: o.OtherProtocol[n.ID],
		}
		p.cluster.Nodes = append(p.cluster.Nodes, nodes[n.ID])
	}
	for _, m := range l.Maintenance {
		p.cluster.Maintenance = append(p.cluster.Maintenance, healing.Maintenance(m))
	}
	p.addBackends(nodes)
	p.joinDisks()
	p.addMoves()
	return p
}

// addBackends describes the backends and the vacancies of the groups that are in use, and all main backends.
func (p *planner) addBackends(nodes map[foci.NodeID]*healing.Node) {
	p.unused = p.now.UnusedGroups()
	add := func(b *healing.Backend, disk foci.BackendID) {
		isUsed := !slices.Contains(p.unused, b.Group)
		if disk == b.ID {
			b.Main, b.IsPlanned, b.HasRanges = b, p.now.IsAutomatic(), b.HasRanges && isUsed
		} else if !isUsed {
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
		add(&healing.Backend{ID: b.ID, Node: n, Group: b.Group, Birth: b.Birth, HasRanges: len(b.Points) > 0, IsBeingRemoved: n.IsLeaving}, b.Disk)
	}
	for _, v := range p.now.Vacancies {
		if v.State == layout.Vacant {
			add(&healing.Backend{ID: v.ID, Node: nodes[v.Node], Group: v.Group}, v.Disk)
		}
		if b := p.backends[v.ID]; b != nil {
			b.Stage, b.Cause, b.Failures = healing.Stage(v.State), healing.Cause(v.Cause), int(v.Failures)
			b.IsRetired, b.IsCanceled = v.Retired, v.Canceled
			// A planned disk that recovers keeps the ranges that have not moved away yet. The next round of moves
			// restores its full share.
			b.IsPastSwitch = v.PastSwitch && (v.Disk.IsZero() || !p.now.IsAutomatic())
		}
	}
}

// addMoves describes the moves, and their effect on the old owners.
func (p *planner) addMoves() {
	owners := make(map[*healing.Backend]bool)
	for i := range p.now.Moves {
		m := &p.now.Moves[i]
		target := p.backends[m.To]
		if target == nil || slices.Contains(p.unused, m.Group) {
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
	for _, b := range p.cluster.Backends {
		isEmptying := b.Stage == healing.Draining || b.IsBeingRemoved
		switch {
		case b.Stage == healing.Vacant, b.IsPlanned && !isEmptying: // A planned disk stays, even if all its ranges move.
		case owners[b]:
			b.IsGivingUpAll = p.now.IsGivingUpAll(p.now.Backend(b.ID))
			b.IsBeingRemoved = b.IsBeingRemoved || b.IsGivingUpAll && b.Stage != healing.Draining
		default:
			b.IsGivingUpAll = isEmptying && !b.HasRanges && b.Move == nil
		}
	}
}
