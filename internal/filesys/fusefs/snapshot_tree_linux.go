package fusefs

import (
	"sync"
	"sync/atomic"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// snapshotFS serves .snapshots and the nodes below it. A snapshot never changes, so none of the live file system's
// tables are needed. A request borrows a view of its snapshot, and no node or open file keeps a view open.
type snapshotFS struct {
	live    *fileSystem
	devices bool // devices is true if the mount has the option "dev".
	ids     snapshotIDs

	handles    sync.Map // handles maps the kernel's file handles to values of type *snapshotHandle.
	lastHandle atomic.Uint64
}

func newSnapshotFS(live *fileSystem, options []string) *snapshotFS {
	s := &snapshotFS{live: live, ids: snapshotIDs{base: mount.SessionBase(live.volume.Superblock())}}
	for _, option := range options {
		s.devices = option == "dev" || s.devices && option != "nodev"
	}
	return s
}

// doIn is like do, but runs f in a snapshot.
func (r *request) doIn(snapshot fsformat.Generation, f func(c *mount.Call) error) error {
	return r.fs.volume.View(snapshot, func(view *volume.Volume) error {
		return r.wait(func(cancel <-chan struct{}) error { return r.attemptIn(view, cancel, f) })
	})
}

// do runs f in the snapshot of the node that a request addresses.
func (s *snapshotFS) do(r *request, f func(c *mount.Call, n snapshotNode) error) error {
	n, err := s.ids.node(uint64(r.ino))
	if err != nil {
		return err
	}
	return r.doIn(n.snapshot, func(c *mount.Call) error { return f(c, n) })
}

// describe converts the attributes of an inode in a snapshot.
//
// A device node in a snapshot must not keep granting access that has been revoked. The kernel opens a device without
// a request, so only the mode can prevent that.
func (s *snapshotFS) describe(snapshot fsformat.Generation, a *mount.Attr, out *fuse.Attr) (err error) {
	s.live.fillAttr(out, a)
	if t := a.Mode & fsformat.ModeType; s.devices && (t == fsformat.ModeBlockDevice || t == fsformat.ModeCharDevice) {
		out.Mode = t
	}
	out.Ino, err = s.ids.id(snapshotNode{snapshot, a.Ino})
	return err
}

// entry gives the kernel an inode in a snapshot.
func (s *snapshotFS) entry(snapshot fsformat.Generation, a *mount.Attr, out *fuse.EntryOut) error {
	err := s.describe(snapshot, a, &out.Attr)
	out.NodeId, out.Generation = out.Ino, s.live.generation(snapshot, a.Ino)
	out.SetEntryTimeout(a.Valid)
	out.SetAttrTimeout(s.live.nodes.ganesha.attrTimeout(a))
	return err
}

func (s *snapshotFS) lookup(r *request, name string, out *fuse.EntryOut) error {
	r.trace.SetName(name)
	if isDot(name) {
		return s.lookupDot(r, name, out)
	}
	if r.atSnapshotsDir() {
		return s.lookupSnapshot(r, name, out)
	}
	return s.do(r, func(c *mount.Call, dir snapshotNode) error {
		a, err := c.Lookup(dir.ino, name)
		if err != nil {
			return err
		}
		return s.entry(dir.snapshot, &a, out)
	})
}

func (s *snapshotFS) getAttr(r *request, out *fuse.AttrOut) error {
	if r.atSnapshotsDir() {
		out.SetTimeout(s.live.describeSnapshotsDir(&out.Attr))
		return nil
	}
	var a mount.Attr
	err := s.do(r, func(c *mount.Call, n snapshotNode) (err error) {
		if a, err = c.GetAttr(n.ino); err != nil {
			return err
		}
		out.SetTimeout(s.live.nodes.ganesha.attrTimeout(&a))
		return s.describe(n.snapshot, &a, &out.Attr)
	})
	r.reduceMode(&a, &out.Mode)
	return err
}

func (s *snapshotFS) readlink(r *request) (target string, err error) {
	err = s.do(r, func(c *mount.Call, n snapshotNode) (err error) {
		target, err = c.Readlink(n.ino)
		return err
	})
	return target, err
}

func (s *snapshotFS) getXattr(r *request, name string, dest []byte) (size uint32, err error) {
	if err := volume.CheckXattr(name); err != nil {
		return 0, err
	}
	if r.atSnapshotsDir() {
		return 0, mount.ENODATA
	}
	err = s.do(r, func(c *mount.Call, n snapshotNode) error {
		value, err := c.GetXattr(n.ino, name)
		if err == nil {
			size, err = copyValue(dest, value)
		}
		return err
	})
	return size, err
}

func (s *snapshotFS) listXattr(r *request, dest []byte) (size uint32, err error) {
	if r.atSnapshotsDir() {
		return 0, nil
	}
	err = s.do(r, func(c *mount.Call, n snapshotNode) (err error) {
		size, err = r.listXattr(c, n.ino, dest)
		return err
	})
	return size, err
}

// listing is the response to ReadDir or ReadDirPlus.
type listing struct {
	*fuse.DirEntryList
	plus bool // plus reports that the entries have room for attributes.
}

// add appends an entry, and reports whether the entry fits. The attributes may be zero.
func (l listing) add(e fuse.DirEntry, attrs *fuse.EntryOut) bool {
	if !l.plus {
		return l.AddDirEntry(e)
	}
	out := l.AddDirLookupEntry(e)
	if out != nil {
		*out = *attrs
	}
	return out != nil
}

func (s *snapshotFS) readDir(r *request, in *fuse.ReadIn, out listing) error {
	if r.atSnapshotsDir() {
		return s.listSnapshots(r, in, out)
	}
	return s.doOpen(r, in.Fh, func(c *mount.Call, dir *viewFile) error {
		entries, err := list(c, dir.ino, in.Offset, int(in.Size/entrySize))
		var attrs []mount.Attr
		if err == nil && out.plus && c.ExpectsLookups(dir.ino) {
			c.Prefetch(entries)
			entries = entries[:min(len(entries), int(in.Size/entryPlusSize))]
			attrs, err = lookupAll(c, dir.ino, entries)
		}
		for i := 0; i < len(entries) && err == nil; i++ {
			e, described := dirEntry(entries[i]), fuse.EntryOut{}
			switch {
			case e.Name == ".." && dir.ino == s.live.volume.Root():
				e.Ino = snapshotsDirID
			case attrs != nil && attrs[i].Ino != 0:
				err = s.entry(dir.snapshot, &attrs[i], &described)
				e.Ino = described.Ino
			default:
				e.Ino, err = s.ids.id(snapshotNode{dir.snapshot, entries[i].Ino})
			}
			if !out.add(e, &described) {
				break
			}
		}
		return err
	})
}
