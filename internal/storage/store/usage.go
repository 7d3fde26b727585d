package store

import (
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
)

// countAdded changes the bucket's counters for a new record, which takes its object from one summary
// to the next.
func countAdded(rows *index.Rows, r *record.Record, before, after *index.Summary) {
	rows.AddUsage(r.Name.Bucket, after.Usage().Minus(before.Usage()).Plus(headUsage(&r.Entry)))
}

// countDropped changes the bucket's counters for a record that leaves the index.
func countDropped(rows *index.Rows, bucket string, e *record.Entry) {
	rows.AddUsage(bucket, record.Usage{}.Minus(headUsage(e)))
}

// countErased changes the bucket's counters for an object that leaves the index. The caller must also
// call countDropped for each of the object's records.
func countErased(rows *index.Rows, bucket string, s *index.Summary) {
	rows.AddUsage(bucket, record.Usage{}.Minus(s.Usage()))
}

func headUsage(e *record.Entry) record.Usage {
	if !e.Manifest {
		return record.Usage{}
	}
	return record.Usage{HeadBytes: int64(e.Size)}
}

// Usage returns the backend's counters of a bucket, or the sum of all buckets if bucket is empty.
//
// Kinds of errors: NotReady, Corrupt (damaged index), Closed.
func (b *Backend) Usage(bucket string) (record.Usage, error) {
	if err := b.enterUse(); err != nil {
		return record.Usage{}, err
	}
	defer b.leaveUse()
	return b.index.Usage(bucket)
}

// Usages calls yield, in order, for each bucket that sorts after the given name and has nonzero
// counters, until yield returns false. It fails like [Backend.Usage].
func (b *Backend) Usages(startAfter string, yield func(bucket string, u record.Usage) bool) error {
	if err := b.enterUse(); err != nil {
		return err
	}
	defer b.leaveUse()
	return b.index.Usages(startAfter, yield)
}

// addUsageStats fills in the usage fields of s, which stay zero if the index cannot be read. The
// compaction fields of s must be set.
func (b *Backend) addUsageStats(s *Stats) {
	s.GarbageBytes = s.LogBytes - min(s.LogBytes, s.LiveBytes)
	if u, err := b.Usage(""); err == nil {
		s.CurrentObjects, s.ObjectBytes, s.Versions, s.VersionBytes = u.Objects, u.Bytes, u.Versions, u.VersionBytes
		s.ChunkBytes, s.HeadBytes = u.ChunkBytes, u.HeadBytes
	}
}
