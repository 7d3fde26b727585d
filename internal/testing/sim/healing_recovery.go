package sim

import (
	"cmp"
	"slices"
	"time"

	"github.com/foci-store/foci"
	production "github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/testing/check"
)

// recoveryStage is the progress of a run after its faults have ended.
type recoveryStage int

const (
	unattended recoveryStage = iota // Some disks and one host can stay down, and no operator intervenes.
	repaired                        // All hosts run, and blank disks replace the disks that healing has given up.
	recovered                       // Healing has stopped, and the other checks of the run follow.
)

// recover checks the liveness of healing once the faults have ended:
//
//  1. While some disks stay down, healing restores full redundancy wherever there is room, and all other changes finish.
//  2. When all hardware works again, healing refills the blank disks and takes the other disks back.
//  3. Healing then stays idle.
func (h *healingRun) recover() error {
	if h.placing != nil {
		return h.placing.recover()
	}
	h.limitFailures()
	h.awaitLeader()
	isNeeded := slices.ContainsFunc(h.drives, h.needsRebuild)
	h.await("redundancy does not return, although there is room", func() bool {
		return !h.isHealable() || !slices.ContainsFunc(h.drives, h.needsRebuild) && !h.isChanging()
	})
	if isNeeded && h.isHealable() {
		h.Healing.Unattended++
	}
	h.outdateAbsentDisks()
	h.repairHardware()
	h.runFor(pollPeriod) // An action that is in flight may still concern a failure.
	h.await("the cluster does not return to its full size", h.isComplete)
	settled := h.epoch
	h.runFor(diskDelay + 2*pollPeriod)
	if h.epoch != settled && !h.mayStillChange(h.layouts[settled]) {
		h.fail("back and forth", "the layout changes although all disks work")
	}
	h.await("the cluster does not stay complete", h.isComplete)
	return h.finish()
}

// finish stops healing, and returns the first violation.
func (h *healingRun) finish() error {
	h.stage = recovered
	for _, d := range h.drives {
		if h.newest().generations[d.at] == notListed {
			d.shutDown()
		} else {
			d.fetchLayout(pollPeriod)
		}
	}
	return cmp.Or(h.err, h.coding.err)
}

// awaitLeader runs until the keepers accept changes, and turns healing on.
func (h *healingRun) awaitLeader() {
	h.await("the keepers have no leader", func() bool {
		h.enableHealing()
		return h.leader != nil && h.Now >= h.keepersDownUntil
	})
}

// await runs until a condition holds at a poll, and reports the failure if that takes too long.
func (h *healingRun) await(failure string, isDone func() bool) {
	limit, deadline := h.Ran+maxSteps, h.Now+maxDrain
	for h.err == nil && h.coding.err == nil && !isDone() {
		if h.Ran > limit || h.Now > deadline {
			h.fail("liveness", "%s", failure)
		}
		polls := len(h.samples)
		h.Run(func() bool { return len(h.samples) == polls })
	}
}

func (h *healingRun) runFor(d time.Duration) {
	until := h.Now + d
	h.await("the simulation does not advance", func() bool { return h.Now >= until })
}

// limitFailures ends the partitions and pauses. It leaves at most one host down, and leaves disks down only within the
// bucket's tolerance.
func (h *healingRun) limitFailures() {
	troubled := h.lossyGroups()
	mayStayDown := func(drives ...*drive) bool {
		more := troubled
		for _, d := range drives {
			more[d.group] = true
		}
		if countGroups(more) > h.toleratedLosses() {
			return false
		}
		troubled = more
		return true
	}
	isAnyDown := false
	for _, k := range h.hosts {
		k.side, k.pausedUntil = 0, 0
		if !k.up && !isAnyDown && mayStayDown(k.drives...) {
			isAnyDown = true
		} else {
			h.startHost(k)
		}
	}
	for _, d := range h.drives {
		if !d.attached && !mayStayDown(d) {
			h.attach(d)
		}
		d.isFailing = d.isFailing && (d.isRetired || mayStayDown(d))
		d.foreign = min(d.foreign, 0.99*d.capacity)
	}
}

// isDown reports whether a disk is down and will not return by itself.
func (d *drive) isDown() bool { return !d.mayOpen() }

// needsRebuild reports whether the layout still depends on a disk that is down or failing.
func (h *healingRun) needsRebuild(d *drive) bool {
	return h.newest().generations[d.at] != notListed && (d.isDown() || d.isFailing || d.isRetired)
}

// isHealable reports whether every rebuild that is needed obviously has a target disk and enough sources.
func (h *healingRun) isHealable() bool {
	troubled, failedDisks, isAnyServing := h.lossyGroups(), 0, false
	for _, d := range h.drives {
		if !h.needsRebuild(d) {
			continue
		}
		troubled[d.group], isAnyServing = true, isAnyServing || !d.isDown()
		if d.sample().state == healing.Failed {
			failedDisks++
		}
		if !slices.ContainsFunc(h.drives, func(target *drive) bool { return h.mayReplace(target, d) }) {
			return false
		}
	}
	tolerated := h.toleratedLosses()
	if isAnyServing {
		tolerated = min(tolerated, h.codedTolerance(h.smallestSet()))
	}
	return failedDisks <= 2 && countGroups(troubled) <= min(tolerated, (h.groups-1)/2)
}

