package sim

import (
	"slices"

	"github.com/foci-store/foci"
	production "github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
)

// This file checks the invariants in docs/internals/placement.md against the simulated hardware. It shares no logic with
// the planner. The checks of healing, which apply to the planner's moves too, cover the margin and the sources.

// tolerance holds how many failures of zones, machines and disks the data survives. An element is -1 if too much has
// failed already.
type tolerance [3]int

func (t tolerance) min(o tolerance) tolerance {
	return tolerance{min(t[0], o[0]), min(t[1], o[1]), min(t[2], o[2])}
}

func (t tolerance) isBelow(o tolerance) bool { return t.min(o) != o }

// demand says how many replicas of a set of groups must survive.
type demand struct {
	set    []foci.Group
	needed int
}

func quorumOf(set []foci.Group) demand { return demand{set, foci.Quorum.Need(len(set))} }

// demands returns what the buckets need to stay available, and to keep their content. With a wide code, large objects
// need k shards, but listings and small objects need only a majority. Each of these is a separate demand.
func (l *layout) demands() []demand {
	defaults := l.full.GroupsOf("")
	return append([]demand{quorumOf(defaults), quorumOf(l.set), {l.set, l.neededGroups()}, {defaults, 1}}, l.contentDemands()...)
}

// toleranceOf counts the failures that the replicas survive. It repeatedly fails the domain with the most replicas,
// until fewer replicas than needed are left.
func (p *placementRun) toleranceOf(replicas []*drive, needed int) (t tolerance) {
	var domains [topGroup][len(t)]int
	for i, d := range replicas {
		domains[i] = [...]int{p.zoneOf(d.host), d.host.index, int(d.main().at)}
	}
	for level := range t {
		counts := make([]int, len(replicas), topGroup) // A domain's count is stored at the index of its first replica.
		for i := range replicas {
			counts[slices.IndexFunc(domains[:], func(d [len(t)]int) bool { return d[level] == domains[i][level] })]++
		}
		slices.Sort(counts)
		t[level] = -1
		for left := len(replicas); left >= needed; left -= counts[len(counts)-1-t[level]] {
			t[level]++
		}
	}
	return t
}

// toleranceAt returns the tolerance of a token.
func (p *placementRun) toleranceAt(l *layout, q demand, token uint64, pick picker) tolerance {
	replicas := make([]*drive, 0, topGroup)
	for _, g := range q.set {
		if d := pick(g, p.replicaAt(l, g, token)); d != nil {
			replicas = append(replicas, d)
		}
	}
	return p.toleranceOf(replicas, q.needed)
}

func (p *placementRun) weakest(l *layout, q demand, pick picker) tolerance {
	t := tolerance{topGroup, topGroup, topGroup}
	for _, token := range l.cuts {
		t = t.min(p.toleranceAt(l, q, token, pick))
	}
	return t
}

// picker returns the drive that counts for a replica, or nil if the replica is lost.
type picker func(foci.Group, replica) *drive

func anyOwner(_ foci.Group, r replica) *drive { return r.owner }

// movedTo returns a picker for which the replica of one group has moved to a target.
func movedTo(target *drive, moved foci.Group, others picker) picker {
	return func(g foci.Group, r replica) *drive {
		if g == moved {
			return target
		}
		return others(g, r)
	}
}

// checkDisksApart checks invariant 1: no disk holds or copies two replicas of a token for one bucket. Only the steps of a
// change from or to a single replica are exempt.
func (p *placementRun) checkDisksApart(l *layout) {
	for _, name := range allBuckets {
		set := l.full.GroupsOf(name)
		if r := l.full.RegroupOf(name); r != nil && (len(r.From) == 1 || len(r.Target) == 1 || p.singleSince == l.regrouped) {
			set, p.singleSince = r.Target, l.regrouped
		}
		for i, token := range l.cuts {
			var groupOn [maxBackends]uint8
			for _, g := range set {
				r := p.replicasOf(l, g)[i]
				drives := [3]*drive{r.owner, r.holder}
				if r.copying != nil {
					drives[2] = p.driveOf(r.copying.To)
				}
				for _, d := range drives {
					if d == nil {
						continue
					}
					if other := groupOn[d.main().at]; other != 0 && other != uint8(g) {
						p.fail("placement invariant 1", "the disk of %v also has token %016x in group %d", d, token, other)
					}
					groupOn[d.main().at] = uint8(g)
				}
			}
		}
	}
}

