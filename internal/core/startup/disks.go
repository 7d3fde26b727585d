package startup

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
)

// A disk is recognized by its label, and never by its path or its place in the list. Once the node runs, package
// disklife handles disks that disappear, are replaced, or come back.

// ErrMissing is the reason for not serving a disk whose directory is unknown.
var ErrMissing error = &foci.Error{Kind: foci.NotReady, Msg: "no named directory holds this disk", Fix: "mount the disk, and name it at the next start"}

// assignDisks matches the directories with the node's disks.
func (d *decision) assignDisks() error {
	if d.Request.Kind != NamedDisks {
		return nil
	}
	l := d.plan.Layout
	if !l.IsAutomatic && !(d.NodeDir.CopiesLayout && d.NodeDir.Node == d.plan.Node) {
		return invalid("", "a list of disks needs automatic placement, but the cluster has groups", "start the node without the list, or first run foci layout placement automatic")
	}
	own, found := l.disksOf(d.plan.Node), map[foci.BackendID]*Dir{}
	d.plan.Disks = map[foci.BackendID]Use{}
	for _, disk := range own {
		if dir := d.chooseGeneration(disk); dir != nil {
			found[disk.ID], d.plan.Disks[disk.ID] = dir, Use{Path: dir.Path}
		}
	}
	for _, dir := range d.usable() {
		if dir.holdsData() && found[dir.Label.Disk] != dir {
			d.troubles[dir] = d.explainStranger(dir)
		}
	}
	d.keepPaths(own)
	if d.Request.Survives {
		if err := d.giveUp(found); err != nil {
			return err
		}
	}
	d.createDisks(own, d.freshDirs(own))
	d.plan.Unused = d.unused()
	if d.Request.Survives {
		return d.checkSurvival(found)
	}
	return d.checkServable(found)
}

// explainStranger returns an error that says why a directory with data is not one of the node's disks.
func (d *decision) explainStranger(dir *Dir) error {
	switch c := dir.Copy; {
	case c == nil || c.Node != d.plan.Node:
		return invalid(dir.Path, "the directory holds data of another cluster or machine", "omit the directory")
	case !d.plan.Layout.Follows(c.Layout.Source):
		return invalid(dir.Path, "the disk belongs to a layout that this node does not have", "name all disks of the machine")
	case c.Layout.disk(dir.Label.Disk).ID.IsZero() && c.Layout.HasOneNode() || mutant.On(mutant.RemovedDiskErased):
		// The disk holds a copy of the very layout that removes the disk. The disk must therefore have been in service
		// until all its data had moved. That conclusion is valid only for a single machine. In a larger cluster, a
		// machine may receive that layout after an outage.
		return &foci.Error{
			Kind: foci.Invalid, Where: dir.Path, Msg: "the disk has been removed from the cluster, and has handed over all its data",
			Fix: "omit the directory, or empty it to use it again",
		}
	}
	return invalid(dir.Path, "the disk has been removed from the cluster; if it was absent at that time, it may hold writes that the other disks lack", "omit the directory")
}

// keepPaths leaves each absent disk at its recorded path, unless another of the node's disks has moved there.
func (d *decision) keepPaths(own []Disk) {
	for _, disk := range own {
		if _, isFound := d.plan.Disks[disk.ID]; isFound {
			continue
		}
		use := Use{Withheld: d.disputes[disk.ID]}
		if path := d.NodeDir.Paths[disk.ID]; d.NodeDir.Node == d.plan.Node && !d.isTaken(path) {
			use.Path = path
		}
		// Record the path of a rival that the operator has not named, so that the next start detects the conflict
		// again.
		if i := slices.IndexFunc(d.Dirs, func(dir *Dir) bool { return !dir.IsNamed && dir.Label.Disk == disk.ID }); i >= 0 && use.Withheld != nil {
			use.Path = d.Dirs[i].Path
		}
		d.plan.Disks[disk.ID] = use
	}
}

// isTaken reports whether the node expects one of its disks at a path.
func (d *decision) isTaken(path string) bool {
	for _, use := range d.plan.Disks {
		if use.Path == path && use.Withheld == nil {
			return true
		}
	}
	return false
}

func (d *decision) blankDirs() []*Dir {
	return filter(d.usable(), func(dir *Dir) bool { return dir.IsNamed && !dir.holdsData() })
}

// freshDirs returns the blank directories that may become disks. A blank directory at the path of a disk is not among them,
// because the running node decides whether that directory is a replacement.
func (d *decision) freshDirs(own []Disk) []*Dir {
	taken := filter(d.usable(), func(dir *Dir) bool { return d.isTaken(dir.Path) && (dir.IsNamed || dir.holdsData()) })
	return d.separate(filter(d.blankDirs(), func(dir *Dir) bool { return !d.isTaken(dir.Path) }), taken, len(filter(own, d.isLost)))
}

