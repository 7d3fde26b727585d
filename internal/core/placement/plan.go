package placement

import (
	"cmp"
	"errors"
	"math"
	"slices"
)

// These errors say why a slot cannot get a disk.
var (
	ErrTooFewDisks = errors.New("every replica and shard of an object needs its own disk, and too few disks are left")
	ErrNoRoom      = errors.New("the other disks have too little room")
	ErrTolerance   = errors.New("the cluster would survive fewer failures")
	ErrMoving      = errors.New("other moves must finish first")
	ErrFragmented  = errors.New("the other disks have too many separate token ranges")
)

// Fill returns the cluster with a disk for every slot whose owner is [NoDisk]. All other slots keep their disks.
func (c *Cluster) Fill() (*Cluster, error) {
	p := newRound(c.withRoundedSizes())
	for _, l := range p.layers {
		for _, g := range l.own {
			if err := p.vacate(g, func(d int) bool { return d == NoDisk }); err != nil {
				return nil, err
			}
		}
		p.polish(l, tooFull, tooEmpty)
	}
	return p.result(c), nil
}

// withRoundedSizes gives disks of nearly equal size the same size, so that equal machines get separate groups.
func (c *Cluster) withRoundedSizes() *Cluster {
	rounded := *c
	rounded.Disks = slices.Clone(c.Disks)
	size := 0.0
	for _, d := range sortedBy(indexes(len(c.Disks)), func(d int) float64 { return c.Disks[d].Size }) {
		if c.Disks[d].Size > size*(1+polishBand) {
			size = c.Disks[d].Size
		}
		rounded.Disks[d].Size = size
	}
	return &rounded
}

// Evacuate returns moves that take the slots off the leaving disks, and moves no other slot. If some slots must stay,
// it returns the possible moves together with the reason. Several slots of one range move at once only if their disks
// are down.
func (c *Cluster) Evacuate() ([]Move, error) {
	p := newRound(c)
	err := p.evacuate()
	for _, l := range p.layers {
		p.polish(l, tooFull)
	}
	if p.postponeLowering() {
		err = cmp.Or(err, ErrMoving)
	}
	return p.moves(), err
}

// Next returns the next round of moves, which empty the leaving disks, raise the tolerance and even out the disks. The
// moves are safe in any order, and stay safe if some of them are canceled. The placement is final if Next returns
// neither moves nor an error while no move is running and no disk is down. An error says why a leaving disk cannot be
// emptied, or that there is no room for a higher tolerance.
func (c *Cluster) Next() ([]Move, error) {
	p, err := c.next()
	return p.moves(), err
}

func (c *Cluster) next() (*round, error) {
	p := newRound(c)
	p.isGeneral = true
	// If the operator has accepted a lower tolerance to remove a disk, the first moves lower a floor. Slots that would
	// be misplaced on their new disks wait for a later round, in which the lower floor allows detours.
	p.isChoosy = slices.ContainsFunc(p.rules, func(r *rule) bool { return r.floors[0] > r.goal })
	err := p.evacuate()
	if p.isChoosy && p.changes == 0 {
		p.isChoosy = false
		err = p.evacuate()
	}
	for i, l := range p.layers {
		if l.isTight && slices.ContainsFunc(l.rules, (*rule).isUnmet) {
			// This is the last chance to even out the earlier layers.
			for _, earlier := range p.layers[:i] {
				p.balance(earlier)
			}
			if p.changes > 0 {
				break
			}
		}
		err = cmp.Or(err, p.spread(l))
	}
	for _, l := range p.layers {
		p.takePrecautions(l)
		p.polish(l, tooFull)
	}
	for _, l := range p.layers {
		p.balance(l)
	}
	if p.changes == 0 {
		for g := range p.groups {
			p.tidy(g)
		}
	}
	if p.changes == 0 {
		return p, err
	}
	p.postponeLowering()
	return p, nil
}

// Settle returns the cluster after all rounds of [Cluster.Next], their moves, and the error of the last round. It
// assumes that the running moves finish, and that the disks regain the room of the slots that they give up.
func (c *Cluster) Settle() (*Cluster, []Move, error) {
	const maxRounds = 1000 // Only a cluster with almost no room needs so many rounds.
	c = &Cluster{c.Disks, c.Groups, c.Sets, slices.Clone(c.Ranges)}
	for i := range c.Ranges {
		c.Ranges[i].Moving = nil
	}
	var all []Move
	for range maxRounds {
		p, err := c.next()
		if p.changes == 0 {
			return c, all, err
		}
		c, all = p.result(c), append(all, p.moves()...)
	}
	return c, all, ErrNoRoom
}

// Space describes the capacity of a cluster for the buckets of one set.
type Space struct {
	Usable float64 // Usable is how many bytes of objects fit before the first disk is full.
	// Limiting lists the disks that fill up first, if they leave a notable part of the other disks unusable.
	Limiting []int
	Unusable float64 // Unusable is how many bytes of the disks are still free when the first disk is full.
}

// Space returns the capacity of the present placement, assuming that the cluster stores only buckets of the given set.
// The capacity is zero if a slot of the set has no disk.
func (c *Cluster) Space(set int) (space Space) {
	const notable = 0.1
	load := make([]float64, len(c.Disks))
	isPlanned := false
	for i, r := range c.Ranges {
		for _, g := range c.Sets[set].Groups {
			d := r.Owners[g]
			if d == NoDisk {
				return Space{}
			}
			load[d] += width(r.From, c.Ranges[(i+1)%len(c.Ranges)].From)
			isPlanned = isPlanned || !c.Disks[d].IsFixed
		}
	}
	perGroup, total := math.Inf(1), 0.0
	for d, disk := range c.Disks {
		if load[d] > 0 {
			perGroup = min(perGroup, disk.Size/load[d])
		}
		if load[d] > 0 || isPlanned && !disk.IsFixed && !disk.IsLeaving {
			total += disk.Size
		}
	}
	space.Usable = perGroup * float64(c.Sets[set].Data)
	space.Unusable = max(0, total-perGroup*float64(len(c.Sets[set].Groups)))
	for d, disk := range c.Disks {
		if space.Unusable > notable*total && load[d]*perGroup > (1-2*deadBand)*disk.Size {
			space.Limiting = append(space.Limiting, d)
		}
	}
	return space
}