// mayReplace reports whether a target has room for all ranges that may come to it, and shares its host with no other group.
func (h *healingRun) mayReplace(target, d *drive) bool {
	l := h.newest()
	if target.group != d.group || l.generations[target.at] == notListed || h.needsRebuild(target) || target.wasRemoved || target.sharesHost() {
		return false
	}
	share := 0.0
	for _, o := range h.drives {
		if o.group == d.group && (o == target || o.wasRemoved || h.needsRebuild(o)) {
			share += l.shares[o.at].kept + l.shares[o.at].incoming
		}
	}
	return 1.1*groupBytes*min(share, 1)+target.foreign < target.capacity*float64(100-healingPolicy.Margin)/100
}

func (d *drive) sharesHost() bool {
	return slices.ContainsFunc(d.host.drives, func(o *drive) bool { return o.group != d.group })
}

// isChanging reports whether a move, a change of groups or a conversion is running anywhere on the ring.
func (h *healingRun) isChanging() bool {
	s := h.newest().full
	return len(s.Moves) > 0 || s.IsChanging(bucket)
}

// outdateAbsentDisks removes an object that a vacant disk still holds, and destroys the tombstone before that disk returns.
func (h *healingRun) outdateAbsentDisks() {
	for _, key := range h.objectKeys() {
		isHeld := slices.ContainsFunc(h.drives, func(d *drive) bool {
			return h.newest().full.IsVacant(d.backend) && d.holdsContent(objectID(key))
		})
		if !isHeld || !slices.Contains(h.actions[key], check.Remove) {
			continue
		}
		hasEnded := false
		h.clients[0].adoptNewest()
		h.clients[0].act(check.Remove, key, foci.All, func() { hasEnded = true })
		h.await("a remove does not end", func() bool { return hasEnded })
		h.destroyTombstone(key)
		h.runFor(2 * pollPeriod)
		return
	}
}

// repairHardware starts all hosts, and makes every disk work and have room.
func (h *healingRun) repairHardware() {
	h.trace("end of the unattended stage", nil)
	h.stage = repaired
	for _, k := range h.hosts {
		h.startHost(k)
	}
	for _, d := range h.drives {
		h.attach(d)
		d.foreign, d.isFailing = 0, false
		if h.placing == nil { // A run with placement keeps the mixed sizes, and deletes data instead.
			d.capacity = 3 * groupBytes
		}
	}
}

// supplyDisks mounts a blank disk in place of each disk that is broken, or that healing has retired and emptied.
func (h *healingRun) supplyDisks() {
	if h.stage != repaired {
		return
	}
	for _, d := range h.drives {
		v := h.newest().full.VacancyOf(d.backend)
		if !d.dead && !d.isBlank && v != nil && v.State == production.Vacant && v.Retired || d.isBroken {
			h.mountBlank(d, 3*groupBytes)
		}
		if h.blocksRefill(d) {
			edited, _ := h.newest().full.EditMoves().CancelMove(d.backend)
			h.commit(edited, "canceled removal", d)
		}
	}
}

// blocksRefill reports whether an operator's removal keeps a blank disk from being refilled. The refill would switch the
// removal's move, which invariant 6 forbids for a bucket on two groups. The operator must then cancel the move.
func (h *healingRun) blocksRefill(d *drive) bool {
	m := h.newest().full.MoveTo(d.backend)
	return d.isBlank && h.smallestSet() < 3 && m != nil && !m.Healing && m.Switched == 0 &&
		slices.ContainsFunc(m.TokenRanges, func(a production.TokenRange) bool { return h.driveOf(a.Owner).wasRemoved })
}

// isComplete reports whether all disks serve, and all changes and maintenance entries have ended.
func (h *healingRun) isComplete() bool {
	l := h.newest()
	return !h.isChanging() && len(l.full.Maintenance) == 0 && !slices.ContainsFunc(h.drives, func(d *drive) bool {
		if l.full.IsVacant(d.backend) {
			return !h.mayStayVacant(d)
		}
		return l.generations[d.at] != notListed && (l.generations[d.at] != d.generation || !d.up)
	})
}

// mayStayVacant reports whether a drive may stay vacant, because taking it back could violate invariant 1 or 6.
func (h *healingRun) mayStayVacant(d *drive) bool {
	if h.placing != nil { // The disk of a pinned bucket may share its zone or its host with another group.
		return !h.isPlanned(d.group) && h.leader != nil &&
			slices.ContainsFunc(h.leader.waits, func(w healing.Wait) bool { return w.Backend == d.backend && w.Reason == healing.LessTolerance })
	}
	set := h.newest().set
	return d.sharesHost() || slices.Contains(set, d.group) && len(set) < 3
}

// mayStillChange reports whether healing may have work left in a complete layout.
func (h *healingRun) mayStillChange(l *layout) bool {
	return slices.ContainsFunc(l.full.Vacancies, func(v production.Vacancy) bool { return v.State != production.Filled })
}
