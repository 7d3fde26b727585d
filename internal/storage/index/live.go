package index

import (
	"encoding/binary"

	"github.com/foci-store/foci/internal/protocol/codec"
)

// metaLive begins the rows of what lives in a segment; its number follows, big-endian.
var metaLive = []byte{rowMeta, 's'}

// Live counts the records of a segment that are content: transactions of objects
// from their base up, and chunks. Bytes are those that they take in the segment.
type Live struct{ Records, Bytes uint64 }

// SetLive replaces what lives in a segment. The zero Live has no row.
func (r *Rows) SetLive(segment uint64, l Live) error {
	b := binary.BigEndian.AppendUint64(append(r.memory, metaLive...), segment)
	if l == (Live{}) {
		return r.remove(b)
	}
	key := len(b)
	b = binary.LittleEndian.AppendUint64(b, l.Records)
	return r.set(key, binary.LittleEndian.AppendUint64(b, l.Bytes))
}

// Live returns what lives in each segment; segments in which nothing lives are not
// in it.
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
