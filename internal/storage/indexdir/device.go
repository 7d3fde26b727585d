package indexdir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Device gives access to external directories.
type Device struct {
	FS vfs.FS
	// Patience is how long a call may block before the device counts as hung.
	Patience time.Duration
	// Cancel ends all waiting when it is closed. It may be nil.
	Cancel <-chan struct{}
}

var (
	errHung     = errors.New("the device does not respond")
	errCanceled = foci.Errorf(foci.Closed, "the backend is closing")
)

// call runs f on another goroutine. If the device hangs, call returns and f keeps running, so f must not write to the
// caller's variables.
func call[T any](d *Device, f func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := f()
		done <- result{value, err}
	}()
	var zero T
	select {
	case r := <-done:
		return r.value, r.err
	case <-time.After(d.Patience):
		return zero, errHung
	case <-d.Cancel:
		return zero, errCanceled
	}
}

func (d *Device) do(f func() error) error {
	_, err := call(d, func() (struct{}, error) { return struct{}{}, f() })
	return err
}

// mountPoint returns the mount point of the nearest directory that exists, starting at dir itself.
func mountPoint(fsys vfs.FS, dir string) (string, error) {
	info, err := fsys.Stat(dir)
	for errors.Is(err, fs.ErrNotExist) && dir != fsys.PathDir(dir) {
		dir = fsys.PathDir(dir)
		info, err = fsys.Stat(dir)
	}
	if err != nil {
		return "", err
	}
	for ; dir != fsys.PathDir(dir); dir = fsys.PathDir(dir) {
		if parent, err := fsys.Stat(fsys.PathDir(dir)); err != nil || parent.DeviceID() != info.DeviceID() {
			break
		}
	}
	return dir, nil
}

// maxReserve limits the part of an external device's reserve that grows with the device's size.
const maxReserve = 4 << 30

// Reserve returns the free space below which indexes leave a device of the given size. The reserve is a hundredth of the
// size, because the indexes of all disks may compact at once.
func Reserve(size uint64, minReserve int64) uint64 {
	return max(uint64(minReserve), min(size/100, maxReserve))
}

// checkRoom fails unless the device has room for the given bytes plus a margin. The margin is the device's reserve
// multiplied by the reserves argument. A negative minReserve disables the check.
func checkRoom(fsys vfs.FS, dir string, bytes, minReserve int64, reserves uint64) error {
	u, err := fsys.GetDiskUsage(dir)
	if err != nil || minReserve < 0 { // If the device has failed, a later write reports the failure.
		return nil
	}
	need := uint64(bytes) + reserves*Reserve(u.TotalBytes, minReserve)
	if u.AvailBytes >= need {
		return nil
	}
	return fmt.Errorf("%w: %d MiB are free, and %d MiB are needed", foci.Cause(foci.ErrNoSpace), u.AvailBytes>>20, need>>20)
}

// remove deletes an external directory, unless the directory is in use.
func (d *Device) remove(dir string) error {
	return d.do(func() error {
		// If the parent is missing, the device may just be unmounted, and may still hold the directory.
		if _, err := d.FS.Stat(d.FS.PathDir(dir)); err != nil {
			return err
		}
		if _, err := d.FS.Stat(d.FS.PathJoin(dir, lockName)); err == nil {
			lock, err := d.FS.Lock(d.FS.PathJoin(dir, lockName))
			if err != nil {
				return err
			}
			_ = lock.Close()
		}
		return errors.Join(d.FS.RemoveAll(dir), vfs.SyncDir(d.FS, d.FS.PathDir(dir)))
	})
}

// Sweep deletes the external directories in root that belong to an obsolete backend and are not in use.
func (d *Device) Sweep(root string, isObsolete func(foci.BackendID) bool) error {
	return d.sweep(root, func(dir string) bool { return isObsolete(ownerOf(d.FS.PathBase(dir))) })
}

func (d *Device) sweep(root string, isObsolete func(dir string) bool) error {
	names, err := call(d, func() ([]string, error) { return d.FS.List(root) })
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, name := range names {
		if dir := d.FS.PathJoin(root, name); !ownerOf(name).IsZero() && isObsolete(dir) && !errors.Is(err, errHung) {
			err = errors.Join(err, d.remove(dir))
		}
	}
	return err
}

// lock locks an external directory. It ignores d.Cancel, because a canceled call could still take the lock and leak it.
func (d *Device) lock(dir string) (io.Closer, error) {
	return call(&Device{Patience: d.Patience}, func() (io.Closer, error) { return d.FS.Lock(d.FS.PathJoin(dir, lockName)) })
}

func readStamp(fsys vfs.FS, dir string) (string, error) {
	text, err := vfs.ReadFile(fsys, fsys.PathJoin(dir, stampName), maxFileBytes)
	return string(text), err
}

func (d *Device) writeStamp(dir, stamp string) error {
	return d.do(func() error { return vfs.WriteFile(d.FS, d.FS.PathJoin(dir, stampName), []byte(stamp)) })
}
