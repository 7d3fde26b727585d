package doctor

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/node/groupcheck"
	"github.com/foci-store/foci/internal/operate/topology"
)

// Room is the amount of data that a new bucket can store until the first disk is full.
type Room struct {
	Free int64 `json:"free"`
	// Total is the room that empty disks would have.
	Total int64 `json:"total"`
	// Redundancy describes the bucket, such as "3 replicas" or "code 4+2".
	Redundancy string `json:"redundancy"`
}

// room returns nil while a disk is out of service. That disk may be the fullest, so the other disks alone would
// suggest too much room.
func (o *Observation) room(disks Count) *Room {
	l, inventory := o.Snapshot, o.Figures.Inventory
	r := &Room{Redundancy: topology.RedundancyText(l.TargetOf(layout.DefaultBucket))}
	if inventory == nil { // The credential may lack the right to list the disks.
		if space := o.Figures.Space; space != nil && disks.Up == disks.Total {
			r.Free, r.Total = space.Free, space.Total
			return r
		}
		return nil
	}
	p := newBuckets(l)
	r.Redundancy = topology.RedundancyText(p)
	emptied := status.Inventory{}
	for _, g := range p.Groups {
		for owner, share := range l.Ring.Shares(g) {
			b := inventory[owner.Backend]
			if share > 0 && (b.Failure != "" || b.Disk.ID == 0) {
				return nil
			}
			b.Disk.Free = b.Disk.Total
			emptied[owner.Backend] = b
		}
	}
	r.Free, r.Total = groupcheck.Room(l, p, inventory), groupcheck.Room(l, p, emptied)
	return r
}

// groupContent is the data that the responding backends of one group hold for one set of groups.
type groupContent struct {
	status.Content
	// coverage is the part of the ring that these backends own, from 0 to 1.
	coverage float64
	// moves counts the group's range transfers, during which two backends can hold the same object.
	moves int
}

// content counts the users' data. Each set of groups stores different buckets, so the result is the sum over all sets.
// The figures of each set come from its most complete group. The result is nil if some set has no responding backend.
func (o *Observation) content() *status.Content {
	if o.Figures.Inventory == nil { // The periodic checks read no figures.
		return nil
	}
	// The planner moves ranges in all groups at once, so objects may be counted twice in every group.
	if o.Snapshot.IsAutomatic() {
		return cmp.Or(o.contentWithout(o.inTransfer()), o.contentWithout(nil))
	}
	return o.contentWithout(nil)
}

// contentWithout estimates the users' data from the backends that are not omitted.
func (o *Observation) contentWithout(omitted map[foci.BackendID]bool) *status.Content {
	bySet := map[uint32][]groupContent{}
	for g := range o.Snapshot.Ring.Groups() {
		for _, set := range o.Snapshot.SharedSets(g, g) {
			bySet[set] = append(bySet[set], o.contentOf(g, set, omitted))
		}
	}
	var sum status.Content
	for _, groups := range bySet {
		best := slices.MaxFunc(groups, func(a, b groupContent) int {
			return cmp.Or(cmp.Compare(a.coverage, b.coverage), cmp.Compare(b.moves, a.moves), cmp.Compare(a.Objects, b.Objects),
				cmp.Compare(a.Bytes+a.FileSystemBytes, b.Bytes+b.FileSystemBytes))
		})
		if best.coverage == 0 {
			return nil
		}
		scale := func(n int64) int64 { return int64(math.Round(float64(n) / best.coverage)) }
		sum = sum.Plus(status.Content{Objects: scale(best.Objects), Bytes: scale(best.Bytes), FileSystemBytes: scale(best.FileSystemBytes)})
	}
	return &sum
}

func (o *Observation) contentOf(g foci.Group, set uint32, omitted map[foci.BackendID]bool) (c groupContent) {
	var all float64
	for owner, share := range o.Snapshot.Ring.Shares(g) {
		all += share
		if b := o.Figures.Inventory[owner.Backend]; b.Failure == "" && b.Content != nil && share > 0 && !omitted[owner.Backend] {
			c.Content = c.Plus(b.Content[set])
			c.coverage += share
		}
	}
	c.coverage /= cmp.Or(all, 1) // The division makes the coverage of a complete group exactly 1.
	for i := range o.Snapshot.Moves {
		if o.Snapshot.Moves[i].Group == g {
			c.moves++
		}
	}
	return c
}

func (s *Summary) dataText() string {
	if s.Nodes.Up == 0 {
		return "unknown"
	}
	c := &s.Capacity
	text := fmt.Sprintf("%v in %s including Foci's own", display.Size(c.ContentBytes), display.Plural(int(c.Objects), "object"))
	if u := c.UserData; u != nil {
		text = fmt.Sprintf("%v in %s", display.Size(u.Bytes), display.Plural(int(u.Objects), "object"))
		if u.FileSystemBytes > 0 {
			text += fmt.Sprintf(" and %v in file systems", display.Size(u.FileSystemBytes))
		}
	}
	if c.OldVersionBytes > 0 {
		text += fmt.Sprintf(", plus %v in old versions", display.Size(c.OldVersionBytes))
	}
	switch {
	case s.Health == HealthCritical:
	case c.Room != nil:
		text += fmt.Sprintf(", room for %v more with %s", display.Size(c.Room.Free), c.Room.Redundancy)
	case s.Disks.Up < s.Disks.Total:
		text += ", room unknown while a disk is out of service"
	}
	return text
}
