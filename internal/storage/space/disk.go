package space

import (
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Disk measures the disk that holds a directory, and remembers why the last write did not fit. It is safe
// for concurrent use.
type Disk struct {
	fs         vfs.FS
	dir        string
	reserve    int64
	batchBytes int64

	full atomic.Pointer[foci.Error] // full is the reason why the last batch could not be written, or nil.
}

// New returns the accounting for the disk that holds dir. reserve is the space that ordinary writes leave
// free, or negative if there is no reserve. batchBytes is the size of the largest batch.
func New(fs vfs.FS, dir string, reserve, batchBytes int64) *Disk {
	return &Disk{fs: fs, dir: dir, reserve: reserve, batchBytes: batchBytes}
}

// Free returns the free space, including the reserve. It returns false if the disk cannot be measured.
func (d *Disk) Free() (uint64, bool) { return vfs.Free(d.fs, d.dir) }

// Reserve returns the size of the reserve, or 0 if there is none.
func (d *Disk) Reserve() int64 { return max(d.reserve, 0) }

// Full returns the reason why the last batch could not be written, or nil.
func (d *Disk) Full() *foci.Error { return d.full.Load() }

// SetFull records why a batch could not be written. Pass nil after an ordinary write has succeeded.
func (d *Disk) SetFull(why *foci.Error) { d.full.Store(why) }

// Check returns an error if a write would leave less than the reserved free space.
func (d *Disk) Check(bytes int64) error {
	if d.reserve < 0 {
		return nil
	}
	free, ok := vfs.Free(d.fs, d.dir)
	if !ok || free >= uint64(bytes+d.reserve) {
		return nil
	}
	e := &foci.Error{
		Kind: foci.ReadOnly, Op: "commit", Where: d.dir, Msg: diskFullMessage, Err: foci.Cause(foci.ErrNoSpace),
		Fix: "delete objects and run foci gc, or free space on the disk; writes then resume automatically",
	}
	d.full.Store(e)
	return e
}

// diskFullMessage is the message of the error for a disk on which only the reserve is free.
const diskFullMessage = "the disk is full"

// Report returns the size of the disk and the space that ordinary writes may still use,
// both without the reserve. The result is zero if the disk cannot be measured.
func (d *Disk) Report() wire.DiskSpace {
	u, err := d.fs.GetDiskUsage(d.dir)
	if err != nil {
		return wire.DiskSpace{}
	}
	id, err := vfs.DiskID(d.fs, d.dir)
	if err != nil {
		return wire.DiskSpace{}
	}
	reserve := uint64(d.Reserve())
	return wire.DiskSpace{ID: id, Total: u.TotalBytes - min(u.TotalBytes, reserve), Free: u.AvailBytes - min(u.AvailBytes, reserve)}
}

// HasRoom reports whether the disk has space for the largest batch in addition to the reserve.
func (d *Disk) HasRoom() bool { return d.HasRoomFor(d.batchBytes) }

// HasRoomFor reports whether the disk has the given space in addition to the reserve.
func (d *Disk) HasRoomFor(bytes int64) bool {
	free, ok := vfs.Free(d.fs, d.dir)
	return !ok || d.reserve < 0 || free >= uint64(d.reserve+bytes)
}

// NoteRoom ends the report of a full disk if there is space again, even if no write has arrived.
func (d *Disk) NoteRoom() {
	if e := d.full.Load(); e != nil && e.Msg == diskFullMessage && d.HasRoom() {
		d.full.CompareAndSwap(e, nil)
	}
}
