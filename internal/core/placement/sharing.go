package placement

import (
	"cmp"
	"slices"
)

// sharingParts is the number of parts into which [Cluster.FillSharing] divides a range, so that the disks fill evenly.
const sharingParts = 4

// FillSharing is like [Cluster.Fill] for a cluster with too few disks, in which some disks must hold several slots of a range.
// With n disks, the first n groups get separate disks if possible, because those groups remain when the number of
// replicas falls.
func (c *Cluster) FillSharing() (*Cluster, error) {
	usable := slices.DeleteFunc(indexes(len(c.Disks)), func(d int) bool { return c.Disks[d].IsDown || c.Disks[d].IsLeaving || c.Disks[d].IsFixed })
	if len(usable) == 0 {
		return nil, ErrTooFewDisks
	}
	filled, load := *c, make([]float64, len(c.Disks))
	filled.Ranges = nil
	for i, r := range c.Ranges {
		end, parts := c.Ranges[(i+1)%len(c.Ranges)].From, uint64(1)
		if end-r.From-1 >= sharingParts && slices.Contains(r.Owners, NoDisk) {
			parts = sharingParts
		}
		for part := range parts {
			owners := slices.Clone(r.Owners)
			for g := range owners {
				if owners[g] == NoDisk {
					owners[g] = c.leastShared(usable, owners, g, load)
				}
				load[owners[g]] += width(r.From, end) / float64(parts)
			}
			filled.Ranges = append(filled.Ranges, Range{From: r.From + part*((end-r.From-1)/parts), Owners: owners})
		}
	}
	return &filled, nil
}

// leastShared returns the best disk for the slot of group g in a range with the given owners.
func (c *Cluster) leastShared(usable, owners []int, g int, load []float64) int {
	count := func(disk int, among []int) int {
		return len(slices.DeleteFunc(slices.Clone(among), func(d int) bool { return d != disk }))
	}
	var first []int
	if g < len(usable) {
		first = owners[:min(len(usable), len(owners))]
	}
	return slices.MinFunc(usable, func(a, b int) int {
		return cmp.Or(count(a, owners)-count(b, owners), count(a, first)-count(b, first), cmp.Compare(load[a]/c.Disks[a].Size, load[b]/c.Disks[b].Size))
	})
}
