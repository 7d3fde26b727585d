package container

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/base/mounts"
	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/node/diskwatch"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/hardware"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// This file inspects the directories that may hold a node's disks. It writes nothing.

const (
	maxDisks = 256
	// inspectTimeout limits how long a hung disk delays the start. It allows for a hard disk that has to spin up.
	inspectTimeout = 30 * time.Second
	// slowTimeout is like inspectTimeout for a step that examines every segment of a disk.
	slowTimeout = 5 * time.Minute
)

// inspected is a directory and its resolved path.
type inspected struct {
	startup.Dir
	real string
}

// inspectDisks describes the named directories, and the other directories in which the node has had disks. It fails only if the
// list itself is invalid.
func (e *environment) inspectDisks(recorded map[foci.BackendID]string, keyPaths ...string) (dirs []*startup.Dir, err error) {
	if e.disks, err = expandDisks(e.disks); err != nil {
		return nil, err
	}
	var paths []string
	for _, dir := range e.disks {
		abs, err := filepath.Abs(dir)
		if err != nil || dir == "" {
			return nil, foci.Errorf(foci.Invalid, "the disk %q is not a path: name a directory such as /disk1", dir)
		}
		paths = append(paths, abs)
	}
	for _, path := range slices.Sorted(maps.Values(recorded)) {
		if !datadir.IsExtra(path) && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	keys := hardware.FindKeys(e.volumeOf, keyPaths...)
	all := atOnce(paths, inspectTimeout, func(path string) *inspected { return e.inspect(path, &keys) })
	for i, d := range all {
		if d == nil {
			d = &inspected{startup.Dir{Path: paths[i]}, paths[i]}
			all[i] = d
			refuseUnreadable(&d.Dir, "the disk does not respond", "check the disk and the kernel log")
		}
		d.IsNamed = i < len(e.disks)
		overlap := slices.IndexFunc(all[:i], func(o *inspected) bool { return mounts.Contains(o.real, d.real) || mounts.Contains(d.real, o.real) })
		if overlap >= 0 && d.IsNamed {
			return nil, foci.Errorf(foci.Invalid, "the disks %s and %s overlap: name each disk once", all[overlap].Path, d.Path)
		}
		if overlap < 0 || all[overlap].real != d.real {
			dirs = append(dirs, &d.Dir)
		}
	}
	describeRivals(e.fs, dirs)
	return dirs, nil
}

// atOnce calls f for all items concurrently. The result is the zero value for each call that has not returned in time.
func atOnce[T, R any](items []T, timeout time.Duration, f func(T) R) []R {
	results, pending := make([]R, len(items)), make([]chan R, len(items))
	for i, item := range items {
		pending[i] = make(chan R, 1)
		go func() { pending[i] <- f(item) }()
	}
	deadline := time.Now().Add(timeout)
	for i := range items {
		select {
		case results[i] = <-pending[i]:
		case <-time.After(max(time.Until(deadline), time.Millisecond)):
		}
	}
	return results
}

// inspect describes a directory, which need not exist. It may block forever.
func (e *environment) inspect(path string, keys *hardware.Keys) *inspected {
	fsys, v := e.fs, e.volumeOf(path)
	d := &inspected{startup.Dir{Path: path, Place: keys.Place(&v), FileSystem: v.FileSystem, Devices: v.DeviceIDs()}, v.Path}
	if i := slices.IndexFunc(keys.All, func(key hardware.Volume) bool { return mounts.Contains(v.Path, key.Path) }); i >= 0 {
		d.KeyInside = keys.All[i].Path
	}
	existing, _ := hardware.Resolve(path)
	if space, err := fsys.GetDiskUsage(existing); err == nil {
		d.Free = int64(space.AvailBytes)
	}
	names, err := fsys.List(path)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	if err == nil && slices.Contains(names, datadir.IdentityFile) {
		err = readLabel(fsys, &d.Dir)
	}
	others := slices.DeleteFunc(names, func(name string) bool { return diskwatch.IsLitter(fsys, path, name) })
	unwritable := fmt.Sprintf("mount the disk writable, and run chown %d on the directory", os.Getuid())
	switch {
	case errors.Is(err, fs.ErrPermission):
		refuseUnreadable(&d.Dir, "the directory cannot be written: "+vfs.Cause(err).Error(), unwritable)
	case err != nil:
		refuseUnreadable(&d.Dir, "the directory cannot be read: "+vfs.Cause(err).Error(), "check the path and the disk")
	case !d.Label.Disk.IsZero():
	case len(others) > 0:
		refuse(&d.Dir, fmt.Sprintf("the directory holds %s, such as %q", display.Plural(len(others), "other file"), foci.Clip(slices.Min(others))),
			"name an empty directory, such as "+filepath.Join(path, "foci"))
	default:
		d.IsEmpty = true
		if err := checkWritable(fsys, existing); err != nil {
			refuse(&d.Dir, "the directory cannot be written: "+vfs.Cause(err).Error(), unwritable)
		}
	}
	return d
}

func refuse(d *startup.Dir, msg, fix string) {
	d.Trouble = &foci.Error{Kind: foci.Invalid, Where: d.Path, Msg: msg, Fix: fix}
}

func refuseUnreadable(d *startup.Dir, msg, fix string) {
	refuse(d, msg, fix)
	d.IsUnreadable = true
}

func readLabel(fsys vfs.FS, d *startup.Dir) error {
	label, err := datadir.ReadLabel(fsys, d.Path)
	d.Label = startup.Label{Disk: label.Backend, Birth: label.Birth, IsNew: label.IsNew, IsDiscarded: label.IsDiscarded}
	if c, _ := identity.LoadCopy(fsys, d.Path); c != nil { // The node replaces a missing or damaged copy.
		d.Copy = &startup.Copy{Node: c.Node, Written: c.Written, Keys: c.KeyFingerprints, Layout: summarize(c.Layout)}
	}
	return err
}

func checkWritable(fsys vfs.FS, dir string) error {
	pin := vfs.NewPin(fsys, dir, nil)
	defer pin.Release()
	if err := pin.Attach(); err != nil {
		return err
	}
	return pin.CheckWritable()
}

// describeRivals fills in the field Logs of the directories that have the same label as another directory.
func describeRivals(fsys vfs.FS, dirs []*startup.Dir) {
	rivals := slices.DeleteFunc(slices.Clone(dirs), func(d *startup.Dir) bool {
		return d.Label.Disk.IsZero() || !slices.ContainsFunc(dirs, func(o *startup.Dir) bool { return o != d && o.Label.Disk == d.Label.Disk })
	})
	var numbers []uint64
	for _, logs := range atOnce(rivals, inspectTimeout, func(d *startup.Dir) []startup.Log { return readLogs(fsys, d.Path, nil) }) {
		for _, log := range logs {
			numbers = append(numbers, log.Last.Number)
		}
	}
	for i, logs := range atOnce(rivals, slowTimeout, func(d *startup.Dir) []startup.Log { return readLogs(fsys, d.Path, numbers) }) {
		rivals[i].Logs = logs
	}
}

// readLogs describes the logs of a disk, with the synced parts of the given segments. It returns nil if a log is unreadable.
func readLogs(fsys vfs.FS, disk string, numbers []uint64) (logs []startup.Log) {
	dirs := []string{disk}
	names, err := fsys.List(disk)
	if err != nil {
		return nil
	}
	for _, name := range names {
		if datadir.IsExtra(name) {
			dirs = append(dirs, filepath.Join(disk, name))
		}
	}
	for _, dir := range dirs {
		label, labelErr := datadir.ReadLabel(fsys, dir)
		segments := filepath.Join(dir, datadir.SegmentsDir)
		last, err := segment.LastExtent(fsys, segments)
		if labelErr != nil || err != nil {
			return nil
		}
		log := startup.Log{Backend: label.Backend, Birth: label.Birth, Last: startup.Extent(last)}
		if numbers != nil {
			synced, _ := segment.SyncedExtents(fsys, segments, label.Backend, numbers) // After an error, Synced is nil, so this log never counts as containing a rival's log.
			for _, e := range synced {
				log.Synced = append(log.Synced, startup.Extent(e))
			}
		}
		logs = append(logs, log)
	}
	return logs
}

// measureDisks sets the size of each disk's files. The size of an unreadable disk stays 0.
func measureDisks(fsys vfs.FS, dirs []*startup.Dir) {
	used := slices.DeleteFunc(slices.Clone(dirs), func(d *startup.Dir) bool { return d.Trouble != nil })
	sizeOf := func(d *startup.Dir) int64 {
		bytes, _ := datadir.DiskSize(fsys, d.Path)
		return bytes
	}
	for i, bytes := range atOnce(used, slowTimeout, sizeOf) {
		used[i].Used = bytes
	}
}
