package layout

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/regroup"
	"github.com/foci-store/foci/internal/core/ring"
)

// Tolerance is the number of further failures that a set of groups survives in its weakest token range.
// A value of -1 means that too many backends have already failed.
type Tolerance struct {
	Nodes, Disks         int // Nodes and Disks count the failures that leave a quorum.
	DataNodes, DataDisks int // DataNodes and DataDisks count the failures that leave one replica.
}

// Min returns the lower value of each field.
func (t Tolerance) Min(o Tolerance) Tolerance {
	return Tolerance{min(t.Nodes, o.Nodes), min(t.Disks, o.Disks), min(t.DataNodes, o.DataNodes), min(t.DataDisks, o.DataDisks)}
}

// Below reports whether any field of t is lower than the same field of o.
func (t Tolerance) Below(o Tolerance) bool { return t.Min(o) != o }

// Health describes the backends' hardware. The zero value means that each backend works and has its own disk.
type Health struct {
	Failed map[foci.BackendID]bool
	Disks  map[foci.BackendID]uint64 // Disks has the same nonzero value for the backends that share a disk.
}

// Tolerance returns how many failures a bucket on the given groups survives.
func (s *Snapshot) Tolerance(groups []foci.Group, h Health) Tolerance {
	type disk struct {
		id      uint64
		backend foci.BackendID // backend is set if the disk is unknown.
	}
	n, quorum := len(groups), foci.Quorum.Need(len(groups))
	worst := Tolerance{n, n, n, n}
	var nodes []foci.NodeID
	var disks []disk
	for r := range s.Ring.Ranges() {
		nodes, disks = nodes[:0], disks[:0]
		for _, g := range groups {
			o, ok := s.Ring.OwnerAt(g, r.From)
			if !ok || h.Failed[o.Backend] {
				continue
			}
			d := disk{id: h.Disks[o.Backend]}
			if d.id == 0 {
				d.backend = o.Backend
			}
			nodes, disks = append(nodes, o.Node), append(disks, d)
		}
		worst = worst.Min(Tolerance{spare(nodes, quorum), spare(disks, quorum), spare(nodes, 1), spare(disks, 1)})
	}
	return worst
}

// spare returns how many nodes or disks can fail, in the worst case, and still leave the needed number of replicas.
// The places argument lists the node or disk of each replica.
func spare[T comparable](places []T, needed int) int {
	replicas := append(make([]int, 0, foci.MaxGroups), make([]int, len(places))...)
	for _, p := range places {
		replicas[slices.Index(places, p)]++
	}
	slices.Sort(replicas)
	left, failures := len(places), -1
	for i := len(replicas) - 1; i >= 0 && left >= needed; i-- {
		left, failures = left-replicas[i], failures+1
	}
	return failures
}

// ToleranceAfterMoves is like [Snapshot.Tolerance], but assumes that all running moves have finished.
func (l *Layout) ToleranceAfterMoves(groups []foci.Group, h Health) (Tolerance, error) {
	final := l.Clone()
	for _, m := range l.Moves {
		if m.Switched != 0 {
			continue
		}
		var ranges []ring.Range
		for _, a := range m.TokenRanges {
			ranges = append(ranges, a.onRing())
		}
		group, index := final.members(m.Group)
		if err := ring.Take(group, slices.IndexFunc(group, func(b ring.Backend) bool { return b.ID == m.To }), ranges); err != nil {
			return Tolerance{}, err
		}
		final.setPoints(group, index)
	}
	r, err := ring.New(final.ringBackends())
	if err != nil {
		return Tolerance{}, err
	}
	return (&Snapshot{Layout: final, Ring: r}).Tolerance(groups, h), nil
}

// RemainingSets returns the current and all later quorum sets of the running change of groups.
func (l *Layout) RemainingSets() (sets [][]foci.Group) {
	if l.Regroup == nil {
		return nil
	}
	for c := l.Regroup.Change; c.Stage != regroup.Finished; c = c.Advance(l.neighbors) {
		sets = append(sets, c.Groups)
	}
	return slices.CompactFunc(sets, slices.Equal)
}
