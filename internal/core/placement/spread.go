package placement

import (
	"cmp"
	"errors"
	"slices"
)

// step is a possible move of one slot.
type step struct {
	group, to int
	cost      cost    // cost is the range's cost after the step, and after the step that it prepares.
	penalty   float64 // penalty decides between steps of equal cost.
	prepares  *step   // prepares is the step that this step makes possible in the next round.
}

func (a *step) isBetter(b *step) bool {
	return a != nil && (b == nil || cmp.Or(slices.Compare(a.cost, b.cost), cmp.Compare(a.penalty, b.penalty)) < 0)
}

// evacuate takes the slots off the leaving disks. Lost slots go first.
func (p *round) evacuate() (err error) {
	for _, isDown := range []bool{true, false} {
		mustGo := func(d int) bool {
			return d != NoDisk && p.disks[d].IsLeaving && !p.disks[d].IsFixed && p.disks[d].IsDown == isDown
		}
		for _, l := range p.layers {
			for _, g := range l.own {
				err = graver(err, p.vacate(g, mustGo))
			}
		}
	}
	return err
}

// graver returns the first error, but prefers a permanent error to a temporary error.
func graver(a, b error) error {
	if errors.Is(a, ErrMoving) {
		return cmp.Or(b, a)
	}
	return cmp.Or(a, b)
}

// vacate finds other disks for the slots of a group whose owners must go.
func (p *round) vacate(g int, mustGo func(d int) bool) (reason error) {
	var last *step
	var want float64 // The variable want is how much more the target disk of the last step should get.
	for s := p.first; s != nil; s = s.next {
		old := s.owners[g]
		if !mustGo(old) {
			last = nil
			continue
		}
		// Replacing a lost slot lowers no tolerance, whatever happens to the range's other moves.
		isLost := old == NoDisk || p.disks[old].IsDown && !p.isGeneral
		if s.isBusy() && !isLost || slices.ContainsFunc(s.moving, func(m Slot) bool { return m.Group == g }) {
			reason = graver(reason, ErrMoving)
			continue
		}
		if last == nil || last.prepares != nil || want < sliver*p.layerOf[g].share[last.to] || !p.isIdeal(s, g, last.to) {
			var err error
			last, err = p.bestStep(s, g, func(after []int) (cost, bool) { return p.cost(after), p.isSafe(after, old) })
			last = p.betterDetour(s, g, last, p.layers)
			if last == nil || p.isChoosy && last.cost != nil {
				last, reason = nil, graver(reason, err)
				continue
			}
			want = p.appetite(s, last)
		}
		p.take(s, last, want)
		want -= s.width()
	}
	return reason
}

// isIdeal reports whether a move is possible and leaves no slot of the range misplaced.
func (p *round) isIdeal(s *span, g, to int) bool {
	after := with(s.owners, g, to)
	return p.canTake(s, g, to) && p.cost(after) == nil && p.isSafe(after, s.owners[g])
}

func (p *round) canTake(s *span, g, to int) bool {
	return p.isFree(s, g, to) && p.hasRoom(s, g, to) && p.hasPoints(s, g, to)
}

// spread takes each range one step towards the goals of a layer.
func (p *round) spread(l *layer) (reason error) {
	if p.lacksRoom {
		reason = ErrNoRoom
	}
	if !slices.ContainsFunc(l.rules, (*rule).isUnmet) {
		return reason
	}
	for s := p.first; s != nil; s = s.next {
		if s.isBusy() || !slices.ContainsFunc(l.rules, func(r *rule) bool { return p.misplaced(r, s.owners) > 0 }) {
			continue
		}
		best, err := p.bestSpread(s, l)
		if best != nil {
			p.take(s, best, p.appetite(s, best))
		}
		reason = cmp.Or(reason, err)
	}
	return reason
}

