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

	skipsBadSectors bool
}

// link is a segment of the chain. Only the fields number and removing are set before [Chain.load].
type link struct {
	number   uint64
	removing bool

	header          *Header
	hasCopiedHeader bool   // hasCopiedHeader is copied from [File].
	size            uint32 // file size
	sealed          uint32 // offset at which the records end; the file size for the newest segment
}

// Load lists the segments in dir and removes unfinished ones. It fails with Corrupt if a segment in the manifest is
// missing. Load accepts one segment that the manifest does not list, if it directly follows the manifest's newest
// segment. Such a segment was created just before a crash.
//
// Load opens only the oldest and the newest segment, and [Chain.Replay] checks each segment that it reads. The
// remaining segments need no check, because the index has all their records. Damage to those segments makes a read
// fail, but cannot hide a record.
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
	return c, c.checkEnds()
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
		if number := uint64(i) + 1; c.links[i].number != number {
			return nil, corrupt("segment %d is missing", number)
		}
		c.list.entries = append(c.list.entries, Entry{Number: uint64(i) + 1, State: Live})
	}
	if len(c.links) == 0 {
		return nil, corrupt("segment 1 is missing")
	}
	for i := range c.links {
		if err := c.check(&c.links[i]); err != nil {
			return nil, err
		}
	}
	return c, c.checkEnds()
}

// read lists the segments, and reads the length note.
func read(fs vfs.FS, dir string, backend foci.BackendID) (*Chain, error) {
	names, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	c := &Chain{fs: fs, dir: dir, backend: backend}
	for _, name := range names {
		if strings.HasSuffix(name, tmpSuffix) || strings.HasSuffix(name, summarySuffix+".tmp") {
			if err := fs.Remove(fs.PathJoin(dir, name)); err != nil {
				return nil, err
			}
			continue
		}
		if number := parseName(name); number != 0 {
			c.links = append(c.links, link{number: number})
		}
	}
	slices.SortFunc(c.links, func(a, b link) int { return cmp.Compare(a.number, b.number) })
	c.syncedEnd, c.syncedEndErr = readEnd(fs, dir, backend)
	return c, nil
}

// load reads the header and the size of a segment, unless they are known.
func (c *Chain) load(l *link) error {
	if l.header != nil {
		return nil
	}
	f, err := OpenFile(c.fs, c.dir, l.number)
	if errors.Is(err, iofs.ErrNotExist) {
		return corrupt("segment %d is missing: %w", l.number, err)
	}
	if err != nil {
		return err
	}
	info, err := f.f.Stat()
	if err := cmp.Or(errors.Join(err, f.Close()), f.checkBackend(c.backend)); err != nil {
		return err
	}
	h, size := f.header, uint32(min(info.Size(), MaxSize*2))
	l.header, l.hasCopiedHeader, l.size, l.sealed = &h, f.hasCopiedHeader, size, size
	return nil
}

// checkListed compares the segment files with the manifest, and drops the files that the manifest
// shows as removed.
func (c *Chain) checkListed() error {
	newest := c.list.newest().Number
	if l := c.at(newest + 1); l != nil {
		if err := c.load(l); err != nil {
			return err
		}
		c.list.newest().Sealed = l.header.PrevLen
		c.list.entries = append(c.list.entries, Entry{Number: newest + 1, State: Live})
		c.written = false
	}
	links := make([]link, 0, len(c.list.entries))
	for _, e := range c.list.entries {
		l := c.at(e.Number)
		if l != nil && e.State == Removing { // Another recovery may delete the file at any time; see recovery.InMemory.
			l.removing = true
			if err := c.load(l); errors.Is(err, iofs.ErrNotExist) {
				continue
			} else if err != nil {
				return err
			}
		}
		switch {
		case l != nil:
			links = append(links, *l)
		case e.State != Removing:
			return corrupt("segment %d is missing", e.Number)
		}
	}
	if n := len(c.links); n > 0 && c.links[n-1].number > c.list.newest().Number {
		return corrupt("segment %d is missing, although the later segment %d exists", c.list.newest().Number+1, c.links[n-1].number)
	}
	c.links = links
	return nil
}

// at returns the segment with the given number, or nil if it is not on disk.
func (c *Chain) at(number uint64) *link {
	i, ok := slices.BinarySearchFunc(c.links, number, func(l link, n uint64) int { return cmp.Compare(l.number, n) })
	if !ok {
		return nil
	}
	return &c.links[i]
}

