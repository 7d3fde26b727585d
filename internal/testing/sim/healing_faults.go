package sim

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	production "github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/testing/sim/engine"
)

// longestFault is the longest time after which a fault ends by itself.
const longestFault = 3 * time.Second

// later calls f after a delay, unless the faults have ended by then.
func (h *healingRun) later(delay time.Duration, f func()) {
	h.Background(delay, func() {
		if !h.faultsEnded {
			f()
		}
	})
}

// drawDrive picks the victim of a fault.
func (h *healingRun) drawDrive() *drive {
	all := h.drives
	if h.placing != nil {
		all = h.placing.disks()
	}
	return all[h.Rand.IntN(len(all))]
}

// injectFault injects one random fault of the hardware or action of the operator, and schedules the next.
func (h *healingRun) injectFault() {
	if h.Now >= healingTime {
		return
	}
	h.later(h.UpTo(900*time.Millisecond), h.injectFault)
	d, duration := h.drawDrive(), h.UpTo(longestFault)
	switch h.Rand.IntN(24) {
	case 0, 1, 2, 3:
		h.detach(d, duration)
	case 4, 5, 6:
		h.destroy(d)
	case 7, 8:
		h.flap(d, 2+h.Rand.IntN(6), []time.Duration{2 * pollPeriod, diskDelay, 4 * diskDelay}[h.Rand.IntN(3)])
	case 9, 10:
		h.stopHost(d.host, duration)
	case 11:
		h.cutPower()
	case 12, 13:
		h.partition(duration / 2)
	case 14, 15:
		h.trace("errors", d)
		d.isFailing = true
	case 16:
		h.fill(d, duration)
	case 17:
		h.trace("pause", d.host)
		d.host.pausedUntil = h.Now + duration/4
	case 18, 19:
		h.maintain(d.host, duration/2)
	case 20, 21:
		if h.placing != nil {
			h.placing.damage(d)
		} else {
			h.reweight(d)
		}
	case 22:
		h.overrule(d)
	case 23:
		if h.placing != nil {
			h.placing.removeDisk(d)
		} else {
			h.remove(d)
		}
	}
}

// disturb may inject a fault into a move that has just begun or switched. The target or a source in another group fails, and
// the disk that the move replaces may return.
func (h *healingRun) disturb(target *drive, chance float64) {
	if h.Now >= healingTime || !h.Chance(chance) {
		return
	}
	h.later(h.UpTo(30*time.Millisecond), func() {
		victim := target
		if h.Chance(0.5) {
			victim = h.drawDrive()
		}
		switch k := h.Rand.IntN(5); {
		case k < 2 && h.destroy(victim):
		case k == 2:
			h.fill(victim, h.UpTo(longestFault))
		default:
			h.detach(victim, h.UpTo(longestFault/2))
		}
	})
}

// detach makes a disk fail for a while. The disk keeps its data.
func (h *healingRun) detach(d *drive, duration time.Duration) {
	h.trace("failure", d)
	d.attached = false
	for _, b := range d.backends {
		b.close()
	}
	d.faults++
	fault := d.faults
	h.later(duration, func() {
		if d.faults == fault {
			h.attach(d)
		}
	})
}

func (h *healingRun) attach(d *drive) {
	if !d.attached && !d.isBroken {
		h.trace("return", d)
		d.attached = true
		for _, b := range d.backends {
			b.open()
		}
	}
}

// flap makes a disk fail several times. The period is the average duration of each failure and of each recovery.
func (h *healingRun) flap(d *drive, times int, period time.Duration) {
	if times == 0 || h.Now >= healingTime {
		return
	}
	h.Healing.Flaps++
	down := h.Between(period/2, period*3/2)
	h.detach(d, down)
	h.later(down+h.Between(period/2, period*3/2), func() { h.flap(d, times-1, period) })
}

// relapse makes a disk fail after a short delay, for about as long as its rebuild takes.
func (h *healingRun) relapse(d *drive) {
	h.later(h.UpTo(pollPeriod), func() { h.detach(d, h.Between(2*diskDelay, 4*diskDelay)) })
}

