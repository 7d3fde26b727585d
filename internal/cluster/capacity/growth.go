package capacity

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/placement"
)

// Proposal is hardware to add.
type Proposal struct {
	Text   string
	Disks  []NewDisk
	Usable int64 // Usable is the usable space with that hardware.
}

// NewDisk is a proposed disk.
type NewDisk struct {
	Size float64
	// Beside is the index of a present disk in the layout's model. The new disk is in the same zone.
	Beside int
	// NewMachine numbers the proposed machines from 1. If it is 0, the new disk belongs to the node of the present disk.
	NewMachine int
}

// with returns a copy of a model that has further disks.
func with(m *layout.Model, disks []NewDisk, hasZones bool) *layout.Model {
	next := *m
	next.Cluster = &placement.Cluster{Disks: slices.Clone(m.Disks), Groups: m.Groups, Sets: slices.Clone(m.Sets), Ranges: m.Ranges}
	for _, n := range disks {
		d := m.Disks[n.Beside]
		if n.NewMachine > 0 {
			if d.Machine, d.Node = -n.NewMachine, -n.NewMachine; !hasZones {
				d.Zone = d.Machine
			}
		}
		next.Disks = append(next.Disks, placement.Disk{Zone: d.Zone, Machine: d.Machine, Node: d.Node, Size: n.Size, Room: math.Inf(1)})
	}
	return &next
}

// machines returns the disks of each machine, beginning with the smallest machine.
func machines(m *layout.Model) (all [][]int) {
	index, sizes := map[int]int{}, map[int]float64{}
	for d, disk := range m.Disks {
		if !mayGain(disk) {
			continue
		}
		if _, isKnown := index[disk.Machine]; !isKnown {
			index[disk.Machine], all = len(all), append(all, nil)
		}
		all[index[disk.Machine]] = append(all[index[disk.Machine]], d)
		sizes[disk.Machine] += disk.Size
	}
	slices.SortStableFunc(all, func(a, b []int) int { return cmp.Compare(sizes[m.Disks[a[0]].Machine], sizes[m.Disks[b[0]].Machine]) })
	return all
}

// copies returns the disks of n new machines that have the same disks as an existing machine.
func copies(m *layout.Model, machine []int, beside, n int) (disks []NewDisk) {
	for i := range n {
		for _, d := range machine {
			disks = append(disks, NewDisk{Size: m.Disks[d].Size, Beside: beside, NewMachine: i + 1})
		}
	}
	return disks
}

func largestDisk(m *layout.Model) (size float64) {
	for _, d := range m.Disks {
		if mayGain(d) {
			size = max(size, d.Size)
		}
	}
	return size
}

// proposals returns the hardware that may raise the usable space, the simplest first.
func (c *Cluster) proposals(m *layout.Model) (all []Proposal) {
	parts, _ := c.fullness(m)
	size, every := largestDisk(m), machines(m)
	limiting := slices.DeleteFunc(slices.Clone(every), func(disks []int) bool {
		return !slices.ContainsFunc(disks, func(d int) bool { return isLimiting(parts[d]) })
	})
	if len(limiting) == 0 {
		return nil
	}
	var inEachZone [][]int
	for _, disks := range limiting {
		if !slices.ContainsFunc(inEachZone, func(o []int) bool { return m.Disks[o[0]].Zone == m.Disks[disks[0]].Zone }) {
			inEachZone = append(inEachZone, disks)
		}
	}
	for _, hosts := range [][][]int{limiting[:1], inEachZone, limiting} {
		for n := 1; n <= 2 && len(hosts) <= maxHosts; n++ {
			p, names := Proposal{}, []string{}
			for _, disks := range hosts {
				p.Disks, names = append(p.Disks, slices.Repeat([]NewDisk{{Size: size, Beside: disks[0]}}, n)...), append(names, c.machineName(m, disks[0]))
			}
			where := "machine " + names[0]
			if len(names) > 1 {
				where = "each of the machines " + strings.Join(names, ", ")
			}
			p.Text = fmt.Sprintf("%s of %v on %s", display.Plural(n, "disk"), display.Size(size), where)
			all = append(all, p)
		}
	}
	largest := every[len(every)-1]
	p := Proposal{Text: "a machine like " + c.machineName(m, largest[0]), Disks: copies(m, largest, limiting[0][0], 1)}
	if zone := c.zoneName(m, limiting[0][0]); zone != "" {
		p.Text += " in zone " + zone
	}
	return append(all, p)
}

