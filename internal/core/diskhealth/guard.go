package diskhealth

import "github.com/foci-store/foci"

// Place describes the file system on which an empty or absent directory lies.
type Place struct {
	IsInMemory bool
	// IsOverlay reports a container's own file system, and IsAnonymous reports an anonymous volume. Both are lost with
	// the container.
	IsOverlay, IsAnonymous bool
	// Depth is the number of path elements between the mount point and the directory.
	Depth int
	// IsPartial reports that the mount shows only a part of its file system, as a bind mount of a directory does.
	IsPartial bool
	// HoldsMountPoints reports that disks are usually mounted on this file system, as on /mnt.
	HoldsMountPoints bool
	IsOnRoot         bool
	// IsWithKeys reports that the file system also holds the node's own directory or a key.
	IsWithKeys bool
	// SharesKeyDevice reports that such a key is on the same physical disk, perhaps in another partition.
	SharesKeyDevice bool
}

// Temporary says which event destroys the files in the place. It returns "" for durable storage.
func (p Place) Temporary() string {
	switch {
	case p.IsAnonymous:
		return "is on an anonymous volume, which is lost with the container"
	case p.IsOverlay:
		return "is on an overlay file system, which is lost with the container"
	case p.IsInMemory:
		return "is in memory, which a reboot erases"
	}
	return ""
}

// IsOwnTmpfs reports whether a tmpfs is mounted at the directory itself. Such a mount shows that the operator has chosen it.
func (p Place) IsOwnTmpfs() bool { return p.IsInMemory && p.Depth == 0 && !p.IsPartial }

// Guard decides whether a node may create a disk in a directory. The directory may be the mount point of a disk that is not
// mounted. Data that is stored there would fill the system disk, lie beside the keys, or vanish at the next reboot.
type Guard struct {
	// HasList reports that the node has a list of disks. A node without such a list may store data in its node
	// directory.
	HasList bool
	// AllowsSystemDisk reports that the operator has turned the guard off. Setting names the flag or variable for that.
	AllowsSystemDisk bool
	Setting          string
	// AcceptedDir is the one directory that the operator has accepted at a prompt. It is empty if there is none.
	AcceptedDir string
}

// Allows reports whether the operator has accepted that the data in dir lies on the system disk or on temporary storage.
func (g Guard) Allows(dir string) bool {
	return g.AllowsSystemDisk || dir != "" && dir == g.AcceptedDir
}

// Check returns an error unless the node may create a disk in dir. The argument isReplacement reports that the disk
// takes over the path of a lost disk. A replacement may share a physical disk with a key, or lie on a container's
// storage, because the lost disk did too.
func (g Guard) Check(dir string, p Place, isReplacement bool) error {
	const stolen = ", and a stolen data disk must not hold a key"
	e := &foci.Error{Kind: foci.Invalid, Where: dir}
	keysApart := "mount the disk, or keep the keys on another disk; to accept the risk, give " + g.Setting
	switch {
	case g.Allows(dir):
		return nil
	case g.HasList && p.IsOnRoot:
		e.Msg = "the directory is on the root file system, so its disk may be unmounted"
		e.Fix = "mount the disk; to store data on the root file system, give " + g.Setting
	case g.HasList && p.IsWithKeys:
		e.Msg, e.Fix = "the directory is on the same disk as the node's keys"+stolen, keysApart
	case g.HasList && (p.IsAnonymous || p.IsOverlay) && !isReplacement:
		e.Msg = "the directory " + p.Temporary()
		e.Fix = "mount a disk or a named volume there; to accept the risk, give " + g.Setting
	case p.IsInMemory && !g.isChosen(p):
		e.Msg = "the directory is in memory, so its disk may be unmounted, and a reboot would destroy the data"
		e.Fix = "mount the disk; to store data in memory, mount a tmpfs exactly at this directory"
		if g.HasList {
			e.Fix += ", or give " + g.Setting
		}
	case g.HasList && p.SharesKeyDevice && !isReplacement:
		e.Msg, e.Fix = "the directory is on the same physical disk as the node's keys"+stolen, keysApart
	default:
		return nil
	}
	return e
}

// isChosen reports whether the operator has deliberately put a directory in memory. If the node has a list of disks, a
// tmpfs must be mounted exactly at the directory. Otherwise the directory may also lie directly below the mount point,
// or in the node directory.
func (g Guard) isChosen(p Place) bool {
	if g.HasList {
		return p.IsOwnTmpfs()
	}
	return p.IsWithKeys || p.Depth == 0 || p.Depth == 1 && !p.HoldsMountPoints
}
