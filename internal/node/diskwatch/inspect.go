package diskwatch

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/mounts"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/core/disklife"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// lostAndFound is the directory that mkfs creates on a new file system.
const lostAndFound = "lost+found"

// Site is what a node knows about a backend's directory before it inspects the directory.
type Site struct {
	Backend foci.BackendID
	// These fields are copied to the [diskhealth.Sighting].
	IsKnown, IsNodeDirGone bool
	Recorded               diskhealth.Mount
	// Siblings are the absolute directories of the other backends that had the same mount point.
	Siblings []string
}

// View is the result of [Disk.Inspect].
type View struct {
	disklife.Sight
	Holder    foci.BackendID // Holder is the backend that the directory holds, or zero.
	Cluster   string         // Cluster is the cluster of Holder, or is empty.
	IsMissing bool           // IsMissing reports that the directory does not exist.
	Files     int            // Files counts the entries of a directory with other files.
	Err       error          // Err says why the directory is unreadable, is garbled or rejects writes.
	Free      uint64         // Free is the available space below an empty directory.
}

// Inspect attaches the Disk to whatever its path leads to, and describes the directory. It writes nothing.
func (d *Disk) Inspect(site *Site) View {
	var v View
	v.IsKnown, v.IsNodeDirGone, v.Recorded = site.IsKnown, site.IsNodeDirGone, site.Recorded
	if v.Err = d.Attach(); v.Err != nil {
		v.Content = diskhealth.Unreadable
		return v
	}
	table := vfs.Mounts()
	present := table.WithID(d.pin.MountID())
	v.MountID, v.Present = present.ID, diskhealth.Mount{Point: present.Point, Type: present.Type}
	v.IsMounted, v.IsOuter = table.Has(site.Recorded.Point), mounts.Contains(present.Point, site.Recorded.Point)
	v.IsPartial = present.Root != "/"
	v.Content = d.readContent(site, &v)
	if v.Content == diskhealth.Nothing || v.Content == diskhealth.Discarded || v.Content == diskhealth.OwnData {
		d.observe(func() { v.Err, v.Free = d.pin.CheckWritable(), d.pin.Free() })
		v.RejectsWrites = v.Err != nil
	}
	if v.Content == diskhealth.Nothing && present.Point != "" && present.Point == site.Recorded.Point {
		v.HoldsMore = d.holdsMore(present.Point, site.Siblings)
	}
	// The mount table and holdsMore may describe a file system other than the attached file system.
	if err := d.checkPath(); err != nil || present.ID == "" && d.IsDetached() {
		v.Content, v.Err = diskhealth.Unreadable, errors.Join(vfs.ErrDisplaced, err)
	}
	return v
}

// readContent determines what the directory holds, and adds the details to v.
func (d *Disk) readContent(site *Site, v *View) diskhealth.Content {
	label, err := datadir.ReadLabel(d.fs, d.cfg.Dir)
	v.Holder, v.Cluster, v.Label = label.Backend, label.Cluster, label.Generation()
	switch {
	case err != nil:
		return d.listContent(err, v)
	case label.Backend != site.Backend:
		return diskhealth.OtherBackend
	case label.IsDiscarded:
		v.HasRemains = datadir.HasRemains(d.fs, d.cfg.Dir)
		return diskhealth.Discarded
	}
	return diskhealth.OwnData
}

// listContent is like readContent for a directory whose identity file could not be read. The labelErr argument is the
// error of that read.
func (d *Disk) listContent(labelErr error, v *View) diskhealth.Content {
	names, err := d.fs.List(d.cfg.Dir)
	code, _ := errors.AsType[syscall.Errno](labelErr)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		v.IsMissing = true
		return diskhealth.Nothing
	case err != nil:
		v.Err = err
		return diskhealth.Unreadable
	case errors.Is(labelErr, fs.ErrNotExist):
	case code != 0 && code != syscall.EIO:
		v.Err = labelErr
		return diskhealth.Unreadable
	default:
		v.Err = labelErr
		return diskhealth.Garbled
	}
	v.Files = len(slices.DeleteFunc(names, func(name string) bool {
		return d.isLitter(name) || datadir.IsSetAside(name) || datadir.IsExtra(name)
	}))
	if v.Files > 0 {
		return diskhealth.OtherFiles
	}
	return diskhealth.Nothing
}

// isLitter reports whether a refill may ignore an entry and treat the directory as empty.
func (d *Disk) isLitter(name string) bool { return IsLitter(d.fs, d.cfg.Dir, name) }

// IsLitter reports whether a directory counts as empty despite the named entry.
func IsLitter(fsys vfs.FS, dir, name string) bool {
	return name == lostAndFound || name == ProbeFile || datadir.IsRemnant(fsys, dir, name)
}

// holdsMore reports whether the file system at a mount point holds anything but the empty directory, its siblings and
// their parents. It also returns true if it cannot tell.
func (d *Disk) holdsMore(point string, siblings []string) bool {
	own := d.pin.RealDir()
	allowed := append([]string{own}, siblings...)
	var holdsMoreIn func(dir string) bool
	holdsMoreIn = func(dir string) bool {
		names, err := d.fs.List(dir)
		return err != nil || slices.ContainsFunc(names, func(name string) bool {
			path := filepath.Join(dir, name)
			switch {
			case dir == point && name == lostAndFound, dir == own && d.isLitter(name), slices.Contains(siblings, path):
				return false
			case slices.ContainsFunc(allowed, func(inner string) bool { return mounts.Contains(path, inner) }):
				return holdsMoreIn(path)
			}
			return true
		})
	}
	return own == "" || holdsMoreIn(point)
}
