package mount

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// clip returns the part of an extent within [from, to). Its length is not positive if there is no such part.
func clip(e fsformat.Extent, from, to int) fsformat.Extent {
	start := max(e.Off, from)
	return fsformat.Extent{Off: start, Len: min(e.End(), to) - start, Block: e.Block, BlockOff: e.BlockOff + start - e.Off}
}

// overlapping returns the index range of the extents that overlap [from, to).
func overlapping(extents []fsformat.Extent, from, to int) (first, end int) {
	first, _ = slices.BinarySearchFunc(extents, from+1, func(e fsformat.Extent, off int) int { return cmp.Compare(e.End(), off) })
	for end = first; end < len(extents) && extents[end].Off < to; end++ {
	}
	return first, end
}

// replaceRange replaces the range [from, to) with the given extents, and returns the result and the extents
// that were shortened or removed. It may change the slice that it is given.
func replaceRange(extents []fsformat.Extent, from, to int, with ...fsformat.Extent) (result, affected []fsformat.Extent) {
	first, end := overlapping(extents, from, to)
	affected = slices.Clone(extents[first:end])
	if len(affected) > 0 {
		if before := clip(affected[0], 0, from); before.Len > 0 {
			with = slices.Insert(with, 0, before)
		}
		if after := clip(affected[len(affected)-1], to, fsformat.MaxBlockSize); after.Len > 0 {
			with = append(with, after)
		}
	}
	if first > 0 && len(with) > 0 {
		if last, next := &extents[first-1], with[0]; last.Block == next.Block && last.End() == next.Off && last.BlockOff+last.Len == next.BlockOff {
			last.Len += next.Len
			with = with[1:]
		}
	}
	return slices.Replace(extents, first, end, with...), affected
}

// extentBytes returns the total length of the extents.
func extentBytes(extents []fsformat.Extent) (n int) {
	for _, e := range extents {
		n += e.Len
	}
	return n
}

// covers reports whether the extents leave no hole in the range of e.
func covers(extents []fsformat.Extent, e fsformat.Extent) bool {
	first, end := overlapping(extents, e.Off, e.End())
	covered := 0
	for _, x := range extents[first:end] {
		covered += clip(x, e.Off, e.End()).Len
	}
	return covered == e.Len
}

// blocksOf returns the distinct blocks of the extents.
func blocksOf(extents []fsformat.Extent) []fsformat.BlockID {
	ids := make([]fsformat.BlockID, len(extents))
	for i, e := range extents {
		ids[i] = e.Block
	}
	slices.SortFunc(ids, compareBlocks)
	return slices.Compact(ids)
}

func compareBlocks(a, b fsformat.BlockID) int {
	return cmp.Or(cmp.Compare(a.Session, b.Session), cmp.Compare(a.Seq, b.Seq))
}
