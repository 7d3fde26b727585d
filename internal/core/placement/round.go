package placement

import (
	"cmp"
	"math"
	"slices"

	"github.com/foci-store/foci/internal/core/mutant"
)

// These constants are fractions of a disk's share.
const (
	deadBand   = 0.03  // deadBand is how far a load may differ from the share without causing a move.
	polishBand = 0.02  // polishBand replaces deadBand for slots that move anyway.
	minPiece   = 0.015 // minPiece is the smallest amount that a disk gives up or receives.
	sliver     = 0.005 // sliver is an amount that is too small to justify splitting a range.
)

// maxRuns keeps a backend below the foci.MaxPoints points that a layout allows.
const maxRuns = 250

// span is a range of the ring while a round is planned.
type span struct {
	from, end      uint64
	before, owners []int // before and owners hold the disk of each group at the start and at the end of the round.
	moving         []Slot
	prev, next     *span
	isChanged      bool
	isPinned       bool // isPinned means that the span's move prepares a move of the next round.
}

// width returns the fraction of the ring that the tokens [from, end) cover.
func width(from, end uint64) float64 { return (float64(end-from-1) + 1) / (1 << 64) }

func (s *span) width() float64 { return width(s.from, s.end) }

func (s *span) isBusy() bool { return s.isChanged || len(s.moving) > 0 }

// continues reports whether a slot has the same old and new disk as the preceding slot.
func (s *span) continues(g int) bool {
	return s.prev != nil && s.prev.before[g] == s.before[g] && s.prev.owners[g] == s.owners[g]
}

// disk is a disk while a round is planned. Its Room shrinks with each slot that it gains.
type disk struct {
	Disk
	spans     []*span // spans includes every span in which the disk has a slot.
	runs      []int   // runs holds an upper bound on the disk's number of runs in each group. The bound holds whichever moves finish.
	onMachine []bool  // onMachine reports, for each group, whether the disk's machine has slots of that group.
}

func (d *disk) canGain() bool { return !d.IsDown && !d.IsFixed && !d.IsLeaving }

// round holds the state of one call of the planner.
type round struct {
	disks      []disk
	groups     []Group
	first      *span
	order      []int // order lists the disks so that each failure domain is contiguous.
	levels     []*level
	rules      []*rule // rules is ordered by priority: first the tolerances, then the precautions, which have no floor.
	tolerances []*rule
	layers     []*layer // layers is ordered by the number of groups.
	layerOf    []*layer // layerOf holds the layer that moves each group.
	rivals     [][]int  // rivals holds, for each group, the groups that share a set with it.
	marked     []setWithBaseline
	views      []view
	changes    int

	isGeneral   bool // isGeneral means that any slot may move, but at most one slot per range.
	isChoosy    bool // isChoosy means that a slot stays on its leaving disk if it would be misplaced elsewhere.
	isDisturbed bool // isDisturbed means that moves are running or that the owner of a slot is down.
	lacksRoom   bool // lacksRoom means that the data is too large for a higher tolerance.
}

func newRound(c *Cluster) *round {
	n := len(c.Groups)
	p := &round{groups: c.Groups, disks: make([]disk, len(c.Disks))}
	onMachine := make(map[int][]bool)
	for i, d := range c.Disks {
		if onMachine[d.Machine] == nil {
			onMachine[d.Machine] = make([]bool, n)
		}
		if mutant.On(mutant.PlacementFollowsRoom) {
			d.Size = min(d.Size, d.Room)
		}
		d.Size = max(d.Size, 1)
		p.disks[i] = disk{Disk: d, runs: make([]int, n), onMachine: onMachine[d.Machine]}
	}
	p.addLayers(c.Sets)
	spans := make([]span, len(c.Ranges))
	for i, r := range c.Ranges {
		s := &spans[i]
		*s = span{from: r.From, before: r.Owners, owners: r.Owners, moving: r.Moving}
		if i+1 < len(spans) {
			s.next, s.end = &spans[i+1], c.Ranges[i+1].From
		}
		if i == 0 {
			p.first = s
		} else {
			s.prev = &spans[i-1]
		}
		p.index(s)
		for g := range n {
			p.account(s, g, 1)
		}
		p.isDisturbed = p.isDisturbed || s.isBusy() || p.isDegraded(s)
	}
	p.addLevels()
	p.addRules()
	for i := range p.layers {
		p.setGoals(i)
	}
	return p
}

func (p *round) isDegraded(s *span) bool {
	return slices.ContainsFunc(s.before, func(d int) bool { return d != NoDisk && p.disks[d].IsDown && !p.disks[d].IsFixed })
}

func (p *round) index(s *span) {
	for _, d := range s.owners {
		if d != NoDisk {
			p.disks[d].spans = append(p.disks[d].spans, s)
		}
	}
}

// account adds a slot to the totals of its disk, or subtracts it if sign is -1.
func (p *round) account(s *span, g, sign int) {
	p.countRuns(s, g, sign)
	d, w := s.owners[g], float64(sign)*s.width()
	if d == NoDisk {
		return
	}
	p.disks[d].onMachine[g] = true
	if d != s.before[g] {
		p.disks[d].Room -= w * p.groups[g].Bytes
	}
	for _, l := range p.layers {
		if slices.Contains(l.groups, g) {
			l.load[d] += w
		}
	}
}

