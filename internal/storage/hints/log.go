package hints

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Log is the backend that stores the hints.
type Log interface {
	// WriteRefusal returns the reason why the backend rejects records, or nil.
	WriteRefusal() error
	// Enter keeps the index open until Leave is called. It fails with NotReady or Closed.
	Enter() error
	Leave()
	// HasObject reports whether the backend has a record of the object. Call it only between Enter and Leave.
	HasObject(id foci.ID) (bool, error)
	// Rows returns the index. Call it only between Enter and Leave.
	Rows() Rows
	// Append queues a record, and calls done when the record is durable and visible or has failed. If Append
	// fails with Busy or Closed, it does not call done.
	Append(rec *segment.Record, done func(dup bool, err error)) error
}

// Rows reads the index rows of hints. Its methods fail with Corrupt if the index is damaged.
type Rows interface {
	// Hint returns a hint's row, or nil if there is none.
	Hint(g foci.Group, id *foci.ID) ([]byte, error)
	// Hints calls yield for the hints after the given one, in order, until yield returns false.
	Hints(g foci.Group, after *foci.ID, yield func(foci.Group, foci.ID, []byte) bool) error
}

// RowWriter changes the index rows of hints.
type RowWriter interface {
	SetHint(g foci.Group, id *foci.ID, row []byte) error
	DeleteHint(g foci.Group, id *foci.ID) error
}

// Count counts the stored hints per sender at startup, ignoring the quotas.
func Count(x Rows, maxHints int) (*share.Pool, error) {
	pool := share.New(int64(maxHints))
	err := x.Hints(0, new(foci.ID), func(_ foci.Group, _ foci.ID, row []byte) bool {
		chargeStoredHint(pool, senderOf(row))
		return true
	})
	return pool, err
}

// Apply applies a Hint or Unhint record to the index rows.
func Apply(rows RowWriter, r *segment.Record) error {
	g := groupOf(r)
	if r.Kind == segment.Unhint {
		return rows.DeleteHint(g, &r.ID)
	}
	row := r.Meta
	if len(row) == 0 {
		row = []byte{byMember} // as in records of protocol 1
	}
	return rows.SetHint(g, &r.ID, row)
}

func groupOf(r *segment.Record) foci.Group { return foci.Group(r.Entry.Size) }

func hintRecord(kind segment.Kind, k Hint) *segment.Record {
	r := &segment.Record{Kind: kind}
	r.ID = k.ID
	r.Entry.Size = uint64(k.Group)
	return r
}

// Of returns the hint of a Hint or Unhint record.
func Of(r *segment.Record) Hint { return Hint{Group: groupOf(r), ID: r.ID} }
