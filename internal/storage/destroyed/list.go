package destroyed

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/zeebo/xxh3"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// A destroyed object's records stay in the log until compaction removes their segments. If the object had versions, those
// records include erasures. An import can then store the same version IDs again, and an index rebuild that restored
// the erasures would delete the new versions. The backend therefore lists the destroyed records, and replay skips them.

const (
	destroyedFile = "destroyed"
	// minPrunedList is the size in bytes below which the file keeps the entries of removed segments.
	minPrunedList = 64 << 10
)

// Entry is a record's log position, followed by a hash of the position and the record's identity. A damaged
// entry matches no record.
type Entry [16]byte

// EntryOf returns the entry for the record at the given location.
func EntryOf(id *foci.ID, v foci.Version, at segment.Loc) (e Entry) {
	position, version := at.Segment<<32|uint64(at.Offset), v.Bytes()
	binary.LittleEndian.PutUint64(e[:], position)
	binary.LittleEndian.PutUint64(e[8:], xxh3.HashSeed(slices.Concat(id[:], version[:]), position))
	return e
}

// Segment returns the number of the segment that holds the record.
func (e Entry) Segment() uint64 { return binary.LittleEndian.Uint64(e[:]) >> 32 }

// Compare orders entries for [Contains].
func (e Entry) Compare(other Entry) int { return bytes.Compare(e[:], other[:]) }

// IsListable reports whether records with this operation are listed whenever they are destroyed. The list may also name the
// versioned records and Keep facts that a destroyed erasure has covered.
func IsListable(op record.Op) bool { return op == record.OpErase || op == record.OpEmpty }

// Contains reports whether a sorted slice contains e.
func Contains(sorted []Entry, e Entry) bool {
	_, found := slices.BinarySearchFunc(sorted, e, Entry.Compare)
	return found
}

// List is the file that lists the destroyed records of emptied objects.
type List struct {
	fs  vfs.FS
	dir string

	destructions destructions
	complete     atomic.Bool // complete caches the existence of completeFile.

	mu     sync.Mutex // mu guards the file and pruned.
	pruned int64      // pruned is the file's size after it was last pruned.
}

// NewList returns the list of the backend in dir. It does no I/O.
func NewList(fsys vfs.FS, dir string) *List {
	return &List{fs: fsys, dir: dir}
}

func (l *List) name() string { return l.fs.PathJoin(l.dir, destroyedFile) }

// Add durably appends entries. It overwrites an incomplete entry at the end of the file.
func (l *List) Add(entries []Entry, m *segment.Manifest) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	size := int64(0)
	info, err := l.fs.Stat(l.name())
	if err == nil {
		size = info.Size() - info.Size()%int64(len(Entry{}))
	}
	if errors.Is(err, fs.ErrNotExist) || size > 2*l.pruned+minPrunedList {
		before := size
		if size, err = l.prune(m); err != nil {
			l.pruned = before // Let the next call skip pruning, because a nearly full disk may have no room for the new file.
		}
	}
	if err != nil {
		return err
	}
	var b []byte
	for i := range entries {
		b = append(b, entries[i][:]...)
	}
	f, err := l.fs.OpenReadWrite(l.name(), "")
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(b, size); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// prune writes the file without the entries of removed segments, and returns its size.
func (l *List) prune(m *segment.Manifest) (size int64, err error) {
	exists := map[uint64]bool{}
	for _, e := range m.Entries() {
		exists[e.Number] = true
	}
	err = vfs.Replace(l.fs, l.name(), func(to io.Writer) error {
		w := bufio.NewWriter(to)
		err := l.each(func(e Entry) {
			if exists[e.Segment()] {
				n, _ := w.Write(e[:]) // Flush returns the error.
				size += int64(n)
			}
		})
		return errors.Join(err, w.Flush())
	})
	if err == nil {
		l.pruned = size
	}
	return size, err
}

func (l *List) each(yield func(Entry)) error {
	f, err := l.fs.Open(l.name())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close()
	var e Entry
	for r := bufio.NewReader(io.NewSectionReader(f, 0, math.MaxInt64)); ; yield(e) {
		if _, err := io.ReadFull(r, e[:]); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// Filter recognizes destroyed records during a replay, which visits the log in order.
type Filter struct {
	list    *List
	loaded  bool
	entries []Entry // entries is sorted.
}

// NewFilter returns a filter for one replay.
func (l *List) NewFilter() *Filter { return &Filter{list: l} }

// Has reports whether a record was destroyed. It reads the list only if the replay meets a record that the list could name.
func (f *Filter) Has(r *record.Record, at segment.Loc) (bool, error) {
	if !r.Op.IsVersioned() && !r.Op.IsFact() {
		return false, nil
	}
	if !f.loaded {
		err := f.list.each(func(e Entry) {
			if e.Segment() >= at.Segment {
				f.entries = append(f.entries, e)
			}
		})
		if err != nil {
			return false, fmt.Errorf("%w (the log cannot be replayed safely without this file; restore it, or refill the backend)", err)
		}
		slices.SortFunc(f.entries, Entry.Compare)
		f.loaded = true
	}
	return Contains(f.entries, EntryOf(&r.ID, r.Version, at)), nil
}
