package container

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/base/mounts"
	"github.com/foci-store/foci/internal/node/diskwatch"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// This file inspects the directories that an operator has named as disks.

const (
	maxDisks = 256
	// inspectTimeout limits how long a hung disk delays the start. It allows for a hard disk that has to spin up.
	inspectTimeout = 30 * time.Second
)

// disk is one named directory.
type disk struct {
	dir    string // dir is absolute.
	real   string // real is dir without symbolic links.
	device uint64 // device is equal for directories on one file system. It is 0 if the directory cannot be read.

	label   datadir.Label  // label is zero unless the directory holds a backend.
	copy    *identity.Copy // copy is nil unless the directory has an intact copy of the layout.
	trouble error          // trouble says why the node must not use the directory.

	isEmpty bool // isEmpty reports that the directory has no files, whether or not it is usable.
}

func (d *disk) holdsData() bool { return !d.label.Backend.IsZero() }

func (d *disk) isBlank() bool { return d.trouble == nil && !d.holdsData() }

// refuse records why the directory stays unused, unless there is already a reason.
func (d *disk) refuse(msg, fix string) {
	d.trouble = cmp.Or(d.trouble, error(&foci.Error{Kind: foci.Invalid, Where: d.dir, Msg: msg, Fix: fix}))
}

// inspectDisks reads all directories at once. It fails only if the list itself is invalid.
func inspectDisks(fsys vfs.FS, dirs []string) ([]*disk, error) {
	if len(dirs) > maxDisks {
		return nil, foci.Errorf(foci.TooLarge, "%d disks are named, want at most %d", len(dirs), maxDisks)
	}
	disks, results := make([]*disk, len(dirs)), make([]chan *disk, len(dirs))
	for i, dir := range dirs {
		abs, err := filepath.Abs(dir)
		if err != nil || dir == "" {
			return nil, foci.Errorf(foci.Invalid, "the disk %q is not a path: name a directory such as /disk1", dir)
		}
		disks[i], results[i] = &disk{dir: abs, real: abs}, make(chan *disk, 1)
		go func() { results[i] <- inspect(fsys, abs) }()
	}
	deadline := time.Now().Add(inspectTimeout)
	for i := range disks {
		select {
		case disks[i] = <-results[i]:
		case <-time.After(max(time.Until(deadline), time.Millisecond)):
			disks[i].refuse("the disk does not respond", "check the disk and the kernel log")
		}
		for _, other := range disks[:i] {
			if mounts.Contains(other.real, disks[i].real) || mounts.Contains(disks[i].real, other.real) {
				return nil, foci.Errorf(foci.Invalid, "the disks %s and %s overlap: name each disk once", other.dir, disks[i].dir)
			}
		}
	}
	return disks, nil
}

// inspect describes a directory, which need not exist. It may block forever.
func inspect(fsys vfs.FS, dir string) *disk {
	existing, real := resolve(dir)
	d := &disk{dir: dir, real: real}
	names, err := fsys.List(dir)
	if errors.Is(err, fs.ErrNotExist) || err == nil {
		d.device, err = vfs.DiskID(fsys, existing)
	}
	if err == nil && slices.Contains(names, datadir.IdentityFile) {
		d.label, err = datadir.ReadLabel(fsys, dir)
		d.copy, _ = identity.LoadCopy(fsys, dir) // The node replaces a missing or damaged copy.
	}
	others := slices.DeleteFunc(names, func(name string) bool { return diskwatch.IsLitter(fsys, dir, name) })
	switch {
	case errors.Is(err, fs.ErrPermission):
		d.refuseUnwritable(err)
	case err != nil:
		d.refuse("the directory cannot be read: "+vfs.Cause(err).Error(), "check the path and the disk")
	case d.holdsData():
	case len(others) > 0:
		d.refuse(fmt.Sprintf("the directory holds %s, such as %q", display.Plural(len(others), "other file"), foci.Clip(slices.Min(others))),
			"name an empty directory, such as "+filepath.Join(dir, "foci"))
	default:
		d.isEmpty = true
		if err := checkWritable(fsys, existing); err != nil {
			d.refuseUnwritable(err)
		}
	}
	return d
}

