package fssim

import (
	"math"
	"slices"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/fsmodel"
)

func (w *worker) lookup() { w.lookupName(w.usedName(anyInode)) }

func (w *worker) lookupName(it item) mount.Attr {
	return w.lookupIn(w.call("lookup %x/%q", it.ino, it.name), it, w.Chance(0.5))
}

// resolveName looks up a name as a step of a path, which relies on the leases for names.
func (w *worker) resolveName(it item) {
	c := w.call("resolve %x/%q", it.ino, it.name)
	c.fresh = false
	w.lookupIn(c, it, true)
}

func (w *worker) lookupIn(c *call, it item, current bool) (attr mount.Attr) {
	c.do(func() (err error) {
		if current {
			c.CurrentNames()
		}
		attr, err = c.Lookup(it.ino, it.name)
		if err == nil {
			w.host.learn(link{Dir: it.ino, Name: it.name, Ino: attr.Ino})
			c.sawAttr(nil, attr.Ino, attr)
			c.trust(it, attr)
		}
		c.fresh = c.fresh || err != nil && err != mount.ErrWait // A failed lookup is always revalidated.
		c.fresh = c.fresh || current && err == nil && w.host.unnoticed == 0
		return c.saw(err, func(fs *fsmodel.FS) error {
			found, missing := fs.Lookup(fsmodel.Ino(it.ino), it.name)
			if missing != nil {
				return missing
			}
			return same(ino(found) == attr.Ino)
		}, it)
	})
	return attr
}

func (w *worker) mkdir() {
	w.create(w.freeName(), mount.NewNode{Mode: fsmodel.ModeDir | oneOf[uint32](w.sim, 0o755, 0o2775)})
}

func (w *worker) mknod() {
	w.create(w.freeName(), oneOf(w.sim,
		mount.NewNode{Mode: fsmodel.ModeRegular | 0o600},
		mount.NewNode{Mode: fsmodel.ModeFIFO | 0o600},
		mount.NewNode{Mode: fsmodel.ModeChar | 0o666, Rdev: w.Rand.Uint64()},
		mount.NewNode{Mode: fsmodel.ModeSymlink | 0o777, Target: string(w.bytes(1 + w.Rand.Int64N(40)))}))
}

// create returns the new inode, or 0.
func (w *worker) create(it item, n mount.NewNode) ino {
	n.UID, n.GID = w.Rand.Uint32N(100), w.Rand.Uint32N(100)
	c := w.call("create %x/%q, mode %o", it.ino, it.name, n.Mode)
	var attr mount.Attr
	c.do(func() (err error) {
		attr, err = c.Create(it.ino, it.name, n)
		return c.created(it, n, attr, err)
	})
	return attr.Ino
}

// created checks the result of Create or CreateFile.
func (c *call) created(it item, n mount.NewNode, attr mount.Attr, err error) error {
	c.journaled = true
	now, number := c.host.wall(), fsmodel.Ino(math.MaxUint64)
	if err == nil {
		number = fsmodel.Ino(attr.Ino)
		c.host.learn(link{Dir: it.ino, Name: it.name, Ino: attr.Ino})
	}
	node := fsmodel.NewInode{Mode: n.Mode, UID: n.UID, GID: n.GID, Rdev: n.Rdev, Target: n.Target}
	if c.changed(err, func(fs *fsmodel.FS) error { return fs.Create(fsmodel.Ino(it.ino), it.name, number, node, now) }, it) == nil {
		c.sawAttr(nil, attr.Ino, attr)
	}
	return err
}

func (w *worker) link() {
	from, to := w.knownInode(func(n *fsmodel.Inode) bool { return !n.IsDir() }).Ino, w.freeName()
	c := w.call("link %x as %x/%q", from, to.ino, to.name)
	c.do(func() error {
		attr, err := c.Link(from, to.ino, to.name)
		now := w.host.wall()
		apply := func(fs *fsmodel.FS) error { return fs.Link(fsmodel.Ino(from), fsmodel.Ino(to.ino), to.name, now) }
		if c.changed(err, apply, to, item{ino: from}) == nil {
			c.sawAttr(nil, from, attr)
		}
		return err
	})
}

