package segment

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// Files keeps a bounded number of segments open for reading and counts their readers.
type Files struct {
	fs  vfs.FS
	dir string
	max int

	backend foci.BackendID // backend is zero if the owner of the segments is not checked.

	onDamage func(segment uint64) // onDamage may be nil.

	mu     sync.Mutex // guards the fields below
	closed bool
	tick   uint64
	open   map[uint64]*Reading
	gone   map[uint64]bool // numbers of the removed segments

	shortened map[uint64]uint32 // shortened holds the lengths that Shorten has set.
}

// Reading is a segment in use by one or more readers. Each calls Done at its end.
type Reading struct {
	*File
	files *Files
	once  wait.Once
	err   error
	end   atomic.Uint32 // end is the segment's entry in Files.shortened, or zero.

	// guarded by files.mu:
	users int
	used  uint64        // value of Files.tick at the last use
	idle  chan struct{} // closed when the last reader leaves; nil unless Remove is waiting
}

// NewFiles returns a Files that keeps at most max files open, in addition to the files that are
// being read.
func NewFiles(fs vfs.FS, dir string, max int) *Files {
	return &Files{fs: fs, dir: dir, max: max, open: make(map[uint64]*Reading), gone: make(map[uint64]bool), shortened: make(map[uint64]uint32)}
}

// OwnedBy makes Acquire reject the segments of other backends, and returns c. Call it before c is shared.
func (c *Files) OwnedBy(backend foci.BackendID) *Files {
	c.backend = backend
	return c
}

// Notifying makes c call onDamage with a segment's number whenever a read finds wrong bytes there, and returns c.
// Reading a loss marker does not call onDamage, because the marker itself is intact. Call Notifying before c is shared.
func (c *Files) Notifying(onDamage func(segment uint64)) *Files {
	c.onDamage = onDamage
	return c
}

// Acquire opens a segment for reading, unless it is already open. It fails with Corrupt if the file
// is missing. If the segment has been removed, the error also matches [ErrRemoved].
func (c *Files) Acquire(number uint64) (*Reading, error) {
	r, err := c.enter(number)
	if err != nil {
		return nil, err
	}
	r.once.Do(func() {
		if r.File, r.err = c.openFile(number); r.err != nil {
			r.err = foci.Errorf(foci.Corrupt, "open segment %d: %w", number, r.err)
			return
		}
		r.shortenedTo, r.onDamage = &r.end, c.onDamage
	})
	if r.err != nil {
		c.forget(number, r)
		return nil, r.err
	}
	return r, nil
}

func (c *Files) openFile(number uint64) (*File, error) {
	f, err := OpenFile(c.fs, c.dir, number)
	if err != nil || c.backend.IsZero() {
		return f, err
	}
	if err := f.checkBackend(c.backend); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (c *Files) enter(number uint64) (*Reading, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, foci.Errorf(foci.Closed, "the backend is closed")
	}
	if c.gone[number] {
		return nil, foci.Errorf(foci.Corrupt, "%w: segment %d", ErrRemoved, number)
	}
	r := c.open[number]
	if r == nil {
		r = &Reading{files: c}
		r.end.Store(c.shortened[number])
		c.open[number] = r
	}
	c.tick++
	r.used = c.tick
	r.users++
	return r, nil
}

// forget drops a segment that could not be opened, so that the next reader tries
// again.
func (c *Files) forget(number uint64, r *Reading) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open[number] == r {
		delete(c.open, number)
	}
	r.leave()
}

// Done ends the caller's use of the segment.
func (r *Reading) Done() {
	c := r.files
	c.mu.Lock()
	r.leave()
	var idle *Reading
	if len(c.open) > c.max {
		idle = c.takeIdle()
	}
	c.mu.Unlock()
	if idle != nil {
		_ = idle.Close()
	}
}

// leave ends one use; files.mu is held.
func (r *Reading) leave() {
	if r.users--; r.users == 0 && r.idle != nil {
		close(r.idle)
		r.idle = nil
	}
}

// takeIdle removes and returns the least recently used file that has no readers.
func (c *Files) takeIdle() *Reading {
	var number uint64
	var oldest *Reading
	for n, r := range c.open {
		if r.users == 0 && (oldest == nil || r.used < oldest.used) {
			number, oldest = n, r
		}
	}
	if oldest != nil {
		delete(c.open, number)
	}
	return oldest
}

// Close closes all files. There must be no readers.
func (c *Files) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	var errs []error
	for _, r := range c.open {
		if r.File != nil {
			errs = append(errs, r.Close())
		}
	}
	clear(c.open)
	return errors.Join(errs...)
}
