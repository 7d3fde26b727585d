package placement

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci/internal/core/mutant"
)

// level divides the disks into failure domains.
type level struct {
	domainOf []int
	domains  [][]int
	kinds    []int // kinds lists the kinds of domain that divide the disks in this way, beginning with 0 for zones.
	scratch  []int // scratch has a counter for each domain, which is zero between calls.
}

// view says which disks count as lost.
type view func(*disk) bool

func isLeaving(d *disk) bool { return d.IsLeaving }

// rule is one tolerance. It says how many domains of a level can fail while enough of a set's slots survive.
type rule struct {
	*level
	groups []int
	need   int    // need is the number of slots that must survive.
	floors [2]int // floors holds the tolerance of the weakest range in each view.
	goal   int
	// A range reaches the goal if no domain holds more slots than the limit field. Together, the domains may exceed
	// that limit by the number of slots in the extra field.
	limit, extra int
}

func (r *rule) isUnmet() bool { return r.floors[0] < r.goal }

// addLevels adds the levels from the largest domains to the smallest. It omits the levels that no move can affect.
func (p *round) addLevels() {
	var all []*level
	for kind, key := range []func(*disk) (id uint64, isKnown bool){
		func(d *disk) (uint64, bool) { return uint64(d.Zone), true },
		func(d *disk) (uint64, bool) { return uint64(d.Machine), true },
		func(d *disk) (uint64, bool) { return uint64(d.Node), true },
		func(d *disk) (uint64, bool) { return d.IndexDevice, d.IndexDevice != 0 },
		func(d *disk) (uint64, bool) { return d.Device, d.Device != 0 },
		func(*disk) (uint64, bool) { return 0, false },
	} {
		l, numbers := &level{domainOf: make([]int, len(p.disks))}, make(map[uint64]int)
		for d := range p.disks {
			id, isKnown := key(&p.disks[d])
			if !isKnown || numbers[id] == 0 {
				l.domains = append(l.domains, nil)
				numbers[id] = len(l.domains)
			}
			l.domainOf[d] = numbers[id] - 1
			l.domains[numbers[id]-1] = append(l.domains[numbers[id]-1], d)
		}
		l.scratch = make([]int, len(l.domains))
		if i := slices.IndexFunc(all, func(o *level) bool { return slices.Equal(o.domainOf, l.domainOf) }); i >= 0 {
			l = all[i]
		} else {
			all = append(all, l)
		}
		l.kinds = append(l.kinds, kind)
	}
	p.levels = slices.DeleteFunc(all, func(l *level) bool {
		return len(l.domains) == 1 || len(l.domains) == len(p.disks) && !p.sharesDisks()
	})
	p.order = sortedBy(indexes(len(p.disks)), func(d int) float64 { return -p.disks[d].Size })
	for _, l := range slices.Backward(p.levels) {
		sizes := make([]float64, len(l.domains))
		for d, domain := range l.domainOf {
			sizes[domain] += p.disks[d].Size
		}
		slices.SortStableFunc(p.order, func(a, b int) int {
			a, b = l.domainOf[a], l.domainOf[b]
			return cmp.Or(cmp.Compare(sizes[b], sizes[a]), a-b)
		})
	}
}

// sharesDisks reports whether a disk holds a range's slots for two groups of the same set. That can happen if a new set
// combines existing groups.
func (p *round) sharesDisks() bool {
	for s := p.first; s != nil; s = s.next {
		for g, d := range s.owners {
			if d != NoDisk && slices.ContainsFunc(p.rivals[g], func(h int) bool { return h != g && s.owners[h] == d }) {
				return !mutant.On(mutant.PlacementSharesDisk)
			}
		}
	}
	return false
}

func (p *round) addRules() {
	// The first view counts a disk that is down as lost only if the disk is also leaving, so that an outage permits no
	// additional move.
	p.views = []view{func(d *disk) bool { return d.IsDown && d.IsLeaving }}
	if slices.ContainsFunc(p.disks, func(d disk) bool { return d.IsDown && !d.IsLeaving }) {
		p.views = append(p.views, func(d *disk) bool { return d.IsDown })
	}
	for _, l := range p.layers {
		for _, level := range p.levels {
			for _, need := range l.needs {
				r := &rule{level: level, groups: l.groups, need: need}
				for v, isLost := range p.views {
					r.floors[v] = p.weakest(r, isLost)
				}
				l.rules = append(l.rules, r)
			}
		}
		p.rules = append(p.rules, l.rules...)
	}
	p.tolerances = p.rules
}

// weakest returns the highest tolerance that the weakest range can have during the round.
func (p *round) weakest(r *rule, isLost view) int {
	worst := len(r.groups)
	for s := p.first; s != nil; s = s.next {
		t := p.tolerance(r, s.before, isLost)
		if s.isChanged {
			t = max(t, p.tolerance(r, s.owners, isLost))
		}
		worst = min(worst, t)
	}
	return worst
}

