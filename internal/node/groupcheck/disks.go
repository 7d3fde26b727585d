package groupcheck

import (
	"math"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/ring"
)

// disks predicts the free space of the disks in an inventory.
type disks struct {
	inventory status.Inventory
	added     map[uint64]float64 // added holds the bytes that each disk gains. A negative value frees space.
}

func newDisks(inventory status.Inventory) disks { return disks{inventory, map[uint64]float64{}} }

// spread adds bytes to a group, in proportion to the shares of the group's backends on the given ring.
func (d disks) spread(r *ring.Ring, g foci.Group, bytes float64) {
	for o, share := range r.Shares(g) {
		d.added[d.inventory[o.Backend].Pool()] += share * bytes
	}
}

// Room returns the size of the large objects that a placement can take now. The inventory must describe all of its disks.
func Room(l *layout.Snapshot, p layout.Placement, inventory status.Inventory) int64 {
	return newDisks(inventory).room(l.Ring, p)
}

// room returns the size of the large objects that a placement can take until the first disk is full. It ignores failed
// backends. The result is -1 if no backend works, or if the disk of a working backend cannot be measured.
func (d disks) room(r *ring.Ring, p layout.Placement) int64 {
	perByte, free := map[uint64]float64{}, map[uint64]float64{}
	for _, g := range p.Groups {
		for o, share := range r.Shares(g) {
			b := d.inventory[o.Backend]
			if b.Failure != "" || share == 0 {
				continue
			}
			if b.Disk.ID == 0 {
				return -1
			}
			perByte[b.Pool()] += share / float64(max(1, p.Code.Data))
			free[b.Pool()] = max(0, float64(b.Disk.Free)-d.added[b.Pool()])
		}
	}
	if len(free) == 0 {
		return -1
	}
	room := float64(math.MaxInt64 / 2)
	for id, bytes := range free {
		room = min(room, layout.ContentShare*bytes/perByte[id])
	}
	return int64(room)
}
