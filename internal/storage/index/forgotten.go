package index

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/storage/segment"
)

// MaxForgotten bounds the token ranges in [Forgotten]. Beyond it, they are merged into one
// range that includes the gaps.
const MaxForgotten = 1 << 12

// Forgotten identifies the log records that have no row because the backend has forgotten their objects. These are the
// records whose IDs lie in TokenRanges, up to the log position in the Until field. It is stored in the index and lost
// with it.
type Forgotten struct {
	Until       segment.Pos
	TokenRanges []ring.TokenRange // ascending, not adjacent; never changed
}

// Has reports whether the record with the given id prefix and location belongs to a forgotten
// object, and so needs no row.
func (f *Forgotten) Has(prefix uint64, at segment.Loc) bool {
	if f.Until.Less(at.End()) {
		return false
	}
	i, _ := slices.BinarySearchFunc(f.TokenRanges, prefix, func(a ring.TokenRange, p uint64) int { return cmp.Compare(a.Last, p) })
	return i < len(f.TokenRanges) && f.TokenRanges[i].First <= prefix
}

// With returns f with the given ranges added.
func (f *Forgotten) With(ranges []ring.TokenRange) Forgotten {
	all := slices.Concat(f.TokenRanges, ranges)
	slices.SortFunc(all, func(a, b ring.TokenRange) int { return cmp.Compare(a.First, b.First) })
	joined := all[:0]
	for _, a := range all {
		if n := len(joined); n > 0 && a.First <= max(joined[n-1].Last+1, joined[n-1].Last) {
			joined[n-1].Last = max(joined[n-1].Last, a.Last)
		} else {
			joined = append(joined, a)
		}
	}
	if n := len(joined); n > MaxForgotten {
		joined = []ring.TokenRange{{First: joined[0].First, Last: joined[n-1].Last}}
	}
	return Forgotten{f.Until, joined}
}

// Forgotten returns the stored description of the forgotten objects.
func (x *Index) Forgotten() (f Forgotten, err error) {
	row, err := x.get(nil, metaForgotten)
	if err != nil || row == nil {
		return f, err
	}
	r := codec.NewReader(row)
	f.Until = segment.Pos{Segment: r.U64(), Offset: r.U32()}
	f.TokenRanges = make([]ring.TokenRange, r.Count(MaxForgotten, 16))
	for i := range f.TokenRanges {
		f.TokenRanges[i] = ring.TokenRange{First: r.U64(), Last: r.U64()}
	}
	if r.Bad() {
		return Forgotten{}, badRow("forgotten")
	}
	return f, nil
}

// SetForgotten replaces the stored description of the forgotten objects.
func (r *Rows) SetForgotten(f *Forgotten) error {
	le := binary.LittleEndian
	b := le.AppendUint32(le.AppendUint64(nil, f.Until.Segment), f.Until.Offset)
	b = le.AppendUint32(b, uint32(len(f.TokenRanges)))
	for _, a := range f.TokenRanges {
		b = le.AppendUint64(le.AppendUint64(b, a.First), a.Last)
	}
	return r.setMeta(metaForgotten, b)
}
