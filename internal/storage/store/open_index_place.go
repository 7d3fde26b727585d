package store

import (
	"cmp"
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/indexdir"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// IndexPlace configures an index on another device. The zero value keeps the index in the backend's directory.
type IndexPlace struct {
	// Root is the directory in which the index gets a subdirectory.
	Root string
	// Avoid, if not nil, is the error that [Backend.CheckIndexDevice] has returned. The index then moves out of the
	// Root directory.
	Avoid error
	// FS holds Root and any former place of the index. Nil means [Options.FS].
	FS vfs.FS
	// Observer, if not nil, is notified of the I/O of the open index.
	Observer vfs.Observer
	// Patience is how long Open waits for a call to the device. Zero means 30 s.
	Patience time.Duration
}

// OpenStep is a part of [Open] whose duration grows with the backend's data.
type OpenStep string

// The steps that [Options.Progress] reports.
const (
	CopyingIndex OpenStep = "copying the index"
	ReplayingLog OpenStep = "building the index from the log"
)

// deviceFailure is the error of an attempt to open a backend whose external index failed.
type deviceFailure struct{ error }

// placeIndex moves the index to its place.
func (b *Backend) placeIndex() (err error) {
	o := &b.opts
	device := indexdir.Device{FS: cmp.Or(o.Index.FS, o.FS), Patience: cmp.Or(o.Index.Patience, 30*time.Second), Cancel: o.Cancel}
	b.place, err = indexdir.Open(indexdir.Config{
		FS: o.FS, Dir: o.Dir, Backend: b.id, Device: device, Root: o.Index.Root, Avoid: o.Index.Avoid, Reserve: o.ReserveBytes,
		Progress: func(done, total int64) { o.Progress(CopyingIndex, done, total) }, Log: b.log,
	})
	if err != nil || b.place.Dir == "" {
		return err
	}
	if o.Index.Observer != nil {
		device.FS = vfs.Observe(device.FS, o.Index.Observer)
	}
	b.indexFS = vfs.NoteFaults(device.FS)
	b.indexDevice, _ = vfs.DiskID(b.indexFS, b.place.Dir) // Zero means unknown.
	b.measureIndexDevice()
	return nil
}

// measureIndexDevice caches the device's free space, so that a hung device does not delay the statistics of all its backends.
func (b *Backend) measureIndexDevice() {
	u, _ := b.indexFS.GetDiskUsage(b.place.Dir) // Zero means unknown.
	b.indexFree.Store(u.AvailBytes)
	b.indexSize.Store(u.TotalBytes)
}

// externalIndex returns the place of the index, or nil if the index is in the backend's directory.
func (b *Backend) externalIndex() *index.External {
	if b.indexFS == nil {
		return nil
	}
	return &index.External{FS: b.indexFS, Dir: b.place.Dir}
}

// reportReplay reports the progress of a replay, and ends the replay if Open was canceled.
func (b *Backend) reportReplay(done, total int64) error {
	select {
	case <-b.opts.Cancel:
		return reader.Closed()
	default:
		b.opts.Progress(ReplayingLog, done, total)
		return nil
	}
}

// canLeaveDevice reports whether the index is external, and has not yet failed to move to the backend's directory.
func (b *Backend) canLeaveDevice() bool {
	return b.indexFS != nil && b.opts.Index.Avoid == nil && b.place.Problem == nil
}

// blameDevice returns an error if an attempt to open the index has failed, or is waiting for space, because of the
// external device. r is the attempt's result, or nil if the attempt is still waiting.
func (b *Backend) blameDevice(r *openResult) error {
	if r != nil && (r.err == nil || foci.KindOf(r.err) == foci.Closed) || !b.canLeaveDevice() {
		return nil
	}
	if r != nil && (r.index == nil || errors.Is(r.err, index.ErrDamaged) || errors.Is(r.err, index.ErrGone)) {
		return deviceFailure{r.err}
	}
	if err := cmp.Or(b.indexFS.First(), b.place.Check(b.indexFS)); err != nil {
		return deviceFailure{err}
	}
	return nil
}

// IndexDir returns the directory on another device that holds the index, or "".
func (b *Backend) IndexDir() string { return b.place.Dir }

// IndexDevice returns the [vfs.DiskID] of an external index, or 0.
func (b *Backend) IndexDevice() uint64 { return b.indexDevice }

// CheckIndexDevice tests the device of an external index. If it returns an error, close the backend, and open it again
// with that error as [IndexPlace.Avoid]. The error has the cause [foci.ErrNoSpace] if the device still works, but has
// only its reserve left. CheckIndexDevice blocks while the device is hung.
func (b *Backend) CheckIndexDevice() error {
	if !b.canLeaveDevice() || b.LogDamage() != nil {
		return nil
	}
	b.measureIndexDevice()
	x := b.reader.CurrentIndex()
	switch {
	case b.indexFS.First() != nil:
		return b.indexFS.First()
	case x.IsCorrupt():
		return index.ErrDamaged
	case x.Trouble() != "":
		return errors.New(x.Trouble())
	}
	return b.place.Check(b.indexFS)
}

// addIndexStats fills in the fields of s that describe the place of the index.
func (b *Backend) addIndexStats(s *Stats) {
	s.IndexDir, s.IndexFree = b.place.Dir, b.indexFree.Load()
	if size := b.indexSize.Load(); size > 0 && b.opts.ReserveBytes >= 0 {
		s.IndexReserve = indexdir.Reserve(size, b.opts.ReserveBytes)
	}
	if b.place.Problem != nil {
		s.IndexMisplaced = b.place.Problem.Error()
	}
}

// unlock releases the backend's directory and its external directory.
func (b *Backend) unlock() error {
	b.leaveMemory()
	if b.place != nil {
		b.place.Close()
	}
	return b.lock.Close()
}

// identityRefusal returns the reason why the backend's small files must not be written, or nil. A closed backend
// refuses, because its directory may have been opened again.
func (b *Backend) identityRefusal() error {
	select {
	case <-b.ended:
		return cmp.Or(b.health.WriteRefusal(), reader.Closed())
	default:
		return b.health.WriteRefusal()
	}
}
