package ssec

import (
	"encoding/binary"

	"github.com/foci-store/foci"
)

// Layout lists the streams of an object in order. Part numbers ascend and may have gaps.
type Layout []run

// run is a sequence of streams with consecutive part numbers and the same size of plaintext.
type run struct {
	first, count int
	size         int64
}

// Add appends a part with size bytes of plaintext.
func (l Layout) Add(part int, size int64) Layout {
	if n := len(l); n > 0 && l[n-1].size == size && l[n-1].first+l[n-1].count == part {
		l[n-1].count++
		return l
	}
	return append(l, run{part, 1, size})
}

// Sizes returns the total size of the plaintext and of the streams.
func (l Layout) Sizes() (plain, stored int64) {
	for _, r := range l {
		plain += int64(r.count) * r.size
		stored += int64(r.count) * StoredSize(r.size)
	}
	return plain, stored
}

// Encode encodes each run as three varints: the number of skipped part numbers, the count and the size.
func (l Layout) Encode() (b []byte) {
	next := 1
	for _, r := range l {
		for _, v := range [...]int64{int64(r.first - next), int64(r.count), r.size} {
			b = binary.AppendUvarint(b, uint64(v))
		}
		next = r.first + r.count
	}
	return b
}

const (
	maxPartSize = 1 << 40                                   // keeps the sums of sizes from overflowing
	maxLayout   = foci.MaxParts * 3 * binary.MaxVarintLen64 // bytes of an encoded layout
)

// ParseLayout reverses [Layout.Encode]. The encoding cannot express parts that are out of order.
func ParseLayout(b []byte) (l Layout, err error) {
	for next := uint64(1); len(b) > 0 || len(l) == 0; {
		var v [3]uint64
		for i := range v {
			n := 0
			if v[i], n = binary.Uvarint(b); n <= 0 || v[i] > maxPartSize {
				return nil, damaged("its list of parts is malformed")
			}
			b = b[n:]
		}
		first := next + v[0]
		if next = first + v[1]; v[1] == 0 || next > foci.MaxParts+1 {
			return nil, damaged("its list of parts has an invalid part number")
		}
		l = append(l, run{int(first), int(v[1]), int64(v[2])})
	}
	return l, nil
}

// position identifies a block.
type position struct {
	run, part int   // part counts from the start of the run.
	block     int64 // block is the index in the stream.
}

// find returns the block that holds a byte of plaintext, the block's offset in the stored content, and
// the byte's offset in the block. The end of the plaintext belongs to the last block.
func (l Layout) find(offset int64) (at position, stored, within int64) {
	for ; at.run < len(l)-1 && offset >= int64(l[at.run].count)*l[at.run].size; at.run++ {
		r := l[at.run]
		offset -= int64(r.count) * r.size
		stored += int64(r.count) * StoredSize(r.size)
	}
	r := l[at.run]
	part := min(offset/max(r.size, 1), int64(r.count-1))
	offset -= part * r.size
	at.part, at.block = int(part), min(offset/blockSize, blocks(r.size)-1)
	return at, stored + part*StoredSize(r.size) + at.block*(blockSize+overhead), offset - at.block*blockSize
}

// describe returns the plaintext size of a block, and whether the block is the last of its stream.
func (l Layout) describe(at position) (size int64, last bool) {
	rest := l[at.run].size - at.block*blockSize
	return min(rest, blockSize), rest <= blockSize
}

// after returns the position of the next block.
func (l Layout) after(at position) position {
	switch _, last := l.describe(at); {
	case !last:
		return position{at.run, at.part, at.block + 1}
	case at.part+1 < l[at.run].count:
		return position{run: at.run, part: at.part + 1}
	}
	return position{run: at.run + 1}
}
