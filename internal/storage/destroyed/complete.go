package destroyed

import (
	"sync/atomic"

	"github.com/foci-store/foci/internal/storage/vfs"
)

// Inserting a version can reuse a version ID that a destroyed erasure has covered, so the insertion must be sure that
// no such erasure can return. An erasure returns if a crash undoes the deletion of its row, or if an index rebuild
// finds it in the log and the List omits it. The list omits the records that releases before 0.5.0 destroyed, until the
// compactor has searched the log for them.

// completeFile is an empty file. It exists once the List names every destroyed record.
const completeFile = "destroyed.complete"

// destructions tracks whether the index may hold deletions of destroyed rows that are not durable yet.
type destructions struct {
	running  atomic.Int32  // running counts the destructions between Begin and End.
	failures atomic.Uint64 // failures counts the failed flushes.
	covered  atomic.Uint64 // covered counts the failed flushes that a later successful flush has made up for.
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

// MayBeUnflushed reports whether a crash could undo a destruction. It reads running first, because a destruction
// increments failures before it decrements running.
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
