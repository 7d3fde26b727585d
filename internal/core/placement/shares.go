package placement

import (
	"math"
	"slices"

	"github.com/foci-store/foci/internal/core/mutant"
)

const (
	MaxFull = 0.85 // MaxFull is how full a disk may become for the sake of a higher tolerance.
	epsilon = 1e-6 // epsilon covers the rounding errors in a sum of shares.
)

// layer combines all sets that have the same groups. If every layer is even, then any mix of buckets fills the disks
// evenly.
type layer struct {
	groups      []int
	own         []int // own lists the groups that belong to no earlier layer.
	needs       []int // needs lists the quorum and the numbers of data shards.
	rules       []*rule
	load, share []float64
	// isTight means that the goals leave no spare place for a slot. Within the goals' limits, the disks have room for
	// no more slots of a range than the layer has groups. Once the goals are reached, two domains cannot exchange their
	// slots of a range without lowering a tolerance.
	isTight bool
	walls   []*level // walls lists the levels at which tight goals keep every slot in its domain. The planner does not search for moves between those domains.
	// isAlmostTight means that the loss of one domain makes the layer tight, so [round.takePrecautions] may move slots.
	isAlmostTight bool
}

func (l *layer) fill(d int) float64    { return l.load[d] / l.share[d] }
func (l *layer) surplus(d int) float64 { return l.load[d] - l.share[d] }

func (p *round) addLayers(sets []Set) {
	sets = slices.Clone(sets)
	for g := range p.groups {
		if !slices.ContainsFunc(sets, func(s Set) bool { return slices.Contains(s.Groups, g) }) {
			sets = append(sets, Set{Groups: []int{g}})
		}
	}
	slices.SortStableFunc(sets, func(a, b Set) int { return len(a.Groups) - len(b.Groups) })
	p.layerOf, p.rivals = make([]*layer, len(p.groups)), make([][]int, len(p.groups))
	for _, set := range sets {
		groups := slices.Sorted(slices.Values(set.Groups))
		i := slices.IndexFunc(p.layers, func(l *layer) bool { return slices.Equal(l.groups, groups) })
		if i < 0 {
			i = len(p.layers)
			p.layers = append(p.layers, &layer{groups: groups, needs: []int{len(groups)/2 + 1}, load: make([]float64, len(p.disks))})
		}
		l := p.layers[i]
		l.needs = union(l.needs, max(1, set.Data))
		if set.Baseline != nil {
			p.marked = append(p.marked, setWithBaseline{set.Baseline, l, float64(max(1, set.Data))})
		}
		for _, g := range groups {
			p.rivals[g] = union(p.rivals[g], groups...)
			if p.layerOf[g] == nil {
				p.layerOf[g], l.own = l, append(l.own, g)
			}
		}
	}
}

func union(all []int, more ...int) []int {
	for _, n := range more {
		if !slices.Contains(all, n) {
			all = append(all, n)
		}
	}
	return all
}

