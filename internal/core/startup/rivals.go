package startup

import (
	"cmp"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/diskgen"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// screenDirs excludes the directories that the node cannot use under any layout.
func (d *decision) screenDirs() error {
	for _, dir := range d.Dirs {
		if err := d.keepKeysApart(dir); err != nil {
			return err
		}
		d.troubles[dir] = dir.Trouble
		d.isHidden = d.isHidden || dir.IsNamed && dir.IsUnreadable
		if !dir.IsEmpty || mutant.On(mutant.UnmountedDiskCreated) {
			continue
		}
		// Prefer the guard's error. The mount point of an absent disk is usually not writable, and the operator should
		// not be told to make it writable.
		d.troubles[dir] = cmp.Or(d.Request.Guard.Check(dir.Path, dir.Place, d.isRecorded(dir)), dir.Trouble)
		d.isHidden = d.isHidden || dir.IsNamed && d.Request.Guard.Check(dir.Path, dir.Place, true) != nil
	}
	isUsable := func(dir *Dir) bool { return dir.IsNamed && d.troubles[dir] == nil }
	if d.Request.Kind == NamedDisks && d.NodeDir.Layout == nil && !slices.ContainsFunc(d.Dirs, isUsable) {
		return d.withTroubles(foci.Errorf(foci.Invalid, "no disk can be used"))
	}
	for _, dir := range d.usable() {
		if d.troubles[dir] == nil && dir.holdsData() {
			d.compareRivals(filter(d.usable(), func(o *Dir) bool { return o.Label.Disk == dir.Label.Disk && o.Label.Birth == dir.Label.Birth }))
		}
	}
	return nil
}

// keepKeysApart fails if a disk in use shares its file system with a key. The root file system is exempt, because data
// is stored there only with the operator's consent. Empty directories are checked by Request.Guard instead.
func (d *decision) keepKeysApart(dir *Dir) error {
	const why, fix = ", and a stolen data disk must not hold a key", "keep the keys on another disk"
	switch g := &d.Request.Guard; {
	case !dir.IsNamed:
	case dir.KeyInside != "":
		return invalid(dir.KeyInside, "lies in the data directory "+dir.Path+why, fix)
	case dir.holdsData() && dir.Place.IsWithKeys && !dir.Place.IsOnRoot && !g.Allows(dir.Path):
		return invalid(dir.Path, "the directory is on the same disk as the node's keys"+why, fix+"; to accept the risk, give "+g.Setting)
	}
	return nil
}

func (d *decision) isRecorded(dir *Dir) bool {
	for _, path := range d.NodeDir.Paths {
		if path == dir.Path {
			return true
		}
	}
	return false
}

// usable returns the directories that have not been excluded.
func (d *decision) usable() []*Dir {
	return filter(d.Dirs, func(dir *Dir) bool {
		return d.troubles[dir] == nil && (dir.IsNamed || !mutant.On(mutant.OmittedCopyIgnored))
	})
}

// compareRivals compares the rivals of one disk generation, and keeps the directory that has all data of the other
// rivals. Among equal directories, it prefers a named directory, and then the recorded path.
func (d *decision) compareRivals(rivals []*Dir) {
	complete := filter(rivals, func(a *Dir) bool {
		return !slices.ContainsFunc(rivals, func(b *Dir) bool { return a != b && !a.contains(b) })
	})
	if len(complete) == 0 {
		d.dispute(rivals)
		return
	}
	best := complete[max(0, slices.IndexFunc(complete, func(dir *Dir) bool { return dir.IsNamed && d.isRecorded(dir) }))]
	for _, dir := range rivals {
		if dir != best {
			d.troubles[dir] = invalid(dir.Path, "the directory is a copy of "+best.Path+", and has nothing newer", "omit the directory")
		}
	}
}

// dispute leaves all rivals untouched.
func (d *decision) dispute(rivals []*Dir) {
	var paths []string
	for _, dir := range rivals {
		paths = append(paths, dir.Path)
	}
	err := &foci.Error{
		Kind: foci.NotReady, Msg: strings.Join(paths, " and ") + " are copies of one disk, and each may hold writes that the other lacks",
		Fix: "choose one copy, unmount or rename the other, and start the node again",
	}
	d.disputes[rivals[0].Label.Disk] = err
	for _, dir := range rivals {
		d.troubles[dir] = &foci.Error{Kind: err.Kind, Where: dir.Path, Msg: err.Msg, Fix: err.Fix}
	}
}

// contains reports whether d provably has everything that another directory of its generation has.
func (d *Dir) contains(other *Dir) bool {
	switch {
	case mutant.On(mutant.FirstCopyWins), d.Label.IsDiscarded && other.Label.IsDiscarded:
		return true
	case other.Logs == nil, other.Copy != nil && (d.Copy == nil || !d.Copy.Layout.Follows(other.Copy.Layout.Source)):
		return false
	}
	return !slices.ContainsFunc(other.Logs, func(theirs Log) bool {
		return !slices.ContainsFunc(d.Logs, func(own Log) bool { return own.continues(&theirs) })
	})
}

// continues reports whether a log contains the end of another log. It treats each segment as one run of the disk's
// history, identified by the segment's salt. The salts can be read from any closed log, even if a release before 0.9.0
// has written it.
func (l *Log) continues(other *Log) bool {
	if mutant.On(mutant.LongerLogWins) && l.Last.Number > other.Last.Number {
		return true
	}
	theirs := other.Last.history()
	return l.Backend == other.Backend && l.Birth == other.Birth && slices.ContainsFunc(l.Synced, func(e Extent) bool {
		return e.Number == other.Last.Number && e.history().Contains(theirs.RunAt(theirs.End), theirs.End)
	})
}

func (e Extent) history() diskgen.History {
	run := diskgen.Run{ID: 1<<32 | uint64(e.Salt), Began: wire.LogPos{Segment: e.Number - 1}}
	return diskgen.History{Runs: []diskgen.Run{run}, End: wire.LogPos{Segment: e.Number, Offset: int64(e.Length)}}
}

// chooseGeneration returns the directory of a disk, or nil. If there are several generations, the first choice is a
// generation whose return may end a running refill. The second choice is the generation that the layout names. The
// third is a generation that has joined a quorum.
func (d *decision) chooseGeneration(disk Disk) *Dir {
	rivals := filter(d.usable(), func(dir *Dir) bool { return dir.Label.Disk == disk.ID })
	place := diskgen.Place{AdmitsReturn: disk.AdmitsReturn, Predecessor: disk.Predecessor}
	rank := func(dir *Dir) int {
		switch {
		case dir.Label.IsDiscarded:
			return 0
		case place.MayReturn(diskgen.Label{Birth: dir.Label.Birth, IsNew: dir.Label.IsNew}):
			return 4
		case !disk.Birth.IsZero() && dir.Label.Birth == disk.Birth:
			return 3
		case !dir.Label.IsNew:
			return 2
		}
		return 1
	}
	slices.SortStableFunc(rivals, func(a, b *Dir) int { return rank(b) - rank(a) })
	switch {
	case len(rivals) == 0:
		return nil
	case d.disputes[disk.ID] != nil && rank(rivals[0]) < 3: // The disputed generation may be the right one.
		d.troubles[rivals[0]] = invalid(rivals[0].Path, "other directories hold the same disk", "omit the directory")
		return nil
	case len(rivals) > 1 && rank(rivals[0]) == rank(rivals[1]):
		d.dispute(rivals)
		return nil
	}
	delete(d.disputes, disk.ID)
	for _, dir := range rivals[1:] {
		d.troubles[dir] = invalid(dir.Path, "the disk has been replaced by "+rivals[0].Path, "omit the directory")
	}
	return rivals[0]
}
