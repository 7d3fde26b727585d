package backups

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/base/mounts"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/hardware"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Machine describes the machine on which a node runs schedules.
type Machine struct {
	// FS holds the machine's directories.
	FS vfs.FS
	// NodeDir is the node's own directory.
	NodeDir string
	// DataDirs returns the directories of the cluster's backends that may be on this machine. It omits disks that hang.
	DataDirs func() []string
}

// checkDirectory decides whether a schedule may use a directory. An administrator names the directory over the network, and
// must not gain access to the machine's other files. Package place adds the rule that the directory is empty or a repository.
func (m Machine) checkDirectory(dir string) error {
	refuse := func(msg, fix string) error { return &foci.Error{Kind: foci.Invalid, Where: dir, Msg: msg, Fix: fix} }
	const otherDisk = "choose a directory on a separate backup disk"
	if !filepath.IsAbs(dir) {
		return refuse("the path is not absolute", "give the complete path on the machine")
	}
	resolved := realPath(dir)
	if isWithin(m.NodeDir, resolved) {
		return refuse("the directory is inside the node's own directory", otherDisk)
	}
	existing := resolved
	info, err := m.FS.Stat(existing)
	for errors.Is(err, fs.ErrNotExist) && existing != filepath.Dir(existing) {
		existing = filepath.Dir(existing)
		info, err = m.FS.Stat(existing)
	}
	if err != nil || !info.IsDir() {
		return refuse("the path does not lead to a directory that the server may use", "check the path, and give the directory to the user who runs the server")
	}
	for _, data := range m.DataDirs() {
		// The path of another machine's backend may have a different purpose on this machine.
		backend, err := m.FS.Stat(filepath.Join(data, datadir.IdentityFile))
		if err == nil && (backend.DeviceID() == info.DeviceID() || isWithin(data, resolved)) {
			return refuse("the directory is on the same disk as the cluster's data in "+data+", so the backups would be lost with that data", otherDisk)
		}
	}
	volume := hardware.Of(m.FS, resolved)
	node := hardware.Keys{All: []hardware.Volume{hardware.Of(m.FS, m.NodeDir)}}
	if problem := storageProblem(volume.Mount, node.Place(&volume)); problem != "" {
		return refuse(problem, otherDisk)
	}
	return nil
}

// storageProblem says why a file system cannot hold a schedule's backups, or returns "". The rule for tmpfs is the same
// as for a data disk: a tmpfs is accepted if it was mounted for this purpose, or if it also holds the node's own
// directory.
func storageProblem(mount mounts.Entry, p diskhealth.Place) string {
	isShared := slices.ContainsFunc([]string{"/dev", "/run"}, func(dir string) bool { return mounts.Contains(dir, mount.Point) }) ||
		mount.Point == "/tmp" || mount.Point == "/var/tmp"
	switch {
	case mount.Type == "fuse.foci":
		return "the directory is on a mount of Foci, so the backups could be lost with the cluster's data"
	case p.IsInMemory && isShared && !p.IsWithKeys, diskhealth.Guard{}.Check("", p, false) != nil:
		return "the directory is in memory, so its disk may be unmounted, and a reboot would destroy the backups"
	}
	return ""
}

// checkParent refuses to create more than one directory. A missing parent usually means that a disk is not mounted.
func (m Machine) checkParent(dir string) error {
	if _, err := m.FS.Stat(filepath.Dir(dir)); err != nil {
		return &foci.Error{Kind: foci.Invalid, Where: dir, Msg: "the parent directory does not exist", Fix: "check the path, and that the backup disk is mounted"}
	}
	return nil
}

// lacksRepository reports whether a directory certainly has no repository.
func (m Machine) lacksRepository(dir string) bool {
	_, err := m.FS.Stat(filepath.Join(dir, repo.MarkerName))
	return errors.Is(err, fs.ErrNotExist)
}

// isWithin reports whether a path without symbolic links is the directory dir, or lies below it.
func isWithin(dir, path string) bool {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return false
	}
	rel, err := filepath.Rel(realPath(dir), path)
	return err == nil && filepath.IsLocal(rel)
}