// destroy breaks a disk for good, and reports whether it did. Other faults may exceed the bucket's tolerance, but these
// permanent losses never do. A blank disk often arrives later.
func (h *healingRun) destroy(d *drive) bool {
	if d.dead || !h.mayLose(d) {
		return false
	}
	h.trace("destruction", d)
	h.Healing.DisksDestroyed++
	d.attached, d.isBroken = false, true
	for _, b := range d.backends {
		b.erase()
	}
	h.checkInvariants()
	h.checkDecodable(foci.ID{})
	if h.Chance(0.6) {
		h.later(h.UpTo(time.Second), func() {
			if d.isBroken {
				h.mountBlank(d, h.drawCapacity(2))
			}
		})
	}
	return true
}

// mayLose reports whether all data survives the loss of a drive's disk.
func (h *healingRun) mayLose(d *drive) bool {
	if h.placing != nil {
		return h.placing.survives(func(o *drive) bool { return o.bay == d.bay })
	}
	lossy := h.lossyGroups()
	lossy[d.group] = true
	return countGroups(lossy) <= h.toleratedLosses()
}

// mountBlank replaces a disk whose data is lost or obsolete.
func (h *healingRun) mountBlank(d *drive, capacity float64) {
	h.trace("blank disk", d)
	d.attached, d.isBroken, d.isFailing = true, false, false
	d.capacity, d.foreign = capacity, 0
	for _, b := range d.backends {
		b.erase()
		b.isBlank, b.isDamaged = true, false
		b.isRetired, b.hasReturned, b.relapses = false, false, 0
		b.open()
	}
}

// fill lets another program occupy most or all of a disk for a while.
func (h *healingRun) fill(d *drive, duration time.Duration) {
	h.trace("full disk", d)
	d.foreign = d.capacity * min(1, 0.4+0.8*h.Rand.Float64())
	h.later(duration, func() { d.foreign = 0 })
}

func (h *healingRun) stopHost(k *host, duration time.Duration) {
	h.trace("host down", k)
	k.up, k.decider = false, nil
	for _, d := range k.drives {
		d.close()
	}
	if k == h.leader {
		h.leader = nil
	}
	k.faults++
	fault := k.faults
	h.later(duration, func() {
		if k.faults == fault {
			h.startHost(k)
		}
	})
}

func (h *healingRun) startHost(k *host) {
	if k.up {
		return
	}
	h.trace("host up", k)
	k.up = true
	for _, d := range k.drives {
		d.open()
	}
}

// cutPower stops half of the hosts or all of them. Some hosts return much later than others.
func (h *healingRun) cutPower() {
	h.Healing.PowerCuts++
	share := []float64{0.5, 1}[h.Rand.IntN(2)]
	for _, k := range h.hosts {
		if h.Chance(share) {
			h.stopHost(k, h.UpTo([]time.Duration{diskDelay, 3 * nodeDelay}[h.Rand.IntN(2)]))
		}
	}
}

// partition divides the hosts and the clients into two sides for a while.
func (h *healingRun) partition(duration time.Duration) {
	if slices.ContainsFunc(h.hosts, func(k *host) bool { return k.side != 0 }) {
		return
	}
	h.Healing.Partitions++
	sides := new([2][]engine.Endpoint)
	h.sides = sides
	for _, k := range h.hosts {
		if k.side = h.Rand.IntN(3) / 2; k.side != 0 {
			h.trace("partition", k)
		}
		for _, d := range k.drives {
			h.takeSide(d.at, k.side)
		}
	}
	for _, cl := range h.clients {
		h.takeSide(cl.at, h.Rand.IntN(3)/2)
	}
	h.later(duration, func() {
		h.trace("end of the partition", nil)
		for _, at := range sides[0] {
			h.separate(at, sides[1], false)
		}
		if h.sides == sides {
			h.sides = nil
		}
		for _, k := range h.hosts {
			k.side = 0
		}
	})
}

// takeSide adds a process to a side of the present partition.
func (h *healingRun) takeSide(at engine.Endpoint, side int) {
	h.sides[side] = append(h.sides[side], at)
	h.separate(at, h.sides[1-side], true)
}

func (h *healingRun) separate(at engine.Endpoint, others []engine.Endpoint, isCut bool) {
	for _, other := range others {
		h.Cut(engine.Path{From: at, To: other}, isCut)
		h.Cut(engine.Path{From: other, To: at}, isCut)
	}
}

