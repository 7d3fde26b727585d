package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/healplan"
	production "github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
)

// maxLag is the number of polls by which a keeper's knowledge of a host may be outdated.
const maxLag = 2

// sample is the true state of the hardware at one poll.
type sample struct {
	up     [maxNodes]bool // by host
	sides  [maxNodes]int  // by host
	drives []driveSample
}

// driveSample is the true state of one drive.
type driveSample struct {
	state             healing.State
	isFailing         bool
	nextBirth         int
	capacity, foreign float64
}

// connects reports whether a keeper can hear from a host.
func (s *sample) connects(keeper, k *host) bool {
	return s.up[k.index] && s.sides[k.index] == s.sides[keeper.index]
}

func (d *drive) sample() driveSample {
	s := driveSample{isFailing: d.isFailing, capacity: d.capacity, foreign: d.foreign}
	switch {
	case !d.host.up || d.dead:
		s.state = healing.Unknown
	case !d.attached, d.isDamaged:
		s.state = healing.Failed
	case d.isBlank:
		s.state, s.nextBirth = healing.Blank, d.nextBirth
	case d.generation == noDirectory:
		s.state, s.nextBirth = healing.Emptied, d.nextBirth
	case d.host.epoch < d.since:
		s.state = healing.Recovering
	case !d.mayOpen():
		s.state = healing.Failed
	case !d.up || d.Now < d.readyAt:
		s.state = healing.Recovering
	default:
		s.state = healing.Serving
	}
	return s
}

// poll runs one round of the hosts and the keepers, and schedules the next round.
func (h *healingRun) poll() {
	if h.stage == recovered {
		return
	}
	h.Background(pollPeriod, h.poll)
	h.elect()
	s := sample{drives: make([]driveSample, len(h.drives))}
	for _, k := range h.hosts {
		s.up[k.index], s.sides[k.index] = k.up, k.side
		if k.up {
			h.followLayout(k)
		}
	}
	for _, d := range h.drives {
		s.drives[d.at] = d.sample()
	}
	h.samples = append(h.samples, s)
	h.updateTallies()
	h.stepKeepers()
	h.advanceConversion()
	h.supplyDisks()
	if h.placing != nil {
		h.placing.refreshClients()
	}
}

// stepKeepers runs the deciders. To save time, most runs have at most one follower with a decider, and none after the faults.
// The other keepers behave as if they had just restarted.
func (h *healingRun) stepKeepers() {
	keepers, needsFollower := h.newest().full.KeeperIDs(), !h.faultsEnded && h.hasFollower
	for _, k := range h.hosts {
		if !k.up || !slices.Contains(keepers, k.id) || k != h.leader && !h.churns && !needsFollower {
			k.decider = nil
			continue
		}
		needsFollower = needsFollower && k == h.leader
		if h.Now >= k.pausedUntil {
			h.step(k)
		}
	}
}

// followLayout lets a host fetch the newest layout, and apply it to its disks.
func (h *healingRun) followLayout(k *host) {
	if h.leader != nil && h.leader.side == k.side && (k == h.leader || h.faultsEnded || h.Chance(0.6)) {
		k.epoch = h.epoch
	}
	for _, d := range k.drives {
		if d.epoch > d.since {
			k.epoch = max(k.epoch, d.epoch)
		}
	}
	for _, d := range k.drives {
		d.follow()
	}
}

// elect chooses a new leader if the leader has lost its quorum, and sometimes without a reason.
func (h *healingRun) elect() {
	keepers := h.newest().full.KeeperIDs()
	var running, eligible []*host
	for _, k := range h.hosts {
		if k.up && h.Now >= k.pausedUntil && slices.Contains(keepers, k.id) {
			running = append(running, k)
		}
	}
	for _, k := range running {
		votes := 0
		for _, voter := range running {
			if voter.side == k.side {
				votes++
			}
		}
		if 2*votes > len(keepers) {
			eligible = append(eligible, k)
		}
	}
	resigns := h.churns && len(h.samples) >= h.leaderFrom+2 || !h.faultsEnded && h.hasFollower && h.Chance(0.03)
	switch {
	case len(eligible) == 0:
		h.leader = nil
	case resigns || !slices.Contains(eligible, h.leader):
		h.leader, h.leaderFrom = eligible[(slices.Index(eligible, h.leader)+1)%len(eligible)], len(h.samples)
	}
}

// step runs the decider of a keeper. The leader also proposes the action.
func (h *healingRun) step(k *host) {
	if k.decider == nil {
		k.decider, k.startedAt, k.clockRate = healplan.New(), h.Now-h.UpTo(time.Hour), 0.95+0.1*h.Rand.Float64()
	}
	l := h.layouts[k.epoch]
	seen, isStale := h.observe(k, l)
	decision := k.decider.Step(time.Duration(float64(h.Now-k.startedAt)*k.clockRate*keeperSpeedup), l.full, seen)
	k.seen, k.waits = seen, decision.Waits
	if k != h.leader {
		return
	}
	v := &verdict{healingRun: h, keeper: k, window: h.window(), before: l, Decision: decision}
	v.check()
	h.countWaits(decision.Waits)
	if decision.Action == nil {
		return
	}
	isNewLeader := len(h.samples)-h.leaderFrom < int(diskDelay/pollPeriod)
	h.propose(k, decision.Next, decision.Action.Text, nil, func(committed bool) {
		if committed {
			h.countAction(decision.Action, l, isStale, isNewLeader)
			h.noteAction(decision.Action)
		}
	})
}