// count appends the numbers of slots in the domains to counts, in descending order. It also returns their sum.
func (p *round) count(counts []int, r *rule, owners []int, isLost view) (_ []int, total int) {
	for _, g := range r.groups {
		if d := owners[g]; d != NoDisk && !isLost(&p.disks[d]) {
			n := &r.scratch[r.domainOf[d]]
			if *n == 0 {
				counts = append(counts, 1)
			} else {
				counts[slices.Index(counts, *n)]++
			}
			*n++
			total++
		}
	}
	for _, g := range r.groups {
		if d := owners[g]; d != NoDisk {
			r.scratch[r.domainOf[d]] = 0
		}
	}
	return counts, total
}

// tolerance returns how many domains of a range can fail, or -1 if too many slots are lost already.
func (p *round) tolerance(r *rule, owners []int, isLost view) int {
	counts, left := p.count(make([]int, 0, 16), r, owners, isLost)
	failures := -1
	for left >= r.need {
		failures++
		left -= counts[failures]
	}
	return failures
}

// misplaced returns how many slots must move before a range can reach a rule's goal, not counting the slots on leaving
// disks.
func (p *round) misplaced(r *rule, owners []int) int {
	counts, _ := p.count(make([]int, 0, 16), r, owners, isLeaving)
	left, excess := len(r.groups), 0
	for i, n := range counts {
		if i < r.goal {
			left -= n
		}
		excess += max(0, n-r.limit)
	}
	if left >= r.need {
		return 0
	}
	return excess - r.extra
}

// cost holds the misplaced slots of a range for each rule, or nil if there are none. Costs compare lexicographically.
type cost []int

func (c cost) isBelow(o cost) bool { return slices.Compare(c, o) < 0 }

func (p *round) cost(owners []int) (c cost) {
	for i, r := range p.rules {
		if n := p.misplaced(r, owners); n > 0 {
			if c == nil {
				c = make(cost, len(p.rules))
			}
			c[i] = n
		}
	}
	return c
}

// mayLower reports whether the floors do not apply to moves from a disk.
func (p *round) mayLower(d int) bool {
	return d == NoDisk || p.disks[d].IsLeaving && p.disks[d].MayLower
}

// isSafe reports whether a range is at least as strong as the weakest range, after a move from the given disk.
func (p *round) isSafe(owners []int, from int) bool {
	for _, r := range p.tolerances {
		for v, isLost := range p.views {
			if !p.mayLower(from) && p.tolerance(r, owners, isLost) < r.floors[v] {
				return false
			}
		}
	}
	return true
}

// isHarmless reports whether a move is safe, and takes the range no further from any goal. A move that only gains space
// must be harmless. Being safe is not enough, because a floor can be temporarily low.
func (p *round) isHarmless(s *span, g, to int) bool {
	if mutant.On(mutant.PlacementLowersTolerance) || !p.joinsRival(s, g, to) {
		return true
	}
	after := append(make([]int, 0, 16), s.owners...)
	after[g] = to
	for _, r := range p.rules {
		if n := p.misplaced(r, after); n > 0 && (n > p.misplaced(r, s.owners) ||
			p.tolerance(r, after, isLeaving) < p.tolerance(r, s.owners, isLeaving)) {
			return false
		}
	}
	return p.isSafe(after, s.before[g])
}

// joinsRival reports whether a move takes a slot into a domain that holds a rival slot. Two slots of a range are rivals
// if their groups share a set.
func (p *round) joinsRival(s *span, g, to int) bool {
	for _, l := range p.levels {
		if l.domainOf[to] == l.domainOf[s.owners[g]] {
			continue
		}
		for _, h := range p.rivals[g] {
			if d := s.owners[h]; d != NoDisk && l.domainOf[d] == l.domainOf[to] {
				return true
			}
		}
	}
	return false
}

// postponeLowering removes a move from the round if the move could undo a gain in tolerance. Other moves of the round
// may finish first and raise the tolerance, and this move would then lower it again. It reports whether it removed any
// move.
func (p *round) postponeLowering() (found bool) {
	if mutant.On(mutant.PlacementLowersTolerance) {
		return false
	}
	var changed []*span
	for s := p.first; s != nil; s = s.next {
		if s.isChanged {
			changed = append(changed, s)
		}
	}
	for _, r := range p.tolerances {
		for _, isLost := range p.views {
			// The moves that raise this floor stay, so the round never becomes empty.
			floor := p.weakest(r, isLost)
			for _, s := range changed {
				if t := p.tolerance(r, s.owners, isLost); t >= floor || t >= p.tolerance(r, s.before, isLost) {
					continue
				}
				for g, old := range s.before {
					if old != s.owners[g] && !p.mayLower(old) {
						p.assign(s, g, old)
						found = true
					}
				}
			}
		}
	}
	return found
}
