package fsmodel

import "slices"

// LockType says whether a lock is shared or exclusive.
type LockType uint8

// These are the lock types. Unlock is valid only in a request.
const (
	ReadLock LockType = iota
	WriteLock
	Unlock
)

// Lock is a byte-range lock or a flock lock. The two kinds never conflict with each other.
type Lock struct {
	Host, Owner uint64 // Host and Owner together identify the holder.
	Start, End  uint64 // End is inclusive.
	Type        LockType
	Flock       bool
}

func (l Lock) overlaps(o Lock) bool {
	return l.Flock == o.Flock && l.Start <= o.End && o.Start <= l.End
}

func (l Lock) sameHolder(o Lock) bool { return l.Host == o.Host && l.Owner == o.Owner }

// Conflicts returns the locks that prevent a request from being granted.
func (fs *FS) Conflicts(ino Ino, want Lock) []Lock {
	n := fs.inodes[ino]
	if n == nil || want.Type == Unlock {
		return nil
	}
	var conflicts []Lock
	for _, l := range n.Locks {
		if l.overlaps(want) && !l.sameHolder(want) && (l.Type == WriteLock || want.Type == WriteLock) {
			conflicts = append(conflicts, l)
		}
	}
	return conflicts
}

// SetLock takes, converts or releases a lock. It replaces the holder's own locks in the range, and
// does not merge adjacent locks.
func (fs *FS) SetLock(ino Ino, want Lock) error {
	switch {
	case fs.inodes[ino] == nil:
		return ESTALE
	case want.Start > want.End:
		return EINVAL
	case len(fs.Conflicts(ino, want)) > 0:
		return EAGAIN
	}
	var locks []Lock
	for _, l := range fs.inodes[ino].Locks {
		if !l.sameHolder(want) || !l.overlaps(want) {
			locks = append(locks, l)
			continue
		}
		if left := l; l.Start < want.Start {
			left.End = want.Start - 1
			locks = append(locks, left)
		}
		if right := l; l.End > want.End {
			right.Start = want.End + 1
			locks = append(locks, right)
		}
	}
	if want.Type != Unlock {
		locks = append(locks, want)
	}
	if !slices.Equal(locks, fs.inodes[ino].Locks) {
		fs.edit(ino).Locks = locks
	}
	return nil
}

// DropLocks releases all locks of a host.
func (fs *FS) DropLocks(host uint64) {
	held := func(l Lock) bool { return l.Host == host }
	for ino, n := range fs.inodes {
		if slices.ContainsFunc(n.Locks, held) {
			fs.edit(ino).Locks = slices.DeleteFunc(slices.Clone(n.Locks), held)
		}
	}
}
