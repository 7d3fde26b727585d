package healing

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/remedy"
)

// These constants damp the reactions to disks that flap or fill up.
const (
	// maxDoublings limits how often repeated failures double the time for which a returned disk must work.
	maxDoublings = 8
	// A backend's failures are forgotten after it has served for a period of relapseFactor * [step.settleTime].
	relapseFactor = 8
	// After a move has filled a disk, the disk gets no new ranges for a period of fullPenalty * DiskDelay.
	fullPenalty = 6
	// That penalty ends if the size of a planned disk changes by more than one part in notableResize, as with a new limit.
	notableResize = 10
	// minCheckpoint is the shortest time after which the remaining time of a maintenance is stored.
	minCheckpoint = 5 * time.Minute
)

// Machine holds one process's timers. All other state is in the layout.
type Machine struct {
	now         time.Duration
	nodes       map[foci.NodeID]*timer
	disks       map[foci.BackendID]*diskTimers
	maintenance map[foci.NodeID]maintenanceTimer
	updates     map[string]time.Duration // updates holds the time at which each [Update] has appeared.
}

// New returns a machine that has observed nothing.
func New() *Machine { return &Machine{maintenance: make(map[foci.NodeID]maintenanceTimer)} }

// step is the state of one call of [Machine.Step].
type step struct {
	*Machine
	*Cluster
	planner  Planner
	isOutage bool
	decision Decision
}

// Step observes the cluster, and returns the most urgent action that is safe, together with the reasons for all waits.
// It modifies c: a disk is marked as failed if its recovery has made no progress for as long as NodeDelay.
func (m *Machine) Step(now time.Duration, c *Cluster, p Planner) Decision {
	m.observe(now, c)
	s := &step{Machine: m, Cluster: c, planner: p, isOutage: c.isOutage()}
	if s.isOutage { // After a power cut, the last machine to return gets the full delay before it counts as failed.
		m.restartDelays()
	}
	s.expireMaintenance()
	s.guardSwitches()
	for _, decide := range []func(*Backend){s.stopFilling, s.repair, s.relieve, s.takeBack, s.awaitRecovery} {
		for _, b := range c.Backends {
			decide(b)
		}
	}
	for _, n := range c.Nodes {
		s.replaceKeeper(n)
	}
	s.place()
	if mutant.On(mutant.HealingWaitsSilently) {
		s.decision.Waits = nil
	}
	return s.decision
}

// try makes an action the step's decision, unless the step already has an action or the planner finds an obstacle.
func (s *step) try(a *Action) *Obstacle {
	if s.decision.Action != nil {
		return &Obstacle{Reason: Busy, Text: "a more urgent change comes first"}
	}
	o := s.planner.Plan(a)
	if o == nil {
		s.decision.Action = a
	}
	return o
}

// act tries an action for one backend, and records a wait if there is an obstacle.
func (s *step) act(b *Backend, a *Action, problem, remedy string) {
	a.describe(b, problem, remedy)
	if o := s.try(a); o != nil {
		s.wait(b, problem, o, 0)
	}
}

// wait records that healing does not act on a backend's problem. The backends of a node that is down share one entry,
// unless the reason depends on the backend. The backends of a planned disk share the entries of the main backend.
func (s *step) wait(b *Backend, problem string, o *Obstacle, left time.Duration) {
	w := Wait{Reason: o.Reason, Backend: b.ID, Group: b.Group, Node: b.Node.ID, Left: left, Text: problem + ": " + o.Text, Fix: o.Fix}
	if b.IsPlanned {
		w.Backend, w.Group = b.Main.ID, 0
	}
	if b.isDown() && slices.Contains([]Reason{Delay, InMaintenance, Disabled, Outage, NoDisk}, o.Reason) {
		w.Backend, w.Group, w.Text = foci.BackendID{}, 0, "node "+b.Node.Name+" "+b.Node.absence()+": "+o.Text
	}
	if b.Node.Trouble.IsStuck() && slices.Contains([]Reason{Outage, NoDisk, NoTarget}, o.Reason) {
		w.Fix = troubles[b.Node.Trouble].fix // A stuck node is running and cannot use a new disk, so the usual remedies do not apply.
	}
	s.addWait(w)
}

// addWait records a wait once. Once a backend has a wait with the reason NoSources, addWait ignores its further waits,
// because their remedies could not help.
func (s *step) addWait(w Wait) {
	if !slices.ContainsFunc(s.decision.Waits, func(old Wait) bool {
		return (old.Reason == w.Reason || old.Reason == NoSources) && old.Backend == w.Backend && old.Node == w.Node
	}) {
		s.decision.Waits = append(s.decision.Waits, w)
	}
}

const turnOn remedy.Command = "foci healing on"

var endMaintenance = remedy.Only("when the work is done, run %v", remedy.Run("foci maintenance end"))

// suspension returns the reason why healing may not change anything for a node, or nil.
func (s *step) suspension(n *Node) *Obstacle {
	switch {
	case !s.Policy.Enabled:
		return &Obstacle{Disabled, "automatic healing is off", remedy.Only("turn it on with %v", turnOn)}
	case n.AwaitsUpgrade:
		return &Obstacle{InMaintenance, "the node runs a release with another protocol", remedy.Only("run the same release on all nodes")}
	case n.InMaintenance:
		return &Obstacle{InMaintenance, "healing is suspended for maintenance", endMaintenance}
	case s.isOutage:
		return &Obstacle{
			Outage, "many nodes or disks have failed together, which suggests a partition or a power cut",
			remedy.Steps{
				remedy.Do("restore the network, the power or the disks"),
				remedy.Do("if they are gone for good, use %v or %v", remedy.Run("foci node remove NODE"), remedy.Run("foci disk remove ID")),
			},
		}
	}
	return nil
}

