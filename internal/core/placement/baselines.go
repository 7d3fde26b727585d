package placement

import (
	"math"
	"slices"
)

var unlimited = math.Inf(1)

const (
	// KeptSpace is the fraction of a [Baseline]'s usable space that must remain when an automatic step trades space for
	// a higher tolerance.
	KeptSpace = 0.9
	// diskKind is the kind of domain that holds a single disk. Baselines do not limit this kind, because saving space
	// never justifies keeping two slots of a range on one disk.
	diskKind = 5
)

// baselineKinds lists the kinds of domain whose tolerances a baseline holds: zones, machines, nodes and devices.
var baselineKinds = [...]int{0, 1, 2, 4}

// Baseline holds the highest usable space and tolerances that a set has reached.
// A set without a baseline gets the best tolerance, whatever space that costs.
type Baseline struct {
	// Usable is the highest value of [Space.Usable]. If it is 0, the usable space at the present tolerances is used
	// instead.
	Usable float64
	// Quorum and Data hold the highest tolerances of zones, machines, nodes and devices. The planner may give up any
	// amount of space to restore these tolerances.
	Quorum, Data [len(baselineKinds)]int
	// IgnoresSpace means that only the baselines of larger sets limit this set.
	IgnoresSpace bool
	// IsConfined means that the set uses no further disks, because it has too few replicas to make that safe.
	IsConfined bool
}

// had reports whether the set has reached a tolerance before.
func (s setWithBaseline) had(r *rule, goal int) bool {
	for i, kind := range baselineKinds {
		isReached := r.need == len(r.groups)/2+1 && s.Quorum[i] >= goal || float64(r.need) == s.data && s.Data[i] >= goal
		if isReached && slices.Contains(r.kinds, kind) {
			return true
		}
	}
	return false
}

// setWithBaseline is a set that has a baseline.
type setWithBaseline struct {
	*Baseline
	layer *layer
	data  float64
}

// affordablePeak returns the highest density at which a layer may reach a rule's goal. The argument named "present" is
// the density at the layer's present tolerances. A layer's groups also store the buckets of the layers that contain it.
func (p *round) affordablePeak(l *layer, r *rule, goal int, present float64) float64 {
	peak := unlimited
	for _, s := range p.marked {
		switch {
		case slices.Contains(r.kinds, diskKind), s.layer == l && s.had(r, goal):
			return unlimited
		case !s.layer.contains(l), s.IgnoresSpace:
		case s.Usable == 0:
			peak = min(peak, present/(KeptSpace+deadBand))
		default:
			peak = min(peak, s.data/(s.Usable*(KeptSpace+deadBand)))
		}
	}
	return max(peak, present*(1+sliver))
}

// confine keeps a confined layer on the disks that it uses.
func (p *round) confine(l *layer, b *bounds) {
	if !slices.ContainsFunc(p.marked, func(s setWithBaseline) bool { return s.layer == l && s.IsConfined }) ||
		slices.ContainsFunc(p.order, func(d int) bool { return p.disks[d].IsLeaving && l.load[d] > 0 }) {
		return
	}
	high := slices.Clone(b.high)
	for d, load := range l.load {
		if load == 0 {
			high[d] = b.low[d]
		}
	}
	if confined := (bounds{b.all, b.size, b.low, high, b.maxDensity}); confined.sum(b.maxDensity, b.all...) >= float64(len(l.groups))-epsilon {
		b.high = high
	}
}

// guard handles a rule whose tolerance stays at 0 to save space. The layer may still survive the failure of some of the
// rule's domains. guard limits the slots in each such domain, so that the layer still survives those failures after
// later moves. It does nothing if the limit would reduce the layer's present space. The limit never prevents a rebuild,
// because it is added as a rule without a floor.
func (p *round) guard(l *layer, b *bounds, r *rule, affordable float64) {
	spare, isCritical := len(r.groups)-r.need, make([]bool, len(r.domains))
	for s := p.first; s != nil; s = s.next {
		slots := map[int]int{}
		for _, g := range r.groups {
			if d := s.owners[g]; d != NoDisk {
				slots[r.domainOf[d]]++
				isCritical[r.domainOf[d]] = isCritical[r.domainOf[d]] || slots[r.domainOf[d]] > spare
			}
		}
	}
	guarded := &level{domainOf: indexes(len(p.disks)), scratch: make([]int, len(p.disks))}
	limited := bounds{b.all, b.size, b.low, slices.Clone(b.high), b.maxDensity}
	for domain, disks := range r.domains {
		if isCritical[domain] {
			continue
		}
		limited.limit(disks, float64(spare))
		for _, d := range disks {
			guarded.domainOf[d] = disks[0]
		}
	}
	for d, load := range l.load {
		affordable = max(affordable, (1+deadBand)*load/b.size[d])
	}
	if share, peak := limited.shares(l); peak < affordable {
		l.share, b.high = share, limited.high
		if spare > 0 {
			p.rules = append(slices.Clip(p.rules), &rule{level: guarded, groups: r.groups, need: r.need, goal: 1, limit: spare})
		}
	}
}

// Ideal returns the usable space of a set if every disk had exactly its share. It is much cheaper than [Cluster.Settle].
func (c *Cluster) Ideal(set int) float64 {
	p, groups := newRound(c), slices.Sorted(slices.Values(c.Sets[set].Groups))
	l, perGroup := p.layers[slices.IndexFunc(p.layers, func(l *layer) bool { return slices.Equal(l.groups, groups) })], unlimited
	for d, share := range l.share {
		perGroup = min(perGroup, p.disks[d].Size/share)
	}
	return perGroup * float64(c.Sets[set].Data)
}
