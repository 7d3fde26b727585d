package container

import (
	"cmp"

	"github.com/foci-store/foci/internal/base/mounts"
	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/storage/hardware"
)

// This file lets an operator accept one directory on the system disk, or on temporary storage, at a prompt. The mount point
// of an absent disk looks like any other such directory, so the answer covers only the directory that the prompt has named.

// settleSystemDisk passes the accepted directory to the guard. It first prompts the operator if the guard is the only
// thing that prevents the creation of a cluster.
func (m *machine) settleSystemDisk() error {
	guard, accepted := &m.facts.Request.Guard, m.vol.state().SystemDisk
	for _, dir := range m.facts.Dirs {
		// The acceptance ends when the operator gives the directory a disk of its own. Otherwise it would cover a later
		// start at which that disk is not mounted.
		if dir.Path == accepted && m.env.isOnSystemDisk(dir) {
			guard.AcceptedDir = accepted
		}
	}
	if dir := m.facts.Dirs[0]; m.env.askSystemDisk != nil && !guard.Allows(dir.Path) && m.isFoundedOn(dir) {
		if err := m.env.askSystemDisk(dir.Path, cmp.Or(dir.Place.Temporary(), "is on the system disk")); err != nil {
			return err
		}
		guard.AcceptedDir = dir.Path
	}
	return m.vol.update(func(s *volumeState) { s.SystemDisk = guard.AcceptedDir })
}

// isFoundedOn reports whether the start would create a cluster on dir alone, if the operator accepted the system disk.
func (m *machine) isFoundedOn(dir *startup.Dir) bool {
	if len(m.facts.Dirs) > 1 || !m.env.isOnSystemDisk(dir) {
		return false
	}
	accepting := m.facts
	accepting.Request.Guard.AcceptedDir = dir.Path
	return startup.Decide(&accepting).Action == startup.Found
}

// isOnSystemDisk reports whether a directory is temporary, or shares a disk with the root directory or with the keys.
// It reports false if /etc/fstab expects another file system to be mounted there.
func (e *environment) isOnSystemDisk(dir *startup.Dir) bool {
	p := dir.Place
	if dir.IsUnreadable || p.IsOwnTmpfs() || p.Temporary() == "" && !p.IsOnRoot && !p.IsWithKeys && !p.SharesKeyDevice {
		return false
	}
	text, err := readOptional(e.fstabPath)
	if err != nil {
		return false
	}
	v := e.volumeOf(dir.Path)
	for _, expected := range mounts.ParseFstab(string(text)) {
		_, point := hardware.Resolve(expected.Point)
		isMounted := point == "/" || mounts.Contains(point, v.Mount.Point)
		if point == v.Path || mounts.Contains(point, v.Path) && !isMounted {
			return false
		}
	}
	return true
}