func (w *worker) unlink() {
	w.unlinkName(w.usedName(func(n *fsmodel.Inode) bool { return !n.IsDir() }))
}

func (w *worker) unlinkName(it item) {
	c := w.call("unlink %x/%q", it.ino, it.name)
	c.unlinks = it
	c.do(func() error {
		now := w.host.wall()
		defer c.noteKept(it)()
		return c.changed(c.Unlink(it.ino, it.name), func(fs *fsmodel.FS) error { return fs.Unlink(fsmodel.Ino(it.ino), it.name, now) }, it)
	})
}

// noteKept returns a function to call after an attempt that may remove a name. If the attempt removed
// the last name of a file, the host's handles must keep that file usable.
func (c *call) noteKept(it item) func() {
	target, err := c.history.current().Lookup(fsmodel.Ino(it.ino), it.name)
	return func() {
		if err != nil || c.history.current().Inode(target).Nlink > 0 {
			return
		}
		for _, h := range c.host.handles {
			// A handle that outlived a session may have failed, and then does not keep the file alive.
			if h.ino == ino(target) && h.losses == c.host.losses {
				h.keeper, _ = c.host.machine.Position()
			}
		}
	}
}

func (w *worker) rmdir() {
	w.rmdirName(w.usedName(func(n *fsmodel.Inode) bool { return n.IsDir() && len(n.Entries) <= w.Rand.IntN(2) }))
}

func (w *worker) rmdirName(it item) {
	c := w.call("rmdir %x/%q", it.ino, it.name)
	c.do(func() error {
		now := w.host.wall()
		return c.changed(c.Rmdir(it.ino, it.name), func(fs *fsmodel.FS) error { return fs.Rmdir(fsmodel.Ino(it.ino), it.name, now) }, it)
	})
}

func (w *worker) rename() {
	from, to := w.usedName(anyInode), w.anyName()
	if w.Chance(0.3) {
		to.ino = from.ino
	}
	w.renameName(from, to, oneOf[mount.RenameFlags](w.sim, 0, 0, mount.NoReplace, mount.Exchange))
}

// moveDirectory moves a directory into any other, so that concurrent moves can form a cycle.
func (w *worker) moveDirectory() {
	if !w.crossed && !w.host.ReadOnly && w.Chance(0.05) {
		w.crossed = true
		w.crossMoves()
	}
	dir := pick(w.sim, w.host.known).Ino
	if !dir.IsDir() {
		dir = w.directory()
	}
	w.renameName(w.usedName((*fsmodel.Inode).IsDir), item{dir, pick(w.sim, w.names)}, 0)
}

// crossMoves builds two chains of three directories. Two hosts then each move the middle of one chain to
// the end of the other. The moves change different directories, but together they would form a cycle.
func (w *worker) crossMoves() {
	tops := [2]string{"left", "right"}
	for _, top := range tops {
		for depth, it := 0, (item{fsformat.Root, top}); depth < 3 && it.ino != 0; depth++ {
			it = item{w.create(it, mount.NewNode{Mode: fsmodel.ModeDir}), "a"}
		}
	}
	at := w.Now + 100*maxLatency
	for i, h := range []*host{w.host, pick(w.sim, w.hosts)} {
		if h.stopped || h.Snapshot != 0 {
			continue
		}
		h.spawn(func(w *worker) {
			from, to := w.lookupPath(tops[i]), w.lookupPath(tops[1-i], "a", "a")
			if w.sleep(at + w.UpTo(2*maxLatency) - w.Now); from != 0 && to != 0 {
				w.renameName(item{from, "a"}, item{to, "b"}, 0)
			}
		})
	}
}

// lookupPath returns the directory that a path leads to, or 0.
func (w *worker) lookupPath(names ...string) ino {
	dir := fsformat.Root
	for _, name := range names {
		if dir = w.lookupName(item{dir, name}).Ino; !dir.IsDir() {
			return 0
		}
	}
	return dir
}

