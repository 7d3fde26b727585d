package fusefs

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/filesys/volume"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// An NFS server identifies a file by the handle from name_to_handle_at. The kernel builds that handle from the node ID
// and a generation of 32 bits. To open the handle of an inode that is not cached, the kernel takes these steps:
//
//  1. It looks up "." in the node. The request lacks the generation, so the node ID alone must identify the inode.
//  2. It compares the generation in the response with the handle's generation.
//  3. For a directory, it looks up "..", searches the parent's listing for the inode number, and looks up that name.
//     It repeats this step until it reaches a directory whose path it knows.
//
// Step 3 fails with ESTALE if another mount moves the directory between those requests, unless the kernel has learned a
// path meanwhile. The mount therefore makes the kernel look up the directory's path before it responds to "." or "..".
// The kernel's own search is needed only if the mount cannot look up the path, for example after a lazy unmount.
//
// Clients can forge handles, so the mount does not trust the node ID in step 1.

// generationSeed identifies the files that a volume shows. Inode numbers recur after a restore, in a clone and in
// snapshots, and the generation distinguishes the handles of such files. A change of this function invalidates the
// handles of all NFS clients.
func generationSeed(v *volume.Volume) uint64 {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d %d", v.Origin(), v.Root(), v.Snapshot()))
	return binary.BigEndian.Uint64(sum[:])
}

// generation returns the generation of an inode. The snapshot is 0 unless the inode is below .snapshots.
func (fs *fileSystem) generation(snapshot fsformat.Generation, ino mount.Ino) uint64 {
	x := fs.seed
	for _, part := range [...]uint64{uint64(snapshot), uint64(ino)} {
		x = (x ^ part) * 0x9e3779b97f4a7c15
		x = (x ^ x>>32) * 0xc2b2ae3d27d4eb4f
	}
	return x >> 32
}

// isDot reports whether a lookup is a step of opening a handle. The kernel resolves "." and ".." in an ordinary path
// without a lookup.
func isDot(name string) bool { return name == "." || name == ".." }

// lookupDot responds to a lookup of "." or ".." outside .snapshots.
func (r *request) lookupDot(name string, out *fuse.EntryOut) error {
	fs := r.fs
	if r.ino == fs.volume.Root() {
		return mount.ESTALE // The kernel always has the root cached, but under a different node ID.
	}
	r.admitted = true // resolve applies a stricter check.
	ino, err := subtree{r: r}.resolve(r.ino, name)
	if err != nil {
		return err
	}
	connected := r.ino.IsDir() && r.connect(r.ino)
	// The kernel lists the result of ".." even if it already has the directory's path. In that case, return the root,
	// because another mount could remove the real parent before that listing.
	if ino == fs.volume.Root() || connected && name == ".." {
		return r.rootEntry(out)
	}
	return r.namelessEntry(ino, out)
}

// namelessEntry gives the kernel an inode without a name.
func (r *request) namelessEntry(ino mount.Ino, out *fuse.EntryOut) error {
	return r.do(func(c *mount.Call) error {
		a, err := c.GetAttr(ino)
		if err == nil {
			r.fs.entry(link{}, &a, out)
		}
		return err
	})
}

// rootEntry gives the kernel the mount's root, whose generation must be 0.
func (r *request) rootEntry(out *fuse.EntryOut) error {
	r.ino = r.fs.volume.Root()
	a, err := r.getAttr()
	if err == nil {
		out.NodeId = fuse.FUSE_ROOT_ID
		out.SetAttrTimeout(r.fs.nodes.sending(&a))
		r.fs.fillAttr(&out.Attr, &a)
	}
	return err
}

// resolve returns the inode that "." or ".." refers to. It fails with ESTALE unless that inode exists in the subtree.
func (t subtree) resolve(ino mount.Ino, name string) (mount.Ino, error) {
	t.fresh = true
	a, err := t.getAttr(ino)
	if err == nil && name == ".." && a.Nlink > 0 {
		a, err = t.getAttr(a.Parent)
	}
	if err != nil || a.Nlink == 0 {
		return 0, cmp.Or[error](err, mount.ESTALE)
	}
	if t.r.fs.volume.Root() != fsformat.Root {
		err = t.require(&a)
	}
	return a.Ino, err
}

// lookupDot responds to a lookup of "." or ".." in .snapshots or below.
func (s *snapshotFS) lookupDot(r *request, name string, out *fuse.EntryOut) error {
	v := s.live.volume
	if v.IsSnapshot() {
		return mount.ESTALE
	}
	if r.atSnapshotsDir() {
		if name == ".." {
			return r.rootEntry(out)
		}
		return r.lookupSnapshotsDir(out)
	}
	n, err := s.ids.node(uint64(r.ino))
	if err == nil {
		err = r.requireNamed(n.snapshot)
	}
	if err != nil {
		return err
	}
	if name == ".." && n.ino == v.Root() {
		return r.lookupSnapshotsDir(out)
	}
	ino, err := subtree{r: r, snapshot: n.snapshot}.resolve(n.ino, name)
	if err != nil {
		return err
	}
	return r.doIn(n.snapshot, func(c *mount.Call) error {
		a, err := c.GetAttr(ino)
		if err != nil {
			return err
		}
		return s.entry(n.snapshot, &a, out)
	})
}

// requireNamed fails with ESTALE unless a snapshot exists and users can see it.
func (r *request) requireNamed(snapshot fsformat.Generation) error {
	return r.do(func(c *mount.Call) error {
		catalog, err := c.Catalog()
		if s := catalog.Find(snapshot); s == nil || s.Name == "" {
			return cmp.Or[error](err, mount.ESTALE)
		}
		return nil
	})
}

// searchesRoot reports whether a request starts the kernel's own listing of the root in step 3. That listing must
// include .snapshots, which programs do not see. Programs open a directory with O_LARGEFILE or O_DIRECTORY, and the
// kernel opens it without any flag.
func searchesRoot(in *fuse.ReadIn) bool {
	return in.NodeId == fuse.FUSE_ROOT_ID && in.Offset == 0 && in.Flags == 0
}

// listSnapshotsDir responds to a request for which searchesRoot is true. The entry takes the place of ".".
func (fs *router) listSnapshotsDir(in *fuse.ReadIn, out listing) fuse.Status {
	out.add(fuse.DirEntry{Name: snapshotsName, Ino: snapshotsDirID, Mode: fsformat.ModeDir, Off: 1}, &fuse.EntryOut{})
	return fs.respond("readdir", &in.InHeader, nil)
}