// checkReported checks the other half of invariant 1: the layout reports the true tolerance, also while a disk is down.
func (p *placementRun) checkReported(l *layout, down *bay) {
	health := production.Health{Places: p.places, Failed: map[foci.BackendID]bool{}}
	for _, d := range p.drives {
		health.Failed[d.backend] = d.bay == down
	}
	want := p.weakest(l, quorumOf(l.set), func(_ foci.Group, r replica) *drive {
		if r.owner.bay == down {
			return nil
		}
		return r.owner
	})
	got := l.full.Tolerance(l.set, health)
	if max(got.Disks, -1) != want[2] || max(got.Nodes, -1) != want[1] {
		p.fail("placement invariant 1", "the layout reports the tolerance %+v, want %d", got, want)
	}
}

// checkFinal checks invariant 2 in a final placement with plenty of room.
func (p *placementRun) checkFinal() {
	l, disks := p.newest(), p.disks()
	p.checkReported(l, nil)
	p.checkReported(l, p.drawDrive().bay)
	if len(p.pinned) > 0 {
		return
	}
	if have, want := len(l.full.DefaultGroups), min(len(disks), l.full.Automatic.Replicas, 3); have < want {
		p.fail("placement invariant 2", "the cluster has %d replicas, want at least %d", have, want)
	}
	for _, q := range l.demands() {
		got := p.weakest(l, q, anyOwner)
		for level := range got {
			if !slices.ContainsFunc(l.cuts, func(token uint64) bool { return !p.canExceed(l, q, token, level, got[level]) }) {
				p.fail("placement invariant 2", "one round of moves would raise element %d of the tolerance %d for %+v", level, got, q)
			}
		}
	}
	// With two sets, one set may be unable to reach its best tolerance without lowering a tolerance of the other set.
	q := quorumOf(l.set)
	got, best := p.weakest(l, q, anyOwner), p.bestTolerance(nil, disks, q)
	if slices.Equal(l.set, l.full.DefaultGroups) && slices.Compare(got[:], best[:]) < 0 {
		p.fail("placement invariant 2", "the bucket survives the loss of %d zones, machines and disks, but could survive %d", got, best)
	}
	if p.firstHosts == 1 && got[1] > 0 {
		p.Placement.Spread++
	}
	if p.zones > 0 && got[0] > 0 {
		p.Placement.SpreadOverZones++
	}
}

// canExceed reports whether a token's tolerance at one level (zones, machines or disks) can be above a limit. It is
// true if the tolerance is above the limit already, or if one move would get it there without lowering another
// tolerance.
func (p *placementRun) canExceed(l *layout, q demand, token uint64, level, limit int) bool {
	if p.toleranceAt(l, q, token, anyOwner)[level] > limit {
		return true
	}
	for _, d := range p.disks() {
		for _, g := range q.set {
			moved := movedTo(d, g, anyOwner)
			isHarmed := func(o demand) bool {
				return p.toleranceAt(l, o, token, moved).isBelow(p.toleranceAt(l, o, token, anyOwner))
			}
			if p.toleranceAt(l, q, token, moved)[level] > limit && !slices.ContainsFunc(l.demands(), isHarmed) {
				return true
			}
		}
	}
	return false
}

// bestTolerance tries all ways to complete a choice of disks.
func (p *placementRun) bestTolerance(chosen, others []*drive, q demand) (best tolerance) {
	if len(chosen) == len(q.set) {
		return p.toleranceOf(chosen, q.needed)
	}
	for i, d := range others {
		if t := p.bestTolerance(append(chosen, d), others[i+1:], q); slices.Compare(t[:], best[:]) > 0 {
			best = t
		}
	}
	return best
}

// checkStable checks invariant 4. The free space changes, and a host restarts under a new name.
func (p *placementRun) checkStable() {
	p.isStable = true
	for _, d := range p.disks() {
		d.foreign = d.capacity * p.Rand.Float64() / 2
	}
	p.runFor(diskDelay + pollPeriod) // The keepers must forget the host's earlier failures.
	k := p.drawDrive().host
	p.stopHost(k, 0)
	p.runFor(2 * pollPeriod)
	p.locate(k, "new-"+k.name)
	p.startHost(k)
	p.await("the placement does not stay final", func() bool {
		return p.finalAt == p.epoch && p.isComplete() && p.newest().full.RecordedPlaces()[k.id] == p.places[k.id]
	})
}

// checkSwitch checks invariant 6: a switch in either direction moves nothing.
func (p *placementRun) checkSwitch(before, after *layout) {
	for _, token := range slices.Concat(before.cuts, after.cuts) {
		for g := range before.full.Ring.Groups() {
			old, r := p.replicaAt(before, g, token), p.replicaAt(after, g, token)
			if r.owner != old.owner || r.holder != old.holder || r.copying != nil && old.copying == nil {
				p.fail("placement invariant 6", "the switch moves token %016x away from %v", token, old.owner)
			}
		}
	}
}

