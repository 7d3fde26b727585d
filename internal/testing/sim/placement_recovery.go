package sim

import (
	"slices"

	"github.com/foci-store/foci"
	production "github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
)

// recover is like [healingRun.recover]. The operator first deletes most data, so that every disk has room.
//
//  1. While a disk or a host stays down, healing restores full redundancy if enough disks are left.
//  2. When all hardware works again, the placement becomes final. Once the operator accepts the cost, the placement has
//     the best tolerance.
//  3. Nothing moves afterwards, despite small disturbances.
func (p *placementRun) recover() error {
	p.groupBytes /= 20
	p.limitFailures()
	p.awaitLeader()
	isNeeded := slices.ContainsFunc(p.drives, p.needsRebuild)
	p.await("redundancy does not return, although enough disks work", func() bool {
		return !slices.ContainsFunc(p.drives, p.needsRebuild) || !p.isHealable()
	})
	if isNeeded && p.isHealable() {
		p.Healing.Unattended++
	}
	p.outdateAbsentDisks()
	p.repairHardware()
	p.runFor(2 * pollPeriod) // An action that is in flight may still concern a failure.
	isFinal := func() bool {
		p.help()
		return p.finalAt == p.epoch && p.isComplete() && !slices.ContainsFunc(p.drives, p.isEmptying)
	}
	p.await("the placement does not become final", isFinal)
	if spread := must(p.newest().full.EditGroups().AcceptBestTolerance(nil, nil)); p.err == nil && spread != nil {
		p.commit(spread, "the best tolerance, whatever it costs", nil)
		p.await("the placement does not become final with the best tolerance", isFinal)
	}
	if p.err == nil {
		p.checkFinal()
		p.checkStable()
	}
	return p.finish()
}

// limitFailures ends all faults, except for the broken disks and at most one further host or disk.
func (p *placementRun) limitFailures() {
	isAnyDown := false
	staysDown := func(isDown func(*drive) bool) bool {
		if isAnyDown {
			return false
		}
		isAnyDown = p.survives(isDown)
		return isAnyDown
	}
	for _, k := range p.hosts {
		k.side, k.pausedUntil = 0, 0
		if k.up || len(p.newest().full.KeeperIDs()) < 3 || !staysDown(func(d *drive) bool { return d.host == k }) {
			p.startHost(k)
		}
	}
	for _, d := range p.disks() {
		if !d.attached && !staysDown(func(o *drive) bool { return o.bay == d.bay }) {
			p.attach(d)
		}
		d.foreign, d.isFailing = 0, false
	}
}

// isHealable reports whether every slot on a failed disk obviously has a target disk and enough sources.
func (p *placementRun) isHealable() bool {
	l, working, failed := p.newest(), 0, 0
	for _, d := range p.disks() {
		switch {
		case l.full.IsVacant(d.backend):
		case !p.isPlanned(d.group), slices.ContainsFunc(d.backends, p.isRetiring):
			return false
		case !slices.ContainsFunc(d.backends, p.needsRebuild) && !d.wasRemoved:
			working++
		case d.host.up:
			failed++
		}
	}
	return failed <= 2 && working >= l.usedGroups() && p.survives((*drive).isDown)
}

func (l *layout) usedGroups() (n int) {
	for g := range l.full.Ring.Groups() {
		if l.uses(g) {
			n++
		}
	}
	return n
}

func (p *placementRun) isRetiring(d *drive) bool {
	v := p.newest().full.VacancyOf(d.backend)
	return v != nil && v.State == production.Draining && v.Retired
}

// isEmptying reports whether a planned backend is still in the layout, and is being removed or drained.
func (p *placementRun) isEmptying(d *drive) bool {
	l := p.newest()
	return l.generations[d.at] != notListed && p.isPlanned(d.group) && (d.wasRemoved || isIn(l.full, d, production.Draining))
}

// help takes the steps that need an operator. It switches to automatic placement. If healing asks for hardware, it adds
// one disk beside each disk that must leave. It adds a second disk later, because the planner may use the first new
// disk for a higher tolerance.
func (p *placementRun) help() {
	if !p.isAutomatic {
		for _, d := range p.drives { // The switch waits for a change of groups, which may need a refill.
			if d.isDamaged {
				d.isDamaged, d.isBlank = false, true
				d.open()
			}
		}
		p.switchPlacement()
		return
	}
	if !p.acceptsChanges() || !slices.ContainsFunc(p.leader.waits, func(w healing.Wait) bool { return !w.Reason.EndsByItself() }) {
		return
	}
	for _, d := range p.disks() {
		mustLeave := d.wasRemoved || p.isPlanned(d.group) && slices.ContainsFunc(d.backends, p.isRetiring)
		if mustLeave && (d.successors == 0 || d.successors == 1 && p.Now > p.helpedAt+longestFault) {
			d.successors++
			p.helpedAt = p.Now
			p.grow(d.host)
		}
	}
}

// missingAt counts a token's missing replicas. A replica is missing if its data is lost, or if it depends on a drive
// for which isGone returns true. isGone may be nil.
func (p *placementRun) missingAt(token uint64, isGone func(*drive) bool) (n int) {
	l := p.newest()
	isMissing := func(d *drive) bool {
		return d == nil || d.generation != l.generations[d.at] || isGone != nil && isGone(d)
	}
	for g := range l.full.Ring.Groups() {
		r := p.replicaAt(l, g, token)
		// The switch of a copying move may already be on its way to the keepers.
		if l.uses(g) && (isMissing(r.owner) || isMissing(r.holder) || r.copying != nil && isMissing(p.driveOf(r.copying.To))) {
			n++
		}
	}
	return n
}

func (p *placementRun) mostMissing(isGone func(*drive) bool) (n int) {
	for _, token := range p.newest().cuts {
		n = max(n, p.missingAt(token, isGone))
	}
	return n
}

// lostReplicas returns the highest number of replicas that a simulated object has lost.
func (p *placementRun) lostReplicas() int {
	return max(p.missingAt(p.positions[0], nil), p.missingAt(p.positions[1], nil))
}

// survives reports whether all buckets can be rebuilt after the loss of further drives.
func (p *placementRun) survives(isGone func(*drive) bool) bool {
	s, tolerated := p.newest().full, p.toleratedLosses()
	for _, set := range [][]foci.Group{s.DefaultGroups, s.GroupsOf(""), s.SourcesOf(""), s.TargetOf("").Groups} {
		tolerated = min(tolerated, len(set)/2)
	}
	return p.mostMissing(isGone) <= tolerated
}
