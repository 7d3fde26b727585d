package layout

import (
	"slices"

	"github.com/foci-store/foci"
)

// In an automatic cluster, the operator names disks and a planner places the data; see docs/internals/placement.md.
//
// A disk is represented by its main backend, which has the disk's ID and directory. The main backend stays in the layout
// even if it is idle, which means that it owns no token range. Its node therefore always watches and measures the disk.
// For the slots of other groups, the disk gets extra backends in subdirectories. An extra backend exists only while it
// owns or moves ranges, and never outlives its main backend.

// SpareGroup is the group of a main backend that has never had a token range. Such a backend is empty, so it can join
// the group of its first range. No bucket can use SpareGroup.
const SpareGroup foci.Group = reservedGroups

// Automatic holds the settings of automatic placement.
type Automatic struct {
	// Replicas is the number of default groups that the cluster has once there are enough disks.
	Replicas int `json:"replicas"`
	// Swept is the last value of [Catalog.Regrouped] for which all backends have confirmed their sweep, or 0. A sweep
	// drops the records that a backend does not retain after a change of groups.
	Swept     foci.Epoch `json:"swept,omitempty"`
	Baselines Baselines  `json:"marks,omitempty"`
}

// DiskFields are the fields of a backend that automatic placement adds. An extra backend sets only the Disk field.
type DiskFields struct {
	// Disk is the ID of the disk's main backend. It is zero if an operator has placed the backend.
	Disk  foci.BackendID `json:"disk,omitzero"`
	Size  int64          `json:"size,omitempty"`  // Size is the disk's last known capacity in bytes, or 0.
	Limit int64          `json:"limit,omitempty"` // Limit is how many bytes the disk's backends may use, or 0.
	// Leaving means that an operator is removing the disk. MayLower means that the operator has accepted a lower
	// tolerance after the removal.
	Leaving  bool `json:"leaving,omitempty"`
	MayLower bool `json:"may_lower,omitempty"`
}

// IsAutomatic reports whether the cluster places its data automatically. Some groups may still be manual.
func (l *Layout) IsAutomatic() bool { return l.Automatic != nil }

// HasOneNode reports whether the cluster is a single server. No other node then has the layout, or competes for a job.
func (l *Layout) HasOneNode() bool { return len(l.Nodes) == 1 }

// IsPlanned reports whether the planner chooses a backend's token ranges.
func (l *Layout) IsPlanned(b *Backend) bool { return l.IsAutomatic() && !b.Disk.IsZero() }

// IsPlannedGroup reports whether the planner places a group.
func (l *Layout) IsPlannedGroup(g foci.Group) bool {
	return slices.ContainsFunc(l.Backends, func(b Backend) bool { return b.Group == g && l.IsPlanned(&b) })
}

// IsMain reports whether b is the main backend of a disk.
func (b *Backend) IsMain() bool { return !b.Disk.IsZero() && b.Disk == b.ID }

// IsExtra reports whether b lies in a subdirectory of a main backend.
func (b *Backend) IsExtra() bool { return !b.Disk.IsZero() && b.Disk != b.ID }

// DiskID returns the ID by which an operator knows the backend's disk.
func (b *Backend) DiskID() foci.BackendID {
	if b.IsExtra() {
		return b.Disk
	}
	return b.ID
}

// isIdle reports whether b is a main backend that owns no token range.
func (b *Backend) isIdle() bool { return b.IsMain() && len(b.Points) == 0 }

// BackendsOn returns the backends of a disk.
func (ms *Members) BackendsOn(disk foci.BackendID) (all []*Backend) {
	for i := range ms.Backends {
		if ms.Backends[i].DiskID() == disk {
			all = append(all, &ms.Backends[i])
		}
	}
	return all
}

// RecordedPlaces returns the last known places of the nodes of an automatic cluster.
func (ms *Members) RecordedPlaces() Places {
	places := make(Places)
	for i := range ms.Nodes {
		if n := &ms.Nodes[i]; n.Place.Machine != "" {
			places[n.ID] = n.Place
		}
	}
	return places
}

// checkDisks validates the fields of automatic placement.
func (v *validator) checkDisks() error {
	if v.IsAutomatic() && (v.Automatic.Replicas < 1 || v.Automatic.Replicas > foci.MaxGroups) {
		return foci.Errorf(foci.Invalid, "%d replicas, want 1 to %d", v.Automatic.Replicas, foci.MaxGroups)
	}
	nodeOf, isPlanned := make(map[foci.BackendID]foci.NodeID), make(map[foci.Group]bool)
	for i := range v.Backends {
		b := &v.Backends[i]
		if b.IsMain() {
			nodeOf[b.ID] = b.Node
		}
		isPlanned[b.Group] = isPlanned[b.Group] || v.IsPlanned(b)
	}
	for i := range v.Backends {
		b := &v.Backends[i]
		switch err := b.DiskFields.check(b.ID); {
		case err != nil:
			return err
		case b.IsExtra() && (nodeOf[b.Disk] != b.Node || b.Dir != ""):
			return foci.Errorf(foci.Invalid, "backend %v: its node has no disk %v, or the backend has a directory of its own", b.ID, b.Disk)
		case b.Group == SpareGroup && !b.Disk.IsZero() && !b.isIdle():
			return foci.Errorf(foci.Invalid, "backend %v: only an empty disk can be in group %d", b.ID, b.Group)
		case isPlanned[b.Group] != v.IsPlanned(b):
			return foci.Errorf(foci.Invalid, "backend %v: group %d is placed automatically, so it cannot have a manual backend", b.ID, b.Group)
		}
	}
	for _, va := range v.Vacancies {
		if err := va.DiskFields.check(va.ID); err != nil {
			return err
		}
	}
	return v.checkBaselines()
}

func (f DiskFields) check(id foci.BackendID) error {
	switch {
	case f.Size < 0 || f.Limit < 0:
		return foci.Errorf(foci.Invalid, "backend %v: the size or the limit is negative", id)
	case f.Disk != id && f != DiskFields{Disk: f.Disk}, f.MayLower && !f.Leaving:
		return foci.Errorf(foci.Invalid, "backend %v: the backend has fields that only a disk, or only a leaving disk, can have", id)
	}
	return nil
}