func (w *worker) renameName(from, to item, flags mount.RenameFlags) {
	c := w.call("rename %x/%q to %x/%q, flags %d", from.ino, from.name, to.ino, to.name, flags)
	c.do(func() error {
		now := w.host.wall()
		defer c.noteKept(to)()
		moved, other, err := c.Rename(from.ino, from.name, to.ino, to.name, flags)
		if err == mount.EIO && c.mayBeIncomplete(from) {
			return err
		}
		return c.changed(err, func(fs *fsmodel.FS) error {
			m, o, err := fs.Rename(fsmodel.Ino(from.ino), from.name, fsmodel.Ino(to.ino), to.name, uint32(flags), now)
			if err != nil {
				return err
			}
			return same(ino(m) == moved && ino(o) == other)
		}, from, to)
	})
}

// mayBeIncomplete reports whether a name refers to a file that the host changed in a session which it
// has lost. A rename of that file may report the loss.
func (c *call) mayBeIncomplete(it item) bool {
	found, _ := c.history.current().Lookup(fsmodel.Ino(it.ino), it.name)
	losses, written := c.host.written[ino(found)]
	return written && !ino(found).IsDir() && losses < c.host.losses
}

func (w *worker) list() { w.listDirectory(w.directory()) }

// listDirectory reads a directory in several calls. Each listed entry must have existed at some time during the
// listing. Each name that existed throughout must be listed exactly once.
func (w *worker) listDirectory(dir ino) (all []mount.DirEntry) {
	first, after, zombie := -1, uint64(0), false
	for done := false; !done; {
		limit := 1 + w.Rand.IntN(6)
		c := w.call("readdir %x after %x, limit %d", dir, after, limit)
		err := c.do(func() error {
			entries, err := c.ReadDir(dir, after, limit)
			if err == mount.ErrWait {
				return err
			}
			if oldest := c.window(item{dir, "/"}); first < 0 || oldest < first {
				first = oldest
			}
			for _, e := range entries {
				c.sawEntry(dir, e, after, all)
				all, after = append(all, e), e.Offset
			}
			if w.Chance(0.5) {
				c.Prefetch(entries)
			}
			done, zombie = len(entries) == 0, zombie || c.zombie()
			if err == nil && done && !zombie {
				c.checkListed(dir, first, all)
			}
			return c.saw(err, func(fs *fsmodel.FS) error { return compareAttr(fs, dir, mount.Attr{}, true) }, item{dir, "/"})
		})
		done = done || err != nil
	}
	return all
}

func (c *call) sawEntry(dir ino, e mount.DirEntry, after uint64, earlier []mount.DirEntry) {
	if e.Offset <= after || slices.ContainsFunc(earlier, func(o mount.DirEntry) bool { return o.Name == e.Name }) {
		c.fail("%v returned %+v twice or out of order", c, e)
	}
	c.saw(nil, func(fs *fsmodel.FS) error {
		found, err := fs.Lookup(fsmodel.Ino(dir), e.Name)
		return same(err == nil && ino(found) == e.Ino && fs.Inode(found).Mode&fsmodel.ModeType == e.Mode)
	}, item{dir, e.Name})
}

// checkListed fails if a listing lacks a name that has existed throughout. The argument named first is the index of the
// model's state at which that period begins.
func (c *call) checkListed(dir ino, first int, listed []mount.DirEntry) {
	d := c.history.current().Inode(fsmodel.Ino(dir))
	if d == nil {
		return
	}
	var missing []string
	for name := range d.Entries {
		absent := func(fs *fsmodel.FS) error {
			_, err := fs.Lookup(fsmodel.Ino(dir), name)
			return same(err != nil)
		}
		if !slices.ContainsFunc(listed, func(e mount.DirEntry) bool { return e.Name == name }) && !c.explains(first, nil, absent) {
			missing = append(missing, name)
		}
	}
	if slices.Sort(missing); missing != nil {
		c.fail("%v ended a listing that lacks %q", c, missing)
	}
}
