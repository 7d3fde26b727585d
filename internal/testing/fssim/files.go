package fssim

import (
	"bytes"
	"slices"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/protocol/fsformat"
	"github.com/foci-store/foci/internal/testing/fsmodel"
)

// maxHandles is the number of files that a worker keeps open.
const maxHandles = 3

// handle is an open file.
type handle struct {
	*mount.Handle
	ino    ino
	owner  uint64             // owner is the lock owner. Each handle has its own.
	losses int                // losses is the number of sessions that the host had lost before the handle was opened.
	keeper fsformat.SessionID // keeper is the session that removed the last name while the handle was open.
	locker fsformat.SessionID // locker is the session in which the handle holds locks, or 0.
}

// open returns the machine's handle. The receiver may be nil.
func (h *handle) open() *mount.Handle {
	if h == nil {
		return nil
	}
	return h.Handle
}

// opened records a new handle.
func (c *call) opened(mh *mount.Handle, i ino) *handle {
	c.owners++
	h := &handle{Handle: mh, ino: i, owner: c.owners, losses: c.host.losses}
	c.worker.handles, c.host.handles = append(c.worker.handles, h), append(c.host.handles, h)
	return h
}

// file returns an open file, and opens one first if the worker has none. It may return nil.
func (w *worker) file() *handle {
	if len(w.handles) == 0 || w.Chance(0.1) {
		w.open()
	}
	if len(w.handles) == 0 {
		return nil
	}
	return pick(w.sim, w.handles)
}

func (w *worker) createFile() {
	if len(w.handles) >= maxHandles {
		w.close()
	}
	it, n := w.freeName(), mount.NewNode{Mode: fsmodel.ModeRegular | 0o644}
	c := w.call("create and open %x/%q", it.ino, it.name)
	c.do(func() error {
		h, attr, err := c.CreateFile(it.ino, it.name, n)
		if c.created(it, n, attr, err) == nil {
			c.opened(h, attr.Ino)
		}
		return err
	})
}

func (w *worker) open() {
	if len(w.handles) >= maxHandles {
		w.close()
	}
	it := w.usedName((*fsmodel.Inode).IsRegular)
	if w.Chance(0.5) {
		w.lookupName(it)
	}
	l := w.knownInode((*fsmodel.Inode).IsRegular)
	if n := w.history.current().Inode(fsmodel.Ino(l.Ino)); n == nil || n.IsRegular() || n.IsDir() {
		if h := w.openLink(l, w.Chance(0.6)); h != nil && l.Ino.IsDir() {
			w.release(h)
		}
	}
}

// openLink opens an inode, and has the machine validate its path if byPath is true.
func (w *worker) openLink(l link, byPath bool) (h *handle) {
	var path []link
	for at := l; byPath && at.Ino != fsformat.Root && len(path) < 3; {
		path = slices.Insert(path, 0, at)
		at = w.host.known[slices.IndexFunc(w.host.known, func(k link) bool { return k.Ino == at.Dir })]
	}
	c := w.call("open %x by %x", l.Ino, path)
	c.do(func() error {
		mh, attr, err := c.Open(l.Ino, path)
		if err == mount.ErrWait {
			return err
		}
		c.fresh = true // An open sees everything that completed before it began.
		if i := c.StaleLink(); i >= 0 && err == mount.ESTALE {
			c.sawLink(path[i], false)
			return err
		}
		if c.sawAttr(err, l.Ino, attr) != nil {
			return err
		}
		c.fresh = w.host.unnoticed == 0 // The leases on names depend on the host's clock.
		c.cachedFor = 0                 // An open does not make the kernel cache a name.
		for _, step := range path {
			c.sawLink(step, true)
		}
		c.fresh = true
		h = c.opened(mh, l.Ino)
		c.revalidated(attr)
		return nil
	})
	return h
}

func (c *call) sawLink(l link, valid bool) {
	c.saw(nil, func(fs *fsmodel.FS) error {
		found, _ := fs.Lookup(fsmodel.Ino(l.Dir), l.Name)
		return same(valid == (ino(found) == l.Ino))
	}, item{l.Dir, l.Name})
}

// revalidated records that the host has revalidated an inode, so later calls must not see a state from before this call
// began.
func (c *call) revalidated(attr mount.Attr) {
	it := item{ino: attr.Ino}
	c.host.floors[it] = max(c.host.floors[it], c.first)
	c.checkStamp(attr)
}

