// Package spread assigns groups to nodes, so that each failure domain holds as few groups of a bucket as possible.
// A failure domain is a machine or a zone.
//
// The caller names the domain of each node, and then calls one of these functions:
//
//   - [Found] for the nodes of a new cluster.
//   - [Join] for a node that adds itself to a cluster.
//   - [Plan] to correct an existing cluster.
//
// The functions are pure, and equal arguments give equal results.
package spread

import (
	"cmp"
	"maps"
	"math/bits"
	"slices"

	"github.com/foci-store/foci"
)

// Member stands for the backends that one node has in one group.
type Member struct {
	Domain string
	Group  foci.Group
	Weight uint64
}

// MaxLinked is the largest number of groups that [Plan] handles together. Two groups are linked if they are in the same
// set, or in sets that overlap.
const MaxLinked = 16

// Plan returns a new group for each member. The goal is that each domain holds as few groups of each set as possible,
// and Plan reaches it with the fewest changes. Every group keeps a member. Among such plans, Plan prefers a plan in
// which the groups have similar weights. Next it prefers a plan that moves the last members, so that the first members
// still cover all groups.
//
// A set lists the groups of a bucket. If the sets contradict each other, the earlier sets take precedence, and no set
// becomes worse. If more than [MaxLinked] groups are linked, Plan leaves their members unchanged.
func Plan(members []Member, sets [][]foci.Group) []foci.Group {
	result := make([]foci.Group, len(members))
	for i := range members {
		result[i] = members[i].Group
	}
	for _, groups := range linked(sets) {
		if len(groups) <= MaxLinked {
			newProblem(members, groups, sets).solve(result)
		}
	}
	return result
}

// linked returns the unions of the sets that overlap.
func linked(sets [][]foci.Group) (unions [][]foci.Group) {
	for _, set := range sets {
		union := slices.Clone(set)
		var others [][]foci.Group
		for _, u := range unions {
			if slices.ContainsFunc(u, func(g foci.Group) bool { return slices.Contains(set, g) }) {
				union = append(union, u...)
			} else {
				others = append(others, u)
			}
		}
		slices.Sort(union)
		others = append(others, slices.Compact(union))
		unions = others
	}
	return unions
}

// mask is a set of groups. Bit i stands for problem.groups[i].
type mask uint32

func (m mask) size() int      { return bits.OnesCount32(uint32(m)) }
func (m mask) has(i int) bool { return m>>i&1 != 0 }

// domain is a failure domain with its members.
type domain struct {
	members []int // members holds indexes into problem.members.
	held    mask
}

// problem is the part of a plan that concerns one union of linked groups.
type problem struct {
	members []Member
	groups  []foci.Group
	sets    []mask
	domains []domain
}

