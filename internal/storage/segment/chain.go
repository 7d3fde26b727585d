package segment

import (
	"cmp"
	"errors"
	iofs "io/fs"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Chain is the ordered list of a backend's segments, as found on disk at startup.
type Chain struct {
	fs           vfs.FS
	dir          string
	backend      foci.BackendID
	links        []link
	list         list // the correct content of the manifest
	written      bool // both copies of the manifest on disk match list
	syncedEnd    Pos  // the recorded position up to which the log is fsynced, or zero if none was recorded
	syncedEndErr error
}

type link struct {
	header   Header
	size     uint32 // file size
	sealed   uint32 // offset at which the records end; the file size for the newest segment
	removing bool
}

// Load lists the segments in dir and removes unfinished ones. It fails with Corrupt if a
// segment in the manifest is missing, belongs to another backend, or is shorter than its sealed
// length. A segment that directly follows the manifest's newest one was created just before a
// crash, and is accepted.
func Load(fs vfs.FS, dir string, backend foci.BackendID) (*Chain, error) {
	c, err := read(fs, dir, backend)
	if err != nil {
		return nil, err
	}
	if c.list, c.written, err = readManifest(fs, dir, backend); err != nil {
		return nil, err
	}
	if err := c.checkListed(); err != nil {
		return nil, err
	}
	return c, c.check()
}

// LoadUnlisted is like Load for a format 1 log, which has no manifest. Every segment from 1 on
// must exist. A manifest left by an interrupted migration is ignored.
func LoadUnlisted(fs vfs.FS, dir string, backend foci.BackendID) (*Chain, error) {
	c, err := read(fs, dir, backend)
	if err != nil {
		return nil, err
	}
	if left, _, err := readManifest(fs, dir, backend); err == nil {
		c.list.sequence = left.sequence
	}
	for i := range c.links {
		if number := uint64(i) + 1; c.links[i].header.Number != number {
			return nil, corrupt("segment %d is missing", number)
		}
		c.list.entries = append(c.list.entries, Entry{Number: uint64(i) + 1, State: Live})
	}
	if len(c.links) == 0 {
		return nil, corrupt("segment 1 is missing")
	}
	return c, c.check()
}

// read loads the headers of all segments.
func read(fs vfs.FS, dir string, backend foci.BackendID) (*Chain, error) {
	names, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	c := &Chain{fs: fs, dir: dir, backend: backend}
	for _, name := range names {
		if strings.HasSuffix(name, tmpSuffix) {
			if err := fs.Remove(fs.PathJoin(dir, name)); err != nil {
				return nil, err
			}
			continue
		}
		number := parseName(name)
		if number == 0 {
			continue
		}
		l, err := c.load(number)
		if errors.Is(err, iofs.ErrNotExist) {
			continue // removed since the listing: the manifest says whether it may be missing
		}
		if err != nil {
			return nil, err
		}
		if l.header.Backend != backend {
			return nil, corrupt("segment %d belongs to backend %v, but this is backend %v", number, l.header.Backend, backend)
		}
		c.links = append(c.links, l)
	}
	slices.SortFunc(c.links, func(a, b link) int { return cmp.Compare(a.header.Number, b.header.Number) })
	c.syncedEnd, c.syncedEndErr = readEnd(fs, dir, backend)
	return c, nil
}

func (c *Chain) load(number uint64) (link, error) {
	f, err := OpenFile(c.fs, c.dir, number)
	if err != nil {
		return link{}, err
	}
	info, err := f.f.Stat()
	err = errors.Join(err, f.Close())
	if err != nil {
		return link{}, err
	}
	size := uint32(min(info.Size(), MaxSize*2))
	return link{header: f.header, size: size, sealed: size}, nil
}

// checkListed compares the segment files with the manifest, and drops the files that the manifest
// shows as removed.
func (c *Chain) checkListed() error {
	newest := c.list.newest().Number
	if l := c.at(newest + 1); l != nil {
		c.list.newest().Sealed = l.header.PrevLen
		c.list.entries = append(c.list.entries, Entry{Number: newest + 1, State: Live})
		c.written = false
	}
	links := make([]link, 0, len(c.list.entries))
	for _, e := range c.list.entries {
		l := c.at(e.Number)
		switch {
		case l != nil:
			l.removing = e.State == Removing
			links = append(links, *l)
		case e.State != Removing:
			return corrupt("segment %d is missing", e.Number)
		}
	}
	if n := len(c.links); n > 0 && c.links[n-1].header.Number > c.list.newest().Number {
		return corrupt("segment %d is missing, although the later segment %d exists", c.list.newest().Number+1, c.links[n-1].header.Number)
	}
	c.links = links
	return nil
}

// at returns the segment with the given number, or nil if it is not on disk.
func (c *Chain) at(number uint64) *link {
	i, ok := slices.BinarySearchFunc(c.links, number, func(l link, n uint64) int { return cmp.Compare(l.header.Number, n) })
	if !ok {
		return nil
	}
	return &c.links[i]
}

// check verifies that the headers, the manifest and the length note agree, and fills in missing
// sealed lengths. A sealed length is stored both in the manifest and in the next segment's
// header, unless that segment has been removed.
func (c *Chain) check() error {
	if c.syncedEnd.Segment > c.Newest() {
		return corrupt("segment %d is missing, although the length note says that it was synced up to byte %d", c.syncedEnd.Segment, c.syncedEnd.Offset)
	}
	for i := range c.list.entries {
		e := &c.list.entries[i]
		l := c.at(e.Number)
		if l == nil {
			continue
		}
		h := &l.header
		switch {
		case h.Prev != h.Number-1:
			return corrupt("the header of segment %d names the wrong predecessor, segment %d", h.Number, h.Prev)
		case h.Synced < HeaderSize || h.Synced > l.size:
			return corrupt("segment %d is shorter than the %d bytes that were synced when it was created", h.Number, h.Synced)
		case i == len(c.list.entries)-1:
			continue
		}
		if next := c.at(e.Number + 1); next != nil {
			if e.Sealed != 0 && e.Sealed < next.header.PrevLen && next.header.PrevLen <= l.size { // Files.Shorten was interrupted.
				e.Sealed, c.written = next.header.PrevLen, false
			}
			if e.Sealed != 0 && e.Sealed != next.header.PrevLen {
				return corrupt("segment %d has a final length of %d bytes in the manifest, but the header of segment %d gives %d bytes", e.Number, e.Sealed, next.header.Number, next.header.PrevLen)
			}
			e.Sealed = next.header.PrevLen
		}
		if l.sealed = e.Sealed; l.sealed > l.size || l.sealed < h.Synced {
			return corrupt("segment %d has %d bytes, but its recorded final length is %d", e.Number, l.size, l.sealed)
		}
	}
	return nil
}

// Manifest returns the manifest for modification. It first rewrites both copies if either is
// missing, damaged or outdated.
func (c *Chain) Manifest() (*Manifest, error) {
	m := &Manifest{fs: c.fs, dir: c.dir, backend: c.backend, sequence: c.list.sequence}
	m.entries.Store(&c.list.entries)
	m.horizons.Store(&c.list.horizons)
	if c.written {
		return m, nil
	}
	if err := m.write(c.list.entries, c.list.horizons); err != nil {
		return nil, err
	}
	c.written = true
	return m, nil
}

// Sound reports whether both copies of the manifest are intact and current.
func (c *Chain) Sound() bool { return c.written }

// Removing reports whether a segment is being removed. Locations in such a segment are invalid.
func (c *Chain) Removing(number uint64) bool {
	i, ok := find(c.list.entries, number)
	return ok && c.list.entries[i].State == Removing
}

// Noted returns the position in the length note, or an error if there is no valid note. Without
// the note, records missing from the end of the log go undetected.
func (c *Chain) Noted() (Pos, error) { return c.syncedEnd, c.syncedEndErr }

// HasFormat reports whether a segment of the log has that format.
func (c *Chain) HasFormat(format uint32) bool {
	return slices.ContainsFunc(c.links, func(l link) bool { return l.header.Format == format })
}

// Len is the number of segments, those that are being removed included.
func (c *Chain) Len() int { return len(c.list.entries) }

// Newest is the number of the last segment.
func (c *Chain) Newest() uint64 { return c.list.newest().Number }

// Tail describes the records at the end of the log that are not known to be synced, at most two
// batches. They are kept because they may have been acknowledged. They must be rewritten to a
// new segment before they become visible, because an fsync proves nothing about bytes whose
// earlier fsync failed.
type Tail struct {
	Proven uint32 // the newest segment is known to be synced up to this offset
	Whole  []Loc  // complete records after Proven
}

// Replay calls fn, in order, for every record that is known to be synced, starting at the given
// position. It returns the tail. fn must not retain any part of h.
//
// For damage in synced data, Replay calls onDamage with the range that has no valid record, and
// continues after that range. It fails with Corrupt if the start position is beyond the end of the
// log. It fails with [ErrRemoved] if the segment of the start position has been removed, which
// means that the caller's state predates the removal.
func (c *Chain) Replay(from Pos, fn func(h *Head, loc Loc) error, onDamage func(segment uint64, from, to uint32) error) (Tail, error) {
	if from.Segment == 0 {
		from = c.begin()
	}
	newest := c.Newest()
	l := c.at(from.Segment)
	switch {
	case l == nil && from.Segment < newest:
		return Tail{}, foci.Errorf(foci.Corrupt, "%w: segment %d", ErrRemoved, from.Segment)
	case l == nil || from.Offset > l.sealed || from.Offset < HeaderSize:
		return Tail{}, corrupt("the log ends before byte %d of segment %d, which had been synced", from.Offset, from.Segment)
	}
	for i := range c.links {
		l := &c.links[i]
		number := l.header.Number
		if number < from.Segment || number == newest || l.removing {
			continue
		}
		if err := c.replaySealed(l, max(HeaderSize, from.within(number)), fn, onDamage); err != nil {
			return Tail{}, err
		}
	}
	return c.replayNewest(newest, max(HeaderSize, from.within(newest)), fn, onDamage)
}

// begin returns the start of the first segment to replay. Earlier segments are being removed,
// and their files may be gone.
func (c *Chain) begin() Pos {
	i := slices.IndexFunc(c.links, func(l link) bool { return !l.removing })
	return Pos{Segment: c.links[i].header.Number, Offset: HeaderSize}
}

// within is the position's offset if it lies in the segment, 0 otherwise.
func (p Pos) within(segment uint64) uint32 {
	if p.Segment != segment {
		return 0
	}
	return p.Offset
}

func (c *Chain) replaySealed(l *link, from uint32, fn func(*Head, Loc) error, onDamage func(uint64, uint32, uint32) error) error {
	number := l.header.Number
	w, err := c.walk(number, from)
	if err != nil {
		return err
	}
	defer w.close()
	return w.all(fn, func(from, to uint32) error { return onDamage(number, from, to) })
}

// replayNewest reads the whole segment before it calls fn: only the last records
// state how far the segment was synced.
func (c *Chain) replayNewest(number uint64, from uint32, fn func(*Head, Loc) error, onDamage func(uint64, uint32, uint32) error) (t Tail, err error) {
	w, err := c.walk(number, from)
	if err != nil {
		return t, err
	}
	defer w.close()
	t.Proven = max(from, w.file.header.Synced)
	t.Proven = max(t.Proven, c.syncedEnd.within(number))
	for w.next() {
		t.Proven = max(t.Proven, w.head.Synced)
	}
	claim, err := w.syncedAfterDamage()
	if err != nil {
		return t, err
	}
	t.Proven = max(t.Proven, claim)
	if t.Whole, err = w.completeFrom(t.Proven); err != nil {
		return t, err
	}
	w.rewind(from, t.Proven)
	return t, w.all(fn, func(from, to uint32) error { return onDamage(number, from, to) })
}

// ReadTail calls fn with each complete record of the tail, payload included.
func (c *Chain) ReadTail(t Tail, fn func(r *Record) error) error {
	if len(t.Whole) == 0 {
		return nil
	}
	f, err := OpenFile(c.fs, c.dir, c.Newest())
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	for _, loc := range t.Whole {
		h, err := f.Read(loc)
		if err != nil {
			return recoveryError(err)
		}
		if err := fn(&h.Record); err != nil {
			return err
		}
	}
	return nil
}

// isInitialFile reports whether name is a manifest or length note, which a new backend creates
// along with its first segment.
func isInitialFile(name string) bool {
	name = strings.TrimSuffix(name, ".tmp")
	return name == endFile || slices.Contains(manifestFiles[:], name)
}

// RemoveUnused removes the files left by an interrupted creation of a backend. If the log has
// records, it fails with Corrupt and removes nothing.
func RemoveUnused(fs vfs.FS, dir string) error {
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	var unused []string
	for _, name := range names {
		path := fs.PathJoin(dir, name)
		switch number := parseName(name); {
		case number != 0:
			info, err := fs.Stat(path)
			if err != nil {
				return err
			}
			if info.Size() > HeaderSize || number != 1 {
				return corrupt("%s holds records", name)
			}
		case !strings.HasSuffix(name, tmpSuffix) && !isInitialFile(name):
			continue
		}
		unused = append(unused, path)
	}
	for _, path := range unused {
		if err := fs.Remove(path); err != nil {
			return err
		}
	}
	return nil
}