// checkEnds verifies the newest segment and the length note, and loads the oldest segment for [Chain.OldestFormat].
func (c *Chain) checkEnds() error {
	if c.syncedEnd.Segment > c.Newest() {
		return corrupt("segment %d is missing, although the length note says that it was synced up to byte %d", c.syncedEnd.Segment, c.syncedEnd.Offset)
	}
	if err := c.load(&c.links[0]); err != nil {
		return err
	}
	return c.check(c.at(c.Newest()))
}

// check verifies that a segment agrees with the manifest and with the next segment's header, and fills in a missing
// sealed length. A sealed length is stored in the manifest. It is also stored in the next segment's header, unless the
// next segment has been removed.
func (c *Chain) check(l *link) error {
	if err := c.load(l); err != nil {
		return err
	}
	h := l.header
	switch {
	case h.Prev != h.Number-1:
		return corrupt("the header of segment %d names the wrong predecessor, segment %d", h.Number, h.Prev)
	case h.Synced < HeaderSize || h.Synced > l.size:
		return corrupt("segment %d is shorter than the %d bytes that were synced when it was created", h.Number, h.Synced)
	case l.number == c.Newest() && l.hasCopiedHeader:
		return corrupt("the header of segment %d is damaged", h.Number)
	case l.number == c.Newest():
		return nil
	}
	i, _ := find(c.list.entries, l.number)
	e := &c.list.entries[i]
	if next := c.at(e.Number + 1); next != nil {
		if err := c.checkSealed(e, l, next); err != nil {
			return err
		}
	}
	l.sealed = e.Sealed
	if l.sealed > l.size || l.sealed < h.Synced {
		return corrupt("segment %d has %d bytes, but its recorded final length is %d", e.Number, l.size, l.sealed)
	}
	return nil
}

// checkSealed compares the sealed length in a segment's entry with the header of the next segment.
func (c *Chain) checkSealed(e *Entry, l, next *link) error {
	if err := c.load(next); err != nil || next.hasCopiedHeader { // A copy of the header may have been made before the segment was shortened.
		return err
	}
	length := next.header.PrevLen
	if e.Sealed != 0 && e.Sealed < length && length <= l.size { // Files.Shorten was interrupted.
		e.Sealed, c.written = length, false
	}
	if e.Sealed != 0 && e.Sealed != length {
		return corrupt("segment %d has a final length of %d bytes in the manifest, but the header of segment %d gives %d bytes", e.Number, e.Sealed, next.number, length)
	}
	e.Sealed = length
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

// Has reports whether a segment is part of the log or is being removed.
func (c *Chain) Has(number uint64) bool { return c.at(number) != nil || c.Removing(number) }

// Noted returns the position in the length note, or an error if there is no valid note. Without
// the note, records missing from the end of the log go undetected.
func (c *Chain) Noted() (Pos, error) { return c.syncedEnd, c.syncedEndErr }

// OldestFormat returns the format of the oldest segment. No other segment has an earlier format.
func (c *Chain) OldestFormat() uint32 { return c.links[0].header.Format }

// IsCutShort reports whether the file of a segment that Replay has reached ends before the given position.
func (c *Chain) IsCutShort(p Pos) bool { return c.at(p.Segment).size < p.Offset }

// Len is the number of segments, those that are being removed included.
func (c *Chain) Len() int { return len(c.list.entries) }

// Newest is the number of the last segment.
func (c *Chain) Newest() uint64 { return c.list.newest().Number }

// isInitialFile reports whether name is a manifest or length note, which a new backend creates
// along with its first segment.
func isInitialFile(name string) bool {
	name = strings.TrimSuffix(name, ".tmp")
	return name == endFile || slices.Contains(manifestFiles[:], name)
}

// RemoveUnused removes the files left by an interrupted creation of a backend. If the log has
// records, it fails with Corrupt and removes nothing.
func RemoveUnused(fs vfs.FS, dir string) error {
	unused, err := ListUnused(fs, dir)
	if err != nil {
		return err
	}
	for _, path := range unused {
		if err := fs.Remove(path); err != nil {
			return err
		}
	}
	return nil
}

// ListUnused returns the paths that [RemoveUnused] would remove, and fails in the same way.
func ListUnused(fs vfs.FS, dir string) (unused []string, err error) {
	names, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		path := fs.PathJoin(dir, name)
		switch number := parseName(name); {
		case number != 0:
			info, err := fs.Stat(path)
			if err != nil {
				return nil, err
			}
			if info.Size() > HeaderSize || number != 1 {
				return nil, corrupt("%s holds records", name)
			}
		case !strings.HasSuffix(name, tmpSuffix) && !isInitialFile(name):
			continue
		}
		unused = append(unused, path)
	}
	return unused, nil
}