// window returns the samples on which a decision may be based.
func (h *healingRun) window() []sample { return h.samples[max(0, len(h.samples)-1-maxLag):] }

// observe returns a keeper's view of the cluster, and reports whether any part of that view is outdated. The sizes of
// the backends are never outdated, because a simulated move takes less time than a lost report.
func (h *healingRun) observe(keeper *host, l *layout) (o *healplan.Observation, isStale bool) {
	o = &healplan.Observation{
		Up: make(map[foci.NodeID]bool, len(h.hosts)), Disks: make(map[foci.BackendID]healing.Disk, len(h.drives)), Places: h.places,
	}
	now := len(h.samples) - 1
	for _, k := range h.hosts {
		heard := &keeper.heard[k.index]
		if *heard < now-maxLag || h.faultsEnded || !h.Chance(h.staleRate) {
			*heard = now
		}
		s := &h.samples[*heard]
		o.Up[k.id] = s.connects(keeper, k)
		for _, d := range k.drives {
			if d.dead && d != d.main() {
				continue
			}
			truth := &s.drives[d.at]
			isStale = isStale || truth.state != h.samples[now].drives[d.at].state
			stored := 0.0
			if truth.nextBirth == 0 {
				stored = d.storedBytes(l)
			}
			o.Disks[d.backend] = healing.Disk{
				State: truth.state, IsFailing: truth.isFailing, NextBirth: birthOf(truth.nextBirth), Device: uint64(d.main().at) + 1,
				Stored: int64(stored), Free: int64(max(0, truth.capacity-truth.foreign-d.usedBytes(l, s))), Total: int64(truth.capacity),
			}
		}
	}
	return o, isStale
}

func (h *healingRun) countWaits(waits []healing.Wait) {
	c := &h.Healing
	for _, w := range waits {
		switch w.Reason {
		case healing.Outage:
			c.OutageWaits++
		case healing.NoRoom:
			c.RoomWaits++
		case healing.NoSources:
			c.SourceWaits++
		case healing.NoQuorum:
			c.QuorumWaits++
		case healing.LessTolerance:
			c.ToleranceWaits++
		case healing.InMaintenance:
			c.SuspendedWaits++
		default:
		}
	}
}

// countAction counts an action that has been committed on top of a layout.
func (h *healingRun) countAction(a *healing.Action, before *layout, isStale, isNewLeader bool) {
	c := &h.Healing
	count := func(counter *int, happened bool) {
		if happened {
			*counter++
		}
	}
	count(&h.Placement.MoveRounds, a.Kind == healing.Balance)
	count(&h.Placement.GroupsDropped, a.Kind == healing.DropGroups)
	count(&h.Placement.JointRebuilds, a.Kind == healing.Rebuild && len(a.Backends) > 1)
	count(&h.Placement.CodedRounds, a.Kind == healing.Balance && before.coding.scheme != nil)
	count(&h.Placement.PinnedRounds, a.Kind == healing.Balance && len(h.placing.pinned) > 0)
	count(&c.StaleActs, isStale)
	count(&c.Retirements, a.Kind == healing.Retire)
	count(&c.RebuildsEnded, a.Kind == healing.Keep)
	count(&c.BlanksRefilled, a.Kind == healing.Refill)
	count(&c.TakenBack, a.Kind == healing.TakeBack)
	count(&c.SwitchesHeld, a.Kind == healing.Hold)
	count(&c.KeepersReplaced, a.Kind == healing.ReplaceKeeper)
	count(&c.Expired, a.Kind == healing.EndMaintenance)
	if a.Kind == healing.Abandon {
		isSwitched, works := before.full.MoveTo(a.Backends[0]).Switched != 0, h.driveOf(a.Backends[0]).up
		count(&c.MergesMoved, isSwitched)
		count(&c.CopiesAbandoned, !isSwitched && !works)
		count(&c.FullTargets, !isSwitched && works && h.driveOf(a.Backends[0]).foreign > 0)
	}
	if a.Kind == healing.Rebuild {
		s := before.coding.scheme
		count(&c.DisksRebuilt, a.Cause == healing.DiskFailed)
		count(&c.NodesRebuilt, a.Cause == healing.NodeDown)
		count(&c.NewLeaderActs, isNewLeader)
		count(&c.AmidMoves, slices.ContainsFunc(before.full.Moves, func(m production.Move) bool { return !m.Healing && m.Birth.IsZero() }))
		count(&c.AmidRegroups, before.regroup != nil)
		count(&c.AmidConversions, s != nil && !s.IsSteady())
		count(&c.CodedRebuilds, s.IsCoding())
	}
}

// noteProgress checks and counts a step that a backend has committed on top of a layout.
func (h *healingRun) noteProgress(d *drive, before *layout, isRescue bool) {
	switch m := before.full.MoveTo(d.backend); {
	case m == nil:
	case m.Held:
		h.fail("invariant 6", "the held move to %v has switched", d)
	case m.Switched == 0:
		h.Switches++
		h.disturb(d, 0.25)
	default:
		h.Moves++
		if !h.isPlanned(d.group) { // A planned disk is taken back without ranges, so its return precedes its first move.
			d.returnedAt = h.Now
		}
		if d.hasReturned && (d == h.unreliable || h.Chance(0.2)) {
			h.relapse(d)
		}
		if isRescue {
			h.Healing.Rescues++
		}
	}
}
