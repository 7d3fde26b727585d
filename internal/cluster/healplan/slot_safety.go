package healplan

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/placement"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/remedy"
)

// This file checks the moves of planned disks against the ring. It shares no code with the planner that proposes them.

// These obstacles concern planned disks.
var (
	noQuorum = &healing.Obstacle{
		Reason: healing.NoQuorum, Text: "too few other replicas would serve while the data changes its disk",
		Fix: remedy.Only("bring the failed disks and nodes back or replace them, and end their maintenance"),
	}
	lessTolerance = &healing.Obstacle{
		Reason: healing.LessTolerance, Text: "the cluster would survive fewer failures of disks, machines or zones",
		Fix: remedy.Only("bring the failed disks and nodes back, or add a machine with %v", addNodeCommand),
	}
	tooFewDisks = &healing.Obstacle{Reason: healing.NoTarget, Text: placement.ErrTooFewDisks.Error(), Fix: remedy.Steps{addDisk}}
	noRoom      = &healing.Obstacle{
		Reason: healing.NoRoom, Text: "the disks that could take the data have too little room",
		Fix: remedy.Steps{
			addDisk,
			remedy.Lose("or delete data, and run %v", remedy.Run("foci gc --wait")),
			remedy.Do("if a disk also holds other files, set its size with %v", remedy.Run("foci disk limit ID SIZE")),
		},
	}
	changeRuns = &healing.Obstacle{
		Reason: healing.Busy, Text: "the running change of redundancy must finish first",
		Fix: remedy.Only("if the change waits for a disk that is gone, replace that disk, or run %v", remedy.Run("foci layout groups --cancel")),
	}
	movesRun = &healing.Obstacle{Reason: healing.Busy, Text: "the running moves must finish first"}
)

const addDiskCommand, addNodeCommand remedy.Command = "foci disk add NODE --dir DIR", "foci node add ADDRESS"

var addDisk = remedy.Do("replace any failed disk, or add a disk with %v or a machine with %v", addDiskCommand, addNodeCommand)

// safeMoves returns the planner's moves that may start in a layout, and the obstacle of the first rejected move. The
// argument isRefill means that the moves skip the copy phase and start as switched moves.
func (p *planner) safeMoves(l *layout.Layout, m *layout.Model, moves []placement.Move, isRefill bool) (safe []placement.Move, o *healing.Obstacle) {
	busy := make(map[placement.Slot]foci.BackendID)
	for i := range l.Backends {
		b := p.backends[l.Backends[i].ID]
		if b == nil || b.Stage == healing.Draining { // The disk gets a new backend instead.
			continue
		}
		if b.Disk.State != healing.Serving || b.Move != nil && b.Move.IsSwitched && (!isRefill || b.Move.IsAccepted) {
			busy[placement.Slot{Group: slices.Index(m.GroupIDs, b.Group), Disk: m.DiskOf(b.ID)}] = b.ID
		}
	}
	for _, move := range moves {
		candidate := p.candidate(m.GroupIDs[move.Group], move.From, move.End)
		obstacle := movesRun
		// A damaged backend that gives up its own slots begins to drain with these moves.
		if id, isBusy := busy[placement.Slot{Group: move.Group, Disk: move.New}]; !isBusy || id == m.DiskIDs[move.Old] {
			obstacle = cmp.Or(p.checkRelease(p.now, candidate), p.checkSlots(p.now.Ring, candidate, m.DiskIDs[move.New]))
		}
		if obstacle == nil {
			safe = append(safe, move)
		}
		o = cmp.Or(o, obstacle)
	}
	return safe, o
}

// candidate returns a move, without a target, that takes a range from its present owners.
func (p *planner) candidate(g foci.Group, from, end uint64) *layout.Move {
	m := &layout.Move{Group: g}
	for _, f := range p.now.Ring.Fragments(0, []ring.Held{{Range: ring.Range{From: from, To: end}}}) { // No group has the number 0.
		for _, t := range f.TokenRanges {
			owner, _ := p.now.Ring.OwnerAt(g, t.First)
			m.TokenRanges = append(m.TokenRanges, layout.TokenRange{From: layout.Point(t.First), End: layout.Point(t.Last + 1), Owner: owner.Backend})
		}
	}
	return m
}

