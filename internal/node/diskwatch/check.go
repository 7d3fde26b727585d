package diskwatch

import (
	"errors"
	"io/fs"

	"github.com/foci-store/foci/internal/base/mounts"
	"github.com/foci-store/foci/internal/core/diskhealth"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// observe makes a hang of f count as a hang of the disk.
func (d *Disk) observe(f func()) {
	defer d.monitor.End(d.monitor.Begin(diskhealth.Call{Op: diskhealth.Read, Path: d.cfg.Dir}))
	f()
}

// Attach binds [Disk.FS] to the file system that the directory's path leads to at this moment; see [vfs.Pin].
func (d *Disk) Attach() (err error) {
	d.observe(func() { err = d.pin.Attach() })
	return err
}

// MakeDir creates the directory on the attached file system, unless the directory exists.
func (d *Disk) MakeDir() (err error) {
	d.observe(func() { err = d.pin.MakeDir() })
	return err
}

// Detach undoes [Disk.Attach], and leaves the files open.
func (d *Disk) Detach() { d.pin.Detach() }

// Release closes all files, so that the disk can be unmounted. [Disk.FS] is then unusable.
func (d *Disk) Release() { d.pin.Release() }

// Mount returns the mount of the attached file system, or the zero value if that is unknown. It touches no disk.
func (d *Disk) Mount() mounts.Entry { return vfs.Mounts().WithID(d.pin.MountID()) }

// IsDetached reports whether the attached file system is known to have been unmounted lazily. It touches no disk.
func (d *Disk) IsDetached() bool {
	id, table := d.pin.MountID(), vfs.Mounts()
	// In a chroot, the mount table lacks the mount that holds the root directory.
	return id != "" && table.Has("/") && table.WithID(id).ID == ""
}

// IsDisplaced reports whether the directory's path is known to lead elsewhere than to the attached directory.
func (d *Disk) IsDisplaced() bool { return errors.Is(d.checkPath(), vfs.ErrDisplaced) }

func (d *Disk) checkPath() (err error) {
	d.observe(func() { err = d.pin.Check() })
	return err
}

func (d *Disk) noteError(file string) {
	d.errors.Add(1)
	if d.cfg.OnError != nil {
		d.cfg.OnError(file)
	}
}

// Check examines the disk of an open backend, and returns the result together with any error that has caused the result.
// The argument isBroken says that the backend rejects writes. Check tests the device only after an error, so it causes no
// I/O on a healthy disk. Calls must not overlap.
func (d *Disk) Check(isBroken bool) (c diskhealth.Check, cause error) {
	cause = d.checkPath()
	if cause == nil {
		_, cause = d.fs.Stat(d.fs.PathJoin(d.cfg.Dir, datadir.IdentityFile))
	}
	if errors.Is(cause, vfs.ErrDisplaced) || errors.Is(cause, fs.ErrNotExist) {
		return diskhealth.Check{IsGone: true}, cause
	}
	count := d.errors.Load()
	c.IsStopped = isBroken && count > 0
	if d.checked.Swap(count) == count && !c.IsStopped && !vfs.IsDeviceError(cause) {
		return c, nil
	}
	readErr, writeErr := d.testRead(), d.TestWrite()
	c.ReadFails, c.WriteFails = readErr != nil, writeErr != nil
	if c.ReadFails {
		return c, readErr
	}
	return c, writeErr
}

// testRead reads the identity file from the device, and returns any error of the device.
func (d *Disk) testRead() error {
	f, err := d.fs.Open(d.fs.PathJoin(d.cfg.Dir, datadir.IdentityFile))
	if err == nil {
		vfs.DropCache(f, 0, 0)
		_, err = f.ReadAt(make([]byte, 1), 0)
		_ = f.Close() // The file was only read.
	}
	return deviceError(err)
}

// TestWrite writes and syncs the probe file, and returns any error of the device.
func (d *Disk) TestWrite() error {
	f, err := d.openProbe()
	if err == nil {
		err = writeProbe(f)
		_ = f.Close() // The sync has reported any error.
	}
	return deviceError(err)
}

func deviceError(err error) error {
	if vfs.IsDeviceError(err) {
		return err
	}
	return nil
}
