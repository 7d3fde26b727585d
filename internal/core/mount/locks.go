package mount

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// LockType is the kind of a lock request.
type LockType uint8

// The types of lock requests.
const (
	ReadLock LockType = iota
	WriteLock
	Unlock
)

// Lock is a request for a lock, or a lock that conflicts with a request.
type Lock struct {
	Owner      uint64 // Owner distinguishes the holders of locks within one mount.
	Start, End uint64 // End is the last byte. A flock covers the whole file.
	PID        uint32 // PID is 0 in a conflicting lock of another mount.
	Type       LockType
	Flock      bool // Flock selects flock instead of fcntl locks. The two kinds never conflict.
	// Name is the last element of the file's path, by which the mount recognizes shared memory; see shm.go.
	Name string
}

// maxLocks is the number of locks that one file may have.
const maxLocks = 4096

// lockOrigins records a handle for each locked range of a file. It is the handle through which the range's owner last
// locked the range. The owner ID alone does not say which locks end with a handle. The kernel may give the ID of a
// closed file to a new file before it releases the closed file's handle.
type lockOrigins map[*Handle][]fsformat.Lock

func (o *lockOrigins) add(h *Handle, l fsformat.Lock) {
	if *o == nil {
		*o = lockOrigins{}
	}
	o.remove(l)
	(*o)[h] = withLock((*o)[h], l)
}

func (o *lockOrigins) remove(r fsformat.Lock) {
	for h, locks := range *o {
		if (*o)[h] = withoutRange(locks, r); len((*o)[h]) == 0 {
			delete(*o, h)
		}
	}
}

// lockWait is the state of a call that waits for a lock. The call tries again after a pause, or as soon as
// this mount releases any lock.
type lockWait struct {
	attempts int
	until    time.Duration
	unlocks  uint64
	holder   fsformat.SessionID // holder is the session that had the conflicting lock in the last attempt.
}

func (c *Call) storedLock(l Lock) fsformat.Lock {
	c.require(l.Type <= Unlock && l.Start <= l.End, EINVAL)
	if l.Flock {
		l.Start, l.End = 0, math.MaxUint64
	}
	return fsformat.Lock{
		Session: c.m.session.id, Owner: l.Owner, Start: l.Start, End: l.End, PID: l.PID,
		Exclusive: l.Type == WriteLock, Flock: l.Flock,
	}
}

func sameOwner(a, b fsformat.Lock) bool {
	return a.Session == b.Session && a.Owner == b.Owner && a.Flock == b.Flock
}

func (n *node) locks() []fsformat.Lock {
	return fsformat.DecodeLocks(n.page.Get(n.ino.RowKey(fsformat.LocksRow)))
}

// locksOf returns a copy of the locks on the handle's file, including those that a read-only mount keeps in memory.
func (c *Call) locksOf(h *Handle, n *node) []fsformat.Lock {
	switch {
	case c.m.cfg.Snapshot != 0:
		return slices.Clone(h.file.locks)
	case c.m.cfg.ReadOnly:
		return append(n.locks(), h.file.locks...)
	}
	return n.locks()
}

// conflict returns the first lock of a live session that is incompatible with want.
func (c *Call) conflict(n *node, locks []fsformat.Lock, want fsformat.Lock) (fsformat.Lock, bool) {
	for _, l := range locks {
		if l.Flock == want.Flock && !sameOwner(l, want) && l.Start <= want.End && want.Start <= l.End && (l.Exclusive || want.Exclusive) &&
			(l.Session == c.m.session.id || c.holdsLocks(l.Session, n)) {
			return l, true
		}
	}
	return fsformat.Lock{}, false
}

// withoutRange removes the range of r from the locks of r's owner, and returns the remaining locks. It
// reuses the memory of locks.
func withoutRange(locks []fsformat.Lock, r fsformat.Lock) []fsformat.Lock {
	for i, l := range slices.Backward(locks) {
		if l.End < r.Start || r.End < l.Start || !sameOwner(l, r) {
			continue
		}
		rest := make([]fsformat.Lock, 0, 2)
		if before := l; l.Start < r.Start {
			before.End = r.Start - 1
			rest = append(rest, before)
		}
		if after := l; l.End > r.End {
			after.Start = r.End + 1
			rest = append(rest, after)
		}
		locks = slices.Replace(locks, i, i+1, rest...)
	}
	return locks
}

// withLock returns the locks with want added, and merged with its owner's adjacent locks of the same type.
func withLock(locks []fsformat.Lock, want fsformat.Lock) []fsformat.Lock {
	locks = slices.DeleteFunc(withoutRange(locks, want), func(l fsformat.Lock) bool {
		adjacent := l.End < want.Start && l.End+1 == want.Start || want.End < l.Start && want.End+1 == l.Start
		if !adjacent || !sameOwner(l, want) || l.Exclusive != want.Exclusive {
			return false
		}
		want.Start, want.End = min(want.Start, l.Start), max(want.End, l.End)
		return true
	})
	locks = append(locks, want)
	slices.SortStableFunc(locks, func(a, b fsformat.Lock) int { return cmp.Compare(a.Start, b.Start) })
	return locks
}

