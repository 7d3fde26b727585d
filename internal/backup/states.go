package backup

import (
	"bytes"
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/backup/repo"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// unknownSum stands for a state that must be read again. It is not zero, so that its entry changes the sum of its cell.
var unknownSum = record.Sum{Lo: 1}

const (
	// minCompared is the number of entries below which a listing is cheaper than a comparison of sums.
	minCompared = 128
	// sumLevels is the number of levels by which one request for sums may descend.
	sumLevels = 4
)

// differing returns the parts of a token range that must be listed, given the range's entries in the catalog. The whole
// range must have the same owners. An entry that is due to be saved again is listed even if its object is unchanged.
//
// The comparison is only an optimization, so any failure selects the whole range.
func (r *reader) differing(ctx context.Context, span ring.TokenRange, entries []repo.Entry, due func(*repo.Entry) bool) []ring.TokenRange {
	whole := []ring.TokenRange{span}
	o := r.owners(span.First)
	if len(entries) < minCompared || o.tokenRange.Last < span.Last {
		return whole
	}
	r.timeout = firstTimeout
	var total record.Sum
	anyDue := false
	for i := range entries {
		total, anyDue = total.Add(entries[i].Sum), anyDue || due(&entries[i])
	}
	sums, depth := r.sums(ctx, &o, span, 0, 0, []uint32{0})
	switch {
	case sums == nil || depth < sumLevels:
		return whole
	case sums[0].agreed && sums[0].Sum == total && !anyDue:
		return nil
	}
	level := depth - sumLevels
	var cells []uint32
	for c := span.First >> (64 - level); c <= span.Last>>(64-level); c++ {
		cells = append(cells, uint32(c))
	}
	if sums, _ = r.sums(ctx, &o, span, level, depth, cells); sums == nil {
		return whole
	}
	firstLeaf := uint64(cells[0]) << sumLevels
	for i := range entries {
		leaf := &sums[entries[i].Key.Prefix()>>(64-depth)-firstLeaf]
		leaf.Sum, leaf.agreed = leaf.Sub(entries[i].Sum), leaf.agreed && !(anyDue && due(&entries[i]))
	}
	var ranges []ring.TokenRange
	for i, leaf := range sums {
		part, ok := digest.Span(depth, uint32(firstLeaf)+uint32(i)).Within(span)
		switch n := len(ranges); {
		case !ok || leaf.agreed && leaf.Sum == (record.Sum{}):
		case n > 0 && ranges[n-1].Last+1 == part.First:
			ranges[n-1].Last = part.Last
		default:
			ranges = append(ranges, part)
		}
	}
	return ranges
}

// cellSum is the sum of a cell over all sets of groups.
type cellSum struct {
	record.Sum
	agreed bool // agreed reports that the owners of each set have the same sum.
}

// sums asks all owners for the sums of some cells. It also returns the depth of the shallowest tree. The result is nil
// after any failure.
func (r *reader) sums(ctx context.Context, o *owners, span ring.TokenRange, from, to int, cells []uint32) (total []cellSum, depth int) {
	total, depth = slices.Repeat([]cellSum{{agreed: true}}, len(cells)<<(to-from)), digest.MaxDepth
	bySet := map[uint32][]record.Sum{}
	for i := range o.all {
		for _, set := range o.sets[i] {
			q := wire.Sums{Target: o.target(i), Compared: wire.Compared{TokenRanges: []ring.TokenRange{span}, Removed: true}, From: uint8(from), To: uint8(to), Cells: cells, Set: set}
			m, _, err := ask[wire.SumsReply](ctx, r, &q)
			if err != nil || len(m.Sums) != len(total) {
				r.observe(o.all[i].Backend, err)
				return nil, 0
			}
			first := bySet[set]
			for k, sum := range m.Sums {
				if first == nil {
					total[k].Sum = total[k].Add(sum)
				} else if first[k] != sum {
					total[k].agreed = false
				}
			}
			bySet[set], depth = m.Sums, min(depth, int(m.Depth))
		}
	}
	return total, depth
}

// statePage holds the states of the objects and chunks in some token ranges.
type statePage struct {
	// states is ascending. An object on which the owners disagree has unknownSum.
	states []wire.ObjectSum
	// through is the last ID that the page covers.
	through foci.ID
}

func compareIDs(a, b *foci.ID) int { return bytes.Compare(a[:], b[:]) }

// states lists the first IDs after a given ID in ascending token ranges.
func (r *reader) states(ctx context.Context, ranges []ring.TokenRange, after foci.ID) (p statePage, err error) {
	o := r.owners(ranges[0].First)
	ranges = digest.Within(ranges[:min(len(ranges), wire.MaxTokenRanges)], o.tokenRange)
	_, p.through = ranges[len(ranges)-1].IDs()
	bySet := map[uint32][]wire.ObjectSum{}
	for i := range o.all {
		for _, set := range o.sets[i] {
			q := wire.Objects{Target: o.target(i), Compared: wire.Compared{TokenRanges: ranges, Removed: true}, Cells: []uint32{0}, After: after, Set: set}
			m, _, err := ask[wire.ObjectsReply](ctx, r, &q)
			if err == nil && m.More {
				err = p.truncate(m.Objects, after)
			}
			if r.observe(o.all[i].Backend, err); err != nil {
				return p, err
			}
			if earlier, ok := bySet[set]; ok {
				m.Objects = mergeStates(earlier, m.Objects, true)
			}
			bySet[set] = m.Objects
		}
	}
	for _, states := range bySet {
		p.states = mergeStates(p.states, states, false)
	}
	p.states = slices.DeleteFunc(p.states, func(s wire.ObjectSum) bool { return compareIDs(&s.ID, &p.through) > 0 })
	return p, nil
}

// truncate ends the page with the last object of an incomplete response.
func (p *statePage) truncate(objects []wire.ObjectSum, after foci.ID) error {
	if len(objects) == 0 || compareIDs(&objects[len(objects)-1].ID, &after) <= 0 {
		return foci.Errorf(foci.Protocol, "the object listing does not advance to the next page")
	}
	if last := &objects[len(objects)-1].ID; compareIDs(last, &p.through) < 0 {
		p.through = *last
	}
	return nil
}

// mergeStates merges two ascending lists. If the replicas argument is true, the lists describe the same data, and an
// object must have the same sum in both lists. Otherwise an object must be in only one list. An object that breaks this
// rule gets unknownSum.
func mergeStates(a, b []wire.ObjectSum, replicas bool) []wire.ObjectSum {
	all := make([]wire.ObjectSum, 0, max(len(a), len(b)))
	for len(a) > 0 || len(b) > 0 {
		order := len(b) - len(a)
		if len(a) > 0 && len(b) > 0 {
			order = compareIDs(&a[0].ID, &b[0].ID)
		}
		var next wire.ObjectSum
		known := !replicas
		switch {
		case order < 0:
			next, a = a[0], a[1:]
		case order > 0:
			next, b = b[0], b[1:]
		default:
			next, known, a, b = a[0], replicas && a[0].Sum == b[0].Sum, a[1:], b[1:]
		}
		if !known {
			next.Sum = unknownSum
		}
		all = append(all, next)
	}
	return all
}

// rest returns the token ranges that have IDs after the page.
func (p *statePage) rest(ranges []ring.TokenRange) []ring.TokenRange {
	first := p.through.Prefix()
	if _, last := (ring.TokenRange{First: first, Last: first}).IDs(); last == p.through {
		if first++; first == 0 {
			return nil
		}
	}
	return digest.Within(ranges, ring.TokenRange{First: first, Last: fullRing.Last})
}
