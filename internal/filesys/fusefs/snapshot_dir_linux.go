package fusefs

import (
	"cmp"
	"errors"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// snapshotsName is the name of the directory in a mount's root that holds the snapshots.
const snapshotsName = ".snapshots"

// isSnapshotsDir reports whether a name refers to the directory of snapshots. A stored file with that name takes
// precedence.
func (r *request) isSnapshotsDir(l link) (is bool, err error) {
	if !r.fs.reserves(l) {
		return false, nil
	}
	err = r.do(func(c *mount.Call) error {
		c.CurrentNames()
		_, err := c.Lookup(l.dir, l.name)
		return err
	})
	if !errors.Is(err, mount.ENOENT) {
		return false, err
	}
	return r.supportsSnapshots()
}

// reserves reports whether a name is reserved for the .snapshots directory.
func (fs *fileSystem) reserves(l link) bool {
	return l.name == snapshotsName && l.dir == fs.volume.Root() && !fs.volume.IsSnapshot()
}

// supportsSnapshots reports whether the file system has format 2.
func (r *request) supportsSnapshots() (supports bool, err error) {
	err = r.do(func(c *mount.Call) (err error) {
		if !c.Format2() {
			_, err = c.Catalog() // A read-only mount takes no part in an upgrade.
		}
		supports = c.Format2()
		return err
	})
	return supports, err
}

// protectSnapshotsDir fails with EROFS if one of the names refers to the directory of snapshots.
func (r *request) protectSnapshotsDir(names ...link) error {
	for _, l := range names {
		if is, err := r.isSnapshotsDir(l); is || err != nil {
			return cmp.Or[error](err, mount.EROFS)
		}
	}
	return nil
}

// lookupSnapshotsDir completes a lookup of the reserved name that has found no stored file.
func (r *request) lookupSnapshotsDir(out *fuse.EntryOut) error {
	if supports, err := r.supportsSnapshots(); !supports || err != nil {
		return cmp.Or[error](err, mount.ENOENT)
	}
	out.NodeId, out.Generation = snapshotsDirID, r.fs.generation(0, mount.Ino(snapshotsDirID))
	if r.fs.volume.Root() == fsformat.Root { // In a subdirectory, another mount may create a file with the name.
		out.SetEntryTimeout(time.Second)
	}
	out.SetAttrTimeout(r.fs.describeSnapshotsDir(&out.Attr))
	return nil
}

// describeSnapshotsDir fills in the directory's attributes, and returns how long the kernel may cache them.
func (fs *fileSystem) describeSnapshotsDir(out *fuse.Attr) time.Duration {
	created := fsformat.TimestampOf(fs.volume.Superblock().Created)
	fs.fillAttr(out, &mount.Attr{
		Ino: mount.Ino(snapshotsDirID), Mode: fsformat.ModeDir | 0o555, Atime: created, Mtime: created, Ctime: created,
		Nlink: 1, // By convention, 1 means that the number of subdirectories is unknown.
	})
	return time.Hour
}

// atSnapshotsDir reports whether the request addresses the directory of snapshots.
func (r *request) atSnapshotsDir() bool { return uint64(r.ino) == snapshotsDirID }

// lookupSnapshot finds the mount's root directory in a named snapshot. The kernel may not cache the name, so that
// every path sees the current list of snapshots.
func (s *snapshotFS) lookupSnapshot(r *request, name string, out *fuse.EntryOut) error {
	var snapshot fsformat.Generation
	err := r.do(func(c *mount.Call) (err error) {
		snapshot, err = c.NamedSnapshot(name)
		return err
	})
	if err != nil {
		return err
	}
	err = r.doIn(snapshot, func(c *mount.Call) error {
		a, err := c.GetAttr(s.live.volume.Root())
		if err != nil {
			return err
		}
		return s.entry(snapshot, &a, out)
	})
	out.SetEntryTimeout(0)
	if errors.Is(err, mount.ESTALE) {
		return mount.ENOENT // The snapshot is older than the directory, or has just been removed.
	}
	return err
}

// listSnapshots lists the directory of snapshots. An entry's offset is derived from its snapshot's generation.
func (s *snapshotFS) listSnapshots(r *request, in *fuse.ReadIn, out listing) error {
	v, h := s.live.volume, s.handle(in.Fh)
	if in.Offset == 0 || h.snapshots.Load() == nil {
		if err := r.wait(func(cancel <-chan struct{}) error {
			snapshots, err := v.Snapshots(&fuse.Context{Cancel: cancel})
			if err == nil {
				h.snapshots.Store(&snapshots)
			}
			return err
		}); err != nil {
			return err
		}
	}
	entries := []fuse.DirEntry{{Name: ".", Ino: snapshotsDirID, Off: 1}, {Name: "..", Ino: uint64(v.Root()), Off: 2}}
	for _, snapshot := range *h.snapshots.Load() {
		id, err := s.ids.id(snapshotNode{snapshot.Generation, v.Root()})
		if err != nil {
			return err
		}
		entries = append(entries, fuse.DirEntry{Name: snapshot.Name, Ino: id, Off: 2 + uint64(snapshot.Generation)})
	}
	for _, e := range entries {
		if e.Mode = fsformat.ModeDir; e.Off > in.Offset && !out.add(e, &fuse.EntryOut{}) {
			break
		}
	}
	return nil
}
