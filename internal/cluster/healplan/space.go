package healplan

import (
	"fmt"
	"math"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/remedy"
)

const (
	// headroom is a safety factor. A move may exceed its estimated size by this factor and still leave the margin free.
	headroom = 1.05
	// unlimited is the room of a backend that has space for the whole ring in addition to its running move.
	unlimited = 2.0
)

// room returns the fraction of the ring that each target in group g can store within the margin (invariant 4). Targets
// on the same disk share the space that remains after the running moves to the disk's other backends.
func (p *planner) room(g foci.Group, targets []foci.BackendID) layout.Room {
	room := make(layout.Room, len(targets))
	if len(targets) == 0 {
		return room
	}
	size := p.sizeOf(g) * headroom
	for _, id := range targets {
		disk := &p.backends[id].Disk
		spare, sharers := disk.Spare(p.cluster.Policy.Margin), 1.0
		for _, o := range p.cluster.Backends {
			switch {
			case o.ID == id || disk.Device == 0 || o.Disk.Device != disk.Device:
			case slices.Contains(targets, o.ID):
				sharers++
			case o.Move != nil:
				spare -= p.now.MoveTo(o.ID).Fraction() * p.sizeOf(o.Group)
			}
		}
		room[id] = min(max(spare, 0)/sharers/max(size, 1), unlimited)
		if mutant.On(mutant.HealingFillsDisk) {
			room[id] = unlimited
		}
	}
	return room
}

// deletionAdvice returns the last part of a remedy. That part says how much data must be deleted before the failed
// backends of group g fit on the targets. Deleting makes room on the targets, and also leaves less to rebuild.
//
// The chunks of a large object are freed only if every owner of its key confirms that they are unused. A deleted object
// whose key belongs to a failed backend therefore keeps its space on all disks.
func (p *planner) deletionAdvice(g foci.Group, targets layout.Room) remedy.Step {
	ofSmall, failed := p.excess(g, targets)
	ofLarge := ofSmall / (1 - failed)
	if ofSmall >= 1 {
		return remedy.Do("deleting objects cannot make enough room")
	}
	conclusion := fmt.Sprintf("delete %.0f%% if the objects are that large", math.Ceil(100*ofLarge))
	if ofLarge >= 1 {
		conclusion = "deleting only such objects cannot make enough room"
	}
	return remedy.Lose("or delete at least %.0f%% of the data and run %v; until the rebuild ends, %.0f%% of the deleted objects over 4 MiB keep their space, so %s",
		math.Ceil(100*ofSmall), remedy.Run("foci gc --wait"), 100*failed, conclusion)
}

// excess returns the fraction of the data that must be deleted before the failed backends of group g fit on the
// targets. It also returns the fraction of the ring that the failed backends own.
func (p *planner) excess(g foci.Group, targets layout.Room) (excess, failed float64) {
	var receiving, spare float64
	counted := map[uint64]bool{}
	for owner, share := range p.now.Ring.Shares(g) {
		b := p.backends[owner.Backend]
		if b == nil || b.Disk.State != healing.Serving {
			failed += share
		} else if _, isTarget := targets[b.ID]; isTarget {
			receiving += share
			if b.Disk.Device == 0 || !counted[b.Disk.Device] {
				spare += b.Disk.Spare(p.cluster.Policy.Margin)
			}
			counted[b.Disk.Device] = true
		}
	}
	return max(0.01, (failed*headroom-spare/max(p.sizeOf(g), 1))/(failed*headroom+receiving)), failed
}

// finalSize estimates the bytes that a backend stores once its move has finished.
func (p *planner) finalSize(b *healing.Backend) float64 {
	owned := layout.Move{TokenRanges: p.now.RangesOf(p.now.Backend(b.ID))}
	share := owned.Fraction()
	if b.Move != nil && !b.Move.IsSwitched {
		share += p.now.MoveTo(b.ID).Fraction()
	}
	return share * p.sizeOf(b.Group)
}

// incomingBeside estimates the bytes that the serving backends on a blank backend's disk have yet to receive.
func (p *planner) incomingBeside(blank *healing.Backend) (bytes float64) {
	for _, b := range p.cluster.Backends {
		if b.Main == blank.Main && b.Move != nil && b.Disk.State == healing.Serving {
			bytes += max(0, p.finalSize(b)-float64(b.Disk.Stored))
		}
	}
	return bytes
}

// sizeOf estimates the bytes that group g stores. A failed disk cannot report its size, so the estimate comes from the
// group's other backends, or else from the groups that store the same buckets.
func (p *planner) sizeOf(g foci.Group) float64 {
	if _, isKnown := p.sizes[g]; !isKnown {
		p.sizes[g] = p.estimate(g)
	}
	return p.sizes[g]
}

func (p *planner) estimate(g foci.Group) float64 {
	if size, share := p.measure(g); share > 0 {
		return size
	}
	sets := len(p.now.SharedSets(g, g))
	smallestSuperset, largest := math.Inf(1), 0.0
	for other := range p.now.Ring.Groups() {
		size, share := p.measure(other)
		shared := len(p.now.SharedSets(g, other))
		if share > 0 && shared == sets {
			smallestSuperset = min(smallestSuperset, size)
		}
		if share > 0 && (shared > 0 || sets == 0) { // During a change of groups, a group may have data but be in no set.
			largest = max(largest, size)
		}
	}
	if largest == 0 && math.IsInf(smallestSuperset, 1) {
		return p.measureMerging(g)
	}
	return min(smallestSuperset, largest)
}

// measureMerging estimates the size of group g from the targets of switched moves, in all groups that share a bucket
// with g. It is the last resort, because such a target may still lack some of its data.
func (p *planner) measureMerging(g foci.Group) (size float64) {
	for other := range p.now.Ring.Groups() {
		if len(p.now.SharedSets(g, other)) == 0 {
			continue
		}
		for owner, fraction := range p.now.Ring.Shares(other) {
			if b := p.backends[owner.Backend]; b != nil && b.Disk.State == healing.Serving && fraction > 0 {
				size = max(size, float64(b.Disk.Stored)/fraction)
			}
		}
	}
	return size
}

// measure extrapolates the size of group g from its serving backends. It uses the targets of moves only if no other
// backend serves, because a target's data does not match its share of the ring. It also returns the fraction of the
// ring that it has measured.
func (p *planner) measure(g foci.Group) (size, measured float64) {
	var stored, share [2]float64 // Index 1 of each array counts the targets of moves.
	for owner, fraction := range p.now.Ring.Shares(g) {
		b := p.backends[owner.Backend]
		switch {
		case b == nil || b.Disk.State != healing.Serving || b.Main != nil && fraction == 0:
		case b.Move == nil:
			stored[0], share[0] = stored[0]+float64(b.Disk.Stored), share[0]+fraction
		case !b.Move.IsSwitched:
			stored[1], share[1] = stored[1]+float64(b.Disk.Stored), share[1]+fraction
		}
	}
	for i := range share {
		if share[i] > 0 {
			return stored[i] / share[i], share[i]
		}
	}
	return 0, 0
}
