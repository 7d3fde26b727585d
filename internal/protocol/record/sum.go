package record

import (
	"encoding/binary"
	"encoding/hex"
	"math/bits"

	"github.com/foci-store/foci/internal/protocol/codec"
)

// Sum is a sum of keyed hashes modulo 2^128. Replicas use sums to compare their contents; see
// package digest.
type Sum struct{ Lo, Hi uint64 }

// Add returns s + o.
func (s Sum) Add(o Sum) Sum {
	lo, carry := bits.Add64(s.Lo, o.Lo, 0)
	hi, _ := bits.Add64(s.Hi, o.Hi, carry)
	return Sum{lo, hi}
}

// Sub returns s - o.
func (s Sum) Sub(o Sum) Sum {
	lo, borrow := bits.Sub64(s.Lo, o.Lo, 0)
	hi, _ := bits.Sub64(s.Hi, o.Hi, borrow)
	return Sum{lo, hi}
}

// String is the sum in hexadecimal digits.
func (s Sum) String() string {
	b := binary.BigEndian.AppendUint64(nil, s.Hi)
	return hex.EncodeToString(binary.BigEndian.AppendUint64(b, s.Lo))
}

// SumSize is the length of an encoded sum, in bytes.
const SumSize = 16

// Append appends the binary encoding to b.
func (s Sum) Append(b []byte) []byte { return codec.AppendU64(codec.AppendU64(b, s.Lo), s.Hi) }

// Decode reads the encoding that Append writes.
func (s *Sum) Decode(r *codec.Reader) { s.Lo, s.Hi = r.U64(), r.U64() }
