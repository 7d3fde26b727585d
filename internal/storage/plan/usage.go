package plan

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
