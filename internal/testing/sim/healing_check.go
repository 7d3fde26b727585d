package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/healplan"
	production "github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
)

// verdict checks one decision of the leader against the invariants in docs/internals/healing.md. The leader's reports
// may be outdated, so the checks use a window of recent samples. The leader may rely on any fact that was true in at
// least one of those samples, and must respect every fact that was true in all of them.
type verdict struct {
	*healingRun
	healplan.Decision
	keeper        *host
	window        []sample
	before, after *layout
	gains         []gain
}

func (v *verdict) check() {
	if v.Next != nil {
		v.after = v.project(v.Next, v.before)
		v.gains = gainsOf(v.before, v.after)
	}
	if v.placing != nil {
		v.checkPlacement()
	}
	v.checkExplained()
	v.checkSwitchesHeld()
	if v.Action == nil {
		return
	}
	v.checkNoLoss()
	v.checkHolders()
	v.checkMaintenanceLasts()
	if len(v.gains) == 0 {
		if v.Action.Kind == healing.TakeBack { // A planned disk returns without ranges.
			v.checkPatience()
		}
		return
	}
	if !v.isPlanned(v.gains[0].move.Group) {
		v.checkTolerance()
	}
	v.checkSources()
	v.checkRoom()
	v.checkNoOutage()
	v.checkQuorumKept()
	v.checkPatience()
	v.checkOperatorObeyed()
}

// reject reports that the action violates a rule.
func (v *verdict) reject(rule, format string, args ...any) {
	v.fail(rule, "the action %q is wrong: "+format, append([]any{v.Action}, args...)...)
}

// stateIn returns the state of a drive in a sample, from the keeper's side of a partition.
func (v *verdict) stateIn(s *sample, d *drive) healing.State {
	if !s.connects(v.keeper, d.host) {
		return healing.Unknown
	}
	return s.drives[d.at].state
}

// always reports whether a condition holds in every sample of the window.
func (v *verdict) always(holds func(*sample) bool) bool {
	for i := range v.window {
		if !holds(&v.window[i]) {
			return false
		}
	}
	return true
}

// mayServe reports whether a drive has served at some time in the window.
func (v *verdict) mayServe(d *drive) bool {
	return !v.always(func(s *sample) bool { return v.stateIn(s, d) != healing.Serving })
}

func (v *verdict) isAlways(d *drive, state healing.State) bool {
	return v.always(func(s *sample) bool { return v.stateIn(s, d) == state })
}

// exceedsMargin reports whether storing the given number of bytes would leave a drive with less free space than
// healing's margin.
func (v *verdict) exceedsMargin(d *drive, stored float64) bool {
	return v.always(func(s *sample) bool {
		truth := &s.drives[d.at]
		return stored+truth.foreign > truth.capacity*float64(100-healingPolicy.Margin)/100+groupBytes/1e6
	})
}

// checkNoLoss checks the first half of invariant 1.
func (v *verdict) checkNoLoss() {
	for _, m := range v.Next.Moves {
		if m.Accepted {
			v.reject("invariant 1", "the move to %v accepts a loss", v.driveOf(m.To))
		}
	}
	for _, d := range v.drives {
		b := v.before.full.Backend(d.backend)
		if b == nil || b.IsExtra() || b.IsMain() && len(b.Points) == 0 && !v.isPlanned(b.Group) { // After a switch back to manual placement, a disk without ranges leaves the layout.
			continue
		}
		if v.after.generations[d.at] == notListed && !v.Next.IsVacant(d.backend) && !d.wasRemoved {
			v.reject("invariant 1", "%v has left the layout for good", d)
		}
	}
}

// checkTolerance checks the second half of invariant 1. Each backend has its own disk, so only the number of hosts can fall.
func (v *verdict) checkTolerance() {
	for _, p := range append(v.before.contentDemands(), demand{v.Next.DefaultGroups, 1}) {
		for _, needed := range []int{foci.Quorum.Need(len(p.set)), p.needed} {
			old := min(v.toleratedHosts(v.before, p.set, needed, false, nil), v.toleratedHosts(v.before, p.set, needed, true, nil))
			if v.Action.Kind == healing.Abandon {
				old = min(old, v.toleratedHosts(v.before, p.set, needed, true, v.driveOf(v.Action.Backends[0])))
			}
			if got := v.toleratedHosts(v.after, p.set, needed, true, nil); got < old {
				v.reject("invariant 1", "groups %d keep %d replicas after %d failed hosts, instead of %d", p.set, needed, got, old)
			}
		}
	}
}