func newProblem(members []Member, groups []foci.Group, sets [][]foci.Group) *problem {
	p := &problem{members: members, groups: groups}
	for _, set := range sets {
		var m mask
		for i, g := range groups {
			if slices.Contains(set, g) {
				m |= 1 << i
			}
		}
		if m != 0 {
			p.sets = append(p.sets, m)
		}
	}
	byName := map[string]domain{}
	for i := range members {
		if bit := p.bitOf(i); bit >= 0 {
			d := byName[members[i].Domain]
			byName[members[i].Domain] = domain{append(d.members, i), d.held | 1<<bit}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		p.domains = append(p.domains, byName[name])
	}
	return p
}

// bitOf returns the bit of a member's present group, or -1.
func (p *problem) bitOf(member int) int { return slices.Index(p.groups, p.members[member].Group) }

// solve writes the new groups of the problem's members to result. It tightens the limit of one set after another.
func (p *problem) solve(result []foci.Group) {
	limits := make([]int, len(p.sets)) // limits holds the number of groups of each set that a domain may have.
	for s, set := range p.sets {
		for _, d := range p.domains {
			limits[s] = max(limits[s], (d.held & set).size())
		}
	}
	var best *partial
	for s, set := range p.sets {
		present := limits[s]
		for limits[s] = 1; limits[s] < present; limits[s]++ {
			if limits[s]*len(p.domains) < set.size() {
				continue
			}
			if found := p.search(limits); found != nil {
				best = found
				break
			}
		}
	}
	for ; best != nil && best.before != nil; best = best.before {
		for _, m := range best.moves {
			result[m.member] = p.groups[m.bit]
		}
	}
}

// move gives a member another group.
type move struct{ member, bit int }

// partial is a plan for the first domains.
type partial struct {
	before  *partial // before is this plan without its last domain.
	moves   []move   // moves lists the changes in the last domain.
	total   int      // total counts the changes in all of these domains.
	indexes int      // indexes is the sum of the indexes of the members that move.
	weights [MaxLinked]float64
}

// isBetter reports whether s is preferable to another plan for the same domains.
func (s *partial) isBetter(other *partial) bool {
	return cmp.Or(cmp.Compare(s.total, other.total), cmp.Compare(s.imbalance(), other.imbalance()), cmp.Compare(other.indexes, s.indexes)) < 0
}

// imbalance is the sum of the squares of the groups' weights.
func (s *partial) imbalance() (sum float64) {
	for _, w := range s.weights {
		sum += w * w
	}
	return sum
}

// search returns the plan with the fewest changes that obeys the limits, or nil. It uses dynamic programming: after each
// domain, it keeps the best plan for each set of groups that the domains so far cover.
func (p *problem) search(limits []int) *partial {
	all := mask(1)<<len(p.groups) - 1
	var choices []mask
	for choice := mask(1); choice <= all; choice++ {
		if p.obeys(choice, limits) {
			choices = append(choices, choice)
		}
	}
	start := new(partial)
	for i := range p.members {
		if bit := p.bitOf(i); bit >= 0 {
			start.weights[bit] += float64(p.members[i].Weight)
		}
	}
	plans := map[mask]*partial{0: start}
	for _, d := range p.domains {
		next, covers := map[mask]*partial{}, slices.Sorted(maps.Keys(plans))
		for _, choice := range choices {
			if choice.size() > len(d.members) {
				continue
			}
			cost := len(p.extend(start, d, choice).moves)
			for _, covered := range covers {
				old := next[covered|choice]
				if old != nil && old.total < plans[covered].total+cost {
					continue
				}
				if s := p.extend(plans[covered], d, choice); old == nil || s.isBetter(old) {
					next[covered|choice] = s
				}
			}
		}
		plans = next
	}
	return plans[all]
}

func (p *problem) obeys(choice mask, limits []int) bool {
	for s, set := range p.sets {
		if (choice & set).size() > limits[s] {
			return false
		}
	}
	return true
}

// extend returns the plan in which a further domain holds exactly the chosen groups.
func (p *problem) extend(before *partial, d domain, choice mask) *partial {
	var movers, spare []int
	var kept mask
	for _, m := range d.members {
		switch bit := p.bitOf(m); {
		case !choice.has(bit):
			movers = append(movers, m)
		case kept.has(bit):
			spare = append(spare, m)
		default:
			kept |= 1 << bit
		}
	}
	missing := choice &^ kept
	movers = append(movers, spare[len(spare)-max(0, missing.size()-len(movers)):]...)
	s := &partial{before: before, total: before.total + len(movers), indexes: before.indexes, weights: before.weights}
	for _, m := range movers {
		s.indexes += m
		s.weights[p.bitOf(m)] -= float64(p.members[m].Weight)
	}
	for _, m := range movers {
		candidates := missing
		if missing == 0 {
			candidates = choice
		}
		lightest := -1
		for bit := range p.groups {
			if candidates.has(bit) && (lightest < 0 || s.weights[bit] < s.weights[lightest]) {
				lightest = bit
			}
		}
		missing &^= 1 << lightest
		s.weights[lightest] += float64(p.members[m].Weight)
		s.moves = append(s.moves, move{m, lightest})
	}
	return s
}
