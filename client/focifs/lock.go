package focifs

import (
	"math"
	"os"
	"path"

	"github.com/foci-store/foci/internal/core/mount"
)

// Lock describes an advisory lock. The zero value is an exclusive lock on the whole file.
//
// A lock belongs to the [File] that took it, and conflicts with the locks of all other Files and
// mounts. Taking a lock makes the changes of earlier holders visible. If a mount dies, its locks are
// released after the lease TTL.
//
// The locks of a read-only [FS] hold other mounts back only if its credential may write. Otherwise
// they only wait for the locks of other mounts.
type Lock struct {
	// Shared allows other shared locks on the same bytes.
	Shared bool
	// Start and Length select a range of bytes. A Length of 0 includes all bytes from Start on.
	Start, Length int64
	// Flock selects the locks of flock(2) instead of those of fcntl(2). As on Linux, the two kinds do
	// not conflict with each other. With Flock, Start and Length must be 0.
	Flock bool
}

// Lock waits until it has taken a lock. To limit the wait, use [File.WithContext]. Deadlocks are not
// detected.
func (f *File) Lock(l Lock) error { return pathError("lock", f.name, f.setLock(l, l.lockType(), true)) }

// TryLock takes a lock unless another holder has a conflicting one, and reports whether it succeeded.
func (f *File) TryLock(l Lock) (bool, error) {
	err := f.setLock(l, l.lockType(), false)
	if err == mount.EAGAIN {
		return false, nil
	}
	return err == nil, pathError("lock", f.name, err)
}

// Unlock releases the file's locks of the given kind in the given range.
func (f *File) Unlock(l Lock) error {
	return pathError("unlock", f.name, f.setLock(l, mount.Unlock, false))
}

func (l Lock) lockType() mount.LockType {
	if l.Shared {
		return mount.ReadLock
	}
	return mount.WriteLock
}

func (f *File) setLock(l Lock, lockType mount.LockType, wait bool) error {
	if l.Start < 0 || l.Length < 0 || l.Length > math.MaxInt64-l.Start || l.Flock && l.Start+l.Length != 0 {
		return mount.EINVAL
	}
	lock := mount.Lock{Owner: f.lockOwner, Start: uint64(l.Start), End: math.MaxInt64, PID: uint32(os.Getpid()), Type: lockType, Flock: l.Flock}
	lock.Name = path.Base(f.name)
	if l.Length > 0 {
		lock.End = uint64(l.Start + l.Length - 1)
	}
	return f.do(func(c *mount.Call) error {
		_, err := c.SetLock(f.handle, lock, wait)
		return err
	})
}