// isLost reports whether a disk has no directory because its machine has been replaced.
func (d *decision) isLost(disk Disk) bool {
	use := d.plan.Disks[disk.ID]
	return use.Path == "" && use.Withheld == nil && (d.replaces || d.NodeDir.Node == d.plan.Node && slices.Contains(d.NodeDir.Replacing, disk.ID))
}

// separate returns the blank directories that share no physical disk with each other or with the used directories. A
// directory that replaces a lost disk needs only its own file system, because the lost directory may also have shared a
// physical disk.
func (d *decision) separate(blank, used []*Dir, lost int) (fresh []*Dir) {
	for _, dir := range blank {
		same := slices.IndexFunc(used, func(other *Dir) bool {
			sharesDevice := slices.ContainsFunc(dir.Devices, func(id uint64) bool { return slices.Contains(other.Devices, id) })
			return dir.FileSystem == other.FileSystem || sharesDevice && !d.isRecorded(dir) && len(fresh) >= lost
		})
		if same >= 0 {
			d.troubles[dir] = invalid(dir.Path, "the directory is on the same device as "+used[same].Path+", and both count as one disk", "mount another disk there, or omit the directory")
			continue
		}
		used, fresh = append(used, dir), append(fresh, dir)
	}
	return fresh
}

// createDisks assigns the fresh directories to the disks that have never been created or are known to be lost. A disk
// gets the directory that the layout names for it, and the remaining directories are assigned largest first. Any other
// disk without a path stays missing. It may merely be unplugged, and creating it again would invalidate its data.
func (d *decision) createDisks(own []Disk, fresh []*Dir) {
	slices.SortStableFunc(own, func(a, b Disk) int { return cmp.Compare(b.Size, a.Size) })
	own = append(filter(own, func(disk Disk) bool { return !disk.IsVacant }), filter(own, func(disk Disk) bool { return disk.IsVacant })...)
	slices.SortStableFunc(fresh, func(a, b *Dir) int { return cmp.Compare(b.Free, a.Free) })
	isChosen := func(disk Disk) bool { return slices.Contains(pathsOf(fresh), disk.Dir) }
	own = append(filter(own, isChosen), slices.DeleteFunc(own, isChosen)...)
	// A node writes its first layout copies only after it has created all disks of its first layout.
	isFirstRun := d.plan.Layout.Epoch == 1 && len(copiesOf(d.Dirs, d.plan.Node)) == 0
	for _, disk := range own {
		use := d.plan.Disks[disk.ID]
		if use.Path != "" || use.Withheld != nil {
			continue
		}
		isLost := d.isLost(disk)
		isUnborn := disk.Size == 0 && (!disk.HasRanges || isFirstRun) || mutant.On(mutant.MissingDiskRecreated)
		if len(fresh) > 0 && (isLost || isUnborn) {
			i := max(0, slices.Index(pathsOf(fresh), disk.Dir))
			d.plan.Disks[disk.ID] = Use{Path: fresh[i].Path, Creates: true, Replaces: isLost}
			fresh = slices.Delete(fresh, i, i+1)
			continue
		}
		d.plan.Disks[disk.ID] = Use{Withheld: ErrMissing, Replaces: isLost}
		if isLost && !d.isHidden {
			d.plan.Surplus = append(d.plan.Surplus, disk.ID)
		}
	}
	d.plan.Fresh = pathsOf(fresh)
}

// checkServable refuses to start a single machine that has none of its disks, because that machine could never serve.
// If a directory is unmounted or unreadable, the node starts and waits for the disk.
func (d *decision) checkServable(found map[foci.BackendID]*Dir) error {
	l := d.plan.Layout
	isCreated := func(disk Disk) bool { return d.plan.Disks[disk.ID].Creates }
	if !l.HasOneNode() || !l.has(d.plan.Node) || len(found) > 0 || slices.ContainsFunc(l.Disks, isCreated) {
		return nil
	}
	switch {
	case len(d.disputes) > 0:
		return d.withTroubles(foci.Errorf(foci.Invalid, "no disk can be used"))
	case d.isHidden:
		return nil
	}
	return d.withTroubles(invalid(d.NodeDir.Path, "this directory has the keys of a cluster, but none of the named directories holds a disk of that cluster",
		"mount and name that cluster's disks; to start a new cluster instead, move this directory away"))
}

func pathsOf(dirs []*Dir) (paths []string) {
	for _, dir := range dirs {
		paths = append(paths, dir.Path)
	}
	return paths
}