// cached describes the moment at which a host last revalidated a file.
type cached struct {
	stamp uint64
	last  int // last is the index of the model's state at the end of that call.
}

// checkStamp fails if a kernel would keep cached pages although another host has changed the content.
func (c *call) checkStamp(attr mount.Attr) {
	old, ok := c.host.stamps[attr.Ino]
	c.host.stamps[attr.Ino] = cached{attr.Stamp, c.history.last()}
	if !ok || old.stamp != attr.Stamp || c.host.unnoticed > 0 {
		return
	}
	first := c.window(item{ino: attr.Ino})
	for _, ch := range c.history.changes {
		if ch.state <= old.last || ch.state > first || ch.lost || ch.call == nil || ch.call.host == c.host {
			continue
		}
		before, after := c.history.states[ch.state-1].fs.Inode(fsmodel.Ino(attr.Ino)), c.history.states[ch.state].fs.Inode(fsmodel.Ino(attr.Ino))
		if before != nil && !bytes.Equal(before.Data, after.Data) {
			c.fail("%v returned the old stamp, although the content was changed by %v", c, ch.call)
		}
	}
}

func (w *worker) close() {
	if len(w.handles) == 0 {
		return
	}
	h := pick(w.sim, w.handles)
	w.flush(h)
	w.release(h)
}

func (w *worker) write() {
	if h := w.file(); h != nil {
		size := 1 + w.Rand.Int64N(oneOf(w.sim, 4, int64(w.super.StripeSize), 3*int64(w.super.StripeSize)))
		w.writeAt(h, oneOf(w.sim, mount.AtEnd, 0, w.Rand.Int64N(w.maxFileSize), w.Rand.Int64N(w.maxFileSize)), w.bytes(size))
	}
}

func (w *worker) writeAt(h *handle, off int64, data []byte) {
	modelOff := off
	if off == mount.AtEnd {
		modelOff = fsmodel.AtEnd
	}
	c := w.call("write %x at %d: %s", h.ino, off, data).on(h)
	c.journaled = true
	more := off == mount.AtEnd && w.Chance(0.1)
	c.do(func() (err error) {
		buf := slices.Clone(data)
		var got int64
		if off == mount.AtEnd {
			got, err = c.Append(h.Handle, buf, more)
		} else {
			got, err = c.Write(h.Handle, off, buf)
		}
		clear(buf) // The caller owns the buffer again.
		now := w.host.wall()
		return c.changed(err, func(fs *fsmodel.FS) error {
			end, err := fs.Write(fsmodel.Ino(h.ino), modelOff, data, now)
			return compare(got, end, err)
		}, item{ino: h.ino})
	})
}

func (w *worker) fallocate() {
	h := w.file()
	if h == nil {
		return
	}
	const punch = fsmodel.PunchHole | fsmodel.KeepSize
	mode := oneOf[uint32](w.sim, 0, fsmodel.KeepSize, punch, punch, fsmodel.PunchHole, fsmodel.ZeroRange, fsmodel.ZeroRange|fsmodel.KeepSize)
	off, length := w.Rand.Int64N(w.maxFileSize), w.Rand.Int64N(w.maxFileSize)
	c := w.call("fallocate %x, mode %#x, %d bytes at %d", h.ino, mode, length, off).on(h)
	c.do(func() error {
		now := w.host.wall()
		apply := func(fs *fsmodel.FS) error { return fs.Fallocate(fsmodel.Ino(h.ino), mode, off, length, now) }
		return c.changed(c.Fallocate(h.Handle, mode, off, length), apply, item{ino: h.ino})
	})
}

func (w *worker) read() {
	if h := w.file(); h != nil {
		w.readAt(h, oneOf(w.sim, 0, w.Rand.Int64N(w.maxFileSize)), 1+w.Rand.Int64N(w.maxFileSize))
	}
}

func (w *worker) readAt(h *handle, off, length int64) {
	c := w.call("read %x, %d bytes at %d", h.ino, length, off).on(h)
	c.do(func() error {
		buf := bytes.Repeat([]byte{'?'}, int(length))
		n, pieces, err := c.Read(h.Handle, off, buf)
		if err == nil && !c.fetch(pieces, buf, off) {
			return mount.ESTALE
		}
		if err == nil {
			c.trace("%v gets %q", c, buf[:n])
			c.checkLocate(h, off, buf[:n])
			c.sawMapped(off, buf[:n])
		}
		return c.saw(err, func(fs *fsmodel.FS) error {
			want, err := fs.Read(fsmodel.Ino(h.ino), off, length)
			direct := max(min(c.directSize()-off, int64(n)), 0)
			return compare(len(want) == n && bytes.HasPrefix(want, buf[:direct]), true, err)
		}, item{ino: h.ino})
	})
}

