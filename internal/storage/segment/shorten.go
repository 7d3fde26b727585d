package segment

import (
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Shorten removes a sealed segment's records at and after the given offset, and frees their disk space. No
// durable index row may point to these records, and the next segment must be sealed or removed.
//
// The length of a segment is stored in three places, which change in this order:
//
//  1. The manifest. If the process stops here, a replay of the segment restores the length from the next header.
//  2. The header of the next segment. A header lies in one sector, so the disk writes it atomically.
//  3. The size of the file.
//
// After an error or a crash, call Shorten with the length in the manifest to finish the work. Shorten must
// not run concurrently with itself or with [Files.Remove].
func (c *Files) Shorten(m *Manifest, number uint64, length uint32) error {
	if err := c.editHeader(number, func(h *Header) { h.Synced = min(h.Synced, length) }); err != nil {
		return err
	}
	err := m.change(func(l []Entry) ([]Entry, error) {
		i, ok := find(l, number)
		if !ok || number+1 >= l[len(l)-1].Number || length < HeaderSize || length > l[i].Sealed {
			return nil, foci.Errorf(foci.Internal, "cannot shorten segment %d to %d bytes: the segment is shorter, or is not followed by a sealed segment", number, length)
		}
		l[i].Sealed = length
		return l, nil
	})
	if _, hasNext := find(m.Entries(), number+1); err == nil && hasNext {
		err = c.editHeader(number+1, func(h *Header) { h.PrevLen = length })
	}
	if err != nil {
		return err
	}
	c.mu.Lock()
	c.shortened[number] = length
	if r := c.open[number]; r != nil {
		r.end.Store(length)
	}
	c.mu.Unlock()
	if err := vfs.Shorten(c.fs, c.fs.PathJoin(c.dir, fileName(number)), int64(length)); err != nil {
		return foci.Errorf(foci.ReadOnly, "shorten segment %d: %w", number, err)
	}
	return nil
}

// Size returns the size of a segment's file.
func (c *Files) Size(number uint64) (int64, error) {
	info, err := c.fs.Stat(c.fs.PathJoin(c.dir, fileName(number)))
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// editHeader durably changes a header in place. It also writes an unchanged header, because the fsync of an
// earlier attempt may have failed.
func (c *Files) editHeader(number uint64, edit func(*Header)) error {
	r, err := c.Acquire(number) // While the segment is open, no other reader parses the header.
	if err != nil {
		return err
	}
	defer r.Done()
	f, err := c.fs.OpenReadWrite(c.fs.PathJoin(c.dir, fileName(number)), "")
	if err != nil {
		return foci.Errorf(foci.ReadOnly, "open segment %d for writing: %w", number, err)
	}
	h, err := readHeader(f)
	if r.hasCopiedHeader && foci.KindOf(err) == foci.Corrupt { // Load ignores the lengths in a copy of the header.
		return f.Close()
	}
	if err != nil {
		return errors.Join(err, f.Close())
	}
	edit(&h)
	if _, err = f.WriteAt(h.append(nil), 0); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return foci.Errorf(foci.ReadOnly, "write the header of segment %d: %w", number, err)
	}
	return nil
}

// isCutOff reports whether [Files.Shorten] has removed the record at the given offset.
func (s *File) isCutOff(offset uint32) bool {
	if s.shortenedTo == nil {
		return false
	}
	end := s.shortenedTo.Load()
	return end != 0 && offset >= end
}

// AddHorizon records that history is about to be dropped from a segment that stays in the log.
func (m *Manifest) AddHorizon(h Horizon) error {
	return m.changes([]Horizon{h}, func(l []Entry) ([]Entry, error) { return l, nil })
}