// saveLocks stores a file's locks, without those of sessions that are known to have ended. A read-only mount
// only remembers its own locks, and n may then be nil.
func (c *Call) saveLocks(h *Handle, n *node, locks []fsformat.Lock) {
	m := c.m
	locks = slices.DeleteFunc(locks, func(l fsformat.Lock) bool {
		return l.Session != m.session.id && m.peers.get(l.Session).ended
	})
	if key := h.ino.RowKey(fsformat.LocksRow); !m.cfg.ReadOnly {
		if value := fsformat.EncodeLocks(locks); value != n.page.Get(key) {
			m.journal.setRow(n.page, key, value)
			m.files.noteLockChange()
		}
	}
	own := slices.DeleteFunc(locks, func(l fsformat.Lock) bool { return l.Session != m.session.id })
	if m.cfg.ReadOnly && !slices.Equal(own, h.file.locks) {
		m.files.noteLockChange()
	}
	h.file.locks = own
}

// SetLock takes or releases a lock. On a conflict it waits if the wait argument is true, and otherwise fails with
// EAGAIN. As on Linux, a flock that conflicts first releases the owner's existing flock.
//
// Locks are rows of the inode's page. A mount can therefore take a lock only after the previous holder has stored
// all its changes, and the returned attributes are current. An unlock returns no attributes.
//
// readonly_locks.go describes the locks of read-only mounts.
func (c *Call) SetLock(h *Handle, l Lock, wait bool) (a Attr, err error) {
	defer c.finish(&err)
	m := c.m
	c.locking, c.unlocking = true, l.Type == Unlock
	if m.cfg.ReadOnly {
		c.enter()
	} else {
		c.enterToChange()
	}
	c.useHandle(h)
	want := c.storedLock(l)
	if w := &c.lockWait; w.attempts > 0 && w.until != longAgo {
		if m.now < w.until && m.files.unlocks == w.unlocks {
			m.wakeCallsAt(w.until)
			c.wait()
		}
		w.until, c.start = longAgo, m.now // sessionAlive must check the holder again
	}
	if l.Type == Unlock {
		c.dropLocks(h, want)
		return Attr{}, nil
	}
	n := c.nodeToLock(h.ino)
	c.keepOnOneHost(h, n, l)
	locks := c.locksOf(h, n)
	if held, found := c.conflict(n, locks, want); found {
		if l.Flock {
			c.unlock(h, n, locks, want)
		}
		c.require(wait, EAGAIN)
		c.lockWait = lockWait{
			attempts: c.lockWait.attempts + 1, until: m.now + m.cfg.backoff(c.lockWait.attempts),
			unlocks: m.files.unlocks, holder: held.Session,
		}
		m.wakeCallsAt(c.lockWait.until)
		c.wait()
	}
	c.require(len(locks) < maxLocks, ENOLCK)
	c.saveLocks(h, n, withLock(locks, want))
	h.file.origins.add(h, want)
	return c.attr(n), nil
}

// nodeToLock returns the current state of an inode. A mount with a session also takes the lease.
func (c *Call) nodeToLock(ino Ino) *node {
	if !c.m.cfg.ReadOnly {
		return c.leaseNode(ino)
	}
	c.awaitLockSession()
	return c.nodeWithLocks(ino)
}

// nodeWithLocks reads an inode with its current locks.
func (c *Call) nodeWithLocks(ino Ino) *node {
	if c.m.cfg.Snapshot == 0 {
		c.Fresh()
	}
	return c.readNode(ino)
}

// GetLock returns a lock that would keep SetLock from granting l, if there is one.
func (c *Call) GetLock(h *Handle, l Lock) (conflict Lock, found bool, err error) {
	defer c.finish(&err)
	c.enter()
	c.useHandle(h)
	n := c.nodeWithLocks(h.ino)
	held, found := c.userOnOtherHost(h, n, l)
	if !found {
		held, found = c.conflict(n, c.locksOf(h, n), c.storedLock(l))
	}
	if !found {
		return Lock{}, false, nil
	}
	conflict = Lock{Owner: held.Owner, Start: held.Start, End: held.End, Flock: held.Flock}
	if held.Exclusive {
		conflict.Type = WriteLock
	}
	if held.Session == c.m.session.id {
		conflict.PID = held.PID
	}
	return conflict, true, nil
}

// unlock removes each given range from its owner's locks, and stores the file's remaining locks.
func (c *Call) unlock(h *Handle, n *node, locks []fsformat.Lock, ranges ...fsformat.Lock) {
	for _, r := range ranges {
		locks = withoutRange(locks, r)
		h.file.origins.remove(r)
	}
	c.saveLocks(h, n, locks)
}

// dropOwnerLocks releases all fcntl locks that an owner has on the handle's file.
func (c *Call) dropOwnerLocks(h *Handle, owner uint64) {
	all := fsformat.Lock{Session: c.m.session.id, Owner: owner, End: math.MaxUint64}
	if slices.ContainsFunc(h.file.locks, func(l fsformat.Lock) bool { return sameOwner(l, all) }) {
		c.dropLocks(h, all)
	}
}

// dropLocks releases locked ranges of the handle's file. It needs no lease if there are none.
func (c *Call) dropLocks(h *Handle, ranges ...fsformat.Lock) {
	if !c.m.working() || len(ranges) == 0 || len(h.file.locks) == 0 {
		return
	}
	if c.m.cfg.ReadOnly {
		c.unlock(h, nil, slices.Clone(h.file.locks), ranges...)
		return
	}
	c.unlocking = true
	c.enterToChange()
	if n := c.tryLeaseNode(h.ino); n != nil {
		c.unlock(h, n, n.locks(), ranges...)
	} else {
		h.file.locks, h.file.origins = nil, nil
	}
}