// directSize returns how many bytes at the start of a file have their extents in the inode's own page.
func (s *sim) directSize() int64 { return int64(s.super.DirectStripes) * int64(s.super.StripeSize) }

// sawMapped checks the data of a read beyond directSize. The extents of those stripes are not in the inode's page. If
// another host writes during the read's window, each stripe may therefore match a different state of the model.
func (c *call) sawMapped(off int64, data []byte) {
	size, end := int64(c.super.StripeSize), off+int64(len(data))
	for from := max(off, c.directSize()); from < end; from += size - from%size {
		got := data[from-off : min(from+size-from%size, end)-off]
		c.saw(nil, func(fs *fsmodel.FS) error {
			want, err := fs.Read(fsmodel.Ino(c.handle.ino), from, int64(len(got)))
			return compare(string(got), string(want), err)
		}, item{ino: c.handle.ino})
	}
}

// racesWithWriter reports whether the call's file has map pages and changes within the call's window.
func (c *call) racesWithWriter() bool {
	i := fsmodel.Ino(c.handle.ino)
	now, first := c.history.current().Inode(i), c.window(item{ino: c.handle.ino})
	return c.explains(first, nil, func(fs *fsmodel.FS) error {
		n := fs.Inode(i)
		return same(n != nil && now != nil && max(n.Size, now.Size) > c.directSize() && !bytes.Equal(n.Data, now.Data))
	})
}

// fetch copies pieces of blocks into a buffer that starts at a file offset. It returns false if a
// block is missing, which is allowed only once the read's view is older than the grace period.
func (c *call) fetch(pieces []mount.Piece, buf []byte, off int64) bool {
	for _, p := range pieces {
		o := c.store.object(p.Block.Key())
		if o.exists {
			copy(buf[p.FileOff-off:][:p.Len], o.data[p.BlockOff:][:p.Len])
			continue
		}
		it := item{ino: c.handle.ino}
		age := c.Now - c.begun + c.staleness()
		if c.worker.patient || !c.zombie() && !c.graceOver(age) && !c.mayBeGone(it.ino) {
			c.fail("%v needs block %s, which does not exist", c, p.Block.Key())
		}
		return false
	}
	return true
}

// checkLocate compares the pieces for read-ahead with the bytes that a read has just returned.
func (c *call) checkLocate(h *handle, off int64, data []byte) {
	for _, p := range c.Locate(h.Handle, off, int64(len(data))) {
		o := c.store.object(p.Block.Key())
		if p.FileOff < off || p.Len <= 0 || p.FileOff+int64(p.Len) > off+int64(len(data)) || o.exists && p.BlockOff+p.Len > len(o.data) {
			c.fail("%v: Locate returned %+v, which is out of range", c, p)
		}
	}
}

// seek checks SEEK_DATA and SEEK_HOLE. A file system may report a hole as data, but not the reverse.
func (w *worker) seek() {
	h := w.file()
	if h == nil {
		return
	}
	off, hole := w.Rand.Int64N(w.maxFileSize), w.Chance(0.5)
	c := w.call("seek %x from %d, hole: %v", h.ino, off, hole).on(h)
	c.do(func() error {
		got, err := c.Seek(h.Handle, off, hole)
		if (err == nil || err == mount.ENXIO) && c.racesWithWriter() {
			return err // Like the result of a read, the result may combine several states.
		}
		return c.saw(err, func(fs *fsmodel.FS) error {
			rest, missing := fs.Read(fsmodel.Ino(h.ino), off, 1<<30)
			zeros, skipped := int64(len(rest)-len(bytes.TrimLeft(rest, "\x00"))), got-off
			switch size := int64(len(rest)); {
			case missing != nil:
				return missing
			case size == 0 || !hole && err != nil && zeros == size:
				return fsmodel.ENXIO
			case err != nil || skipped < 0 || skipped > size:
				return errDiffers
			case hole:
				return same(skipped == size || rest[skipped] == 0)
			default:
				return same(skipped <= zeros && skipped < size)
			}
		}, item{ino: h.ino})
	})
}