// checkSources checks invariant 2.
func (v *verdict) checkSources() {
	for _, g := range v.gains {
		if !v.canSupply(v.after, g.move.Group, g.token, v.mayServe) {
			v.reject("invariant 2", "the working disks cannot supply token %016x to %v", g.token, v.driveOf(g.move.To))
			return
		}
	}
}

// checkHolders checks invariant 3. While a disk still has its data, it must remain responsible for each of its tokens
// until a move of that token has finished.
func (v *verdict) checkHolders() {
	for _, token := range slices.Concat(v.before.cuts, v.after.cuts) {
		for g := range v.before.full.Ring.Groups() {
			old := v.replicaAt(v.before, g, token).holder
			if old == nil || !v.after.uses(g) || old.generation != v.before.generations[old.at] {
				continue
			}
			if v.replicaAt(v.after, g, token).holder != old || v.after.generations[old.at] != old.generation {
				v.reject("invariant 3", "%v has the data of token %016x, but is neither its owner in sync nor a source", old, token)
				return
			}
		}
	}
}

// checkErasure checks invariant 3 when a node deletes the content of a vacant disk.
func (h *healingRun) checkErasure(d *drive) {
	if h.newest().generations[d.at] == d.generation {
		h.fail("invariant 3", "%v is emptied although the layout depends on its data", d)
	}
	if d.holdsRemovedObject() {
		h.Healing.ObsoleteDisks++
	}
	h.trace("emptied", d)
}

// checkRoom checks invariant 4.
func (v *verdict) checkRoom() {
	isJoining := func(g foci.Group) bool { return len(v.before.sourceSets(g)) == 0 } // The moves of such a group copy nothing.
	for _, g := range v.gains {
		d := v.driveOf(g.move.To)
		old, share := v.before.shares[d.at], v.after.shares[d.at]
		grows := share.kept+share.incoming > old.kept+old.incoming+1e-6 || v.after.generations[d.at] != v.before.generations[d.at]
		total := 0.0
		for _, b := range d.backends {
			if listed := v.after.full.Backend(b.backend); listed != nil && !isJoining(listed.Group) && (b == d || b.generation != noDirectory) {
				total += v.after.shares[b.at].kept + v.after.shares[b.at].incoming
			}
		}
		if grows && !isJoining(g.move.Group) && v.exceedsMargin(d, v.groupBytes*total) {
			v.reject("invariant 4", "%v has no room for the share %+v", d, share)
			return
		}
	}
}

// checkNoOutage checks invariant 5. The failures that healing is repairing, and those of hosts in maintenance, do not count.
func (v *verdict) checkNoOutage() {
	s := v.before.full
	hosts, downHosts, disks, failedDisks := 0, 0, map[*bay]bool{}, map[*bay]bool{}
	for _, k := range v.hosts {
		hasRanges, isDraining, isExempt := false, false, s.InMaintenance(k.id)
		for _, d := range k.drives {
			if b := s.Backend(d.backend); b == nil || len(b.Points) == 0 || !v.before.uses(b.Group) {
				continue
			}
			hasRanges = true
			disks[d.bay] = true
			if isIn(s, d, production.Draining) || isIn(s, d.main(), production.Draining) || d.isLeaving() {
				isDraining = true
			} else if !isExempt && v.isAlways(d, healing.Failed) {
				failedDisks[d.bay] = true
			}
		}
		if !hasRanges {
			continue
		}
		hosts++
		if !isDraining && !isExempt && v.always(func(s *sample) bool { return !s.connects(v.keeper, k) }) {
			downHosts++
		}
	}
	if downHosts > max(1, hosts/5) || len(failedDisks) > max(2, len(disks)/3) {
		v.reject("invariant 5", "%d of %d hosts are down, and %d of %d disks have failed", downHosts, hosts, len(failedDisks), len(disks))
	}
}

func isIn(s *production.Snapshot, d *drive, state production.VacancyState) bool {
	vacancy := s.VacancyOf(d.backend)
	return vacancy != nil && vacancy.State == state
}

// endsQuorum reports whether a token would lose its quorum if group g stopped serving it.
func (v *verdict) endsQuorum(g foci.Group, token uint64) bool {
	r := v.replicaAt(v.before, g, token)
	return r.merging == nil && v.isAlways(r.owner, healing.Serving) && !v.hasQuorumWithout(v.before, g, token, v.mayServe)
}