// setGoals chooses the goals and the shares of a layer. It first keeps the present tolerances, and then raises each
// tolerance as far as the hardware and the baselines allow. The data must still fit. Disks that are down are included,
// so an outage does not change the goals or the shares.
func (p *round) setGoals(index int) {
	l, b := p.layers[index], p.boundsOf(index)
	var peak, bytes float64
	var held []*level
	p.confine(l, &b)
	l.share, peak = b.shares(l)
	for _, g := range l.groups {
		bytes += p.groups[g].Bytes / float64(len(l.groups))
	}
	// try sets a goal if that is possible, with the limit that leaves the most space.
	try := func(r *rule, goal int, maxPeak, affordable float64) bool {
		best, spare, lowest := *r, len(r.groups)-r.need, unlimited
		for limit := spare / goal; limit > 0 && (goal > 1 || limit == spare); limit-- {
			r.goal, r.limit, r.extra = goal, limit, spare-goal*limit
			share, newPeak := b.shares(l)
			lowest = min(lowest, newPeak)
			if newPeak < min(maxPeak, affordable) {
				best, l.share, peak, maxPeak = *r, share, newPeak, newPeak*(1-deadBand)
			}
		}
		*r = best
		if isMissed := lowest < unlimited && r.goal != goal; isMissed && lowest >= affordable {
			held = append(held, r.level)
		} else if isMissed {
			p.lacksRoom = true
		}
		return r.goal == goal
	}
	isShrinking := slices.ContainsFunc(p.order, func(d int) bool { return p.mayLower(d) && l.load[d] > 0 })
	for _, r := range l.rules {
		if r.floors[0] > 0 && !isShrinking {
			try(r, r.floors[0], unlimited, unlimited)
		}
	}
	present := peak
	for _, r := range l.rules {
		for isRaised := !mutant.On(mutant.PlacementPrefersSpace); isRaised; {
			isRaised = try(r, r.goal+1, max(MaxFull/bytes, peak*(1+deadBand)), p.affordablePeak(l, r, r.goal+1, present))
		}
	}
	for _, r := range l.rules {
		if r.goal == 0 && slices.Contains(held, r.level) {
			p.guard(l, &b, r, p.affordablePeak(l, r, 1, present))
		}
	}
	p.findWalls(l, &b)
	p.addPrecautions(l, &b)
}

// addPrecautions adds rules that keep a layer's own groups one slot below each domain's limit. The domain can then
// still take a lost replica of an earlier layer. A domain is exempt if the rule would cost space, except during a
// rebuild.
func (p *round) addPrecautions(l *layer, b *bounds) {
	for _, r := range l.rules {
		n, limit := len(l.own), r.limit-1
		if limit < 1 || limit >= n || n == len(l.groups) {
			continue
		}
		guarded := &level{domainOf: indexes(len(p.disks)), scratch: make([]int, len(p.disks))}
		used := 0
		for _, disks := range r.domains {
			own := 0.0
			for _, d := range disks {
				own += l.share[d] - b.low[d]
			}
			if own < float64(limit)+sliver || p.isDisturbed {
				for _, d := range disks {
					guarded.domainOf[d] = disks[0]
				}
			}
			if b.sum(b.maxDensity, disks...) > 0 {
				used++
			}
		}
		p.rules = append(p.rules, &rule{level: guarded, groups: l.own, need: n - limit, goal: 1, limit: limit})
		l.isAlmostTight = l.isAlmostTight || (used-1)*r.limit == len(l.groups)
	}
}

func (p *round) findWalls(l *layer, b *bounds) {
	isTight := func(rules ...*rule) bool {
		return b.restricted(rules, true).sum(b.maxDensity, b.all...) < float64(len(l.groups))+sliver
	}
	l.isTight = isTight(l.rules...)
	for _, r := range l.rules {
		if l.isTight && !r.isUnmet() && r.extra == 0 && isTight(r) {
			for _, inner := range p.layers {
				if l.contains(inner) {
					inner.walls = append(inner.walls, r.level)
				}
			}
		}
	}
}

func (l *layer) contains(inner *layer) bool {
	return !slices.ContainsFunc(inner.groups, func(g int) bool { return !slices.Contains(l.groups, g) })
}

// bounds holds the lowest and the highest share of each disk. Between them, shares are proportional to the sizes.
type bounds struct {
	all             []int
	size, low, high []float64
	maxDensity      float64 // maxDensity is the share per byte at which every disk has its highest share.
}

func (p *round) boundsOf(index int) bounds {
	l, n := p.layers[index], len(p.disks)
	b := bounds{all: p.order, size: make([]float64, n), low: make([]float64, n), high: make([]float64, n)}
	for _, inner := range p.layers[:index] {
		if l.contains(inner) {
			copy(b.low, inner.share)
		}
	}
	for d := range p.disks {
		b.size[d] = p.disks[d].Size
		b.maxDensity = max(b.maxDensity, 1/b.size[d])
		if p.disks[d].IsFixed {
			b.low[d], b.high[d] = l.load[d], l.load[d]
		} else if !p.disks[d].IsLeaving {
			b.high[d] = 1
		}
	}
	return b
}