// maxHosts is the most machines for which a proposal names disks.
const maxHosts = 6

// MoreSpace returns the proposal that gives the most usable space for each added byte, or nil.
func (c *Cluster) MoreSpace() *Proposal {
	m, err := c.model()
	if err != nil {
		return nil
	}
	p, hasZones := c.newBuckets(), c.zoneName(m, 0) != ""
	now, ideal := c.usable(m, p), m.Ideal(m.SetOf(p))
	perfect := layout.ContentShare * float64(max(1, p.Code.Data)) / float64(len(p.Groups))
	var best *Proposal
	var most float64
	for _, proposal := range c.proposals(m) {
		added, grown := 0.0, with(m, proposal.Disks, hasZones)
		for _, d := range proposal.Disks {
			added += d.Size
		}
		gain := layout.ContentShare * (grown.Ideal(m.SetOf(p)) - ideal)
		if gain/added <= worthwhile*most || gain/added < notable*perfect {
			continue
		}
		final, err := grown.Outcome(m.Placements...)
		if err != nil {
			continue
		}
		// In a large cluster, the gain is smaller than the differences between equally good placements.
		if settled := c.usable(final, p); settled > noise*(now+gain) || settled < (now+gain)/noise {
			gain = settled - now
		}
		if gain/added > worthwhile*most && gain/added > notable*perfect {
			proposal.Usable, best, most = int64(now+gain), &proposal, gain/added
		}
		if most > perfect/worthwhile {
			break
		}
	}
	return best
}

// MoreReplicas returns the fewest new disks that would let healing add the missing default replicas, or nil.
func (c *Cluster) MoreReplicas() *Proposal {
	l := c.Layout
	target := layout.Placement{Groups: slices.Clone(l.TargetOf("").Groups)}
	missing := l.Automatic.Replicas - len(target.Groups)
	for i := range missing {
		target.Groups = append(target.Groups, layout.SpareGroup-1-foci.Group(missing-i))
	}
	m, err := c.model(target)
	if missing <= 0 || err != nil || len(machines(m)) == 0 {
		return nil
	}
	size, usable := largestDisk(m), len(slices.Concat(machines(m)...))
	for n := max(1, l.Automatic.Replicas-usable); n <= 2*l.Automatic.Replicas; n++ {
		disks := slices.Repeat([]NewDisk{{Size: size, Beside: machines(m)[0][0]}}, n)
		if with(m, disks, false).AdmitDefaults(l.Layout, target) == nil {
			return &Proposal{Text: fmt.Sprintf("%s of %v, for %d replicas", display.Plural(n, "disk"), display.Size(size), l.Automatic.Replicas), Disks: disks}
		}
	}
	return nil
}

// MoreMachines returns the fewest machines with which healing can make the cluster tolerate the outage of one machine,
// or nil.
func (c *Cluster) MoreMachines() *Proposal {
	m, err := c.model()
	p, defaults := c.newBuckets(), c.Layout.TargetOf("")
	if err != nil || len(p.Groups) < usualReplicas || len(machines(m)) == 0 || c.tolerance(m, p, defaults).Machines > 0 {
		return nil
	}
	every := machines(m)
	largest := every[len(every)-1]
	for n := max(1, usualReplicas-len(every)); n <= usualReplicas; n++ {
		disks := copies(m, largest, largest[0], n)
		if final, err := with(m, disks, c.zoneName(m, 0) != "").Outcome(m.Placements...); err == nil && c.tolerance(final, p, defaults).Machines > 0 {
			text := fmt.Sprintf("%s like %s to tolerate the outage of one", display.Plural(n, "more machine"), c.machineName(m, largest[0]))
			return &Proposal{Text: text, Disks: disks, Usable: int64(c.usable(final, p))}
		}
	}
	return nil
}
