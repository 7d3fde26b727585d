package segment

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// End is the length note: a small file that stores how far the log has been synced. It is
// overwritten in place after each fdatasync of the log and before the records are acknowledged,
// so it is exact after a process crash.
//
// While records are being written, the note is synced every [EndBehind], together with a batch and before that batch is
// acknowledged. If no batch arrives by the time that [End.Due] returns, the caller must call [End.Flush]. After a power
// loss, the note is therefore behind the log by at most EndBehind plus the time to write two batches: the running batch
// and the next batch. The note is never ahead of the log.
//
// On a hard disk, batches are so slow that nearly every batch also syncs the note. End therefore avoids a separate
// flush of the disk's cache for the note. If the file system overwrites in place, End sends the note's page to the disk
// before the batch is written. The batch's flush then covers that page, and the note's own fdatasync has nothing left
// to write. Durability still depends only on the note's fdatasync. On other file systems, that fdatasync runs
// concurrently with the batch.
//
// An End is not safe for concurrent use.
type End struct {
	file    vfs.File
	backend foci.BackendID
	inPlace bool // inPlace reports whether the file system overwrites the note in place.

	unsynced bool          // the last write has not been synced
	due      time.Duration // due is the time of the first write since the last sync began, plus EndBehind.
	syncing  func() error  // syncing completes the sync that is under way. It is nil if there is none.
	began    time.Duration // start of the last sync
	err      error         // error of a failed sync; permanent
}

// EndBehind is how stale the note can be after a power loss. Syncing the note with every batch
// would cost a sixth of the throughput for small puts.
const EndBehind = 100 * time.Millisecond

const (
	endFile   = "end"
	endMagic  = "FOCI END"
	endFormat = 1
	endSize   = 48
)

func appendEnd(b []byte, backend foci.BackendID, p Pos) []byte {
	le, start := binary.LittleEndian, len(b)
	b = append(b, endMagic...)
	b = le.AppendUint32(b, endFormat)
	b = le.AppendUint32(b, p.Offset)
	b = append(b, backend[:]...)
	b = le.AppendUint64(b, p.Segment)
	b = le.AppendUint32(b, 0)
	return le.AppendUint32(b, checksum(b[start:]))
}

// parseEnd decodes a length note. It accepts only the exact encoding that appendEnd writes.
func parseEnd(b []byte, backend foci.BackendID) (p Pos, err error) {
	le := binary.LittleEndian
	switch {
	case len(b) != endSize || string(b[:8]) != endMagic:
		return p, corrupt("not a length note: no magic number at its beginning, or not %d bytes", endSize)
	case checksum(b[:endSize-4]) != le.Uint32(b[endSize-4:]):
		return p, corrupt("checksum of the length note does not match")
	case le.Uint32(b[8:]) != endFormat || le.Uint32(b[40:]) != 0:
		return p, corrupt("length note has format %d, but this program supports format %d", le.Uint32(b[8:]), endFormat)
	case foci.BackendID(b[16:32]) != backend:
		return p, corrupt("length note belongs to backend %v, but this is backend %v", foci.BackendID(b[16:32]), backend)
	}
	p = Pos{Segment: le.Uint64(b[32:]), Offset: le.Uint32(b[12:])}
	if p.Segment == 0 || p.Offset < HeaderSize {
		return Pos{}, corrupt("the length note has an invalid position: offset %d of segment %d", p.Offset, p.Segment)
	}
	return p, nil
}

// readEnd returns the length note of a directory. A note that is missing or damaged is
// Corrupt.
func readEnd(fsys vfs.FS, dir string, backend foci.BackendID) (Pos, error) {
	b, err := vfs.ReadFile(fsys, fsys.PathJoin(dir, endFile), endSize)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return Pos{}, foci.Errorf(foci.Corrupt, "the length note is missing: %w", err)
	case err != nil:
		return Pos{}, foci.Errorf(foci.Corrupt, "read the length note: %w", err)
	}
	return parseEnd(b, backend)
}

// OpenEnd opens the length note and durably sets it to p. It replaces a missing or damaged
// note.
func OpenEnd(fsys vfs.FS, dir string, backend foci.BackendID, p Pos) (*End, error) {
	path := fsys.PathJoin(dir, endFile)
	have, err := readEnd(fsys, dir, backend)
	if err != nil {
		if err := vfs.WriteFile(fsys, path, appendEnd(nil, backend, p)); err != nil {
			return nil, foci.Errorf(foci.ReadOnly, "create the length note: %w", err)
		}
		have = p
	}
	f, err := fsys.OpenReadWrite(path, "")
	if err != nil {
		return nil, foci.Errorf(foci.ReadOnly, "open the length note: %w", err)
	}
	// The previous process may have been killed before it synced the note.
	e := &End{file: f, backend: backend, inPlace: vfs.OverwritesInPlace(f), unsynced: true, due: latency.Now() + EndBehind}
	if have != p {
		if err = e.Write(p); err == nil {
			err = e.Flush()
		}
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return e, nil
}

// Write records that the log is synced up to p. It completes a running sync but does not start
// one; p becomes durable with a later Sync. Once a sync has failed, Write always returns that
// SyncError.
func (e *End) Write(p Pos) error {
	if err := e.Wait(); err != nil {
		return err
	}
	if _, err := e.file.WriteAt(appendEnd(make([]byte, 0, endSize), e.backend, p), 0); err != nil {
		return foci.Errorf(foci.ReadOnly, "write the length note: %w", err)
	}
	if !e.unsynced {
		e.unsynced, e.due = true, latency.Now()+EndBehind
	}
	return nil
}

// Due returns the time, on the clock of [latency.Now], by which the next sync must start. It returns false if the note
// needs no further sync, or if a sync has failed.
func (e *End) Due() (time.Duration, bool) { return e.due, e.unsynced && e.err == nil }

// Sync starts a sync of the note, unless the last one started less than [EndBehind] ago. It does
// not wait. Call Sync before a batch is written; the Write after the batch completes the sync.
func (e *End) Sync() {
	if now := latency.Now(); e.began == 0 || now-e.began >= EndBehind {
		e.sync(now)
	}
}

func (e *End) sync(now time.Duration) {
	if !e.unsynced || e.syncing != nil {
		return
	}
	e.unsynced, e.began = false, now
	if e.inPlace {
		vfs.StartWriteback(e.file)
		e.syncing = e.file.SyncData
		return
	}
	done := make(chan error, 1)
	e.syncing = func() error { return <-done }
	go func() { done <- e.file.SyncData() }()
}

// Wait completes the sync under way.
func (e *End) Wait() error {
	if e.syncing != nil {
		if err := e.syncing(); err != nil && e.err == nil {
			e.err = &SyncError{err}
		}
		e.syncing = nil
	}
	return e.err
}

// Flush makes the position written last durable.
func (e *End) Flush() error {
	err := e.Wait()
	e.sync(latency.Now())
	return errors.Join(err, e.Wait())
}

// Close makes the position written last durable and closes the file.
func (e *End) Close() error { return errors.Join(e.Flush(), e.file.Close()) }
