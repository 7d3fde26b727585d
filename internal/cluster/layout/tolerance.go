package layout

import (
	"maps"
	"slices"

	"github.com/foci-store/foci"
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
	return Placement{code, groups}.ToleranceOn(s.Ring, h)
}

// ToleranceOn returns how many failures the objects of a bucket with this placement survive on the given ring.
func (p Placement) ToleranceOn(r *ring.Ring, h Health) Tolerance {
	return toleranceFor(r, p.Groups, foci.Quorum.Need(len(p.Groups)), max(1, int(p.Code.Data)), h)
}

// StatedTolerance returns the tolerance that Foci states for a bucket, given the tolerances of the bucket's objects and
// of the default groups. S3 needs the users and the settings, so it stops when the default groups lose their quorum.
// A file system does not depend on the default groups.
func (bs Buckets) StatedTolerance(bucket string, objects, defaults Tolerance) Tolerance {
	if b := bs[bucket]; b.FileSystem || b.Creating != nil && b.Creating.FileSystem {
		return objects
	}
	objects.Nodes, objects.Disks = min(objects.Nodes, defaults.Nodes), min(objects.Disks, defaults.Disks)
	return objects
}

// BucketTolerance returns how many more failures every object of a bucket survives. A read needs a quorum of the
// groups for small objects and heads, and enough shards or one full copy for the content. The result is a lower bound.
//
// The incomplete backends work, but lack some of the bucket's shards or copies. Each of these backends may lack
// different records, so incomplete backends never make a tolerance negative.
func (s *Snapshot) BucketTolerance(bucket string, h Health, incomplete []foci.BackendID) Tolerance {
	holders, needed := s.contentHolders(bucket)
	working := toleranceFor(s.Ring, holders, needed, needed, h)
	lacking := Health{Failed: map[foci.BackendID]bool{}, Disks: h.Disks}
	maps.Copy(lacking.Failed, h.Failed)
	for _, id := range incomplete {
		lacking.Failed[id] = true
	}
	complete := toleranceFor(s.Ring, holders, needed, needed, lacking)
	nodes, disks := max(0, complete.Nodes), max(0, complete.Disks)
	return s.Tolerance(s.GroupsOf(bucket), h).Min(working).Min(Tolerance{nodes, disks, nodes, disks})
}

// toleranceFor counts the tolerated failures. The quorum argument is the number of groups that must remain for Nodes and Disks,
// and the data argument is the number of groups that must remain for DataNodes and DataDisks.
func toleranceFor(owners *ring.Ring, groups []foci.Group, quorum, data int, h Health) Tolerance {
	type disk struct {
		id      uint64
		backend foci.BackendID // backend is set if the disk is unknown.
	}
	n := len(groups)
	worst := Tolerance{n, n, n, n}
	var nodes []foci.NodeID
	var disks []disk
	for r := range owners.Ranges() {
		nodes, disks = nodes[:0], disks[:0]
		for _, g := range groups {
			o, ok := owners.OwnerAt(g, r.From)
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
