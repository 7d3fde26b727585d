package index

import (
	"encoding/binary"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/storage/segment"
)

// The keys of the rows that hold backend-wide state.
var (
	metaBackend    = []byte{rowMeta, 'b'}
	metaCursor     = []byte{rowMeta, 'c'}
	metaEpoch      = []byte{rowMeta, 'e'}
	metaForgotten  = []byte{rowMeta, 'g'}
	metaWatermarks = []byte{rowMeta, 'f'}
	metaSwept      = []byte{rowMeta, 'w'}
	metaTotals     = []byte{rowMeta, 't'}
)

// Meta is the backend-wide state that the index stores.
type Meta struct {
	Cursor     segment.Pos // the log has been applied to the index up to this position
	Totals     Totals
	Epoch      foci.Epoch
	Watermarks Watermarks
}

// Totals count what a backend holds.
type Totals struct{ Records, Objects, Bytes uint64 }

// Add adds u.
func (t *Totals) Add(u Totals) {
	t.Records += u.Records
	t.Objects += u.Objects
	t.Bytes += u.Bytes
}

// Meta returns the backend-wide state. It is zero if nothing has been indexed.
func (x *Index) Meta() (m Meta, err error) {
	rows := [4][]byte{}
	for i, key := range [4][]byte{metaCursor, metaTotals, metaEpoch, metaWatermarks} {
		if rows[i], err = x.get([]byte{}, key); err != nil {
			return m, err
		}
	}
	if rows[0] == nil {
		return m, nil
	}
	r := codec.NewReader(rows[0])
	m.Cursor = segment.Pos{Segment: r.U64(), Offset: r.U32()}
	t := codec.NewReader(rows[1])
	m.Totals = Totals{Records: t.U64(), Objects: t.U64(), Bytes: t.U64()}
	e := codec.NewReader(rows[2])
	m.Epoch = foci.Epoch(e.U64())
	if m.Watermarks, err = parseWatermarks(rows[3]); err == nil && (r.Bad() || t.Bad() || e.Bad()) {
		err = badRow("meta")
	}
	return m, err
}

// SetMeta sets the backend-wide state, atomically with the other rows.
func (r *Rows) SetMeta(m *Meta) error {
	var buf [24]byte
	le := binary.LittleEndian
	b := le.AppendUint64(le.AppendUint64(buf[:0], m.Totals.Records), m.Totals.Objects)
	if err := r.setMeta(metaTotals, le.AppendUint64(b, m.Totals.Bytes)); err != nil {
		return err
	}
	if err := r.setMeta(metaEpoch, le.AppendUint64(buf[:0], uint64(m.Epoch))); err != nil {
		return err
	}
	if err := r.setMeta(metaWatermarks, m.Watermarks.append(nil)); err != nil {
		return err
	}
	return r.setMeta(metaCursor, le.AppendUint32(le.AppendUint64(buf[:0], m.Cursor.Segment), m.Cursor.Offset))
}

// SweptAt returns the epoch that [Rows.SetSweptAt] has stored, or 0.
func (x *Index) SweptAt() (foci.Epoch, error) {
	row, err := x.get(nil, metaSwept)
	if err != nil || row == nil {
		return 0, err
	}
	if len(row) != 8 {
		return 0, badRow("swept")
	}
	return foci.Epoch(binary.LittleEndian.Uint64(row)), nil
}

// SetSweptAt records that the rows reflect the change of groups at the given epoch.
func (r *Rows) SetSweptAt(e foci.Epoch) error {
	return r.setMeta(metaSwept, binary.LittleEndian.AppendUint64(nil, uint64(e)))
}