// bestSpread returns the best step that lowers a range's cost up to the given layer, or nil.
func (p *round) bestSpread(s *span, l *layer) (best *step, reason error) {
	// The rules of later layers must not affect the choice of the slot, because those layers can reach their goals with
	// their own slots.
	end := slices.Index(p.rules, l.rules[0]) + len(l.rules)
	upToLayer := func(c cost) cost { return slices.Concat(c, make(cost, end))[:end] }
	stay := &step{cost: upToLayer(p.cost(s.owners))}
	misplaced := slices.DeleteFunc(indexes(len(p.groups)), func(g int) bool {
		return !p.isMovable(s, g) || !p.cost(with(s.owners, g, NoDisk)).isBelow(stay.cost)
	})
	for _, g := range misplaced {
		move, err := p.bestStep(s, g, func(after []int) (cost, bool) {
			c := p.cost(after)
			return c, c.isBelow(stay.cost) && p.isSafe(after, s.owners[g])
		})
		if move != nil {
			move.cost = upToLayer(move.cost)
		}
		if move.isBetter(best) {
			best = move
		} else if errors.Is(err, ErrNoRoom) {
			reason = err
		}
	}
	if best != nil {
		return best, nil
	}
	for _, g := range misplaced {
		// An earlier layer plans first in the next round, and could undo a detour that moves one of that layer's slots.
		if detour := p.betterDetour(s, g, stay, p.layers[slices.Index(p.layers, l):]); detour != stay {
			return detour, nil
		}
	}
	return nil, reason
}

// takePrecautions moves the slots that would block a rebuild, unless the round has moves already.
func (p *round) takePrecautions(l *layer) {
	if !l.isAlmostTight || p.isDisturbed || p.changes > 0 {
		return
	}
	for s := p.first; s != nil; s = s.next {
		var best *step
		stay := p.cost(s.owners)
		for _, g := range l.own {
			if stay == nil || !p.isMovable(s, g) {
				continue
			}
			move, _ := p.bestStep(s, g, func(after []int) (cost, bool) {
				c := p.cost(after)
				return c, c.isBelow(stay) && p.isHarmless(s, g, after[g])
			})
			if move.isBetter(best) {
				best = move
			}
		}
		if best != nil {
			p.take(s, best, p.appetite(s, best))
		}
	}
}

// isMovable reports whether a slot lies on a working disk that stays.
func (p *round) isMovable(s *span, g int) bool {
	return s.owners[g] != NoDisk && p.disks[s.owners[g]].canGain()
}

// betterDetour looks for a move that frees another disk of the range for a slot. It returns that move if both moves
// together reach a lower cost than the step named "best". It also returns the move if both moves avoid a surplus that
// would be permanent in a tight layer. Otherwise it returns the step named "best". Only slots of the given layers are
// moved aside.
func (p *round) betterDetour(s *span, g int, best *step, layers []*layer) *step {
	if !p.isGeneral || p.isDegraded(s) {
		return best
	}
	l := p.layerOf[g]
	isFinal := slices.ContainsFunc(p.layers, func(outer *layer) bool { return outer != l && outer.isTight && outer.contains(l) })
	rivals := slices.DeleteFunc(slices.Clone(p.rivals[g]), func(h int) bool {
		return h == g || !p.isMovable(s, h) || !slices.Contains(layers, p.layerOf[h])
	})
	// Slots of the last layer are moved aside first, because moving them affects no other layer. Within a layer, the
	// slot on the emptiest disk moves first.
	slices.SortStableFunc(rivals, func(a, b int) int {
		return cmp.Or(len(p.layerOf[b].groups)-len(p.layerOf[a].groups), cmp.Compare(l.fill(s.owners[a]), l.fill(s.owners[b])))
	})
	for _, h := range rivals {
		to := s.owners[h]
		savesSpace := best != nil && best.prepares == nil && p.disks[s.owners[g]].IsLeaving && isFinal &&
			p.isLater(h, g) && l.fill(best.to) > 1+sliver && l.fill(to) < max(1-sliver, l.fill(best.to)-deadBand)
		isBetter := func(c cost) bool {
			return best == nil || c.isBelow(best.cost) || savesSpace && slices.Equal(c, best.cost)
		}
		if !isBetter(nil) || !isBetter(p.cost(with(with(s.owners, h, NoDisk), g, to))) {
			continue
		}
		detour := p.makeWay(s, h, &step{group: g, to: to}, func(between *span) bool {
			return p.isSafe(between.owners, s.owners[h]) && p.isSafe(with(between.owners, g, to), s.owners[g])
		})
		if detour != nil && isBetter(detour.cost) {
			best = detour
		}
	}
	return best
}

// makeWay looks for a third disk for the slot of group h, so that the wanted step becomes possible. It returns the best
// such move, or nil.
func (p *round) makeWay(s *span, h int, wanted *step, isAllowed func(between *span) bool) *step {
	between := *s
	between.owners = with(s.owners, h, NoDisk)
	between.before = between.owners
	if !p.canTake(&between, wanted.group, wanted.to) {
		return nil
	}
	way, _ := p.bestStep(s, h, func(after []int) (cost, bool) {
		between.owners, between.before = after, after
		return p.cost(with(after, wanted.group, wanted.to)), isAllowed(&between)
	})
	if way == nil || way.to == wanted.to {
		return nil
	}
	way.prepares = wanted
	return way
}