// checkQuorumKept checks invariant 6 for the moves that the action begins.
func (v *verdict) checkQuorumKept() {
	for _, g := range v.gains {
		isOperators := !g.move.Healing && g.move.Switched == 0 // The move belongs to an operator's removal, and healing has only changed its target.
		if !isOperators && !g.move.Held && v.endsQuorum(g.move.Group, g.token) {
			v.reject("invariant 6", "token %016x has no quorum without group %d", g.token, g.move.Group)
			return
		}
	}
}

// checkSwitchesHeld checks invariants 4 and 6 for the running moves. If a move is allowed to switch owners and the
// switch would cost a token its quorum, the leader must act. If a move fills its target beyond the margin, the leader
// must either act or give a reason for waiting.
func (v *verdict) checkSwitchesHeld() {
	for i := range v.before.full.Moves {
		m := &v.before.full.Moves[i]
		if v.Action != nil || !m.Healing || m.Switched != 0 || !v.before.uses(m.Group) {
			continue
		}
		d := v.driveOf(m.To)
		if v.isAlways(d, healing.Serving) && v.exceedsMargin(d, d.usedBytes(v.before, &v.window[0])) && !v.explains(d) {
			v.fail("invariant 4", "the move to %v continues beyond the margin", d)
		}
		for _, token := range v.before.cuts {
			if _, covers := oldOwnerAt(m, token); covers && !m.Held && v.endsQuorum(m.Group, token) {
				v.fail("invariant 6", "the move to %v may switch, but token %016x has no quorum without group %d", d, token, m.Group)
			}
		}
	}
}

// checkExplained checks invariant 7. For every disk that does not serve, there must be a running move, an action, or a
// stated reason to wait.
func (v *verdict) checkExplained() {
	if (v.Action == nil) != (v.Next == nil) || v.Action != nil && v.Action.Text == "" {
		v.fail("invariant 7", "the action %v lacks a reason or a layout", v.Action)
	}
	s := v.before.full
	for _, d := range v.drives {
		if d.dead && d != d.main() {
			continue
		}
		isAbsent := v.isAlways(d, healing.Unknown) || v.isAlways(d, healing.Failed)
		isFailing := v.isAlways(d, healing.Serving) && v.always(func(s *sample) bool { return s.drives[d.at].isFailing }) && !d.wasRemoved
		isWaiting := s.IsVacant(d.backend) || (isAbsent || isFailing) && v.keepsRanges(v.before, d)
		if isWaiting && !v.explains(d) {
			v.fail("invariant 7", "healing neither repairs %v nor says why it waits", d)
		}
	}
}

// explains reports whether the decision has an action or a wait for a drive.
func (v *verdict) explains(d *drive) bool {
	return v.Action != nil && slices.Contains(v.Action.Backends, d.backend) || slices.ContainsFunc(v.Waits, func(w healing.Wait) bool {
		return w.Text != "" && w.Reason != "" && (w.Backend == d.backend || w.Backend == d.main().backend || w.Backend.IsZero() && w.Node == d.host.id)
	})
}

// checkMaintenanceLasts checks that no maintenance ends early.
func (v *verdict) checkMaintenanceLasts() {
	for _, k := range v.hosts {
		if v.Now < k.maintainedUntil && !v.Next.InMaintenance(k.id) {
			v.reject("maintenance", "the maintenance of %v must last until %v", k, k.maintainedUntil)
		}
	}
}

// checkPatience checks an action that begins moves. The action must respect the operator's commands and the delays.
// checkPatience also checks that the data of a flapping disk does not move back and forth.
func (v *verdict) checkPatience() {
	for _, id := range v.Action.Backends {
		d := v.driveOf(id)
		isNew := !isIn(v.before.full, d, production.Draining) && !isIn(v.before.full, d.main(), production.Draining) && !d.isLeaving()
		isOwnDisk := v.Action.Kind == healing.TakeBack && !v.isAnyBlank(d)
		switch {
		case v.Now < d.host.maintainedUntil || !v.before.full.HealingPolicy().Enabled:
			v.reject("maintenance", "healing is suspended for %v", d)
		case v.Action.Kind == healing.Rebuild && isNew && d.absence.bad < diskDelay && d.host.absence.bad < nodeDelay:
			v.reject("delays", "the disk has failed for at most %v, and its host for at most %v", d.absence.bad, d.host.absence.bad)
		case v.Action.Kind == healing.Retire && isNew && d.errors.bad < diskDelay:
			v.reject("delays", "the disk has produced errors for at most %v", d.errors.bad)
		case isOwnDisk && d.isRetired:
			v.reject("back and forth", "%v has been retired", d)
		case isOwnDisk && d.working < diskDelay<<min(d.relapses, 1):
			v.reject("back and forth", "%v has worked for at most %v, after %d quick relapses", d, d.working, d.relapses)
		}
	}
}

