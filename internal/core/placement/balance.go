package placement

import (
	"cmp"
	"math"
	"slices"
)

// pass evens out the disks of one layer. Each transfer goes from a fuller disk to an emptier disk, and never goes
// beyond the point at which both are equally full. A transfer therefore lowers the sum of load²/share, and the rounds
// come to an end.
type pass struct {
	*round
	*layer
	signs      []float64 // signs selects the disks to correct.
	isPolish   bool      // isPolish restricts the pass to the slots that move anyway in this round. The pass may only choose other disks for them.
	mayRelay   bool      // mayRelay lets a disk deviate from its share, to pass a surplus or deficit on to another disk.
	isExchange bool      // isExchange moves slots of later layers out of the way, instead of the layer's own slots.
	wasUneven  []bool    // wasUneven marks the disks whose load was outside the tolerated band. The pass brings them close to their shares.
}

const tooEmpty, tooFull = -1, 1

// balance plans the cheapest kind of moves that evens out a layer. It does nothing if the round already has moves.
func (p *round) balance(l *layer) {
	for i, b := range []pass{{}, {isExchange: true}, {mayRelay: true}} {
		// Running moves or a disk that is down can block direct moves temporarily, so the costlier kinds must wait.
		if p.changes > 0 || i > 0 && p.isDisturbed {
			return
		}
		b.round, b.layer, b.signs = p, l, []float64{tooEmpty, tooFull}
		if !b.isExchange || l != p.layers[len(p.layers)-1] {
			b.run(deadBand)
		}
	}
}

// polish corrects the greedy choice of disks for the round's moves.
func (p *round) polish(l *layer, signs ...float64) {
	if p.changes > 0 {
		b := pass{round: p, layer: l, signs: signs, isPolish: true, mayRelay: true}
		b.run(polishBand)
	}
}

func (b *pass) run(band float64) {
	const maxSweeps = 50
	b.wasUneven = make([]bool, len(b.disks))
	for i, changes := 0, -1; i < maxSweeps && changes != b.changes; i++ {
		changes = b.changes
		for _, sign := range b.signs {
			b.sweep(band, sign, false)
		}
		for _, sign := range b.signs {
			if b.mayRelay {
				b.sweep(band, sign, true)
			}
		}
	}
}

// sweep corrects the disks that are too full or too empty by more than the band argument. A disk trades slots only with
// disks that deviate in the opposite direction, unless isRelay is set.
func (b *pass) sweep(band, sign float64, isRelay bool) {
	deviation := func(d int) float64 { return sign * (b.fill(d) - 1) }
	disks := slices.DeleteFunc(slices.Clone(b.order), func(d int) bool { return !b.disks[d].canGain() || b.share[d] < epsilon })
	uneven := slices.DeleteFunc(slices.Clone(disks), func(d int) bool {
		return deviation(d) <= minPiece || deviation(d) <= band && !b.wasUneven[d]
	})
	for _, d := range sortedBy(uneven, func(d int) float64 { return -deviation(d) }) {
		b.wasUneven[d] = true
		isUnfit := func(partner int) bool {
			return deviation(partner) > -epsilon && !isRelay || deviation(d)-deviation(partner) < minPiece ||
				slices.ContainsFunc(b.walls, func(l *level) bool { return l.domainOf[d] != l.domainOf[partner] })
		}
		partners := sortedBy(slices.DeleteFunc(slices.Clone(disks), isUnfit), deviation)
		for novelty := onDisk; novelty <= elsewhere && deviation(d) > minPiece; novelty++ {
			for _, partner := range partners {
				if deviation(d) < sliver || isUnfit(partner) {
					continue
				}
				from, to := d, partner
				if sign == tooEmpty {
					from, to = to, from
				}
				if b.transfer(from, to, b.amount(d, partner, isRelay), novelty) && novelty > onDisk {
					novelty = onDisk - 1 // Make full use of the new backend before adding another.
					break
				}
			}
		}
	}
}

// amount returns the width to move between an uneven disk and a partner.
func (b *pass) amount(d, partner int, isRelay bool) float64 {
	amount := min(math.Abs(b.surplus(d)), math.Abs(b.fill(d)-b.fill(partner))/(1/b.share[d]+1/b.share[partner]))
	if isRelay {
		return amount
	}
	return min(amount, max(math.Abs(b.surplus(partner)), minPiece*b.share[partner], sliver*b.share[d]))
}

// stretch is a part of a run that can move to a certain disk.
type stretch struct {
	group       int
	first, last *span
	width       float64
	left, right int // left and right say how the move changes the number of run boundaries at each end of the stretch, from -1 to 1.
}

// transfer moves up to the wanted width between two disks, and reports whether it moved anything.
func (b *pass) transfer(from, to int, want float64, novelty int) bool {
	changes, slack := b.changes, min(want/2, sliver*min(b.share[from], b.share[to]))
	if b.isExchange {
		return novelty == elsewhere && b.exchange(from, to, want, slack)
	}
	for _, st := range b.stretches(from, to, want, novelty) {
		g, s, isBackward := st.group, st.first, st.right < st.left && st.width > want
		if st.width < slack && st.left+st.right > 0 || b.changes > changes && b.novelty(g, to) > onDisk {
			continue
		}
		if isBackward {
			s = st.last
		}
		for want > slack && b.canMove(s, g, from, to) {
			w := b.portion(s, g, to, want, slack)
			if end := s.end; isBackward {
				b.split(s, s.width()-w)
				if s.end != end {
					s = s.next
				}
			} else {
				b.split(s, w)
			}
			b.assign(s, g, to)
			want -= w
			if isBackward {
				s = s.prev
			} else {
				s = s.next
			}
		}
	}
	return b.changes > changes
}

