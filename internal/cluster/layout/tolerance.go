package layout

import (
	"cmp"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Tolerance is the number of further failures that a set of groups survives in its weakest token range.
// A value of -1 means that too many backends have already failed.
type Tolerance struct {
	Nodes, Disks         int // Nodes and Disks count the failures after which all requests still succeed.
	DataNodes, DataDisks int // DataNodes and DataDisks count the failures that leave one replica, or enough shards.

	Machines, Zones           int  // Machines and Zones count the failures after which all requests still succeed.
	DataMachines, DataZones   int  // DataMachines and DataZones count the failures that leave one replica, or enough shards.
	MachinesKnown, ZonesKnown bool // MachinesKnown and ZonesKnown are true if some node has reported its machine or its zone.
}

// UniformTolerance returns the tolerance in which every count is n.
func UniformTolerance(n int) Tolerance {
	return Tolerance{Nodes: n, Disks: n, DataNodes: n, DataDisks: n, Machines: n, Zones: n, DataMachines: n, DataZones: n}
}

// Min returns the lower value of each count.
func (t Tolerance) Min(o Tolerance) Tolerance {
	return Tolerance{
		Nodes: min(t.Nodes, o.Nodes), DataNodes: min(t.DataNodes, o.DataNodes),
		Disks: min(t.Disks, o.Disks), DataDisks: min(t.DataDisks, o.DataDisks),
		Machines: min(t.Machines, o.Machines), DataMachines: min(t.DataMachines, o.DataMachines),
		Zones: min(t.Zones, o.Zones), DataZones: min(t.DataZones, o.DataZones),
		MachinesKnown: t.MachinesKnown || o.MachinesKnown, ZonesKnown: t.ZonesKnown || o.ZonesKnown,
	}
}

// Below reports whether t tolerates fewer node or disk failures than o.
func (t Tolerance) Below(o Tolerance) bool {
	return t.Nodes < o.Nodes || t.Disks < o.Disks || t.DataNodes < o.DataNodes || t.DataDisks < o.DataDisks
}

// BelowInPlaces reports whether t tolerates fewer machine or zone failures than o.
func (t Tolerance) BelowInPlaces(o Tolerance) bool {
	return t.Machines < o.Machines || t.Zones < o.Zones || t.DataMachines < o.DataMachines || t.DataZones < o.DataZones
}

// Health describes the backends' hardware. The zero value means that each backend works, and that backends share
// only the disks, machines and zones that the layout records.
type Health struct {
	Failed map[foci.BackendID]bool
	Disks  map[foci.BackendID]uint64 // Disks has the same nonzero value for the backends that share a disk.
	Places Places
	// Merging lists the token ranges in which a working backend is out of quorum.
	Merging map[foci.BackendID][]TokenRange
}

// JoinDisks returns a value for [Health.Disks], given the IDs of the hardware on which each backend depends. It joins the
// backends that have an ID in common, and ignores the ID 0.
func JoinDisks(hardware map[foci.BackendID][]uint64) map[foci.BackendID]uint64 {
	joined := map[uint64]uint64{}
	root := func(id uint64) uint64 {
		for joined[id] != 0 {
			id = joined[id]
		}
		return id
	}
	disks := map[foci.BackendID]uint64{}
	for backend, ids := range hardware {
		for _, id := range ids {
			if first, other := root(disks[backend]), root(id); first == 0 {
				disks[backend] = other
			} else if other != 0 && other != first {
				joined[other] = first
			}
		}
	}
	for backend, id := range disks {
		disks[backend] = root(id)
	}
	return disks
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
	return toleranceFor(r, p.Groups, p.Needed(), p.Sources(), h)
}

// StatedTolerance returns the tolerance that Foci states for a bucket, given the tolerances of the bucket's objects and
// of the default groups. S3 needs the users and the settings, so it stops when the default groups lose their quorum.
// A file system does not depend on the default groups.
func (bs Buckets) StatedTolerance(bucket string, objects, defaults Tolerance) Tolerance {
	if b := bs[bucket]; b.FileSystem || b.Creating != nil && b.Creating.FileSystem {
		return objects
	}
	objects.Nodes, objects.Disks = min(objects.Nodes, defaults.Nodes), min(objects.Disks, defaults.Disks)
	objects.Machines, objects.Zones = min(objects.Machines, defaults.Machines), min(objects.Zones, defaults.Zones)
	return objects
}

// BucketTolerance returns how many more failures every object of a bucket survives. A read needs a quorum of the
// groups for small objects and manifest records, and enough shards or one full copy for the content. The result is a lower bound.
//
// The incomplete backends work, but lack some of the bucket's shards or copies. Each of these backends may lack
// different records, so incomplete backends never make a tolerance negative.
func (s *Snapshot) BucketTolerance(bucket string, h Health, incomplete []foci.BackendID) Tolerance {
	lacking := Health{Failed: map[foci.BackendID]bool{}, Disks: h.Disks, Places: h.Places, Merging: h.Merging}
	maps.Copy(lacking.Failed, h.Failed)
	for _, id := range incomplete {
		lacking.Failed[id] = true
	}
	worst := s.Tolerance(s.GroupsOf(bucket), h)
	for _, p := range s.ContentHolders(bucket) {
		complete := toleranceFor(s.Ring, p.Groups, p.Sources(), p.Sources(), lacking)
		if complete.Nodes < 0 { // All counts become negative together.
			complete = Tolerance{}
		}
		worst = worst.Min(complete).Min(toleranceFor(s.Ring, p.Groups, p.Sources(), p.Sources(), h))
	}
	return worst
}

// toleranceFor counts the tolerated failures. The quorum argument is the number of groups that must remain for Nodes and Disks,
// and the data argument is the number of groups that must remain for DataNodes and DataDisks.
func toleranceFor(owners *ring.Ring, groups []foci.Group, quorum, data int, h Health) Tolerance {
	working := h.domainsOf(owners, groups)
	worst := UniformTolerance(len(groups))
	worst.MachinesKnown, worst.ZonesKnown = h.Places.known()
	var nodes, disks, machines, zones []int
	measure := func(token uint64) {
		nodes, disks, machines, zones = nodes[:0], disks[:0], machines[:0], zones[:0]
		for _, g := range groups {
			o, _ := owners.OwnerAt(g, token)
			d := working[o.Backend]
			if d == nil || slices.ContainsFunc(d.out, func(r ring.TokenRange) bool { return r.First <= token && token <= r.Last }) {
				continue
			}
			nodes, disks = append(nodes, d.node), append(disks, d.disk)
			machines, zones = append(machines, d.machine), append(zones, d.zone)
		}
		var t Tolerance
		t.Nodes, t.DataNodes = spare(nodes, quorum, data)
		t.Disks, t.DataDisks = spare(disks, quorum, data)
		t.Machines, t.DataMachines = spare(machines, quorum, data)
		t.Zones, t.DataZones = spare(zones, quorum, data)
		worst = worst.Min(t)
	}
	for r := range owners.Ranges() {
		measure(r.From)
	}
	for _, d := range working {
		for _, r := range d.out { // Such a range need not start at a point of the ring.
			measure(r.First)
		}
	}
	return worst
}

// domains numbers the failure domains of a backend.
type domains struct {
	node, disk, machine, zone int
	out                       []ring.TokenRange // out lists the ranges in which the backend counts as failed.
}

// domainsOf returns the failure domains of the working backends of some groups. The ring supplies the facts that h lacks.
func (h Health) domainsOf(owners *ring.Ring, groups []foci.Group) map[foci.BackendID]*domains {
	diskOf := func(id foci.BackendID) foci.BackendID { return cmp.Or(owners.SiteOf(id).Disk, id) }
	devices := map[foci.BackendID]uint64{} // A new backend has no report yet, but another backend of its disk may have one.
	for id, device := range h.Disks {
		devices[diskOf(id)] = max(devices[diskOf(id)], device)
	}
	numbers := map[any]int{}
	number := func(domain any) int {
		numbers[domain] = cmp.Or(numbers[domain], len(numbers)+1)
		return numbers[domain]
	}
	all, places := map[foci.BackendID]*domains{}, Places{}
	for _, g := range groups {
		for o := range owners.Shares(g) {
			if h.Failed[o.Backend] {
				continue
			}
			site := owners.SiteOf(o.Backend)
			places[o.Node] = cmp.Or(h.Places[o.Node], Place{Machine: site.Machine, Zone: site.Zone})
			d := &domains{
				node: number(o.Node), disk: number(diskOf(o.Backend)), machine: number(places.MachineOf(o.Node)), zone: number(places.ZoneOf(o.Node)),
				out: ringRanges(h.Merging[o.Backend]),
			}
			if device := devices[diskOf(o.Backend)]; device != 0 {
				d.disk = number(device)
			}
			all[o.Backend] = d
		}
	}
	return all
}

// spare returns how many failure domains can fail in the worst case. After forQuorum failures, at least as many
// replicas remain as the quorum argument asks for. The result forData is the same for the data argument. The places
// argument lists the domain (node, disk, machine or zone) of each replica.
func spare(places []int, quorum, data int) (forQuorum, forData int) {
	replicas := append(make([]int, 0, foci.MaxGroups), make([]int, len(places))...)
	for _, p := range places {
		replicas[slices.Index(places, p)]++
	}
	slices.Sort(replicas)
	leaving := func(needed int) int {
		left, failures := len(places), -1
		for i := len(replicas) - 1; i >= 0 && left >= needed; i-- {
			left, failures = left-replicas[i], failures+1
		}
		return failures
	}
	return leaving(quorum), leaving(data)
}
