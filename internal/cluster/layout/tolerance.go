package layout

import (
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/regroup"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Tolerance is the number of further failures that a set of groups survives in its weakest token range.
// A value of -1 means that too many backends have already failed.
type Tolerance struct {
	Nodes, Disks         int // Nodes and Disks count the failures that leave a quorum.
	DataNodes, DataDisks int // DataNodes and DataDisks count the failures that leave one replica, or enough shards.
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

// Tolerance returns how many failures a replicated bucket on the given groups survives.
func (s *Snapshot) Tolerance(groups []foci.Group, h Health) Tolerance {
	return s.CodedTolerance(groups, record.Code{}, h)
}

// CodedTolerance is like [Snapshot.Tolerance] for a bucket with an erasure code. The zero code means replication.
func (s *Snapshot) CodedTolerance(groups []foci.Group, code record.Code, h Health) Tolerance {
	return s.toleranceFor(groups, foci.Quorum.Need(len(groups)), max(1, int(code.Data)), h)
}

// BucketTolerance returns how many more failures every object of a bucket survives. A read needs a quorum of the
// groups for small objects and heads, and enough shards or one full copy for the content. The result is a lower bound.
//
// The incomplete backends work, but lack some of the bucket's shards or copies. Each of these backends may lack
// different records, so incomplete backends never make a tolerance negative.
func (s *Snapshot) BucketTolerance(bucket string, h Health, incomplete []foci.BackendID) Tolerance {
	holders, needed := s.contentHolders(bucket)
	working := s.toleranceFor(holders, needed, needed, h)
	lacking := Health{Failed: map[foci.BackendID]bool{}, Disks: h.Disks}
	maps.Copy(lacking.Failed, h.Failed)
	for _, id := range incomplete {
		lacking.Failed[id] = true
	}
	complete := s.toleranceFor(holders, needed, needed, lacking)
	nodes, disks := max(0, complete.Nodes), max(0, complete.Disks)
	return s.Tolerance(s.GroupsOf(bucket), h).Min(working).Min(Tolerance{nodes, disks, nodes, disks})
}

// contentHolders returns the groups on which the content of a bucket's large records depends, and how many of them a read needs.
func (s *Snapshot) contentHolders(bucket string) (groups []foci.Group, needed int) {
	current, scheme := s.GroupsOf(bucket), s.SchemeOf(bucket)
	within := func(part, all []foci.Group) bool {
		return !slices.ContainsFunc(part, func(g foci.Group) bool { return !slices.Contains(all, g) })
	}
	switch {
	case scheme == nil:
	case scheme.IsCoding(), scheme.State == erasure.Expanding && within(scheme.Groups, current):
		return scheme.Groups, int(scheme.Code.Data)
	case within(scheme.Keep, current) && within(scheme.Keep, scheme.Groups): // The other groups may have only shards.
		return scheme.Keep, 1
	}
	return current, 1
}

// toleranceFor counts the tolerated failures. The quorum argument is the number of groups that must remain for Nodes and Disks,
// and the data argument is the number of groups that must remain for DataNodes and DataDisks.
func (s *Snapshot) toleranceFor(groups []foci.Group, quorum, data int, h Health) Tolerance {
	type disk struct {
		id      uint64
		backend foci.BackendID // backend is set if the disk is unknown.
	}
	n := len(groups)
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
		worst = worst.Min(Tolerance{spare(nodes, quorum), spare(disks, quorum), spare(nodes, data), spare(disks, data)})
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

// ToleranceAfterMoves is like [Snapshot.CodedTolerance], but assumes that all running moves have finished.
func (l *Layout) ToleranceAfterMoves(groups []foci.Group, code record.Code, h Health) (Tolerance, error) {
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
	return (&Snapshot{Layout: final, Ring: r}).CodedTolerance(groups, code, h), nil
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
