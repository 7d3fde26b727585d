package digest

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

const (
	step = 4 // each request descends this many levels, and so splits a cell into 16

	// MaxRequestCells is the maximum number of cells in one request.
	MaxRequestCells = wire.MaxCells
)

// Request requests the sums of all level-To cells within some level-From cells. A cell of
// level n is the set of IDs that share an n-bit prefix. The leaves are the cells of the last
// level.
type Request struct {
	From, To int      // From and To are tree levels.
	Cells    []uint32 // Cells are indexes of cells at level From.
}

// Part is a token range that covers only part of a leaf, so the tree has no sum for the range. The
// caller must add the range's objects to the sum at index Sum.
type Part struct {
	Sum int
	ring.TokenRange
}

// LeafOf returns the token range and the sum of the leaf that contains a part.
func (t *Tree) LeafOf(w Which, p Part) (ring.TokenRange, record.Sum) {
	i := t.LeafIndex(p.First)
	return Span(t.depth, uint32(i)), t.leaves[i].Of(w)
}

// Answer returns the requested sums, in order, restricted to the IDs in ranges. The sums exclude
// the returned parts, whose objects the caller must add. Answer fails with Invalid for a
// request that no [Descent] would make.
func (t *Tree) Answer(w Which, q *Request, ranges []ring.TokenRange) (sums []record.Sum, parts []Part, err error) {
	if err := q.check(t.depth); err != nil {
		return nil, nil, err
	}
	width := q.To - q.From
	sums = make([]record.Sum, 0, len(q.Cells)<<width)
	for _, i := range q.Cells {
		for j := range uint32(1) << width {
			var sum record.Sum
			for _, a := range Within(ranges, Span(q.To, i<<width|j)) {
				sum = sum.Add(t.sum(w, a, func(p ring.TokenRange) { parts = append(parts, Part{len(sums), p}) }))
			}
			sums = append(sums, sum)
		}
	}
	return sums, parts, nil
}

func (q *Request) check(depth int) error {
	if q.From < 0 || q.To < q.From || q.To > depth || q.To-q.From > step || len(q.Cells) > MaxRequestCells {
		return foci.Errorf(foci.Invalid, "invalid request for the checksums of %d cells from level %d to %d: the tree has %d levels", len(q.Cells), q.From, q.To, depth)
	}
	for _, i := range q.Cells {
		if uint64(i) >= 1<<q.From {
			return foci.Errorf(foci.Invalid, "invalid cell %d at level %d", i, q.From)
		}
	}
	return nil
}

// Count computes, directly from the objects, the sums that a tree of the given depth would return. The scan callback
// must call add for every object in the compared ranges, in any order.
func (q *Request) Count(depth int, scan func(add func(prefix uint64, s record.Sum)) error) ([]record.Sum, error) {
	if err := q.check(depth); err != nil {
		return nil, err
	}
	width := q.To - q.From
	sums, places := make([]record.Sum, len(q.Cells)<<width), make(map[uint64][]int, len(q.Cells))
	for i, cell := range q.Cells {
		places[uint64(cell)] = append(places[uint64(cell)], i)
	}
	err := scan(func(prefix uint64, s record.Sum) {
		cell := prefix >> (64 - q.To) // 0 at the root
		for _, i := range places[cell>>width] {
			at := &sums[i<<width|int(cell&(1<<width-1))]
			*at = at.Add(s)
		}
	})
	return sums, err
}

// sum adds up the leaves that lie entirely in a range, and calls the part function for each leaf that the range covers
// only partly.
func (t *Tree) sum(w Which, a ring.TokenRange, part func(ring.TokenRange)) (sum record.Sum) {
	from, to := t.LeafIndex(a.First), t.LeafIndex(a.Last)
	if leaf := Span(t.depth, uint32(from)); leaf.First < a.First || leaf.Last > a.Last {
		part(ring.TokenRange{First: a.First, Last: min(leaf.Last, a.Last)})
		from++
	}
	if leaf := Span(t.depth, uint32(to)); from <= to && leaf.Last > a.Last {
		part(ring.TokenRange{First: leaf.First, Last: a.Last})
		to--
	}
	for i := from; i <= to; i++ {
		sum = sum.Add(t.leaves[i].Of(w))
	}
	return sum
}

// Span returns the token range of cell i at the given level.
func Span(level int, i uint32) ring.TokenRange {
	first := uint64(i) << (64 - level) // 0 at the root
	return ring.TokenRange{First: first, Last: first + 1<<(64-level) - 1}
}

// Within returns the parts of the given ranges that lie in span. The ranges must be in ascending
// order.
func Within(ranges []ring.TokenRange, span ring.TokenRange) (in []ring.TokenRange) {
	i, _ := slices.BinarySearchFunc(ranges, span.First, func(a ring.TokenRange, first uint64) int {
		if a.Last < first {
			return -1
		}
		return 1
	})
	for ; i < len(ranges); i++ {
		a, ok := ranges[i].Within(span)
		if !ok {
			break
		}
		in = append(in, a)
	}
	return in
}

// Descent compares the trees of two replicas, from the root down. The trees may differ in depth.
// The comparison ends at the leaves of the shallower tree.
type Descent struct {
	depth     int // depth is the level at which the comparison ends.
	level     int // level is the level of the entries in cells.
	cells     []uint32
	truncated bool
}

// NewDescent starts a comparison at the root. It descends at most depth levels.
func NewDescent(depth int) *Descent { return &Descent{depth: depth, cells: []uint32{0}} }

// NewDescentFrom starts a comparison at the given cells of a level. Pass at most [MaxRequestCells] cells.
func NewDescentFrom(level int, cells []uint32, depth int) *Descent {
	return &Descent{depth: depth, level: level, cells: cells}
}

// Next returns the next request for both trees, or nil when the comparison is complete.
func (d *Descent) Next() *Request {
	if d.level >= d.depth || len(d.cells) == 0 {
		return nil
	}
	return &Request{From: d.level, To: min(d.level+step, d.depth), Cells: d.cells}
}

// Observe compares the two trees' responses to q. depth is the depth of the shallower tree.
// Observe fails with Protocol if a response has the wrong length.
func (d *Descent) Observe(q *Request, depth int, ours, theirs []record.Sum) error {
	width := q.To - q.From
	if want := len(q.Cells) << width; len(ours) != want || len(theirs) != want || depth < q.To {
		return foci.Errorf(foci.Protocol, "received %d checksums for a tree of %d levels, want %d", len(theirs), depth, want)
	}
	d.depth = min(d.depth, depth)
	d.level, d.cells = q.To, nil
	for i := range ours {
		if ours[i] == theirs[i] {
			continue
		}
		if len(d.cells) == MaxRequestCells {
			d.truncated = true
			break
		}
		d.cells = append(d.cells, q.Cells[i>>width]<<width|uint32(i)&(1<<width-1))
	}
	return nil
}

// Different returns the indexes of the leaves that differ, and their prefix length. The truncated result
// reports that the list was truncated. A later comparison finds the remaining leaves once the listed
// leaves are repaired.
func (d *Descent) Different() (leaves []uint32, depth int, truncated bool) {
	return d.cells, d.depth, d.truncated
}
