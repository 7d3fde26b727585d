package container

import (
	"maps"
	"path/filepath"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/core/disklife"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/storage/datadir"
)

// A disk is recognized by its label, and never by its path or its place in the list. This file updates the paths in the
// node's identity before the node starts. The node then treats absent, replaced and returning disks as any node does.

// assignment matches the named directories with the disks that a layout gives a node.
type assignment struct {
	id    *identity.Identity
	home  string           // home is the node's directory.
	own   []layout.Backend // own is the result of [mainBackends].
	paths map[foci.BackendID]string

	found map[foci.BackendID]*disk // found holds the named directories that have data of the node's disks.
	fresh []string                 // fresh lists the blank directories that the node may use for disks without a path.
}

// assignDisks sets [disk.trouble] for the directories that the node must leave alone.
func assignDisks(l *layout.Layout, id *identity.Identity, home string, disks []*disk) *assignment {
	a := &assignment{id: id, home: home, own: mainBackends(l, id.Node), paths: map[foci.BackendID]string{}, found: map[foci.BackendID]*disk{}}
	for _, d := range disks {
		if d.holdsData() {
			a.recognize(l, d)
		}
	}
	for stored, backend := range id.Backends {
		// A disk that is omitted, unreadable or replaced keeps its path, unless another of the node's disks has moved there.
		path := identity.ResolvePath(home, stored)
		if a.isOwn(backend) && a.paths[backend] == "" && !a.isTaken(path) {
			a.paths[backend] = path
		}
	}
	used := slices.Collect(maps.Values(a.found))
	for _, d := range disks {
		if d.isBlank() && a.isTaken(d.dir) { // The node itself decides whether the directory is a replacement.
			used = append(used, d)
		}
	}
	for _, d := range disks {
		switch same := slices.IndexFunc(used, func(other *disk) bool { return other.device == d.device }); {
		case !d.isBlank() || a.isTaken(d.dir):
		case same >= 0:
			d.refuse("the directory is on the same device as "+used[same].dir+", and both count as one disk", "mount another disk there, or omit the directory")
		default:
			used, a.fresh = append(used, d), append(a.fresh, d.dir)
		}
	}
	return a
}

// mainBackends returns one backend for each disk of a node, including the vacant disks.
func mainBackends(l *layout.Layout, node foci.NodeID) []layout.Backend {
	return slices.DeleteFunc(l.DisksOf(node), func(b layout.Backend) bool { return b.IsExtra() })
}

func (a *assignment) isOwn(id foci.BackendID) bool {
	return slices.ContainsFunc(a.own, func(b layout.Backend) bool { return b.ID == id })
}

func (a *assignment) isTaken(dir string) bool {
	return slices.Contains(slices.Collect(maps.Values(a.paths)), dir)
}

// recognize gives a disk the path of the directory that has its label.
func (a *assignment) recognize(l *layout.Layout, d *disk) {
	const erase = "; if its data is not needed, empty the directory to use it again"
	id := d.label.Backend
	switch rival := a.found[id]; {
	case !a.isOwn(id) && d.copy != nil && d.copy.Node == a.id.Node:
		d.refuse("the disk has been removed from the cluster, and its data is outdated", "omit the directory"+erase)
	case !a.isOwn(id):
		d.refuse("the directory holds data of another cluster or machine", "omit the directory"+erase)
	case rival != nil && (isCurrent(l, rival) || !isCurrent(l, d)):
		d.refuse("the disk has been replaced by "+rival.dir+", or is a copy of it", "omit the directory"+erase)
	default:
		if rival != nil {
			rival.refuse("the disk has been replaced by "+d.dir, "omit the directory"+erase)
		}
		a.found[id], a.paths[id] = d, d.dir
	}
}

// isCurrent reports whether a directory has the generation of its disk that the layout expects.
func isCurrent(l *layout.Layout, d *disk) bool {
	i := slices.IndexFunc(l.Backends, func(b layout.Backend) bool { return b.ID == d.label.Backend })
	return i >= 0 && !d.label.IsDiscarded && (l.Backends[i].Birth.IsZero() || l.Backends[i].Birth == d.label.Birth)
}

// lacking returns the disks with data that are not among the named directories, and whether the others are a majority.
func (a *assignment) lacking(l *layout.Layout) (lacking []foci.BackendID, hasMajority bool) {
	all := identity.DataDisks(l, a.id.Node)
	has := func(id foci.BackendID) bool { return a.found[id] != nil && isCurrent(l, a.found[id]) }
	return slices.DeleteFunc(slices.Clone(all), has), identity.HasMajority(all, has)
}

// apply updates the identity. It returns the number of fresh directories that the layout has no disk for.
//
// A disk whose path is unknown gets an unused mount point, so that the node reports the disk as missing. Without a recorded
// path, the node would recreate the disk in a fresh directory, and so abandon a disk that may only be unplugged.
// The exception is a disk without a recorded size: an interrupted start added that disk, so the node must create it.
func (a *assignment) apply() (additions int) {
	before := map[foci.BackendID]string{}
	for stored, id := range a.id.Backends {
		before[id] = identity.ResolvePath(a.home, stored)
	}
	a.id.Backends, a.id.Disks, a.id.CopiesLayout = map[string]foci.BackendID{}, maps.Clone(a.id.Disks), true
	additions = len(a.fresh)
	for _, b := range a.own {
		path := a.paths[b.ID]
		switch {
		case path == "" && b.Size == 0 && before[b.ID] == "" && additions > 0:
			additions--
			continue
		case path == "":
			path = filepath.Join(a.home, "missing-disk-"+b.ID.Short())
			a.setMount(b.ID, path)
		case path != before[b.ID]:
			a.setMount(b.ID, "")
		}
		a.id.Backends[identity.StoredPath(a.home, path)] = b.ID
		for id, old := range before {
			if datadir.IsExtra(old) && filepath.Dir(old) == before[b.ID] {
				a.id.Backends[identity.StoredPath(a.home, datadir.ExtraDir(path, id))] = id
			}
		}
	}
	return additions
}

// setMount replaces the recorded mount point of a disk. The node records the actual mount when it opens the disk.
func (a *assignment) setMount(id foci.BackendID, point string) {
	r := a.id.Disks[id]
	r.Mount = diskhealth.Mount{Point: point}
	if a.id.Disks == nil {
		a.id.Disks = map[foci.BackendID]disklife.Record{}
	}
	a.id.Disks[id] = r
}