// bestStep returns the best move of a slot that the rate callback accepts, or the reason why there is no such move.
func (p *round) bestStep(s *span, g int, rate func(after []int) (_ cost, isAllowed bool)) (*step, error) {
	type rating struct {
		kind      uint64
		cost      cost
		isAllowed bool
	}
	var ratings []rating
	var best *step
	obstacle := 0
	for _, d := range p.order {
		if !p.disks[d].canGain() {
			continue
		}
		penalty := p.penalty(s, g, d)
		if best != nil && best.cost == nil && penalty >= best.penalty || !p.isFree(s, g, d) {
			continue
		}
		kind := p.kind(s, d)
		i := slices.IndexFunc(ratings, func(r rating) bool { return r.kind == kind })
		if i < 0 {
			c, isAllowed := rate(with(s.owners, g, d))
			i, ratings = len(ratings), append(ratings, rating{kind, c, isAllowed})
		}
		switch move := (step{group: g, to: d, cost: ratings[i].cost, penalty: penalty}); {
		case !ratings[i].isAllowed:
			obstacle = max(obstacle, 1)
		case !p.hasRoom(s, g, d):
			obstacle = max(obstacle, 2)
		case !p.hasPoints(s, g, d):
			obstacle = max(obstacle, 3)
		case move.isBetter(best):
			best = new(move)
		}
	}
	if best == nil {
		return nil, []error{ErrTooFewDisks, ErrTolerance, ErrNoRoom, ErrFragmented}[obstacle]
	}
	return best, nil
}

// kind classifies a disk by the domains that it shares with a range's owners. Two disks get the same value if they
// share the same domains.
func (p *round) kind(s *span, d int) (kind uint64) {
	for _, l := range p.levels {
		i := slices.IndexFunc(s.owners, func(o int) bool { return o != NoDisk && l.domainOf[o] == l.domainOf[d] })
		kind = kind<<10 | uint64(i+1)
	}
	return kind
}

// penalty ranks a move. The criteria are, in order of importance, as follows. The new disk should be below its share.
// The old disk should be above its share. The move should need no new backend and no new run. The new disk should be
// the emptiest.
func (p *round) penalty(s *span, g, to int) float64 {
	l, old := p.layerOf[g], s.owners[g]
	fill, penalty := l.fill(to), float64(4*p.novelty(g, to))
	if fill > 1-sliver {
		penalty += 32 + 1000*max(0, fill-1-sliver)
	}
	if p.isMovable(s, g) && l.fill(old) < 1+sliver {
		penalty += 16
	}
	if (s.prev == nil || s.prev.owners[g] != to) && (s.next == nil || s.next.owners[g] != to) {
		penalty += 2
	}
	if old == NoDisk {
		// Filling the groups with one disk after the other gives each domain a contiguous part of the ring.
		return penalty
	}
	return penalty + fill
}

// appetite returns the width that a step should move.
func (p *round) appetite(s *span, move *step) float64 {
	move = cmp.Or(move.prepares, move)
	l, old := p.layerOf[move.group], s.owners[move.group]
	// If even the best disk is above its share, move a width that equals that disk's surplus. The steps then double in
	// size, which keeps the number of fragments low.
	want := max(l.surplus(move.to), -l.surplus(move.to))
	if p.isMovable(s, move.group) && l.fill(old) >= 1+sliver {
		want = min(want, l.surplus(old))
	}
	return max(want, minPiece*l.share[move.to], epsilon)
}

// take carries out a step for the start of a span.
func (p *round) take(s *span, move *step, want float64) {
	want = p.portion(s, move.group, move.to, want, min(want/2, sliver*p.layerOf[move.group].share[move.to]))
	if then := move.prepares; then != nil {
		want = min(want, p.room(then.group, then.to))
		p.disks[then.to].Room -= want * p.groups[then.group].Bytes
		p.layerOf[then.group].load[then.to] += want
		p.layerOf[then.group].load[s.owners[then.group]] -= want
	}
	p.split(s, want)
	p.assign(s, move.group, move.to)
	s.isPinned = move.prepares != nil
}
