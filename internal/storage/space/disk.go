package space

import (
	"errors"
	"math"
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

	pool    *Pool
	size    func() (int64, error) // size measures the files that count towards the pool's limit.
	claimed atomic.Int64          // claimed is this backend's part of the pool's claims.

	full atomic.Pointer[foci.Error] // full is the reason why the last batch could not be written, or nil.
}

// New returns the accounting for the disk that holds dir. reserve is the space that ordinary writes leave
// free, or negative if there is no reserve. batchBytes is the size of the largest batch.
func New(fs vfs.FS, dir string, reserve, batchBytes int64) *Disk {
	return &Disk{fs: fs, dir: dir, reserve: reserve, batchBytes: batchBytes, pool: new(Pool)}
}

// Share makes a new Disk a member of a pool. The size argument is a function that measures the files of all members.
func (d *Disk) Share(p *Pool, size func() (int64, error)) {
	d.pool, d.size = p, size
	p.Remeasure() // The directory may be on another disk than before.
}

// Usage returns the disk's size and its free space, both capped by the size limit and both including the reserve. The
// batches that other backends are writing count as used space. It returns false if the disk cannot be measured.
func (d *Disk) Usage() (total, free uint64, ok bool) {
	others := uint64(max(d.pool.claimed.Load()-d.claimed.Load(), 0))
	u, err := d.fs.GetDiskUsage(d.dir)
	total, free, ok = u.TotalBytes, u.AvailBytes, err == nil
	if limit := d.pool.limit.Load(); limit > 0 {
		if !ok {
			total, free, ok = math.MaxUint64, math.MaxUint64, true
		}
		total, free = min(total, uint64(limit)), min(free, uint64(d.pool.free(d.Reserve(), d.size)))
	}
	return total, free - min(free, others), ok
}

// IsLimited reports whether the disk has a size limit.
func (d *Disk) IsLimited() bool { return d.pool.limit.Load() > 0 }

// Claim counts the batch that the backend is writing as used space. Without claims, the simultaneous batches of several
// backends could use up the reserve.
func (d *Disk) Claim(bytes int64) { d.pool.claimed.Add(bytes - d.claimed.Swap(bytes)) }

// Admit is like [Disk.Check], and claims the space if the batch fits.
func (d *Disk) Admit(bytes int64) error {
	if err := d.Check(bytes); err != nil {
		return err
	}
	d.Claim(bytes)
	if d.pool.claimed.Load() == bytes {
		return nil
	}
	return d.Check(bytes) // Another backend may have passed the first check at the same time.
}

// NoteGrowth records a change of the log's size, which is negative after a compaction.
func (d *Disk) NoteGrowth(bytes int64) { d.pool.add(bytes) }

// Free returns the free space, including the reserve. It returns false if the disk cannot be measured.
func (d *Disk) Free() (uint64, bool) {
	_, free, ok := d.Usage()
	return free, ok
}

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
	free, ok := d.Free()
	if !ok || free >= uint64(bytes+d.reserve) {
		d.pool.spent.Store(0)
		return nil
	}
	e := &foci.Error{
		Kind: foci.ReadOnly, Op: "commit", Where: d.dir, Msg: diskFullMessage, Err: foci.Cause(foci.ErrNoSpace),
		Fix: "delete objects and run foci gc, or free space on the disk; writes then resume automatically",
	}
	if d.IsLimited() {
		e.Fix = "delete objects and run foci gc, or check the disk's free space and raise its limit with foci backend limit"
	}
	d.Explain(e)
	d.full.Store(e)
	return e
}

// Explain adds a likely cause to the error for a full disk. If less than a sixteenth of the reserve is free, the error
// says that other files have filled the disk. The backend's own writes never use that last part of the reserve.
func (d *Disk) Explain(e *foci.Error) *foci.Error {
	if u, err := d.fs.GetDiskUsage(d.dir); err == nil && int64(u.AvailBytes) < d.Reserve()/16 {
		e.Err, e.Fix = foci.ErrNoReserve, "free space by removing other files, because deleting objects needs space too; writes then resume automatically"
	}
	return e
}

// diskFullMessage is the message of the error for a disk on which only the reserve is free.
const diskFullMessage = "the disk is full"

// Report returns the size of the disk and the space that ordinary writes may still use,
// both without the reserve. The result is zero if the disk cannot be measured.
func (d *Disk) Report() wire.DiskSpace {
	total, free, ok := d.Usage()
	if !ok {
		return wire.DiskSpace{}
	}
	id, err := vfs.DiskID(d.fs, d.dir)
	if err != nil {
		return wire.DiskSpace{}
	}
	reserve := uint64(d.Reserve())
	return wire.DiskSpace{ID: id, Total: total - min(total, reserve), Free: free - min(free, reserve)}
}

// HasRoom reports whether the disk has space for the largest batch in addition to the reserve.
func (d *Disk) HasRoom() bool { return d.HasRoomFor(d.batchBytes) }

// HasRoomFor reports whether the disk has the given space in addition to the reserve.
func (d *Disk) HasRoomFor(bytes int64) bool {
	free, ok := d.Free()
	return !ok || d.reserve < 0 || free >= uint64(d.reserve+bytes)
}

// NoteRoom clears the full-disk error if there is space again, even if no write has arrived.
func (d *Disk) NoteRoom() {
	// A write can also fail although the disk shows free space, as under a quota. Only a successful write clears such
	// an error.
	e := d.full.Load()
	if e != nil && (e.Msg == diskFullMessage || errors.Is(e, foci.ErrNoReserve)) && d.HasRoom() {
		d.full.CompareAndSwap(e, nil)
	}
}
