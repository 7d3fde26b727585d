package node

import (
	"crypto/rand"
	"fmt"
	"path/filepath"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/node/diskwatch"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/storage/datadir"
)

// This file examines the path of a backend that is not open, and explains the finding.

// siteOf returns what the node knows about a backend's directory under layout s. The caller holds mu.
func (bs *backendSet) siteOf(id foci.BackendID, dir string, s *layout.Snapshot, isStart bool) diskwatch.Site {
	disk, holder := bs.id.Disks[id], bs.id.Backends[bs.storedPath(dir)]
	if holder != id { // A new backend must not fill the mount point of its predecessor's disk either.
		disk.Mount = bs.id.Disks[holder].Mount
	}
	site := diskwatch.Site{
		Backend: id, IsKnown: holder == id, IsVacant: s.IsVacant(id), IsStart: isStart,
		Recorded: disk.Mount, ObsoleteBefore: disk.ObsoleteBefore, Succession: successionOf(s, id, disk),
	}
	for stored, other := range bs.id.Backends {
		if other == id || disk.Mount.Point == "" || bs.id.Disks[other].Mount.Point != disk.Mount.Point {
			continue
		}
		if sibling, err := filepath.Abs(bs.resolveStoredPath(stored)); err == nil {
			site.Siblings = append(site.Siblings, sibling)
		}
	}
	return site
}

// look examines a backend's path. It may block forever.
func (bs *backendSet) look(disk *diskwatch.Disk, dir string, site diskwatch.Site) (*diskwatch.View, diskhealth.Finding) {
	site.IsHomeGone = bs.storedPath(dir) != dir && bs.home.IsDisplaced()
	v := disk.Look(&site)
	return &v, v.Classify()
}

// discardIfUnneeded deletes obsolete data, or finishes such a deletion, and returns the finding that then applies.
func (bs *backendSet) discardIfUnneeded(disk *diskwatch.Disk, dir string, v *diskwatch.View, f diskhealth.Finding) diskhealth.Finding {
	if f != diskhealth.Unneeded && f != diskhealth.Emptied {
		return f
	}
	if v.Err = datadir.Discard(disk.FS(), dir, v.Holder); v.Err != nil {
		return diskhealth.Unwritable
	}
	v.Free = disk.Free()
	return diskhealth.Emptied
}

// refusalOf returns the refusal that stands for a finding. The refusal of an empty directory has a new disk generation.
func refusalOf(id foci.BackendID, dir string, v *diskwatch.View, f diskhealth.Finding) refusedBackend {
	r := refusedBackend{dir: dir, finding: f, emptied: f.IsEmpty(), mountID: v.MountID, free: v.Free}
	r.isOutdated = f == diskhealth.Unusable && v.Content == diskhealth.Superseded
	why := &foci.Error{Kind: foci.NotReady, Where: dir}
	refill := "foci backend refill " + id.Short()
	const reopens = "; the node then opens the backend by itself"
	switch point := v.Recorded.Point; {
	case f == diskhealth.Unusable:
		r.state = explainContent(id, v, why)
	case f == diskhealth.Unmounted && v.IsHomeGone:
		r.state, why.Msg, why.Fix = report.DiskMissing, "the node's own directory was unmounted, moved or deleted", "restore that directory, and restart the node"
	case f == diskhealth.Unmounted:
		r.state, why.Msg = report.DiskMissing, "no file system is mounted at "+point
		why.Fix = "mount the backend's disk there, or a blank disk if that disk is lost"
	case f == diskhealth.Placeholder:
		r.state, why.Msg = report.DiskMissing, fmt.Sprintf("a file system of type %s has taken the place of the disk at %s", v.Present.Type, point)
		why.Fix = "mount the backend's disk there, or a blank disk if that disk is lost"
	case f == diskhealth.Unwritable:
		r.state, why.Msg, why.Err = report.DiskFailed, "the directory rejects writes", v.Err
		why.Fix = "check the disk, the mount's options, and the directory's owner and permissions"
	case f == diskhealth.Unneeded:
		r.state, why.Msg, why.Fix = report.DiskFailed, "the disk was retired because it is failing", "replace the disk"
	case f == diskhealth.Blank:
		r.state, why.Msg = report.DiskBlank, "a blank disk has replaced the disk of backend "+id.String()
		why.Fix = "wait until healing refills the disk, or run " + refill
	case f == diskhealth.Emptied:
		r.state, why.Msg = report.DiskEmptied, "the disk of backend "+id.String()+" has returned after its data was rebuilt on other disks, and has been emptied"
		why.Fix = "wait until healing takes the disk back, or run " + refill
	case f.IsEmpty():
		r.state, why.Msg = report.DiskEmpty, heldAnd(id, v)+" (it is not refilled automatically, because "+doubtOf(v, f)+")"
		why.Fix = "if the backend's disk is lost, " + refill + " fills the directory from the other groups; otherwise mount that disk" + reopens
	default:
		r.state, why.Msg, why.Fix = report.DiskMissing, "the directory is not empty any more", "wait until the node has opened the backend"
	}
	if f.IsEmpty() {
		r.birth, _ = foci.NewUUID(rand.Reader) // The system's random source does not fail.
	}
	r.why = why
	return r
}

