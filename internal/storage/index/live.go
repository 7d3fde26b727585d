package index

import (
	"encoding/binary"

	"github.com/foci-store/foci/internal/protocol/codec"
)

// metaLive is the key prefix of the live counts. The big-endian segment number follows.
var metaLive = []byte{rowMeta, 's'}

// Live counts the live records of a segment: chunks, and transactions at or above their
// object's base. Bytes is the space that they take in the segment.
type Live struct{ Records, Bytes uint64 }

// SetLive sets a segment's live count. The zero Live deletes the row.
func (r *Rows) SetLive(segment uint64, l Live) error {
	b := binary.BigEndian.AppendUint64(append(r.memory, metaLive...), segment)
	if l == (Live{}) {
		return r.remove(b)
	}
	key := len(b)
	b = binary.LittleEndian.AppendUint64(b, l.Records)
	return r.set(key, binary.LittleEndian.AppendUint64(b, l.Bytes))
}

// Live returns the live counts of all segments that have live records.
func (x *Index) Live() (map[uint64]Live, error) {
	all := map[uint64]Live{}
	err := x.each(metaLive, []byte{rowMeta, 's' + 1}, func(key, row []byte) (bool, error) {
		r := codec.NewReader(row)
		l := Live{Records: r.U64(), Bytes: r.U64()}
		if len(key) != len(metaLive)+8 || r.Bad() {
			return false, badRow("segment")
		}
		all[binary.BigEndian.Uint64(key[len(metaLive):])] = l
		return true, nil
	})
	return all, err
}

// SegmentLive is the live count of one segment.
type SegmentLive struct {
	Segment uint64
	Live
}