// checkOperatorObeyed checks that no host in maintenance gets ranges, and that healing does not repeat a canceled move.
func (v *verdict) checkOperatorObeyed() {
	for _, g := range v.gains {
		if d := v.driveOf(g.move.To); v.Now < d.host.maintainedUntil {
			v.reject("maintenance", "%v gets ranges", d)
		}
	}
	if v.Action.Kind == healing.Abandon || v.Action.Kind == healing.Refill {
		return
	}
	for _, id := range v.Action.Backends {
		if vacancy := v.before.full.VacancyOf(id); vacancy != nil && vacancy.Canceled {
			v.reject("cancellation", "an operator has canceled the move of %v", v.driveOf(id))
		}
	}
}

func (v *verdict) isAnyBlank(d *drive) bool {
	return !v.always(func(s *sample) bool { return s.drives[d.at].state != healing.Blank })
}

// driveHistory holds the facts about a drive's past that the checks need.
type driveHistory struct {
	absence, errors tally
	working         time.Duration // working is an upper bound for how long a keeper has seen the disk work without a break.
	returnedAt      time.Duration // returnedAt is the time at which the last move to the disk finished.
	hasReturned     bool          // hasReturned reports that healing has taken the disk back.
	relapses        int           // relapses counts the consecutive rebuilds that began soon after a return.
	isRetired       bool
}

// tally is an upper bound for the duration of a series of failures, as any keeper may have measured it.
type tally struct{ bad, good time.Duration }

// longestPoll is the longest time that one poll can add to a keeper's timer. A clock may run fast, and a keeper may
// have paused.
const longestPoll = pollPeriod * 6 / 5

// add counts one poll. The series of failures ends once every keeper has certainly seen the disk work for a long time.
func (t *tally) add(isBad, isObserved bool) {
	switch {
	case isBad:
		t.bad, t.good = t.bad+longestPoll, 0
	case !isObserved:
		t.good = 0
	default:
		t.good += pollPeriod
	}
	if t.good > 2*diskDelay {
		t.bad = 0
	}
}

// updateTallies adds the newest sample to the histories.
func (h *healingRun) updateTallies() {
	window := h.window()
	isSplit := slices.ContainsFunc(window, func(s sample) bool { return s.sides != [maxNodes]int{} })
	isObserved := !isSplit && !slices.ContainsFunc(h.hosts, func(k *host) bool { return h.Now < k.pausedUntil })
	for _, k := range h.hosts {
		isDown := slices.ContainsFunc(window, func(s sample) bool { return !s.up[k.index] })
		k.absence.add(isDown || isSplit, isObserved)
		for _, d := range k.drives {
			if d.dead {
				continue
			}
			failures, isEmpty, isFailing := 0, false, false
			for i := range window {
				truth := &window[i].drives[d.at]
				isEmpty, isFailing = isEmpty || truth.nextBirth != 0, isFailing || truth.isFailing
				if truth.state == healing.Failed || truth.state == healing.Unknown {
					failures++
				}
			}
			d.absence.add(isEmpty || d.wasFailedIn(window), isObserved && !isDown)
			d.errors.add(isFailing, isObserved && failures == 0)
			d.working += longestPoll
			if failures == len(window) && isObserved {
				d.working = 0
			}
		}
	}
}

func (d *drive) wasFailedIn(window []sample) bool {
	return slices.ContainsFunc(window, func(s sample) bool { return s.drives[d.at].state == healing.Failed })
}

// noteAction adds a committed action to the histories, and may disturb the moves that the action has begun.
func (h *healingRun) noteAction(a *healing.Action) {
	for _, id := range a.Backends {
		d := h.driveOf(id)
		switch {
		case a.Kind == healing.TakeBack:
			d.hasReturned, d.returnedAt = !d.isBlank, h.Now
			h.Healing.Relapses += min(d.relapses, 1)
		case a.Kind == healing.Rebuild && d.hasReturned:
			d.hasReturned = false
			d.relapses++
			if h.Now-d.returnedAt > 4*diskDelay {
				d.relapses = 0
			}
		case a.Kind == healing.Retire && a.IsRetired && d.isFailing:
			d.isRetired = true
		}
	}
	for _, m := range h.newest().full.Moves {
		if m.Began == h.epoch {
			h.disturb(h.driveOf(m.To), 0.2)
		}
	}
}
