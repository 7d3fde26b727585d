package segment

import (
	"errors"
	"io/fs"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// ErrRemoved is the error of a position in a segment that compaction has removed.
var ErrRemoved = errors.New("the segment was removed by compaction")

// Remove deletes a segment, durably, when it has no readers any more. It waits for
// them, or fails with Closed once stop is closed. Afterwards Acquire fails with
// [ErrRemoved].
//
// The caller has marked the segment as being removed, and has made sure that no new
// reader finds its way there: no row of the index points to it, and each reader of such
// a row before has acquired the segment, or pinned it, by now.
func (c *Files) Remove(number uint64, stop <-chan struct{}) error {
	for {
		idle, file, err := c.retire(number)
		if err != nil {
			return err
		}
		if idle == nil {
			if file != nil {
				_ = file.Close()
			}
			return c.unlink(number)
		}
		select {
		case <-idle:
		case <-stop:
			return foci.Errorf(foci.Closed, "segment %d is being read", number)
		}
	}
}

// retire makes a segment without readers unreadable, and returns its file, if it is
// open. While it is read, it returns a channel that is closed when it may not be any
// more.
func (c *Files) retire(number uint64) (idle <-chan struct{}, file *File, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, nil, foci.Errorf(foci.Closed, "the backend is closed")
	}
	r := c.open[number]
	if r != nil && r.users > 0 {
		if r.idle == nil {
			r.idle = make(chan struct{})
		}
		return r.idle, nil, nil
	}
	c.gone[number] = true
	if r != nil {
		delete(c.open, number)
		file = r.File
	}
	return nil, file, nil
}

func (c *Files) unlink(number uint64) error {
	err := c.fs.Remove(c.fs.PathJoin(c.dir, fileName(number)))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return foci.Errorf(foci.ReadOnly, "remove segment %d: %w", number, err)
	}
	if err := vfs.SyncDir(c.fs, c.dir); err != nil {
		return foci.Errorf(foci.ReadOnly, "remove segment %d: %w", number, err)
	}
	return nil
}

// Pin counts the caller as a reader of a segment without opening it; the caller calls
// Done on the returned Reading, and reads with a Reading from Acquire.
func (c *Files) Pin(number uint64) (*Reading, error) { return c.enter(number) }

// Walk calls fn for the head of each record from a position up to end, which is the
// segment's sealed length, or a position between records. fn may keep nothing of h.
//
// Where there is no valid record, bad is called with the range that holds none, and
// Walk goes on behind it. Without bad, or when that returns an error, Walk ends with
// Corrupt, or with that error.
func (s *File) Walk(from, end uint32, fn func(h *Head, loc Loc) error, bad func(from, to uint32) error) error {
	info, err := s.f.Stat()
	if err != nil {
		return err
	}
	w := &walker{file: s, size: uint32(min(info.Size(), MaxSize*2)), end: end, at: from}
	return w.all(fn, bad)
}
