package damage

import "github.com/foci-store/foci/internal/protocol/codec"

// recordSize is the length of an encoded record.
const recordSize = 8 + 4 + 4 + 64 + 16 + 8

// Append encodes the list.
func (l *List) Append(b []byte) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	b = codec.AppendU32(codec.AppendU64(b, l.over), uint32(len(l.records)))
	for i := range l.records {
		r := &l.records[i]
		b = codec.AppendU32(codec.AppendU32(codec.AppendU64(b, r.Segment), r.Offset), r.End)
		b = codec.AppendVersion(append(b, r.ID[:]...), r.Version)
		b = codec.AppendU64(b, uint64(r.Seen))
	}
	return b
}

// Decode replaces the list with the decoded one. If the encoded list is too long or out of order,
// Decode marks the message as malformed and leaves the list unchanged.
func (l *List) Decode(r *codec.Reader) {
	over := r.U64()
	records := make([]Record, r.Count(MaxListed, recordSize))
	for i := range records {
		d := &records[i]
		d.Segment, d.Offset, d.End = r.U64(), r.U32(), r.U32()
		r.Fixed(d.ID[:])
		d.Version = r.Version()
		d.Seen = r.I64()
		if i > 0 && records[i-1].at(d.Segment, d.Offset) >= 0 {
			r.Fail()
		}
	}
	if r.Bad() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.records, l.over = records, over
}