func (d *disk) refuseUnwritable(err error) {
	d.refuse("the directory cannot be written: "+vfs.Cause(err).Error(), fmt.Sprintf("mount the disk writable, and run chown %d on the directory", os.Getuid()))
}

func checkWritable(fsys vfs.FS, dir string) error {
	pin := vfs.NewPin(fsys, dir, nil)
	defer pin.Release()
	if err := pin.Attach(); err != nil {
		return err
	}
	return pin.CheckWritable()
}

// resolve returns the nearest existing ancestor of an absolute path, which may be the path itself. It also returns the
// path without symbolic links.
func resolve(path string) (existing, real string) {
	real, err := filepath.EvalSymlinks(path)
	if err == nil || path == filepath.Dir(path) {
		return real, real
	}
	existing, real = resolve(filepath.Dir(path))
	return existing, filepath.Join(real, filepath.Base(path))
}

// deviceOf returns the device of a path that need not exist, or 0.
func deviceOf(fsys vfs.FS, path string) uint64 {
	abs, _ := filepath.Abs(path) // Without a working directory, DiskID fails too.
	existing, _ := resolve(abs)
	device, _ := vfs.DiskID(fsys, existing)
	return device
}

// refuseSystemDisk refuses the blank directories on the root file system, because each may be the mount point of a disk
// that is not mounted.
func (e *environment) refuseSystemDisk(disks []*disk) {
	root := deviceOf(e.fs, "/")
	for _, d := range disks {
		if d.isEmpty && d.device == root && !e.allowsSystemDisk {
			d.trouble = nil // The mount point of an absent disk is usually not writable, and should stay so.
			d.refuse("the directory is on the root file system, so its disk may not be mounted",
				"mount the disk; to store data on the root file system, give "+e.term(envAllowSystemDisk))
		}
	}
}

// keepKeysApart makes sure that a stolen data disk holds no key. It refuses a blank directory that shares its device with a
// key, and fails if the node already has data there. The root file system is exempt, because data gets there only by consent.
func (e *environment) keepKeysApart(disks []*disk, keyPaths []string) error {
	root := deviceOf(e.fs, "/")
	for _, path := range keyPaths {
		abs, _ := filepath.Abs(path)
		_, real := resolve(abs)
		device := deviceOf(e.fs, path)
		for _, d := range disks {
			const why = ", and a stolen data disk must not hold a key"
			fix := "keep the keys on another disk; to accept the risk, give " + e.term(envAllowSystemDisk)
			switch {
			case mounts.Contains(d.real, real):
				return &foci.Error{Kind: foci.Invalid, Where: path, Msg: "lies in the data directory " + d.dir + why, Fix: "keep the keys on another disk"}
			case d.device != device || device == root || e.allowsSystemDisk:
			case d.holdsData():
				return &foci.Error{Kind: foci.Invalid, Where: path, Msg: "is on the same disk as " + d.dir + why, Fix: fix}
			default:
				d.refuse("the directory is on the same disk as "+path+why, "mount the disk, or "+fix)
			}
		}
	}
	return nil
}

// anonymousVolume matches the directory of a volume that Docker or Podman has created for a container without being asked.
var anonymousVolume = regexp.MustCompile(`/volumes/[0-9a-f]{64}/_data$`)

// checkPersistent refuses a container's volume that would vanish with the container, together with the only cluster key.
func (e *environment) checkPersistent(dir string, table mounts.Table) error {
	_, real := resolve(dir)
	var mount mounts.Entry
	for _, m := range table {
		if m.Point == table.PointOf(real) {
			mount = m // A later mount hides an earlier one.
		}
	}
	isVolatile := slices.Contains([]string{"overlay", "fuse.fuse-overlayfs", "tmpfs", "ramfs"}, mount.Type)
	if !anonymousVolume.MatchString(mount.Root) && (!isVolatile || e.allowsSystemDisk) {
		return nil
	}
	return &foci.Error{
		Kind: foci.Invalid, Where: dir, Msg: "is not a persistent volume, so the cluster key would be lost with the container",
		Fix: "mount a named volume or a directory of the host there, on another disk than the data",
	}
}
