package fusefs

import (
	"cmp"
	"errors"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// entry gives the kernel a reference to an inode. The link is zero if the kernel has used a handle.
func (fs *fileSystem) entry(l link, a *mount.Attr, out *fuse.EntryOut) {
	fs.nodes.found(l, a)
	out.NodeId, out.Generation = uint64(a.Ino), fs.generation(0, a.Ino)
	out.SetEntryTimeout(a.NameValid)
	out.SetAttrTimeout(fs.nodes.sending(a))
	fs.fillAttr(&out.Attr, a)
}

func (fs *fileSystem) Lookup(cancel <-chan struct{}, in *fuse.InHeader, name string, out *fuse.EntryOut) fuse.Status {
	r := fs.begin("lookup", cancel, in)
	r.trace.SetName(name)
	if isDot(name) {
		return r.end(r.lookupDot(name, out))
	}
	if ino, ok := fs.probes.find(name); ok {
		return r.end(r.probe(ino, out))
	}
	state, retrying := fs.retries.take(in.Pid)
	// A stat or a similar query may use cached names that are out of date. If the mount has the name lease, getting
	// current names is cheaper than finding out which system call is running.
	stat := !retrying && !fs.nodes.cachesNames() && r.inQuery()
	err := r.do(func(c *mount.Call) error {
		if retrying {
			c.Fresh()
		}
		if c.Alone() || !stat {
			c.CurrentNames()
		}
		a, err := c.Lookup(r.ino, name)
		if stat && a.Mode&fsformat.ModeType == fsformat.ModeSymlink {
			c.CurrentNames() // The r.missing method cannot tell which symbolic links the kernel has followed.
			a, err = c.Lookup(r.ino, name)
		}
		if err == nil {
			fs.entry(link{r.ino, name}, &a, out)
		} else if stat && errors.Is(err, mount.ENOENT) {
			return r.missing(c)
		}
		return err
	})
	if fs.reserves(link{r.ino, name}) && errors.Is(err, mount.ENOENT) {
		err = r.lookupSnapshotsDir(out)
	}
	if retrying {
		fs.retries.resume(in.Pid, state, mount.Ino(out.NodeId))
	}
	return r.end(err)
}

// missing returns the error for a stat when the name is not in the request's directory. If another mount has changed
// the path to that directory, the path may lead to a different directory. ESTALE then makes the kernel resolve the path
// again.
func (r *request) missing(c *mount.Call) error {
	path := r.fs.nodes.path(r.ino)
	err := c.CheckPath(path)
	r.noteStaleLink(c, path, err)
	return cmp.Or[error](err, mount.ENOENT)
}

// noteStaleLink records the name in a path that has made a call fail, if there is one.
func (r *request) noteStaleLink(c *mount.Call, path []mount.Link, err error) {
	if errors.Is(err, mount.ESTALE) && c.StaleLink() >= 0 {
		l := path[c.StaleLink()]
		r.fs.nodes.outdated(l.Ino, link{l.Dir, l.Name}, r.caller.Pid)
	}
}

func (fs *fileSystem) Forget(id, count uint64) {
	ino := mount.Ino(id)
	fs.hints.add(ino, fs.nodes.nameOf(ino)) // An NFS client may still have the file's handle.
	fs.nodes.forget(ino, count)
}

func (fs *fileSystem) Mknod(cancel <-chan struct{}, in *fuse.MknodIn, name string, out *fuse.EntryOut) fuse.Status {
	r := fs.begin("mknod", cancel, &in.InHeader)
	r.trace.SetName(name)
	return r.end(r.create(name, mount.NewNode{Mode: in.Mode, Umask: in.Umask, Rdev: uint64(in.Rdev)}, out))
}

func (fs *fileSystem) Mkdir(cancel <-chan struct{}, in *fuse.MkdirIn, name string, out *fuse.EntryOut) fuse.Status {
	r := fs.begin("mkdir", cancel, &in.InHeader)
	r.trace.SetName(name)
	return r.end(r.create(name, mount.NewNode{Mode: fsformat.ModeDir | in.Mode&fsformat.ModePerm, Umask: in.Umask}, out))
}

func (fs *fileSystem) Symlink(cancel <-chan struct{}, in *fuse.InHeader, target, name string, out *fuse.EntryOut) fuse.Status {
	r := fs.begin("symlink", cancel, in)
	r.trace.SetName(name)
	return r.end(r.create(name, mount.NewNode{Mode: fsformat.ModeSymlink | 0o777, Target: target}, out))
}

// create makes an inode that belongs to the caller.
func (r *request) create(name string, n mount.NewNode, out *fuse.EntryOut) error {
	n.UID, n.GID = r.caller.Uid, r.caller.Gid
	return r.addName(name, out, func(c *mount.Call) (mount.Attr, error) { return c.Create(r.ino, name, n) })
}

// addName commits a change that adds a name to the request's directory, and gives the kernel a reference to the inode.
func (r *request) addName(name string, out *fuse.EntryOut, add func(c *mount.Call) (mount.Attr, error)) error {
	var added mount.Attr
	addDurably := mount.Durable(func(c *mount.Call) (err error) {
		added, err = add(c)
		return err
	})
	outdated := false
	return r.do(func(c *mount.Call) (err error) {
		if err := addDurably(c); err != nil {
			outdated = added.Ino != 0
			return err
		}
		a := added
		// The kernel counts its timeouts from the response, and the leases may have ended during the wait.
		if outdated {
			if a, err = c.GetAttr(added.Ino); err != nil {
				return err
			}
		}
		r.fs.entry(link{r.ino, name}, &a, out)
		return nil
	})
}

func (fs *fileSystem) Readlink(cancel <-chan struct{}, in *fuse.InHeader) ([]byte, fuse.Status) {
	r := fs.begin("readlink", cancel, in)
	var target string
	err := r.do(func(c *mount.Call) (err error) {
		target, err = c.Readlink(r.ino)
		return err
	})
	return []byte(target), r.end(err)
}

func (fs *fileSystem) Link(cancel <-chan struct{}, in *fuse.LinkIn, name string, out *fuse.EntryOut) fuse.Status {
	r := fs.begin("link", cancel, &in.InHeader)
	r.trace.SetName(name)
	if err := r.admit(mount.Ino(in.Oldnodeid)); err != nil {
		return r.end(err)
	}
	return r.end(r.addName(name, out, func(c *mount.Call) (mount.Attr, error) {
		return c.Link(mount.Ino(in.Oldnodeid), r.ino, name)
	}))
}

func (fs *fileSystem) Unlink(cancel <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	r := fs.begin("unlink", cancel, in)
	r.trace.SetName(name)
	return r.end(r.remove(name, (*mount.Call).Unlink))
}

func (fs *fileSystem) Rmdir(cancel <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	r := fs.begin("rmdir", cancel, in)
	r.trace.SetName(name)
	return r.end(r.remove(name, (*mount.Call).Rmdir))
}

func (r *request) remove(name string, remove func(c *mount.Call, dir mount.Ino, name string) error) error {
	if err := r.protectSnapshotsDir(link{r.ino, name}); err != nil {
		return err
	}
	var ino mount.Ino
	first := true
	return r.do(func(c *mount.Call) error {
		// The kernel has just looked the name up. If the result is no longer cached, the removed name stays in
		// the node table. The next open through another hard link then needs one retry.
		if first {
			a, _ := c.Lookup(r.ino, name)
			ino, first = a.Ino, false
		}
		c.ActAs(r.caller)
		err := remove(c, r.ino, name)
		if err == nil {
			r.fs.nodes.moved(ino, link{r.ino, name}, link{})
		}
		return err
	})
}

func (fs *fileSystem) Rename(cancel <-chan struct{}, in *fuse.RenameIn, oldName, newName string) fuse.Status {
	r := fs.begin("rename", cancel, &in.InHeader)
	r.trace.SetName(oldName)
	if in.Flags&^uint32(mount.NoReplace|mount.Exchange) != 0 {
		return r.end(mount.EINVAL)
	}
	from, to, flags := link{r.ino, oldName}, link{fs.inoOf(in.Newdir), newName}, mount.RenameFlags(in.Flags)
	if err := r.admit(to.dir); err != nil {
		return r.end(err)
	}
	if err := r.protectSnapshotsDir(from, to); err != nil {
		return r.end(err)
	}
	renamed := false
	err := r.commit(func(c *mount.Call) error {
		c.ActAs(r.caller)
		moved, other, err := c.Rename(from.dir, from.name, to.dir, to.name, flags)
		if err != nil {
			return err
		}
		if flags&mount.Exchange != 0 {
			fs.nodes.moved(other, to, from)
		} else {
			fs.nodes.moved(other, to, link{})
		}
		fs.nodes.moved(moved, from, to)
		renamed = true
		return nil
	})
	if renamed && err != nil {
		// The kernel assumes that a failed rename has changed nothing. It locks both directories until the response.
		go fs.dropNames(from, to)
	}
	return r.end(err)
}

// dropNames makes the kernel look names up again.
func (fs *fileSystem) dropNames(links ...link) {
	for _, l := range links {
		fs.server.EntryNotify(fs.nodeID(l.dir), l.name) // The call fails if the kernel has not cached the name.
	}
}
