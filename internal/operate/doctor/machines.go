package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Fill is the size and the free space of the disks that respond. Disks on one file system divide its space equally,
// unless they have limits. Both fields are zero if they are unknown.
type Fill struct {
	Size uint64 `json:"size_bytes"`
	Free uint64 `json:"free_bytes"`
}

// Fullness returns the part of the size that is not free.
func (f Fill) Fullness() float64 { return float64(f.Size-f.Free) / float64(max(1, f.Size)) }

// Fills returns the size and the free space of each disk. Every page and command takes its figures from here. The
// figures exclude the reserve, which ordinary writes cannot use.
func Fills(disks map[foci.BackendID]*report.BackendReport) map[foci.BackendID]Fill {
	sharers := map[topology.Volume]uint64{}
	for _, r := range disks {
		sharers[topology.VolumeOf(r)]++
	}
	all := make(map[foci.BackendID]Fill, len(disks))
	for id, r := range disks {
		n := sharers[topology.VolumeOf(r)]
		all[id] = Fill{r.Growth.Total / n, min(r.Growth.Free, r.Growth.Total) / n}
	}
	return all
}

// Machine describes a machine with its disks. A node whose machine is unknown appears under its own name.
type Machine struct {
	Name string `json:"name"`
	Zone string `json:"zone,omitempty"`
	Up   bool   `json:"up"` // Up reports that a node of the machine responds.
	Fill
	Disks []Disk `json:"disks"`
}

// Disk describes a directory that an operator has added.
type Disk struct {
	ID      foci.BackendID `json:"id"`
	Node    string         `json:"node"`
	Dir     string         `json:"dir,omitempty"`
	Up      bool           `json:"up"` // Up reports that the node serves the disk.
	Leaving bool           `json:"leaving,omitempty"`
	Fill
	Stored uint64 `json:"stored_bytes"` // Stored is the size of Foci's logs on the disk.
}

// Failed counts the disks that are not served.
func (m Machine) Failed() int {
	return len(slices.DeleteFunc(slices.Clone(m.Disks), func(d Disk) bool { return d.Up }))
}

// disks returns the reports with one entry for each disk.
func (o *Observation) disks() []peer.NodeStatus {
	return topology.ByDisk(o.Snapshot.IsAutomatic(), o.Nodes)
}

// machines returns the machines that have disks, sorted by name.
func (o *Observation) machines() []Machine {
	l, places, reports := o.Snapshot, topology.KnownPlaces(o.Snapshot, o.Nodes), topology.ReportsByID(o.disks())
	fills, isUp := Fills(reports), map[foci.NodeID]bool{}
	for i := range o.Nodes {
		isUp[o.Nodes[i].ID] = o.Nodes[i].Node != nil
	}
	all, index := []Machine{}, map[layout.Domain]int{}
	for _, b := range slices.Concat(l.Backends, l.VacantBackends()) {
		if b.IsExtra() && l.IsAutomatic() {
			continue
		}
		d, domain := Disk{ID: b.ID, Node: l.NodeName(b.Node), Dir: b.Dir, Leaving: b.Leaving}, places.MachineOf(b.Node)
		if r := reports[b.ID]; r != nil {
			d.Dir, d.Up, d.Stored = r.Dir, r.NotReady == "", r.LogBytes
			d.Fill = fills[b.ID]
		}
		if _, known := index[domain]; !known {
			index[domain] = len(all)
			all = append(all, Machine{Name: cmp.Or(domain.Name, d.Node), Zone: places[b.Node].Zone})
		}
		m := &all[index[domain]]
		m.Up, m.Fill, m.Disks = m.Up || isUp[b.Node], Fill{m.Size + d.Size, m.Free + d.Free}, append(m.Disks, d)
	}
	slices.SortStableFunc(all, func(a, b Machine) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// WorstMachines returns all machines if there are at most n. Otherwise it returns the n machines that have the most
// failed disks, or are the fullest.
func (s *Summary) WorstMachines(n int) []Machine {
	if len(s.Machines) <= n {
		return s.Machines
	}
	return slices.SortedStableFunc(slices.Values(s.Machines), func(a, b Machine) int {
		return cmp.Or(cmp.Compare(b.Failed(), a.Failed()), cmp.Compare(b.Fullness(), a.Fullness()))
	})[:n]
}

func (s *Summary) machinesText() string {
	const maxComplete, maxWorst = 5, 2
	var parts []string
	shown := s.Machines
	if len(shown) > maxComplete {
		low, high, down := 1.0, 0.0, 0
		for _, m := range shown {
			if !m.Up {
				down++
			} else if m.Size > 0 {
				low, high = min(low, m.Fullness()), max(high, m.Fullness())
			}
		}
		parts = append(parts, fmt.Sprintf("%d of %d up, %.0f%% to %.0f%% full", len(shown)-down, len(shown), 100*min(low, high), 100*high))
		shown = s.WorstMachines(maxWorst)
	}
	for _, m := range shown {
		text := m.Name
		if m.Size > 0 {
			text += fmt.Sprintf(" %.0f%% of %v", 100*m.Fullness(), display.Size(m.Size))
		}
		if !m.Up {
			text += " down"
		} else if n := m.Failed(); n > 0 {
			text += " (" + display.Plural(n, "disk") + " out)"
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, "; ")
}
