package segment

import (
	"errors"
	"io/fs"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Manifest is the durable list of a log's segments. It is stored twice, so that damage to one
// file loses nothing. The intact copy with the higher sequence number wins.
//
// If a method fails, the change may or may not be on disk. The call can be retried.
type Manifest struct {
	fs      vfs.FS
	dir     string
	backend foci.BackendID

	changing wait.Mutex // held during a change, which takes several fsyncs
	sequence uint64     // of the last attempt to write; guarded by changing

	entries  atomic.Pointer[[]Entry] // as of the last change that was written; never modified
	horizons atomic.Pointer[[]Horizon]
}

// manifestFiles are the names of the two copies.
var manifestFiles = [2]string{"manifest.0", "manifest.1"}

// readManifest returns the newest intact manifest, and whether both copies match. If both copies are missing, the error
// wraps [fs.ErrNotExist]. If neither is intact, the error is Corrupt. It is ReadOnly instead if a copy could not be
// read because of an I/O error, since that copy may be intact.
func readManifest(fsys vfs.FS, dir string, backend foci.BackendID) (best list, same bool, err error) {
	var errs [len(manifestFiles)]error
	sound := 0
	for i, name := range manifestFiles {
		var b []byte
		var l list
		if b, errs[i] = vfs.ReadFile(fsys, fsys.PathJoin(dir, name), maxManifest); errs[i] == nil {
			l, errs[i] = parseManifest(b, backend)
		}
		switch {
		case errs[i] != nil:
			continue
		case l.sequence > best.sequence || sound == 0:
			best, sound = l, 1
		case l.sequence == best.sequence:
			sound++
		}
	}
	switch err := errors.Join(errs[:]...); {
	case sound > 0:
		return best, sound == len(manifestFiles), nil
	case errors.Is(errs[0], fs.ErrNotExist) && errors.Is(errs[1], fs.ErrNotExist):
		return best, false, foci.Errorf(foci.Corrupt, "the manifest of segments is missing: %w", err)
	case slices.ContainsFunc(errs[:], isIOError):
		return best, false, foci.Errorf(foci.ReadOnly, "read the manifest of segments: %w", err)
	default:
		return best, false, foci.Errorf(foci.Corrupt, "no copy of the manifest of segments is valid: %w", err)
	}
}

// isIOError reports whether err is an operating system error other than a missing file.
func isIOError(err error) bool {
	var disk syscall.Errno
	return errors.As(err, &disk) && disk != syscall.ENOENT
}

// Add lists a newly created segment and seals the previous segment. No record in the new segment
// may be acknowledged until Add has returned nil.
func (m *Manifest) Add(number uint64, sealed uint32) error {
	return m.change(func(l []Entry) ([]Entry, error) {
		newest := &l[len(l)-1]
		if number != newest.Number+1 || sealed < HeaderSize {
			return nil, foci.Errorf(foci.Internal, "cannot add segment %d to the manifest: it records a predecessor of %d bytes, and the newest listed segment is %d", number, sealed, newest.Number)
		}
		if err := m.checkRoom(len(l)); err != nil {
			return nil, err
		}
		newest.Sealed = sealed
		return append(l, Entry{Number: number, State: Live}), nil
	})
}

// checkRoom fails with ReadOnly if a manifest with the given number of segments cannot take another segment.
func (m *Manifest) checkRoom(segments int) error {
	if segments < MaxSegments {
		return nil
	}
	return &foci.Error{
		Kind: foci.ReadOnly, Msg: "the log has reached the limit of " + strconv.Itoa(segments) + " segments",
		Fix: "add another backend to the group, and raise segment under [compaction]",
	}
}

// MarkRemoving records that a segment is no longer needed, so that later starts do not replay it.
// The dropped argument describes any history that is dropped with the segment. The newest segment
// cannot be removed, which ensures that the header of a new segment n always holds the sealed
// length of segment n-1.
func (m *Manifest) MarkRemoving(number uint64, dropped ...Horizon) error {
	return m.changes(dropped, func(l []Entry) ([]Entry, error) {
		i, ok := find(l, number)
		if !ok || i == len(l)-1 {
			return nil, foci.Errorf(foci.Internal, "cannot remove segment %d: it is the newest segment or is not in the manifest, which lists segments %d to %d", number, l[0].Number, l[len(l)-1].Number)
		}
		l[i].State = Removing
		return l, nil
	})
}

// MarkRemoved removes a segment from the list. The deletion of its file must already be durable.
func (m *Manifest) MarkRemoved(number uint64) error {
	return m.change(func(l []Entry) ([]Entry, error) {
		i, ok := find(l, number)
		if !ok || l[i].State != Removing {
			return nil, foci.Errorf(foci.Internal, "segment %d is not being removed", number)
		}
		return slices.Delete(l, i, i+1), nil
	})
}

func find(l []Entry, number uint64) (int, bool) {
	return slices.BinarySearchFunc(l, number, func(e Entry, n uint64) int {
		switch {
		case e.Number < n:
			return -1
		case e.Number > n:
			return 1
		}
		return 0
	})
}

func (m *Manifest) change(edit func([]Entry) ([]Entry, error)) error { return m.changes(nil, edit) }

// changes applies edit to a copy of the list, adds the dropped horizons, and writes the result.
func (m *Manifest) changes(dropped []Horizon, edit func([]Entry) ([]Entry, error)) error {
	m.changing.Lock()
	defer m.changing.Unlock()
	edited, err := edit(slices.Clone(*m.entries.Load()))
	if err != nil {
		return err
	}
	horizons := m.Horizons()
	for _, h := range dropped {
		horizons = addHorizon(horizons, h)
	}
	if err := m.write(edited, horizons); err != nil {
		return err
	}
	m.horizons.Store(&horizons)
	m.entries.Store(&edited)
	return nil
}

// write makes a list durable. Sequence numbers are never reused, even after a failure, so two
// copies with the same number are identical.
func (m *Manifest) write(entries []Entry, horizons []Horizon) error {
	m.sequence++
	l := list{sequence: m.sequence, entries: entries, horizons: horizons}
	b := l.append(nil, m.backend)
	for _, name := range manifestFiles {
		if err := vfs.WriteFile(m.fs, m.fs.PathJoin(m.dir, name), b); err != nil {
			return foci.Errorf(foci.ReadOnly, "write the manifest of segments: %w", err)
		}
	}
	return nil
}

// Len is the number of segments.
func (m *Manifest) Len() int { return len(*m.entries.Load()) }

// Entries are all segments, oldest first. The caller must not change them.
func (m *Manifest) Entries() []Entry { return *m.entries.Load() }

// IsRemoved reports whether a segment is excluded from replay, because it has been or is being removed.
func (m *Manifest) IsRemoved(number uint64) bool {
	e, ok := m.Entry(number)
	return !ok || e.State == Removing
}

// Entry returns the entry of a segment, or false if the manifest does not list the segment.
func (m *Manifest) Entry(number uint64) (Entry, bool) {
	all := m.Entries()
	i, ok := find(all, number)
	if !ok {
		return Entry{}, false
	}
	return all[i], true
}

// Segment is a segment of the manifest and its file.
type Segment struct {
	Entry
	Size int64 // file size; 0 if the segment is being removed and its file is gone
}

// Segments returns all segments, oldest first.
func (m *Manifest) Segments() ([]Segment, error) {
	entries := *m.entries.Load()
	out := make([]Segment, len(entries))
	for i, e := range entries {
		out[i].Entry = e
		info, err := m.fs.Stat(m.fs.PathJoin(m.dir, fileName(e.Number)))
		switch {
		case err == nil:
			out[i].Size = info.Size()
		case e.State == Removing && errors.Is(err, fs.ErrNotExist):
		default:
			return nil, foci.Errorf(foci.Corrupt, "segment %d: %w", e.Number, err)
		}
	}
	return out, nil
}
