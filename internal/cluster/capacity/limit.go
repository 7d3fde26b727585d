package capacity

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
)

// Limit says what limits the usable space of new buckets.
type Limit struct {
	Text     string
	Unusable int64  // Unusable is the disk space that is still free when the first disk is full.
	Remedy   string // Remedy is empty if only more hardware helps.
}

// fullness returns the used fraction of each disk at the moment when the first disk fills up. It also returns that
// first disk.
func (c *Cluster) fullness(m *layout.Model) (parts []float64, first int) {
	bytes, first := c.groupSize(m, c.newBuckets())
	parts = loads(m, c.newBuckets().Groups)
	for d := range parts {
		parts[d] = (parts[d]*bytes + c.otherFiles(m, d)) / m.Disks[d].Size
	}
	return parts, first
}

// isLimiting reports whether a disk with the given fullness fills up together with the first disk.
func isLimiting(fullness float64) bool { return fullness > 1-2*notable }

// Limit describes the present placement.
func (c *Cluster) Limit() Limit {
	m, err := c.model()
	if err != nil {
		return Limit{}
	}
	parts, first := c.fullness(m)
	var total, unusable float64
	for d, disk := range m.Disks {
		if mayGain(disk) {
			total, unusable = total+disk.Size, unusable+(1-parts[d])*disk.Size
		}
	}
	limit := Limit{Unusable: int64(unusable)}
	switch other := c.otherFiles(m, first); {
	case unusable < notable*total:
		return Limit{Text: "the disks fill evenly"}
	case other > 0:
		limit.Text = fmt.Sprintf("other files take %v of disk %s, so it fills up first, and leaves %v of the other disks unusable",
			display.Size(other), c.diskName(m, first), display.Size(unusable))
		limit.Remedy = "move the other files away, or give the disk less data with foci disk limit"
		return limit
	}
	kind, large := c.largeDomains(m, parts)
	limit.Text = fmt.Sprintf("%v of %s %s is unusable, because the other %[2]ss are too small for the other copies", display.Size(unusable), kind, list(large))
	if len(large) == 0 {
		limit.Text = fmt.Sprintf("disk %s fills up first, and leaves %v of the other disks unusable", c.diskName(m, first), display.Size(unusable))
	} else if t := c.Trade(); t != nil && slices.Contains(parts, 0) {
		limit.Text = fmt.Sprintf("%v of %s %s stays unused, because using it would make the data less safe", display.Size(unusable), kind, list(large))
	}
	return limit
}

// largeDomains returns the failure domains that contain no limiting disk, and their kind. It tries zones, then
// machines, then disks, and stops at the first kind that has such domains.
func (c *Cluster) largeDomains(m *layout.Model, parts []float64) (kind string, names []string) {
	for i, name := range []func(*layout.Model, int) string{c.zoneName, c.machineName, c.diskName} {
		limits := map[string]bool{}
		for d := range m.Disks {
			limits[name(m, d)] = limits[name(m, d)] || isLimiting(parts[d])
		}
		for d, disk := range m.Disks {
			if n := name(m, d); mayGain(disk) && n != "" && !limits[n] {
				names, limits[n] = append(names, n), true
			}
		}
		if len(names) > 0 {
			return []string{"zone", "machine", "disk"}[i], names
		}
	}
	return "", nil
}

func (c *Cluster) zoneName(m *layout.Model, d int) string {
	return c.Places[c.Layout.Backend(m.DiskIDs[d]).Node].Zone
}

func (c *Cluster) machineName(m *layout.Model, d int) string {
	node := c.Layout.Backend(m.DiskIDs[d]).Node
	return cmp.Or(c.Places[node].Machine, c.Layout.NodeName(node))
}

func (c *Cluster) diskName(m *layout.Model, d int) string {
	return m.DiskIDs[d].Short() + " on " + c.Layout.NodeName(c.Layout.Backend(m.DiskIDs[d]).Node)
}

func list(names []string) string {
	const most = 3
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most-1], ", "), len(names)-most+1)
	}
	return strings.Join(names, ", ")
}
