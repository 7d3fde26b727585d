// Package capacity estimates the usable space of an automatic cluster. Each figure comes from running the planner on
// the proposed change. The package is pure, and assumes that all disks work and that no data is moving.
package capacity

import (
	"cmp"
	"math"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/placement"
)

// notable is the smallest loss of space that is worth reporting, as a fraction of one disk or of all disks.
const notable = 0.05

// Cluster describes an automatic cluster.
type Cluster struct {
	Layout *layout.Snapshot
	Places layout.Places           // Places overrides the places in the layout.
	Disks  map[foci.BackendID]Disk // A disk without an entry counts as empty.
	// Buckets holds the content of each bucket. If it is nil, all data counts as one bucket with the default redundancy.
	Buckets map[string]Content
	// Outage names a disk that holds data and takes no writes, or is empty. No conversion can start then.
	Outage string
}

// Disk holds what a node reports about a disk.
type Disk struct {
	Free, Stored float64 // Stored is the size of Foci's files.
	// Device identifies the file system, which the planner uses. Hardware identifies the physical disk.
	Device, Hardware uint64
}

// Content is the size of one copy of a bucket. Small is the part that an erasure code does not split into shards.
type Content struct{ Bytes, Small float64 }

// perGroup returns the bytes in each group of a placement.
func (c Content) perGroup(p layout.Placement) float64 {
	return c.Small + (c.Bytes-c.Small)/float64(max(1, p.Code.Data))
}

// IsMeasured reports whether the layout has the size of every disk.
func (c *Cluster) IsMeasured() bool {
	return !slices.ContainsFunc(c.Layout.Backends, func(b layout.Backend) bool { return b.IsMain() && b.Size == 0 && b.Limit == 0 })
}

// model returns the planner's input, including further placements.
func (c *Cluster) model(more ...layout.Placement) (*layout.Model, error) {
	l := *c.Layout.Layout
	l.Nodes = slices.Clone(l.Nodes)
	for i := range l.Nodes {
		l.Nodes[i].Place = cmp.Or(c.Places[l.Nodes[i].ID], l.Nodes[i].Place)
	}
	m, err := l.Model(more...)
	if err != nil {
		return nil, err
	}
	for d, id := range m.DiskIDs {
		m.Disks[d].Device = c.Disks[id].Device
	}
	return m, nil
}

// newBuckets returns the placement of a bucket that is created without options.
func (c *Cluster) newBuckets() layout.Placement {
	return *cmp.Or(c.Layout.DefaultErasure, new(c.Layout.TargetOf("")))
}

// loads returns how many replicas or shards of an average object each disk holds in some groups.
func loads(m *layout.Model, groups []foci.Group) []float64 {
	sum := make([]float64, len(m.Disks))
	for _, id := range groups {
		for d, load := range m.Loads(slices.Index(m.GroupIDs, id)) {
			sum[d] += load
		}
	}
	return sum
}

// otherFiles returns the space that other programs take on a disk, or 0 if that space is too small to report.
func (c *Cluster) otherFiles(m *layout.Model, d int) float64 {
	if d >= len(m.DiskIDs) || m.Disks[d].IsFixed { // The disk is only proposed, or the layout lacks its size.
		return 0
	}
	disk, isKnown := c.Disks[m.DiskIDs[d]]
	if other := m.Disks[d].Size - disk.Free - disk.Stored; isKnown && other > 2*notable*m.Disks[d].Size {
		return other
	}
	return 0
}

// groupSize returns the bytes that each group of a placement holds when the first disk is full, and that disk.
func (c *Cluster) groupSize(m *layout.Model, p layout.Placement) (bytes float64, first int) {
	bytes = math.Inf(1)
	for d, load := range loads(m, p.Groups) {
		if fits := (m.Disks[d].Size - c.otherFiles(m, d)) / load; load > 0 && fits < bytes {
			bytes, first = fits, d
		}
	}
	return bytes, first
}

// usable returns the total size of the large objects that would fit if the cluster were empty.
func (c *Cluster) usable(m *layout.Model, p layout.Placement) float64 {
	bytes, _ := c.groupSize(m, p)
	return layout.ContentShare * bytes * float64(max(1, p.Code.Data))
}

// tolerance returns the failures that S3 survives with a placement. S3 also needs the default groups.
func (c *Cluster) tolerance(m *layout.Model, p, defaults layout.Placement) layout.Tolerance {
	return m.ToleranceOf(p, c.Places, false).Min(m.ToleranceOf(defaults, c.Places, false))
}

// onHardware returns a copy of a model in which the file systems of one physical disk fail together.
func (c *Cluster) onHardware(m *layout.Model) *layout.Model {
	physical := with(m, nil, false)
	for d, id := range m.DiskIDs {
		physical.Disks[d].Device = cmp.Or(c.Disks[id].Hardware, c.Disks[id].Device)
	}
	return physical
}

// stored estimates the size of the content, as if all of it had the default redundancy.
func (c *Cluster) stored() (bytes float64) {
	for _, d := range c.Disks {
		bytes += d.Stored
	}
	p := c.newBuckets()
	return bytes * float64(max(1, p.Code.Data)) / float64(len(p.Groups))
}

// HasRoomToSpread reports whether the stored data fits into the given usable space with the margin that the planner
// requires. With that margin, the planner would accept the given space in exchange for a higher tolerance.
func (c *Cluster) HasRoomToSpread(usable int64) bool {
	return c.stored() < placement.MaxFull*float64(usable)
}

func mayGain(d placement.Disk) bool { return !d.IsFixed && !d.IsLeaving }

// distinct removes the repetitions from a list of placements.
func distinct(all ...layout.Placement) (some []layout.Placement) {
	for _, p := range all {
		if !slices.ContainsFunc(some, p.Equal) {
			some = append(some, p)
		}
	}
	return some
}