// sum returns the total share of some disks at a density, which is a share per byte.
func (b *bounds) sum(density float64, disks ...int) (total float64) {
	for _, d := range disks {
		switch share := density * b.size[d]; {
		case share > b.high[d]:
			total += b.high[d]
		case share < b.low[d]:
			total += b.low[d]
		default:
			total += share
		}
	}
	return total
}

// solve returns the highest density at which an ascending function is at most the limit.
func (b *bounds) solve(limit float64, f func(density float64) float64) float64 {
	low, high := b.maxDensity/(1<<64), b.maxDensity
	for range 36 {
		if mid := math.Sqrt(low * high); f(mid) <= limit {
			low = mid
		} else {
			high = mid
		}
	}
	return low
}

// limit lowers the highest shares of some disks until their sum is at most the total.
func (b *bounds) limit(disks []int, total float64) {
	if b.sum(b.maxDensity, disks...) <= total {
		return
	}
	density := b.solve(total, func(density float64) float64 { return b.sum(density, disks...) })
	for _, d := range disks {
		b.high[d] = b.sum(density, d)
	}
}

// excess returns how much of a rule's allowance (its extra field) the shares use at a density.
func (b *bounds) excess(r *rule, density float64) (excess float64) {
	for _, disks := range r.domains {
		excess += max(0, b.sum(density, disks...)-float64(r.limit))
	}
	return excess
}

// restricted returns the bounds after applying the rules' limits, beginning with the last rule. The slots that a rule
// allows beyond its limit (the "extra" slots) go to the largest domains.
func (b *bounds) restricted(rules []*rule, withExtra bool) *bounds {
	b = &bounds{b.all, b.size, b.low, slices.Clone(b.high), b.maxDensity}
	for _, r := range slices.Backward(rules) {
		if r.goal == 0 {
			continue
		}
		density := 0.0
		if r.extra > 0 && withExtra {
			density = b.solve(float64(r.extra), func(density float64) float64 { return b.excess(r, density) })
		}
		for _, disks := range r.domains {
			b.limit(disks, max(float64(r.limit), b.sum(density, disks...)))
		}
	}
	return b
}

// shares returns the most even shares that reach a layer's goals, and the highest density of a disk. That density is
// infinite if the goals cannot be reached.
func (b *bounds) shares(l *layer) (share []float64, peak float64) {
	slots := float64(len(l.groups))
	isShort := func(b *bounds) bool { return b.sum(b.maxDensity, b.all...) < slots-epsilon }
	even := b.restricted(l.rules, true)
	if isShort(even) {
		// The extra slots may have gone to a machine whose zone cannot use them, so hand them out last.
		even = b.restricted(l.rules, false)
		strict := slices.DeleteFunc(slices.Clone(l.rules), func(r *rule) bool { return r.extra > 0 })
		// The zones may need their own extra slots first, so each further attempt omits one more rule from its first pass.
		for i := 0; i < len(l.rules) && isShort(even); i++ {
			if i > 0 && l.rules[i-1].extra == 0 {
				continue
			}
			first := b.restricted(slices.Concat(strict, l.rules[i:]), false)
			isBroken := func(r *rule) bool { return r.extra > 0 && first.excess(r, b.maxDensity) > float64(r.extra)+epsilon }
			if !slices.ContainsFunc(l.rules[:i], isBroken) {
				first.low, first.high = first.high, b.high
				even = first.restricted(strict, false).restricted(l.rules, true)
			}
		}
	}
	if isShort(even) {
		peak = unlimited
	}
	even.limit(b.all, slots)
	for d, share := range even.high {
		if b.low[d] < b.high[d] {
			peak = max(peak, share/b.size[d])
			even.high[d] = max(share, epsilon*epsilon)
		}
	}
	return even.high, peak
}
