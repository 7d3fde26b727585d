package codec

import (
	"encoding/binary"

	"github.com/foci-store/foci"
)

// Message is a struct with a binary encoding. Append appends the encoding to b.
// Decode reads it and records any error in the Reader, which [Unmarshal]
// checks.
type Message interface {
	Append(b []byte) []byte
	Decode(r *Reader)
}

// Unmarshal decodes b into m. It fails with Protocol if b is malformed.
func Unmarshal(b []byte, m Message) error { return new(Reader).Unmarshal(b, m) }

// Unmarshal is like the function [Unmarshal], but reuses r to avoid an
// allocation.
func (r *Reader) Unmarshal(b []byte, m Message) error {
	*r = Reader{b: b}
	m.Decode(r)
	r.b = nil
	if r.bad {
		return foci.Errorf(foci.Protocol, "malformed %T of %d bytes", m, len(b))
	}
	return nil
}

// Reader decodes values from the front of a message. After the first invalid or
// truncated value, it returns only zeros and Bad reports true. It never returns
// more bytes than the message contains.
type Reader struct {
	b   []byte
	bad bool
}

// NewReader returns a Reader for b. The values that the Reader returns may alias b.
func NewReader(b []byte) *Reader { return &Reader{b: b} }

// Bad reports whether the message is malformed.
func (r *Reader) Bad() bool { return r.bad }

// Fail marks the message as malformed.
func (r *Reader) Fail() { r.bad, r.b = true, nil }

// More reports whether bytes remain. Use it to detect fields that later
// versions append.
func (r *Reader) More() bool { return len(r.b) > 0 }

func (r *Reader) take(n int) []byte {
	if n > len(r.b) {
		r.Fail()
		return nil
	}
	v := r.b[:n]
	r.b = r.b[n:]
	return v
}

// U8 reads one byte.
func (r *Reader) U8() uint8 {
	if v := r.take(1); v != nil {
		return v[0]
	}
	return 0
}

// Bool reads a byte that must be 0 or 1.
func (r *Reader) Bool() bool {
	v := r.U8()
	if v > 1 {
		r.Fail()
	}
	return v == 1
}

// U16 reads two bytes.
func (r *Reader) U16() uint16 {
	if v := r.take(2); v != nil {
		return binary.LittleEndian.Uint16(v)
	}
	return 0
}

// U32 reads four bytes.
func (r *Reader) U32() uint32 {
	if v := r.take(4); v != nil {
		return binary.LittleEndian.Uint32(v)
	}
	return 0
}

// U64 reads eight bytes.
func (r *Reader) U64() uint64 {
	if v := r.take(8); v != nil {
		return binary.LittleEndian.Uint64(v)
	}
	return 0
}

// I64 reads eight bytes as a signed number.
func (r *Reader) I64() int64 { return int64(r.U64()) }

// Uvarint reads an integer written by [binary.AppendUvarint]. Only index rows
// use varints; messages do not.
func (r *Reader) Uvarint() uint64 {
	v, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.Fail()
		return 0
	}
	r.b = r.b[n:]
	return v
}

// Fixed reads exactly len(dst) bytes into dst.
func (r *Reader) Fixed(dst []byte) { copy(dst, r.take(len(dst))) }

// Bytes reads a length-prefixed byte string of at most limit bytes. The result aliases the message.
func (r *Reader) Bytes(limit int) []byte {
	n := int(r.U32())
	if n > limit {
		r.Fail()
		return nil
	}
	return r.take(n)
}

// String reads a string of at most limit bytes.
func (r *Reader) String(limit int) string { return string(r.Bytes(limit)) }

// Count reads the length of a list that has at most limit elements of at least
// size bytes each. It checks that the elements fit in the message, so a short
// message cannot cause a large allocation.
func (r *Reader) Count(limit, size int) int {
	n := int(r.U32())
	if n > limit || n*size > len(r.b) {
		r.Fail()
		return 0
	}
	return n
}

// Version reads a version and checks that its time is in the valid range.
func (r *Reader) Version() foci.Version {
	v := foci.Version{Time: r.I64(), Nonce: r.U64()}
	if v.Time < 0 || v.Time >= foci.MaxTime {
		r.Fail()
		return foci.Version{}
	}
	return v
}

// AppendBool adds v as a byte, 0 or 1.
func AppendBool(b []byte, v bool) []byte {
	if v {
		return append(b, 1)
	}
	return append(b, 0)
}

// AppendU16 adds two bytes.
func AppendU16(b []byte, v uint16) []byte { return binary.LittleEndian.AppendUint16(b, v) }

// AppendU32 adds four bytes.
func AppendU32(b []byte, v uint32) []byte { return binary.LittleEndian.AppendUint32(b, v) }

// AppendU64 adds eight bytes.
func AppendU64(b []byte, v uint64) []byte { return binary.LittleEndian.AppendUint64(b, v) }

// AppendBytes appends v to b, prefixed with its length.
func AppendBytes(b, v []byte) []byte {
	return append(AppendU32(b, uint32(len(v))), v...)
}

// AppendString appends v to b, prefixed with its length.
func AppendString(b []byte, v string) []byte {
	return append(AppendU32(b, uint32(len(v))), v...)
}

// AppendVersion adds the time and the nonce of v.
func AppendVersion(b []byte, v foci.Version) []byte {
	return AppendU64(AppendU64(b, uint64(v.Time)), v.Nonce)
}