// checkPlacement checks a decision against invariants 3 to 6.
func (v *verdict) checkPlacement() {
	p := v.placing
	p.finalAt = 0
	if v.Action == nil {
		if v.IsPlaced {
			p.finalAt = v.before.full.Epoch
		}
		v.checkRunningMoves()
		return
	}
	if err := v.before.full.CheckSuccessor(v.Next); err != nil {
		v.reject("liveness", "the keepers refuse it: %v", err)
	}
	v.checkManualStays()
	if v.Action.Kind == healing.Balance || v.Action.Kind == healing.Regroup {
		v.checkPlacementWaits()
		if p.isStable {
			v.reject("placement invariant 4", "the hardware has not changed")
		}
	}
	if v.Action.Kind == healing.Regroup {
		v.checkReplicas()
	}
	for _, g := range v.gains {
		v.checkNotLower(g)
	}
}

// servingOwner returns the owner of a replica, or nil if the keeper's last report says that the owner does not serve.
func (v *verdict) servingOwner(_ foci.Group, r replica) *drive {
	if seen := v.keeper.seen; !seen.Up[r.owner.host.id] || seen.Disks[r.owner.backend].State != healing.Serving {
		return nil
	}
	return r.owner
}

// checkRunningMoves checks invariant 3 for the moves that may switch now.
func (v *verdict) checkRunningMoves() {
	for i := range v.before.full.Moves {
		m := &v.before.full.Moves[i]
		if m.Held || m.Switched != 0 {
			continue
		}
		for k, r := range v.replicasOf(v.before, m.Group) {
			if r.copying == m {
				v.checkNotLower(gain{v.before.cuts[k], m})
			}
		}
	}
}

// checkNotLower checks invariant 3 for one token of a move. The token's tolerance is allowed to fall to that of the
// weakest token.
func (v *verdict) checkNotLower(g gain) {
	p, l, group := v.placing, v.before, g.move.Group
	if !v.isPlanned(group) || v.replicaAt(l, group, g.token).owner.mayLower {
		return
	}
	target := v.driveOf(g.move.To)
	for _, q := range l.demands() {
		if !slices.Contains(q.set, group) {
			continue
		}
		t := p.toleranceAt(l, q, g.token, movedTo(target, group, v.servingOwner))
		if !t.isBelow(p.toleranceAt(l, q, g.token, v.servingOwner)) {
			continue
		}
		if old := p.weakest(l, q, v.servingOwner); t.isBelow(old) {
			v.fail("placement invariant 3", "the move of token %016x to %v lowers the tolerance for %+v from %d to %d", g.token, target, q, old, t)
		}
	}
}

// checkReplicas checks invariant 3 for a change of the default groups.
func (v *verdict) checkReplicas() {
	p, from, to := v.placing, v.before.full.DefaultGroups, v.Next.TargetOf("").Groups
	if len(to) < len(from) {
		v.Placement.ReplicasLowered++
		if !slices.ContainsFunc(p.disks(), func(d *drive) bool { return d.mayLower }) && len(to) < v.Next.Automatic.Replicas {
			v.reject("placement invariant 3", "no operator has accepted fewer replicas")
		}
		return
	}
	v.Placement.ReplicasRaised++
	if old, t := p.weakest(v.before, quorumOf(from), v.servingOwner), p.weakest(v.after, quorumOf(to), anyOwner); t.isBelow(old) {
		v.reject("placement invariant 3", "the tolerance falls from %d to %d", old, t)
	}
}

// checkPlacementWaits checks invariant 5 for an action that repairs nothing.
func (v *verdict) checkPlacementWaits() {
	s := v.before.full
	if !s.HealingPolicy().Enabled || slices.ContainsFunc(v.hosts, func(k *host) bool { return v.Now < k.maintainedUntil }) {
		v.reject("placement invariant 5", "healing is suspended")
	}
	for _, d := range v.placing.disks() {
		isGivenUp := s.IsVacant(d.backend) || isIn(s, d, production.Draining) || d.wasRemoved
		if v.isPlanned(d.group) && !isGivenUp && !v.mayServe(d) && max(d.absence.bad, d.host.absence.bad) < diskDelay {
			v.reject("placement invariant 5", "%v has only just stopped serving", d)
		}
	}
}

// checkManualStays checks invariant 6. Only a repair moves the data of a manual group, and only to the group's own backends.
func (v *verdict) checkManualStays() {
	for _, g := range v.gains {
		s := v.before.full
		isOwn := (s.Backend(g.move.To) != nil || s.IsVacant(g.move.To)) && v.driveOf(g.move.To).group == g.move.Group
		if !v.isPlanned(g.move.Group) && (!isOwn || v.Action.Kind == healing.Balance) {
			v.reject("placement invariant 6", "an operator has placed group %d", g.move.Group)
		}
		if disk := v.driveOf(g.move.To).main(); v.isPlanned(g.move.Group) && !v.isPlanned(disk.group) {
			v.reject("placement invariant 6", "an operator has reserved %v", disk)
		}
	}
}
