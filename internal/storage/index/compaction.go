package index

import (
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// scheduler lets Pebble run one compaction at a time, and none until Pebble is open. Pebble's
// default scheduler starts a compaction during Open, which then blocks for seconds on a large
// index. The scheduler also serves as the grant handle of the running compaction.
type scheduler struct {
	db       pebble.DBForCompaction
	granting sync.WaitGroup // calls of db

	mu     sync.Mutex // guards the fields below; it is not held while db is called
	free   bool       // no compaction is running; false until Pebble is open
	denied bool       // Pebble has asked for the turn since it was last offered
	closed bool
}

// Register implements [pebble.CompactionScheduler].
func (s *scheduler) Register(_ int, db pebble.DBForCompaction) { s.db = db }

// Unregister implements [pebble.CompactionScheduler].
func (s *scheduler) Unregister() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.granting.Wait()
}

// TrySchedule implements [pebble.CompactionScheduler].
func (s *scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.free || s.closed {
		s.denied = true
		return false, nil
	}
	s.free = false
	return true, s
}

// Done ends a turn and offers the next one. Once Pebble was denied it does not ask again, so
// the turn is free only when no request has overlapped with the offer.
func (s *scheduler) Done() {
	for {
		s.mu.Lock()
		if s.closed {
			s.mu.Unlock()
			return
		}
		s.denied = false
		s.granting.Add(1)
		s.mu.Unlock()
		taken := s.db.Schedule(s)
		s.granting.Done()
		if taken || s.release() {
			return
		}
	}
}

// release frees the turn and reports whether it did: not when Pebble has asked for it meanwhile.
func (s *scheduler) release() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free = !s.denied
	return s.free
}

// The scheduler needs none of Pebble's reports.
func (*scheduler) UpdateGetAllowedWithoutPermission()                {}
func (*scheduler) Started()                                          {}
func (*scheduler) MeasureCPU(pebble.CompactionGoroutineKind)         {}
func (*scheduler) CumulativeStats(pebble.CompactionGrantHandleStats) {}

// throttledFS limits the write rate of Pebble's compactions. An fsync of the log waits for
// earlier writes to the disk, which could otherwise be tens of MiB. Use it as a pointer.
type throttledFS struct {
	vfs.FS
	rest func()
}

// Create implements [vfs.FS].
func (c throttledFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := c.FS.Create(name, category)
	if err == nil && category == "pebble-compaction" {
		f = &throttledFile{File: f, rest: c.rest}
	}
	return f, err
}

type throttledFile struct {
	vfs.File
	rest    func()
	written int // since the last rest
}

// Write implements [vfs.File].
func (f *throttledFile) Write(p []byte) (int, error) {
	if f.written += len(p); f.written >= writtenAtOnce {
		f.written = 0
		f.rest()
	}
	return f.File.Write(p)
}

// A compaction sleeps for compactorRest after every writtenAtOnce bytes, which limits it to 64
// MiB/s.
const (
	writtenAtOnce = 512 << 10
	compactorRest = 8 * time.Millisecond
)

// rest lets a compaction rest, unless it is behind, or the index is being closed.
func (x *Index) rest() {
	if x.behind.Load() {
		return
	}
	select {
	case <-time.After(compactorRest):
	case <-x.closing:
	case <-x.gone:
	}
}
