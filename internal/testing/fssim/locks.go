package fssim

import (
	"math"
	"slices"

	"github.com/foci-store/foci/internal/core/mount"
	"github.com/foci-store/foci/internal/testing/fsmodel"
)

var modelLockTypes = map[mount.LockType]fsmodel.LockType{
	mount.ReadLock: fsmodel.ReadLock, mount.WriteLock: fsmodel.WriteLock, mount.Unlock: fsmodel.Unlock,
}

func (w *worker) randomLock(h *handle, types ...mount.LockType) mount.Lock {
	l := mount.Lock{Owner: h.owner, End: math.MaxUint64, Type: pick(w.sim, types), Flock: w.Chance(0.3)}
	if !l.Flock {
		l.Start = w.Rand.Uint64N(5)
		l.End = oneOf(w.sim, l.Start, l.Start+2, math.MaxInt64)
	}
	return l
}

// modelLock converts a lock of the host's current session.
func (c *call) modelLock(l mount.Lock) fsmodel.Lock {
	session, _ := c.host.machine.Position()
	return fsmodel.Lock{Host: uint64(session), Owner: l.Owner, Start: l.Start, End: l.End, Type: modelLockTypes[l.Type], Flock: l.Flock}
}

func (w *worker) setLock() {
	h := w.file()
	if h == nil || w.host.ReadOnly && (w.host.Snapshot != 0 || w.host.Nonce%7 < 3) { // Some hosts stay without a session.
		return
	}
	w.host.locking = true
	l, wait := w.randomLock(h, mount.ReadLock, mount.WriteLock, mount.Unlock), w.Chance(0.3)
	if unlock := l; l.Flock && wait {
		// A flock call that meets a conflict drops the owner's old flock. A waiting call does not reveal when that
		// happens, so drop the old flock explicitly first.
		if unlock.Type = mount.Unlock; w.lock(h, unlock, false) != nil {
			return
		}
	}
	w.lock(h, l, wait)
}

func (w *worker) lock(h *handle, l mount.Lock, wait bool) error {
	c := w.call("setlock %x %+v, wait: %v", h.ino, l, wait).on(h)
	if c.onlyLocks = true; wait {
		c.patience = 1 + w.UpTo(w.super.TTL/4) // Workers can deadlock, as processes can.
	}
	return c.do(func() error {
		attr, err := c.SetLock(h.Handle, l, wait)
		want, it := c.modelLock(l), item{ino: h.ino}
		c.changed(err, func(fs *fsmodel.FS) error { return fs.SetLock(fsmodel.Ino(h.ino), want) }, it)
		switch {
		case err == mount.EAGAIN && l.Flock:
			c.changed(nil, c.unlockAll(h, true), it)
		case err == nil && l.Type != mount.Unlock:
			c.counts.Locks++
			c.fresh = true // Taking a lock revalidates the file.
			c.sawAttr(nil, h.ino, attr)
			c.revalidated(attr)
		}
		return err
	})
}

// noteLocks records whether the call's handle holds locks.
func (c *call) noteLocks() {
	h := c.handle
	if h == nil || !c.onlyLocks {
		return
	}
	h.locker = 0
	n := c.history.current().Inode(fsmodel.Ino(h.ino))
	if n != nil && !c.zombie() && slices.ContainsFunc(n.Locks, func(l fsmodel.Lock) bool { return l.Owner == h.owner && l.Host == uint64(c.session) }) {
		h.locker = c.session
	}
}

func (w *worker) getLock() {
	h := w.file()
	if h == nil || w.host.ReadOnly {
		return
	}
	l := w.randomLock(h, mount.ReadLock, mount.WriteLock)
	c := w.call("getlock %x %+v", h.ino, l).on(h)
	c.do(func() error {
		got, found, err := c.GetLock(h.Handle, l)
		c.fresh = true
		return c.saw(err, func(fs *fsmodel.FS) error {
			conflicts := fs.Conflicts(fsmodel.Ino(h.ino), c.modelLock(l))
			if !found {
				return same(conflicts == nil)
			}
			// The machine may have merged adjacent locks.
			return same(slices.ContainsFunc(conflicts, func(o fsmodel.Lock) bool {
				return o.Type == modelLockTypes[got.Type] && got.Start <= o.Start && o.End <= got.End
			}))
		}, item{ino: h.ino})
	})
}

// unlockAll returns the change that drops a handle's locks of one kind.
func (c *call) unlockAll(h *handle, flock bool) func(*fsmodel.FS) error {
	all := c.modelLock(mount.Lock{Owner: h.owner, End: math.MaxUint64, Type: mount.Unlock, Flock: flock})
	return func(fs *fsmodel.FS) error {
		if fs.Inode(fsmodel.Ino(h.ino)) == nil {
			return nil
		}
		return fs.SetLock(fsmodel.Ino(h.ino), all)
	}
}

// flush is close(2).
func (w *worker) flush(h *handle) {
	c := w.call("flush %x", h.ino).on(h)
	c.patience, c.onlyLocks = 0, true
	mustWait := true
	c.do(func() error {
		mustWait = mustWait && (!c.host.WriteBack || c.host.stalled)
		err := c.Flush(h.Handle, h.owner)
		if err == mount.ErrWait {
			return err
		}
		if err != nil {
			c.synced(err)
			c.handle = nil // The locks are dropped even if the handle is unusable.
		} else if mustWait {
			c.checkClosed()
		}
		return c.changed(nil, c.unlockAll(h, false), item{ino: h.ino})
	})
}

// release ends the use of a handle. A kernel never interrupts it.
func (w *worker) release(h *handle) {
	c := w.call("release %x", h.ino)
	c.patience, c.onlyLocks = 0, true
	c.do(func() error {
		err := c.changed(c.Release(h.Handle), c.unlockAll(h, true), item{ino: h.ino})
		if err != nil && err != mount.ErrWait {
			c.fail("%v failed, so its locks may stay forever: %v", c, err)
		} else if err == nil {
			is := func(o *handle) bool { return o == h }
			w.handles, w.host.handles = slices.DeleteFunc(w.handles, is), slices.DeleteFunc(w.host.handles, is)
		}
		return err
	})
}
