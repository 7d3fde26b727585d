package plan

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
)

// countAdded changes the bucket's counters for a new record, which takes its object from one summary
// to the next.
func countAdded(rows *index.Rows, r *record.Record, before, after *index.Summary) {
	rows.AddUsage(r.Name.Bucket, after.Usage().Minus(before.Usage()).Plus(manifestUsage(&r.Entry)))
}

// countDropped changes the bucket's counters for a record that leaves the index.
func countDropped(rows *index.Rows, bucket string, e *record.Entry) {
	rows.AddUsage(bucket, record.Usage{}.Minus(manifestUsage(e)))
}

// countErased changes the bucket's counters for an object that leaves the index. The caller must also
// call countDropped for each of the object's records.
func countErased(rows *index.Rows, bucket string, s *index.Summary) {
	rows.AddUsage(bucket, record.Usage{}.Minus(s.Usage()))
}

// countSavings adjusts c.savings by the bytes that compression saves in a record. A sign of 1 adds the bytes, and -1
// subtracts them. Callers count the base and the noncurrent versions, as [index.Summary.Usage] does. Counting the live
// records would be wrong, because a version that becomes current again has two live records.
func (c *setChange) countSavings(e *record.Entry, sign int64) {
	saved := sign * int64(e.Size-e.StoredSize())
	if e.Op == record.OpChunk {
		c.savings.ChunkSaved += saved
	} else {
		c.savings.InlineSaved += saved
	}
}

// countNewBase counts the savings of a record that replaces the base with the given version. p.stale must hold all
// records that the new base supersedes.
func (p *Plan) countNewBase(e *record.Entry, replaced foci.Version) {
	p.setChange.countSavings(e, 1)
	for i := range p.stale {
		if old := &p.stale[i].Entry; old.Version == replaced {
			p.setChange.countSavings(old, -1)
		}
	}
}

func manifestUsage(e *record.Entry) record.Usage {
	if !e.Manifest {
		return record.Usage{}
	}
	return record.Usage{HeadBytes: int64(e.Size)}
}
