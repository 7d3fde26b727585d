package groupcheck

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/healplan"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/placement"
	"github.com/foci-store/foci/internal/core/ring"
)

// projection is a present or future placement of an automatic cluster's data.
type projection struct {
	*layout.Model
	l        *layout.Snapshot
	seen     *healplan.Observation
	defaults layout.Placement

	received []float64           // received holds the bytes that each disk receives during the moves.
	initial  []float64           // initial holds the bytes of each disk before the planner's moves.
	moved    map[foci.Group]bool // moved holds the groups in which the planner moves slots.
	obstacle error               // obstacle says why the placement stops short of its goal.
}

// newProjection returns the placement after the running moves and changes, and after a change to the given default groups.
func newProjection(l *layout.Snapshot, seen *healplan.Observation, defaults []foci.Group) (*projection, error) {
	p := &projection{l: l, seen: seen, defaults: layout.Placement{Groups: defaults}, moved: map[foci.Group]bool{}}
	var err error
	if p.Model, err = healplan.ModelOf(l, seen, p.defaults); err != nil {
		return nil, err
	}
	if err := p.AdmitDefaults(l.Layout, p.defaults); err != nil {
		return nil, err
	}
	p.received, p.initial = make([]float64, len(p.Disks)), p.stored()
	replica := math.Inf(1)
	for _, id := range l.GroupsOf("") {
		replica = min(replica, p.Groups[slices.Index(p.GroupIDs, id)].Bytes)
	}
	p.Narrow(p.finalPlacements())
	if err := p.addReplicas(without(defaults, l.TargetOf("").Groups), replica); err != nil {
		return nil, err
	}
	for _, m := range l.Moves {
		if g := slices.Index(p.GroupIDs, m.Group); g >= 0 {
			p.received[p.DiskOf(m.To)] += m.Fraction() * p.Groups[g].Bytes
		}
	}
	return p, nil
}

// final returns the placement that replaces one of the layout's target placements.
func (p *projection) final(target layout.Placement) layout.Placement {
	if target.Equal(p.l.TargetOf("")) {
		return p.defaults
	}
	return target
}

func (p *projection) followsDefaults(bucket string) bool {
	return p.l.MovesWith(bucket, "") && p.l.TargetOf(bucket).Equal(p.l.TargetOf(""))
}

// finalPlacements includes the removed buckets, because their groups need disks too.
func (p *projection) finalPlacements() []layout.Placement {
	all := []layout.Placement{p.defaults}
	add := func(final layout.Placement) {
		if !slices.ContainsFunc(all, final.Equal) {
			all = append(all, final)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.l.Buckets)) {
		if !p.followsDefaults(name) {
			add(p.l.TargetOf(name))
		}
	}
	if p.l.DefaultErasure != nil {
		add(*p.l.DefaultErasure)
	}
	return all
}

// addReplicas places the groups that join the default groups, and fills each of them up to the given size.
func (p *projection) addReplicas(joining []foci.Group, bytes float64) error {
	if len(joining) == 0 {
		return nil
	}
	before := p.stored()
	for _, id := range joining {
		g := &p.Groups[slices.Index(p.GroupIDs, id)]
		g.Bytes = max(g.Bytes, bytes)
	}
	filled, err := p.Fill()
	if err != nil {
		return err
	}
	p.Ranges = filled.Ranges
	for d, after := range p.stored() {
		p.received[d] = max(0, math.Round(after-before[d]))
		p.Disks[d].Room -= p.received[d]
		if p.Disks[d].Room < -1 { // The planner may use all the room, and the bytes are rounded.
			return placement.ErrNoRoom
		}
	}
	return nil
}

