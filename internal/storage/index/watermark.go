package index

import (
	"encoding/binary"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
)

// MaxWatermarks bounds the number of watermark ranges. It leaves ample room for one range per token
// that the backend has on the ring, before and after layout changes.
const MaxWatermarks = 1 << 16

// WatermarkRange is the watermark of the ids whose prefixes are From..To, inclusive.
type WatermarkRange struct {
	From, To  uint64
	Watermark record.Watermark
}

// Watermarks is a sorted list of disjoint ranges. A list is replaced, never modified, so readers
// need no lock.
type Watermarks []WatermarkRange

// Of returns the watermark of an id prefix, or zero if it was never raised.
func (f Watermarks) Of(prefix uint64) record.Watermark {
	i, found := slices.BinarySearchFunc(f, prefix, func(r WatermarkRange, p uint64) int {
		switch {
		case r.To < p:
			return -1
		case r.From > p:
			return 1
		default:
			return 0
		}
	})
	if !found {
		return record.Watermark{}
	}
	return f[i].Watermark
}

// Newest returns the highest watermark version in the given token ranges.
func (f Watermarks) Newest(ranges []ring.TokenRange) (v foci.Version) {
	for i := range f {
		r := &f[i]
		if v.Less(r.Watermark.Version) && slices.ContainsFunc(ranges, func(a ring.TokenRange) bool { return a.First <= r.To && r.From <= a.Last }) {
			v = r.Watermark.Version
		}
	}
	return v
}

// Below returns the parts of the token ranges whose watermark is below v.
func (f Watermarks) Below(ranges []ring.TokenRange, v foci.Version) (below []ring.TokenRange) {
	if v.IsZero() {
		return nil
	}
	for _, a := range ranges {
		next, open := a.First, true // the unexamined part of a starts at next; open is false if no such part remains
		for i := range f {
			r := &f[i]
			part, ok := ring.TokenRange{First: r.From, Last: r.To}.Within(ring.TokenRange{First: next, Last: a.Last})
			if !open || !ok || r.Watermark.Version.Less(v) {
				continue
			}
			if next < part.First {
				below = append(below, ring.TokenRange{First: next, Last: part.First - 1})
			}
			if open = part.Last < a.Last; open {
				next = part.Last + 1
			}
		}
		if open {
			below = append(below, ring.TokenRange{First: next, Last: a.Last})
		}
	}
	return below
}

// Raise returns f with the watermark of from..to raised to cover the destruction of version v.
// All affected ranges get the highest of their raise counts, so that ranges with equal versions
// merge. Otherwise the ranges would accumulate up to [MaxWatermarks].
func (f Watermarks) Raise(from, to uint64, v foci.Version) Watermarks {
	maxDrops := uint64(0)
	for i := range f {
		if r := &f[i]; r.From <= to && from <= r.To {
			maxDrops = max(maxDrops, r.Watermark.Drops)
		}
	}
	return f.change(from, to, func(w record.Watermark) record.Watermark {
		w.Drops = maxDrops
		return w.Raise(v)
	})
}

// Set returns f with the watermark of from..to replaced by w.
func (f Watermarks) Set(from, to uint64, w record.Watermark) Watermarks {
	return f.change(from, to, func(record.Watermark) record.Watermark { return w })
}

// Ranges are the ranges that have watermarks. They must not be changed.
func (f Watermarks) Ranges() []WatermarkRange { return f }

func (f Watermarks) change(from, to uint64, raise func(record.Watermark) record.Watermark) Watermarks {
	var out Watermarks
	add := func(from, to uint64, v record.Watermark) {
		if n := len(out); n > 0 && out[n-1].Watermark == v && out[n-1].To+1 == from {
			out[n-1].To = to
			return
		}
		out = append(out, WatermarkRange{from, to, v})
	}
	next, open := from, true // the part of from..to that is not yet in out starts at next; open is false if no such part remains
	fill := func(until uint64) {
		add(next, until, raise(record.Watermark{}))
		if open = until != to; open {
			next = until + 1
		}
	}
	for _, r := range f {
		if !open || r.To < next {
			add(r.From, r.To, r.Watermark)
			continue
		}
		if r.From > to {
			fill(to)
			add(r.From, r.To, r.Watermark)
			continue
		}
		if r.From < next {
			add(r.From, next-1, r.Watermark)
		} else if r.From > next {
			fill(r.From - 1)
		}
		end := min(r.To, to)
		add(next, end, raise(r.Watermark))
		if open = end != to; open {
			next = end + 1
		}
		if r.To > end {
			add(end+1, r.To, r.Watermark)
		}
	}
	if open {
		fill(to)
	}
	return out
}

func (f Watermarks) append(b []byte) []byte {
	b = binary.LittleEndian.AppendUint32(b, uint32(len(f)))
	for _, r := range f {
		b = binary.LittleEndian.AppendUint64(b, r.From)
		b = binary.LittleEndian.AppendUint64(b, r.To)
		b = binary.LittleEndian.AppendUint64(appendVersion(b, r.Watermark.Version), r.Watermark.Drops)
	}
	return b
}

func parseWatermarks(b []byte) (Watermarks, error) {
	r := codec.NewReader(b)
	n := r.Count(MaxWatermarks, 40)
	f := make(Watermarks, n)
	for i := range f {
		f[i] = WatermarkRange{From: r.U64(), To: r.U64(), Watermark: record.Watermark{Version: readVersion(r), Drops: r.U64()}}
	}
	if r.Bad() {
		return nil, badRow("watermarks")
	}
	return f, nil
}