// checkRelease returns an obstacle unless the ranges of a move can leave their owners (invariants 2 and 6).
func (p *planner) checkRelease(s *layout.Snapshot, m *layout.Move) *healing.Obstacle {
	if o := p.checkSources(s, m); o != nil && !mutant.On(mutant.HealingWithoutSources) {
		return o
	}
	if !p.keepsQuorum(s, m) {
		return noQuorum
	}
	return nil
}

// verified returns the edited layout if its new moves remain safe once all other moves have finished.
// [planner.safeMoves] has checked each move alone.
func (p *planner) verified(next *layout.Layout, err error) (*layout.Layout, *healing.Obstacle) {
	if err == nil {
		err = p.now.CheckSuccessor(next)
	}
	if err != nil {
		return nil, diskObstacle(err)
	}
	final, err := next.Forecast().Ring()
	if err != nil {
		return nil, diskObstacle(err)
	}
	p.added = make(map[foci.BackendID]foci.BackendID)
	for i := range next.Backends {
		if b := &next.Backends[i]; p.now.Backend(b.ID) == nil {
			p.added[b.ID] = b.Disk
		}
	}
	for _, m := range next.Moves {
		if old := p.now.MoveTo(m.To); old != nil {
			m.TokenRanges = slices.DeleteFunc(slices.Clone(m.TokenRanges), func(a layout.TokenRange) bool { return slices.Contains(old.TokenRanges, a) })
		}
		if o := p.checkSlots(final, &m, p.diskOf(m.To)); o != nil {
			return nil, o
		}
	}
	return next, nil
}

func (p *planner) diskOf(id foci.BackendID) foci.BackendID {
	if b := p.now.Backend(id); b != nil {
		return b.DiskID()
	}
	return p.added[id]
}

// checkSlots returns an obstacle if a move would put two replicas or shards of the same objects on one disk, or would
// lower the number of failures that a bucket survives now. The ring gives the owners in the other groups.
func (p *planner) checkSlots(r *ring.Ring, m *layout.Move, disk foci.BackendID) *healing.Obstacle {
	if mutant.On(mutant.HealingLowersTolerance) {
		return nil
	}
	held := make([]ring.Held, len(m.TokenRanges))
	for i, a := range m.TokenRanges {
		held[i] = ring.Held{Range: ring.Range{From: uint64(a.From), To: uint64(a.End)}, By: a.Owner}
	}
	for _, f := range r.Fragments(m.Group, held) {
		for i, pl := range p.allPlacements() {
			if slices.Contains(pl.Groups, m.Group) && (p.mayRegain(disk, m.Group, pl, f) || !p.keepsTolerance(i, f.Owners, m.Group, disk)) {
				return lessTolerance
			}
		}
	}
	return nil
}

// mayRegain reports whether undoing a switched move in another group would return a slot of fragment f to the disk.
func (p *planner) mayRegain(disk foci.BackendID, g foci.Group, pl layout.Placement, f ring.Fragment) bool {
	for _, o := range f.Owners {
		m := p.now.MoveTo(o.Backend)
		if m == nil || m.Switched == 0 || o.Group == g || !slices.Contains(pl.Groups, o.Group) {
			continue
		}
		for _, a := range m.TokenRanges {
			old := ring.Range{From: uint64(a.From), To: uint64(a.End)}
			if p.diskOf(a.Owner) == disk && slices.ContainsFunc(f.TokenRanges, func(t ring.TokenRange) bool {
				return old.Contains(t.First) || t.First <= old.From && old.From <= t.Last
			}) {
				return true
			}
		}
	}
	return false
}

