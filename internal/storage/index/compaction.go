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
	granting sync.WaitGroup // tracks running calls to db

	mu     sync.Mutex // guards the fields below; it is not held while db is called
	free   bool       // no compaction is running; false until Pebble is open
	denied bool       // Pebble was denied a compaction since the last offer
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

// Done ends a compaction and offers Pebble the next one. Pebble does not repeat a request that was denied. If a request
// arrives during the offer, the scheduler therefore stays busy and makes another offer.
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

// release marks the scheduler as free and returns true, unless Pebble has requested a compaction in
// the meantime.
func (s *scheduler) release() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free = !s.denied
	return s.free
}

// The following methods do nothing, because the scheduler needs none of Pebble's reports.
func (*scheduler) UpdateGetAllowedWithoutPermission()                {}
func (*scheduler) Started()                                          {}
func (*scheduler) MeasureCPU(pebble.CompactionGoroutineKind)         {}
func (*scheduler) CumulativeStats(pebble.CompactionGrantHandleStats) {}

// throttledFS limits the write rate of Pebble's compactions. An fsync of the log waits for earlier
// writes to the same disk, and without the limit those writes could amount to tens of MiB. Use it
// as a pointer.
type throttledFS struct {
	vfs.FS
	throttle func()
}

// Create implements [vfs.FS].
func (c throttledFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := c.FS.Create(name, category)
	if err == nil && category == "pebble-compaction" {
		f = &throttledFile{File: f, throttle: c.throttle}
	}
	return f, err
}

type throttledFile struct {
	vfs.File
	throttle func()
	written  int // bytes written since the last sleep
}

// Write implements [vfs.File].
func (f *throttledFile) Write(p []byte) (int, error) {
	if f.written += len(p); f.written >= throttleBytes {
		f.written = 0
		f.throttle()
	}
	return f.File.Write(p)
}

// A compaction sleeps for throttleSleep after every throttleBytes bytes, which limits it to 64
// MiB/s.
const (
	throttleBytes = 512 << 10
	throttleSleep = 8 * time.Millisecond
)

// throttle sleeps to throttle a compaction, unless compactions are behind or the index is closing.
func (x *Index) throttle() {
	if x.behind.Load() {
		return
	}
	select {
	case <-time.After(throttleSleep):
	case <-x.closing:
	case <-x.gone:
	}
}
