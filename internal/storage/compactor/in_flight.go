package compactor

import "sync"

// Limits on the copies that compaction has in the commit queue. A single larger record is
// allowed. The busy limits apply under foreground load, so that copies never dominate a batch.
const (
	maxInFlightBytes  = 4 << 20
	busyInFlightBytes = 256 << 10

	maxInFlightRecords  = 512 // each record adds to the commit time of a batch
	busyInFlightRecords = 16
)

// inFlightCopies counts the compaction records that are queued but not yet visible.
type inFlightCopies struct {
	mu      sync.Mutex // guards the fields below
	changed sync.Cond
	records int
	bytes   int64
	err     error // the first failure
}

// enter waits until a record of the given size fits within the byte and record limits.
func (f *inFlightCopies) enter(bytes, maxBytes int64, maxRecords int) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.err == nil && f.records > 0 && (f.bytes+bytes > maxBytes || f.records >= maxRecords) {
		f.changed.Wait()
	}
	if f.err != nil {
		return f.err
	}
	f.records++
	f.bytes += bytes
	return nil
}

func (f *inFlightCopies) leave(bytes int64, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.records--
	f.bytes -= bytes
	if f.err == nil {
		f.err = err
	}
	f.changed.Broadcast()
}

// wait blocks until all records have finished, then returns and clears the first error.
func (f *inFlightCopies) wait() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.records > 0 {
		f.changed.Wait()
	}
	err := f.err
	f.err = nil
	return err
}

func (f *inFlightCopies) len() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.records
}