// keepsTolerance reports whether a disk may replace the owner of a range in group g. The range's tolerance is allowed
// to fall as low as the tolerance of the placement's weakest range. The placement argument is an index into
// allPlacements. Backends that do not serve count as lost.
func (p *planner) keepsTolerance(placement int, owners []ring.Member, g foci.Group, disk foci.BackendID) bool {
	pl, mayLower := p.allPlacements()[placement], false
	live, devices := p.liveHealth(), make(map[foci.BackendID]uint64)
	slot := func(g foci.Group, disk foci.BackendID) ring.Backend {
		id := foci.BackendID{byte(g), byte(g >> 8), 1} // Two slots may already share a disk.
		devices[id] = live.Disks[disk]
		return ring.Backend{ID: id, Node: p.now.Backend(disk).Node, Group: g, Weight: 1, Points: []uint64{0}}
	}
	var before []ring.Backend
	after := []ring.Backend{slot(g, disk)}
	for _, o := range owners {
		if !slices.Contains(pl.Groups, o.Group) {
			continue
		}
		s := slot(o.Group, p.diskOf(o.Backend))
		if o.Group == g {
			mayLower = p.now.Backend(p.diskOf(o.Backend)).MayLower
		} else if p.diskOf(o.Backend) == disk {
			return false
		}
		if live.Failed[o.Backend] {
			continue
		}
		before = append(before, s)
		if o.Group != g {
			after = append(after, s)
		}
	}
	sharesDomain := func(o ring.Backend) bool {
		n, at := after[0].Node, live.Places
		return at.ZoneOf(o.Node) == at.ZoneOf(n) || at.MachineOf(o.Node) == at.MachineOf(n) || devices[o.ID] == live.Disks[disk]
	}
	// A move cannot lower the tolerance if the slot is lost, or if the new disk shares no failure domain with the other
	// owners. Most moves are therefore accepted without building a ring.
	if mayLower || len(after) > len(before) || !slices.ContainsFunc(after[1:], sharesDomain) {
		return true
	}
	toleranceOf := func(slots []ring.Backend) layout.Tolerance {
		r, err := ring.New(slots)
		if err != nil || len(slots) == 0 {
			return layout.UniformTolerance(-1)
		}
		return pl.ToleranceOn(r, layout.Health{Disks: devices, Places: live.Places})
	}
	old, t := toleranceOf(before), toleranceOf(after)
	if !isLower(t, old) {
		return true
	}
	if _, isKnown := p.tolerances[placement]; !isKnown {
		p.tolerances[placement] = pl.ToleranceOn(p.now.Ring, live)
	}
	return !isLower(t, old.Min(p.tolerances[placement]))
}

func isLower(t, old layout.Tolerance) bool { return t.Below(old) || t.BelowInPlaces(old) }

// liveHealth returns the shared devices, the places, and the backends that do not serve.
func (p *planner) liveHealth() layout.Health {
	if p.health.Disks != nil {
		return p.health
	}
	p.health = layout.Health{Failed: make(map[foci.BackendID]bool), Disks: make(map[foci.BackendID]uint64), Places: p.places}
	for _, b := range p.cluster.Backends {
		p.health.Failed[b.ID], p.health.Disks[b.ID] = b.Disk.State != healing.Serving, p.seen.Disks[b.ID].Device
		if b.Main != nil {
			p.health.Disks[b.ID] = cmp.Or(p.seen.Disks[b.Main.ID].Device, binary.BigEndian.Uint64(b.Main.ID[:]))
		}
	}
	return p.health
}

// isStalled reports whether a move cannot finish unless hardware returns.
func (p *planner) isStalled(m *layout.Move) bool {
	if p.backends[m.To].IsAbsent() || !m.Accepted && p.checkSources(p.now, m) != nil {
		return true
	}
	return m.Switched == 0 && slices.ContainsFunc(p.now.Fragments(m), func(f ring.Fragment) bool {
		return slices.ContainsFunc(f.Owners, func(o ring.Member) bool {
			return p.backends[o.Backend] != nil && !p.now.InSync(o.Backend, f.TokenRanges) && p.isStalled(p.now.MoveTo(o.Backend))
		})
	})
}

// hasLiveMoves reports whether a planned backend has a move that is not stalled.
func (p *planner) hasLiveMoves() bool {
	return slices.ContainsFunc(p.cluster.Backends, func(b *healing.Backend) bool {
		return b.IsPlanned && b.Move != nil && !p.isStalled(p.now.MoveTo(b.ID))
	})
}