// project returns the final placement of a layout. Like healing, it first changes the number of default groups, and
// then makes all rounds of moves. It adds default groups only as long as the new replicas fit and lower no tolerance.
func project(l *layout.Snapshot, seen *healplan.Observation) (*projection, error) {
	present := l.TargetOf("")
	p, err := newProjection(l, seen, present.Groups)
	if err != nil {
		return nil, err
	}
	var obstacle error
	for wanted := l.Automatic.Replicas; ; {
		target, err := l.DefaultGroupsFor(wanted)
		if err != nil || len(target) == len(present.Groups) {
			break
		}
		resized, err := newProjection(l, seen, target)
		if err == nil && resized.tolerance(present, false).Disks < 0 {
			err = errors.New("the working disks would have no quorum for some objects")
		}
		if err == nil && (len(target) < len(present.Groups) || !isLower(resized.tolerance(present, false), p.tolerance(present, false))) {
			p = resized
			break
		}
		if err != nil && !errors.Is(err, layout.ErrCostsSpace) {
			obstacle = fmt.Errorf("the default buckets cannot get %d replicas: %w", len(target), err)
		}
		if wanted = len(target) - 1; wanted <= len(present.Groups) {
			break
		}
	}
	settled, moves, err := p.Settle()
	for _, m := range moves {
		p.received[m.New] += ring.Range{From: m.From, To: m.End}.Fraction() * p.Groups[m.Group].Bytes
		p.moved[p.GroupIDs[m.Group]] = true
	}
	p.Cluster, p.obstacle = settled, cmp.Or(obstacle, err)
	return p, nil
}

func isLower(t, than layout.Tolerance) bool { return t.Below(than) || t.BelowInPlaces(than) }

// tolerance returns the final tolerance of the buckets with the given target placement.
func (p *projection) tolerance(target layout.Placement, isNominal bool) layout.Tolerance {
	return p.ToleranceOf(p.final(target), p.seen.Places, isNominal)
}

// stored returns the bytes on each disk.
func (p *projection) stored() []float64 {
	bytes := make([]float64, len(p.Disks))
	for g := range p.Groups {
		for d, load := range p.Loads(g) {
			bytes[d] += load * p.Groups[g].Bytes
		}
	}
	return bytes
}

// isStuck reports whether a disk that an operator removes still has slots.
func (p *projection) isStuck() bool {
	return slices.ContainsFunc(p.Ranges, func(r placement.Range) bool {
		return slices.ContainsFunc(r.Owners, func(d int) bool { return p.l.Backend(p.DiskIDs[d]).Leaving })
	})
}

// freeSpace returns each disk's pool of space, and the free bytes of each pool. Disks without a limit share the space of their
// file system. An overfull pool has a negative value.
func (p *projection) freeSpace() (pools []int, free []float64) {
	pools, free = make([]int, len(p.Disks)), make([]float64, len(p.Disks))
	firstOn := map[uint64]int{}
	for d, bytes := range p.stored() {
		seen, isSeen := p.seen.Disks[p.DiskIDs[d]]
		pools[d], free[d] = d, float64(seen.Free)
		switch first, isShared := firstOn[seen.Device]; {
		case !isSeen:
			free[d] = p.Disks[d].Size
		case seen.Device == 0 || p.l.Backend(p.DiskIDs[d]).Limit != 0:
		case isShared:
			pools[d] = first
		default:
			firstOn[seen.Device] = d
		}
		free[pools[d]] -= math.Round(bytes - p.initial[d])
	}
	return pools, free
}

// space returns the usable space and the room of the buckets with the given target placement; see [report.PlacementImpact].
func (p *projection) space(target layout.Placement) (usable, room int64) {
	set := p.SetOf(p.final(target))
	pools, free := p.freeSpace()
	perByte := map[int]float64{}
	for _, g := range p.Sets[set].Groups {
		for d, load := range p.Loads(g) {
			if load > 0 && !p.Disks[d].IsDown {
				perByte[pools[d]] += load / float64(p.Sets[set].Data)
			}
		}
	}
	bytes := layout.ContentShare * p.Space(set).Usable
	usable = int64(bytes)
	if len(perByte) == 0 {
		return usable, -1
	}
	for pool, share := range perByte {
		bytes = min(bytes, layout.ContentShare*max(0, free[pool])/share)
	}
	return usable, int64(bytes)
}