// countRuns counts the runs that can start at a slot, whichever moves are carried out.
func (p *round) countRuns(s *span, g, sign int) {
	if s == nil || s.continues(g) {
		return
	}
	for _, d := range slices.Compact([]int{s.before[g], s.owners[g]}) {
		if d != NoDisk && (s.prev == nil || s.prev.before[g] != d || s.prev.owners[g] != d) {
			p.disks[d].runs[g] += sign
		}
	}
}

// assign gives a slot to a disk.
func (p *round) assign(s *span, g, to int) {
	p.account(s, g, -1)
	p.countRuns(s.next, g, -1)
	s.owners = with(s.owners, g, to)
	s.isChanged = !slices.Equal(s.owners, s.before)
	p.account(s, g, 1)
	p.countRuns(s.next, g, 1)
	p.disks[to].spans = append(p.disks[to].spans, s)
	p.changes++
}

// split shortens a span to the width w, and inserts a span for the rest.
func (p *round) split(s *span, w float64) {
	if w <= 0 || w >= s.width() {
		return
	}
	tokens := uint64(w * (1 << 64))
	if tokens == 0 || tokens > s.end-s.from-1 {
		return
	}
	rest := *s
	rest.from, rest.prev = s.from+tokens, s
	if s.next != nil {
		s.next.prev = &rest
	}
	s.end, s.next = rest.from, &rest
	p.index(&rest)
}

// portion returns how much of a slot to give to a disk that wants the given width. It rounds up by at most slack.
func (p *round) portion(s *span, g, to int, want, slack float64) float64 {
	if s.width() <= want+slack {
		want = s.width()
	}
	return min(want, p.room(g, to))
}

// room returns the width of a group that a disk has room for.
func (p *round) room(g, d int) float64 {
	if p.groups[g].Bytes <= 0 {
		return math.Inf(1)
	}
	return p.disks[d].Room / p.groups[g].Bytes
}

// hasRoom reports whether a disk has room for a slot, or for a part that is worth a move. The part must not be empty:
// [round.split] cannot cut off an empty part, so the disk would get the complete slot.
func (p *round) hasRoom(s *span, g, d int) bool {
	return p.room(g, d) >= min(s.width(), max(minPiece*p.layerOf[g].share[d], epsilon))
}

// hasPoints reports whether a move leaves both disks within maxRuns.
func (p *round) hasPoints(s *span, g, to int) bool {
	old := s.before[g]
	startsRun := s.prev == nil || s.prev.before[g] != old
	if !s.isChanged && !startsRun && s.prev.owners[g] == to {
		return true
	}
	return p.disks[to].runs[g] < maxRuns && (old == NoDisk || p.disks[old].runs[g] < maxRuns || startsRun && !s.isChanged)
}

// isFree reports whether disk d can take the slot of group g. The disk must never hold the span's slots for two groups
// of the same set, whichever moves finish.
func (p *round) isFree(s *span, g, d int) bool {
	if mutant.On(mutant.PlacementSharesDisk) {
		return s.owners[g] != d && s.before[g] != d
	}
	for _, h := range p.rivals[g] {
		if s.owners[h] == d || s.before[h] == d {
			return false
		}
	}
	return !slices.ContainsFunc(s.moving, func(m Slot) bool { return m.Disk == d })
}

// These values say where a group already has slots, relative to a disk. Preferring low values saves backends, and keeps
// each group on its own machines.
const (
	onDisk = iota
	onMachine
	elsewhere
)

func (p *round) novelty(g, d int) int {
	switch disk := &p.disks[d]; {
	case disk.runs[g] > 0 || slices.Contains(disk.Backends, g):
		return onDisk
	case disk.onMachine[g]:
		return onMachine
	}
	return elsewhere
}

func (p *round) moves() (moves []Move) {
	for g := range p.groups {
		for s := p.first; s != nil; s = s.next {
			switch {
			case s.owners[g] == s.before[g]:
			case s.continues(g):
				moves[len(moves)-1].End = s.end
			default:
				moves = append(moves, Move{From: s.from, End: s.end, Group: g, Old: s.before[g], New: s.owners[g]})
			}
		}
	}
	return moves
}

// result returns a copy of c in which the round's moves have finished.
func (p *round) result(c *Cluster) *Cluster {
	c = &Cluster{Disks: slices.Clone(c.Disks), Groups: c.Groups, Sets: c.Sets}
	for _, m := range p.moves() {
		bytes := width(m.From, m.End) * c.Groups[m.Group].Bytes
		c.Disks[m.New].Room -= bytes
		if m.Old != NoDisk {
			c.Disks[m.Old].Room += bytes
			c.Disks[m.Old].Backends = nil
		}
	}
	for s := p.first; s != nil; s = s.next {
		if s.prev != nil && slices.Equal(s.owners, s.prev.owners) && slices.Equal(s.moving, s.prev.moving) {
			continue
		}
		c.Ranges = append(c.Ranges, Range{From: s.from, Owners: slices.Clone(s.owners), Moving: s.moving})
		for g, d := range s.owners {
			if d != NoDisk && !slices.Contains(c.Disks[d].Backends, g) {
				c.Disks[d].Backends = append(slices.Clip(c.Disks[d].Backends), g)
			}
		}
	}
	return c
}

// with returns a copy of owners in which disk d has the slot of group g.
func with(owners []int, g, d int) []int {
	owners = slices.Clone(owners)
	owners[g] = d
	return owners
}

func indexes(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}

// sortedBy sorts indexes by ascending key, and returns them.
func sortedBy(all []int, key func(int) float64) []int {
	slices.SortFunc(all, func(a, b int) int { return cmp.Or(cmp.Compare(key(a), key(b)), a-b) })
	return all
}
