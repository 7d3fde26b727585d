package destroyed

import (
	"sync/atomic"

	"github.com/foci-store/foci/internal/storage/vfs"
)

// An inserted version can reuse a version ID whose erasure has been destroyed. If that erasure returned, it would
// delete the new version, so the insertion must rule that out. An erasure can return in two ways. A crash can undo the
// deletion of its index row, or an index rebuild can find it in the log while the List omits it. Releases before 0.5.0
// did not list the records that they destroyed. The list omits those records until the compactor has searched the log
// for them.

// completeFile is an empty file. It exists once the List names every destroyed record.
const completeFile = "destroyed.complete"

// destructions tracks whether the index may hold deletions of destroyed rows that are not durable yet.
type destructions struct {
	running  atomic.Int32  // running counts the destructions between Begin and End.
	failures atomic.Uint64 // failures counts the failed flushes.
	covered  atomic.Uint64 // covered counts the failed flushes that were followed by a successful flush.
}

// Begin notes that a destruction is running. The caller must call [List.End] afterwards.
func (l *List) Begin() { l.destructions.running.Add(1) }

// End undoes [List.Begin].
func (l *List) End() { l.destructions.running.Add(-1) }

// Flush makes the destructions durable by calling flushIndex, and remembers a failure.
func (l *List) Flush(flushIndex func() error) error {
	d := &l.destructions
	before := d.failures.Load()
	if err := flushIndex(); err != nil {
		d.failures.Add(1)
		return err
	}
	d.covered.Store(before)
	return nil
}

// MayBeUnflushed reports whether a crash could undo a destruction. It reads the running counter first, because a
// destruction increments the failures counter before it decrements the running counter.
func (l *List) MayBeUnflushed() bool {
	d := &l.destructions
	return d.running.Load() > 0 || d.failures.Load() != d.covered.Load()
}

// IsComplete reports whether the list names every destroyed record.
func (l *List) IsComplete() bool {
	if !l.complete.Load() {
		if _, err := l.fs.Stat(l.fs.PathJoin(l.dir, completeFile)); err != nil {
			return false
		}
		l.complete.Store(true)
	}
	return true
}

// MarkComplete durably records that the list names every destroyed record.
func (l *List) MarkComplete() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return vfs.WriteFile(l.fs, l.fs.PathJoin(l.dir, completeFile), nil)
}