// vacantRefusal stands for a vacant backend until the node has looked at its directory.
func vacantRefusal(dir string) refusedBackend {
	why := &foci.Error{Kind: foci.NotReady, Where: dir, Msg: "the backend's data was rebuilt on other disks", Fix: "wait until the node has examined the disk"}
	return refusedBackend{why: why, dir: dir, state: report.DiskMissing}
}

// explainContent completes the error for a directory whose content is unusable, and returns the disk's state. The kind
// Corrupt lets a refill set the content aside.
func explainContent(id foci.BackendID, v *diskwatch.View, why *foci.Error) (state string) {
	refill := "foci backend refill " + id.Short()
	switch v.Content {
	case diskhealth.Unreadable:
		why.Msg, why.Fix = heldAnd(id, v), "repair and mount the disk, or mount a blank disk in its place"
		return report.DiskFailed
	case diskhealth.Garbled:
		why.Kind, why.Msg, why.Err = foci.Corrupt, "the backend's identity file is damaged", v.Err
		why.Fix = "restore the file, or run " + refill
		return report.DiskDamaged
	case diskhealth.Obsolete, diskhealth.Superseded:
		why.Kind, why.Msg = foci.Corrupt, "the directory holds outdated data of backend "+id.String()+", which another disk has replaced"
		why.Fix = "mount the newer disk; if that disk is lost, " + refill + " sets the outdated files aside"
		if v.Content == diskhealth.Superseded {
			why.Fix += "; add --merge only if this disk has the only copy of some data"
		}
	case diskhealth.OtherBackend:
		why.Msg = fmt.Sprintf("the directory holds backend %s, not %s", v.Holder.Short(), id.Short())
		why.Fix = "mount each backend's disk at its own directory again: nothing was changed on this disk"
	case diskhealth.OwnData:
		why.Msg = "the layout lists the backend as vacant, but the directory may be newer than that layout"
		why.Fix = "start a node that has the newest layout; if the keepers were recovered and no data is missing, empty the directory and run " + refill
	default:
		why.Msg, why.Fix = heldAnd(id, v), "mount the directory's disk; if the disk is lost, empty the directory and run "+refill
	}
	return report.DiskForeign
}

// heldAnd describes a directory that has no readable identity file.
func heldAnd(id foci.BackendID, v *diskwatch.View) string {
	what := "is empty now"
	switch {
	case v.Content == diskhealth.Unreadable:
		what = "cannot be read now: " + v.Err.Error()
	case v.IsMissing:
		what = "does not exist now"
	case v.Files > 0:
		what = fmt.Sprintf("has no backend identity (the file %s) now, though it holds %d other files or directories", datadir.IdentityFile, v.Files)
	}
	return "the directory held backend " + id.String() + " and " + what
}

// doubtOf says why an empty directory may not be on a new disk.
func doubtOf(v *diskwatch.View, f diskhealth.Finding) string {
	switch f {
	case diskhealth.OtherMount:
		return fmt.Sprintf("the directory is on the file system at %s instead of %s", v.Present.Point, v.Recorded.Point)
	case diskhealth.PartialDisk:
		return "only a part of a file system is mounted at " + v.Present.Point + ", which may be the mount point of an absent disk"
	case diskhealth.UsedDisk:
		return "the file system at " + v.Present.Point + " holds other files"
	}
	return "no mount point is recorded for the backend"
}

// stateOfError returns the state of a disk whose backend has failed to open.
func stateOfError(err error) string {
	switch foci.KindOf(err) {
	case foci.Corrupt:
		return report.DiskDamaged
	case foci.Denied:
		return report.DiskForeign
	}
	return report.DiskFailed
}