// maintain begins a maintenance of a host or of the cluster, and stops the host. The host may return too late.
func (h *healingRun) maintain(k *host, duration time.Duration) {
	id, covered := k.id, []*host{k}
	if h.Chance(0.2) {
		id, covered = foci.NodeID{}, h.hosts
	}
	s := h.newest().full
	if s.InMaintenance(k.id) {
		return
	}
	edited, _ := s.EditHealing().BeginMaintenance(id, duration*keeperSpeedup)
	if !h.commit(edited, "maintenance", k) {
		return
	}
	for _, k := range covered {
		k.maintainedUntil = max(k.maintainedUntil, h.Now+duration*9/10) // A keeper's clock may run fast.
	}
	h.stopHost(k, h.UpTo(longestFault))
}

// reweight lets the operator start moves by changing the weight of a backend.
func (h *healingRun) reweight(d *drive) {
	change := &production.Change{Weights: map[foci.BackendID]uint32{d.backend: 50 + h.Rand.Uint32N(150)}}
	edited, _ := h.newest().full.EditMembers().Change(change, nil)
	h.commit(edited, "new weight", d)
}

// remove lets the operator remove a backend.
func (h *healingRun) remove(d *drive) {
	edited, _ := h.newest().full.EditMembers().Change(&production.Change{Remove: []foci.BackendID{d.backend}}, nil)
	if h.commit(edited, "removal", d) {
		d.wasRemoved = true
	}
}

// overrule lets the operator cancel the moves of a group, or turn healing off. The operator turns healing on later.
func (h *healingRun) overrule(d *drive) {
	s := h.newest().full
	if i := slices.IndexFunc(s.Moves, func(m production.Move) bool { return m.Switched == 0 }); i >= 0 {
		edited, _ := s.EditMoves().CancelMove(s.Moves[i].To)
		h.commit(edited, "canceled move", h.driveOf(s.Moves[i].To))
	} else {
		off := healingPolicy
		off.Enabled = false
		edited, _ := s.EditHealing().SetPolicy(off)
		h.commit(edited, "healing off", d.host)
	}
	h.later(h.UpTo(time.Second), h.enableHealing)
}

// enableHealing undoes [healingRun.overrule].
func (h *healingRun) enableHealing() {
	s := h.newest().full
	if !s.HealingPolicy().Enabled || slices.ContainsFunc(s.Vacancies, func(v production.Vacancy) bool { return v.Canceled }) {
		edited, _ := s.EditHealing().SetPolicy(healingPolicy)
		h.commit(edited, "healing on", nil)
	}
}

// changePlacement repeatedly lets the operator begin or cancel a change of groups or a conversion. The operator does not
// begin a change while a disk's data is lost, because the new placement may tolerate fewer losses.
func (h *healingRun) changePlacement() {
	h.later(h.UpTo(1500*time.Millisecond), h.changePlacement)
	l := h.newest()
	s, scheme := l.full, l.coding.scheme
	var edited *production.Layout
	switch { // The layout refuses some of these edits.
	case h.Now >= healingTime:
	case h.subject != bucket && s.IsChanging(bucket) && h.Chance(0.5):
		h.changeOtherFollower()
	case l.regroup != nil:
		if h.Chance(0.2) {
			edited, _ = s.EditGroups().CancelRegroup(nil)
		}
	case h.coding.recodes && scheme.IsCoding():
		edited = h.editRecoding(l)
	case h.placing != nil:
		edited = h.placing.drawRedundancy()
	case h.lostDirectories() > 0:
	case !h.codes:
		edited, _ = s.EditGroups().ChangeGroups(bucket, h.drawSet(), nil)
	case scheme == nil:
		p := h.drawCode(l.set)
		edited, _ = s.EditErasure().StartCoding(h.subject, p.Code, p.Groups, nil)
	case scheme.IsCoding() && h.Chance(0.4):
		edited, _ = s.EditErasure().StopCoding(h.subject, h.drawKeep(), nil)
	}
	if edited != nil && s.CheckSuccessor(edited) == nil && h.commit(edited, "new placement", nil) && h.Chance(0.4) {
		h.detach(h.involvedNode().drive, h.UpTo(longestFault))
	}
}

// advanceConversion takes the step of a conversion that a node proposes in production.
func (h *healingRun) advanceConversion() {
	l := h.newest()
	if h.lostDirectories() == 0 && l.full.MayLeave(h.subject) {
		edited, _ := l.full.EditErasure().BeginLeaving(h.subject, nil)
		h.commit(edited, "end of all expansions", nil)
	}
}
