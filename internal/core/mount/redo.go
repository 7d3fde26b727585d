package mount

import (
	"cmp"
	"maps"
	"slices"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// logRow adds the new value of a row to a change. In format 2 it adds a patch instead for a stripe's row, if a patch
// can express the change and is shorter.
func (j *journal) logRow(change *fsformat.PageChange, row fsformat.Row, old string) {
	if j.catalog.format2() && row.Kind() == fsformat.StripeRow {
		before, after := fsformat.DecodeExtents(old), fsformat.DecodeExtents(row.Value)
		if patch := newExtents(before, after); len(patch) < len(after) && slices.Equal(applyPatch(before, patch), after) {
			change.Patches = append(change.Patches, fsformat.Row{Key: row.Key, Value: fsformat.EncodeExtents(patch)})
			return
		}
	}
	change.Rows = append(change.Rows, row)
}

// newExtents returns the extents that are in the "after" list but not in the "before" list.
func newExtents(before, after []fsformat.Extent) (added []fsformat.Extent) {
	for _, e := range after {
		for len(before) > 0 && before[0].Off < e.Off {
			before = before[1:]
		}
		if len(before) == 0 || before[0] != e {
			added = append(added, e)
		}
	}
	return added
}

// applyPatch inserts the extents of a patch, and removes all extents that they overlap. It may change the slice
// that it is given.
func applyPatch(extents, patch []fsformat.Extent) []fsformat.Extent {
	for _, e := range patch {
		first, end := overlapping(extents, e.Off, e.End())
		extents = slices.Replace(extents, first, end, e)
	}
	return extents
}

// redo applies consecutive changes to a copy of the page's rows, and collects the blocks that they carry.
func (s *fetched) redo(changes []*fsformat.PageChange, l *limits) {
	s.Rows = slices.Clone(s.Rows)
	patched := map[string][]fsformat.Extent{} // A row is encoded only once, however many patches it has.
	for _, c := range changes {
		l.spend(len(c.Rows), len(s.Rows)+len(c.Rows))
		for _, row := range c.Rows {
			s.Set(row.Key, row.Value)
			delete(patched, row.Key)
		}
		for _, row := range c.Patches {
			if patched[row.Key] == nil {
				patched[row.Key] = fsformat.DecodeExtents(s.Get(row.Key))
			}
			patch := fsformat.DecodeExtents(row.Value)
			l.spend(len(patch), len(patched[row.Key])+len(patch))
			patched[row.Key] = applyPatch(patched[row.Key], patch)
		}
	}
	l.spend(len(patched), len(s.Rows)+len(patched))
	for key, extents := range patched {
		s.Set(key, fsformat.EncodeExtents(extents))
	}
	s.replayed = blocksInUse(s.Rows, joinParts(changes))
}

// joinParts returns the blocks that begin in the changes. A block that began earlier is already stored.
func joinParts(changes []*fsformat.PageChange) map[fsformat.BlockID][]byte {
	blocks := map[fsformat.BlockID][]byte{}
	for _, c := range changes {
		for _, part := range c.Parts {
			data := blocks[part.Block]
			if data == nil && mutant.On(mutant.ReplayPartialBlock) {
				data = make([]byte, part.Off)
			}
			if part.Off == len(data) {
				blocks[part.Block] = append(data, part.Data...)
			}
		}
	}
	return blocks
}

// blocksInUse returns the subset of the given blocks that the rows refer to.
func blocksInUse(rows []fsformat.Row, blocks map[fsformat.BlockID][]byte) map[fsformat.BlockID][]byte {
	used := map[fsformat.BlockID][]byte{}
	for _, row := range rows {
		if len(used) == len(blocks) || row.Kind() != fsformat.StripeRow {
			continue
		}
		for _, e := range fsformat.DecodeExtents(row.Value) {
			if data := blocks[e.Block]; data != nil {
				used[e.Block] = data
			}
		}
	}
	return used
}

// replayedBytes returns the memory of the blocks that redo has collected.
func (s *fetched) replayedBytes() (n int) {
	for _, data := range s.replayed {
		n += cap(data)
	}
	return n
}

// storeReplayed stores the blocks that a page needs from the journal of a dead session.
func (rc *recoverer) storeReplayed(t *task, dead *peer, s *fetched) {
	ids := slices.SortedFunc(maps.Keys(s.replayed), func(a, b fsformat.BlockID) int { return cmp.Compare(a.Seq, b.Seq) })
	inParallel(t, ids, func(t *task, id fsformat.BlockID) {
		if !dead.ended && !mutant.On(mutant.ReplayWithoutBlocks) {
			rc.space.putCommitted(t, Request{Kind: Put, Key: id.Key(), Data: s.replayed[id]})
		}
	})
}