func (b *pass) isOffered(s *span, g, from int) bool {
	if s == nil || s.owners[g] != from {
		return false
	}
	if b.isPolish {
		return s.before[g] != from && !s.isPinned
	}
	return !s.isBusy() && (!b.isDisturbed || !b.isDegraded(s))
}

func (b *pass) canMove(s *span, g, from, to int) bool {
	return b.isOffered(s, g, from) && b.canTake(s, g, to) && b.isHarmless(s, g, to)
}

// stretches returns the stretches that can move between two disks. The stretches whose move results in the fewest runs
// come first.
func (b *pass) stretches(from, to int, want float64, novelty int) (all []stretch) {
	for _, g := range b.own {
		if b.disks[from].runs[g] == 0 || b.novelty(g, to) != novelty {
			continue
		}
		boundaries := func(neighbor *span) int {
			switch {
			case neighbor != nil && neighbor.owners[g] == from:
				return 1
			case neighbor != nil && neighbor.owners[g] == to:
				return -1
			}
			return 0
		}
		for _, s := range b.disks[from].spans {
			if !b.canMove(s, g, from, to) || b.canMove(s.prev, g, from, to) {
				continue
			}
			st := stretch{group: g, first: s, left: boundaries(s.prev)}
			for ; b.canMove(s, g, from, to); s = s.next {
				st.last, st.width, st.right = s, st.width+s.width(), boundaries(s.next)
			}
			all = append(all, st)
		}
	}
	added := func(st stretch) int {
		if st.width > want {
			return min(st.left, st.right) + 1
		}
		return st.left + st.right
	}
	slices.SortStableFunc(all, func(x, y stretch) int { return cmp.Or(added(x)-added(y), cmp.Compare(y.width, x.width)) })
	return all
}

// exchange moves slots of later layers to third disks if those slots block a transfer. The next round
// makes the transfer, because it evens out this layer before the later ones.
func (b *pass) exchange(from, to int, want, slack float64) bool {
	changes := b.changes
	for _, s := range b.disks[from].spans {
		for _, g := range b.own {
			for _, h := range b.rivals[g] {
				if want <= slack || !b.isOffered(s, g, from) || s.width() < 2*slack || !b.isInTheWay(s, g, h, to) {
					continue
				}
				way := b.makeWay(s, h, &step{group: g, to: to}, func(between *span) bool {
					return b.isHarmless(s, h, between.owners[h]) && b.isHarmless(between, g, to)
				})
				// The disks need enough room, because the next round would skip a very small transfer.
				if way != nil && min(b.room(h, way.to), b.room(g, to)) >= 2*slack {
					b.take(s, way, want)
					want -= s.width()
				}
			}
		}
	}
	return b.changes > changes
}

// isInTheWay reports whether the slot of a later group h may be the reason why a disk cannot take the slot of group g.
func (p *round) isInTheWay(s *span, g, h, to int) bool {
	if !p.isLater(h, g) || !p.isMovable(s, h) {
		return false
	}
	return s.owners[h] == to || p.isFree(s, g, to) &&
		slices.ContainsFunc(p.levels, func(l *level) bool { return l.domainOf[s.owners[h]] == l.domainOf[to] })
}

func (p *round) isLater(h, g int) bool {
	return slices.Index(p.layers, p.layerOf[h]) > slices.Index(p.layers, p.layerOf[g])
}

// tidy gives the short runs of fragmented backends to their neighbors, so that a later rebuild does not hit the limit
// maxRuns.
func (p *round) tidy(g int) {
	b := pass{round: p}
	for s := p.first; s != nil; s = s.next {
		from := s.owners[g]
		if s.continues(g) || !p.isMovable(s, g) || p.disks[from].runs[g] <= maxRuns/2 {
			continue
		}
		run := []*span{s}
		for s.next != nil && s.next.continues(g) {
			s = s.next
			run = append(run, s)
		}
		w := width(run[0].from, s.end)
		for _, neighbor := range []*span{run[0].prev, s.next} {
			if neighbor == nil || !p.isMovable(neighbor, g) || run[0].prev != nil && run[0].prev.isChanged {
				continue
			}
			to := neighbor.owners[g]
			isUpset := func(l *layer) bool {
				return slices.Contains(l.groups, g) && (w > sliver*l.share[from] ||
					l.surplus(to)+w > polishBand*l.share[to] || w-l.surplus(from) > polishBand*l.share[from])
			}
			isStuck := func(s *span) bool { return !b.canMove(s, g, from, to) }
			if w <= p.room(g, to) && !slices.ContainsFunc(p.layers, isUpset) && !slices.ContainsFunc(run, isStuck) {
				for _, s := range run {
					p.assign(s, g, to)
				}
			}
		}
	}
}