// isSuspended records a wait and returns true if healing may not change anything for a backend.
func (s *step) isSuspended(b *Backend, problem string) bool {
	o := s.suspension(b.Node)
	if o != nil {
		s.wait(b, problem, o, 0)
	}
	return o != nil
}

// isCanceled records a wait and returns true if an operator has canceled the backend's move.
func (s *step) isCanceled(b *Backend, problem string) bool {
	if b.IsCanceled {
		s.wait(b, problem, &Obstacle{Canceled, "an operator has canceled its move", remedy.Only("to let healing try again, run %v", turnOn)}, 0)
	}
	return b.IsCanceled
}

// expireMaintenance ends the entries whose time is over. It also stores the remaining time whenever a quarter of that
// time has passed.
func (s *step) expireMaintenance() {
	s.decision.Maintenance = s.remainingMaintenance(s.Maintenance)
	for i, e := range s.decision.Maintenance {
		subject, stored := "the cluster", s.Maintenance[i].Left
		if j := slices.IndexFunc(s.Nodes, func(n *Node) bool { return n.ID == e.Node }); j >= 0 {
			subject = "node " + s.Nodes[j].Name
		}
		switch {
		case e.Left == 0:
			s.try(&Action{Kind: EndMaintenance, Node: e.Node, Text: "the maintenance of " + subject + " has expired"})
		case stored-e.Left >= max(stored/4, minCheckpoint):
			text := "the maintenance of " + subject + " ends in " + e.Left.Round(time.Second).String()
			s.try(&Action{Kind: ShortenMaintenance, Node: e.Node, Left: e.Left, Text: text})
		}
	}
}

// replaceKeeper appoints another keeper in place of a node that has been down for the node delay, if a node is available.
func (s *step) replaceKeeper(n *Node) {
	if !n.IsKeeper || n.IsUp || s.nodes[n.ID].failed < s.Policy.NodeDelay || s.suspension(n) != nil ||
		!slices.ContainsFunc(s.Nodes, (*Node).CanBecomeKeeper) {
		return
	}
	problem := "the keeper " + n.Name + " " + n.absence()
	if o := s.try(&Action{Kind: ReplaceKeeper, Node: n.ID, Text: problem + ": appointing another keeper"}); o != nil {
		s.decision.Waits = append(s.decision.Waits, Wait{Reason: o.Reason, Node: n.ID, Text: problem + ": " + o.Text, Fix: o.Fix})
	}
}

// CanBecomeKeeper reports whether a node can replace a keeper that is down.
func (n *Node) CanBecomeKeeper() bool {
	return n.IsUp && !n.IsKeeper && !n.IsLeaving && !n.InMaintenance
}

// settleTime returns how long a returned backend must work before healing relies on it. Each recent failure doubles the time.
func (s *step) settleTime(b *Backend) time.Duration {
	return s.Policy.DiskDelay << min(max(b.Failures-1, 0), maxDoublings)
}

// unsettled returns the part of [step.settleTime] that has not passed yet.
func (s *step) unsettled(b *Backend) time.Duration {
	return max(s.settleTime(b)-s.disks[b.ID].working, 0)
}

// drain returns an action that moves ranges away from a backend.
func (s *step) drain(kind Kind, b *Backend, cause Cause) *Action {
	a := &Action{Kind: kind, Failure: s.failure(b, cause)}
	a.Targets = s.targets(b, func(t *Backend) bool { return t.Stage != Draining && !t.Disk.IsFailing })
	return a
}

func (s *step) failure(b *Backend, cause Cause) Failure {
	return Failure{Cause: cause, IsRetired: b.Disk.IsFailing, IsRelapse: s.disks[b.ID].served/relapseFactor < s.settleTime(b)}
}

// RebuildOf returns the rebuild action for b. A machine would pass this action to its planner once the disk of b has
// been failed for long enough.
func (c *Cluster) RebuildOf(b *Backend) *Action {
	s := &step{Machine: New(), Cluster: c}
	s.observe(0, c)
	a := s.joined(s.drain(Rebuild, b, DiskFailed), b, (*Backend).IsAbsent)
	a.Backends = []foci.BackendID{b.ID}
	return a
}

// targets returns the other backends of b's group that can receive ranges. It includes only backends for which the
// given function returns true. For a planned backend, it returns [step.targetDisks], and the planner chooses among
// them.
func (s *step) targets(b *Backend, isSuitable func(*Backend) bool) (ids []foci.BackendID) {
	if b.IsPlanned {
		return s.targetDisks()
	}
	for _, t := range s.Backends {
		isUsable := t.Disk.State == Serving && !t.Node.InMaintenance && s.now >= s.disks[t.ID].fullUntil
		if t != b && t.Group == b.Group && isUsable && t.Stage != Vacant && !t.IsBeingRemoved && isSuitable(t) {
			ids = append(ids, t.ID)
		}
	}
	return ids
}
