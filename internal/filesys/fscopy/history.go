package fscopy

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"math/big"
	"slices"

	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// History lists the objects of a tree and of the named snapshots that are older than that tree. Use it in these steps:
//
//  1. Call [Take] with Options.Snapshots, [Copy.Tree] and [Copy.History].
//  2. Read the blocks.
//  3. Call [Copy.Release].
//  4. Call [History.Export].
//
// A user or a schedule can remove a named snapshot during these steps, which deletes its pages and blocks. A removed
// snapshot never returns, so if a snapshot exists after a read, its objects existed during that read. Steps 1 and 3
// therefore end by reading the catalog, and drop the snapshots that are gone.
type History struct {
	// Blocks holds the sorted blocks of the tree and of the snapshots.
	Blocks []fsformat.BlockID

	copy *Copy
	tree Tree
	// snapshots holds the named snapshots that still existed after step 1, oldest first. The fields below identify a
	// snapshot by its index in this slice.
	snapshots []fsformat.Snapshot
	pages     map[fsformat.PageID]*big.Int // pages has a bit for each snapshot that needs the page.
	damaged   big.Int                      // damaged has a bit for each snapshot that lacks a page.
	// held holds the blocks that only snapshots need. Once a block is no longer used, no file ever uses it again, so
	// the snapshots that need a block form one interval.
	held map[fsformat.BlockID]interval
}

// interval is a range of snapshots, including both ends.
type interval struct{ first, last uint16 }

// History finds the objects that the named snapshots add to a tree.
func (s *Copy) History(ctx context.Context, t Tree) (*History, error) {
	h := &History{Blocks: t.Blocks, copy: s, tree: t, pages: map[fsformat.PageID]*big.Int{}, held: map[fsformat.BlockID]interval{}}
	if h.snapshots = s.Catalog.Visible(); len(h.snapshots) == 0 {
		return h, nil
	}
	var err error
	if s.latest, err = s.CurrentCatalog(ctx); err != nil {
		return nil, err
	}
	h.snapshots = h.Snapshots()
	if t.Damaged > 0 { // The tree includes all blocks and pages.
		return h, nil
	}
	all := new(big.Int)
	for i := range h.snapshots {
		all.SetBit(all, i, 1)
	}
	for id := range s.headers {
		if !IsTop(id) {
			continue
		}
		if err := cmp.Or(h.visit(id, all, maxNesting), context.Cause(ctx)); err != nil {
			return nil, err
		}
	}
	h.Blocks = slices.AppendSeq(slices.Clone(t.Blocks), maps.Keys(h.held))
	slices.SortFunc(h.Blocks, CompareBlocks)
	return h, nil
}

// Snapshots returns the named snapshots that existed when the catalog was last read.
func (h *History) Snapshots() []fsformat.Snapshot {
	return slices.DeleteFunc(slices.Clone(h.snapshots), h.isRemoved)
}

func (h *History) isRemoved(s fsformat.Snapshot) bool { return h.copy.latest.Find(s.Generation) == nil }

// Damaged returns the names of the remaining snapshots that lack pages.
func (h *History) Damaged() (names []string) {
	for i, s := range h.snapshots {
		if h.damaged.Bit(i) == 1 && !h.isRemoved(s) {
			names = append(names, s.Name)
		}
	}
	return names
}

// Needs reports whether the tree or a remaining snapshot needs one of h.Blocks.
func (h *History) Needs(id fsformat.BlockID) bool {
	users, held := h.held[id]
	return !held || slices.ContainsFunc(h.snapshots[users.first:users.last+1], func(s fsformat.Snapshot) bool { return !h.isRemoved(s) })
}

// maxNesting is more than the longest chain of pages that list each other. Only a malformed page can form a cycle.
const maxNesting = fsformat.MaxDepth + 2

// endless marks an open-ended span. It is the upper bound in the span of a page's current version.
const endless = math.MaxUint32

// spanAt finds the page version that a snapshot reads, and returns that version's span.
func (s *Copy) spanAt(id fsformat.PageID, snapshot fsformat.Generation) (span fsformat.Span, existed bool) {
	p := s.headers[id]
	if p == nil {
		return span, false
	}
	if p.Generation <= snapshot {
		return fsformat.Span{From: p.Generation, To: endless}, true
	}
	at := slices.IndexFunc(p.Saved, func(saved fsformat.Span) bool { return saved.Contains(snapshot) })
	if at < 0 {
		return span, false
	}
	return p.Saved[at], true
}

// keyOfVersion returns the object key of the page version that has the given span.
func keyOfVersion(id fsformat.PageID, span fsformat.Span) string {
	if span.To == endless {
		return id.Key()
	}
	return id.SavedKey(span)
}

// visit adds a page and the pages below it for a set of snapshots. It decodes each version of a page once, however many
// snapshots share that version.
func (h *History) visit(id fsformat.PageID, users *big.Int, nesting int) error {
	versions := map[fsformat.Span]*big.Int{}
	for i, s := range h.snapshots {
		switch span, existed := h.copy.spanAt(id, s.Generation); {
		case users.Bit(i) == 0:
		case existed && nesting > 0:
			sharing := setOf(versions, span)
			sharing.SetBit(sharing, i, 1)
		case !IsTop(id): // A top page may be newer than the snapshot. Any other page was listed by its parent.
			h.damaged.SetBit(&h.damaged, i, 1)
		}
	}
	children := map[fsformat.PageID]*big.Int{}
	for span, sharing := range versions {
		p, err := h.copy.PageIn(id, keyOfVersion(id, span))
		switch {
		case errors.Is(err, ErrDisowned) && IsTop(id):
			continue
		case IsDamage(err):
			h.damaged.Or(&h.damaged, sharing)
			continue
		case err != nil:
			return err
		}
		c := ContentOf(p)
		if len(c.Rows) > 0 || !holdsInodes(id) {
			addTo(h.pages, id, sharing)
		}
		for _, child := range c.Pages {
			addTo(children, child, sharing)
		}
		h.hold(c.Blocks, sharing)
	}
	for child, sharing := range children {
		if err := h.visit(child, sharing, nesting-1); err != nil {
			return err
		}
	}
	return nil
}

// hold notes that a set of snapshots needs some blocks.
func (h *History) hold(blocks []fsformat.BlockID, users *big.Int) {
	for _, id := range blocks {
		if _, inTree := slices.BinarySearchFunc(h.tree.Blocks, id, CompareBlocks); inTree {
			continue
		}
		all := interval{uint16(users.TrailingZeroBits()), uint16(users.BitLen() - 1)}
		if known, ok := h.held[id]; ok {
			all = interval{min(all.first, known.first), max(all.last, known.last)}
		}
		h.held[id] = all
	}
}

// setOf returns the set that is stored under a key, and creates the set if necessary.
func setOf[K comparable](sets map[K]*big.Int, key K) *big.Int {
	if sets[key] == nil {
		sets[key] = new(big.Int)
	}
	return sets[key]
}

func addTo(sets map[fsformat.PageID]*big.Int, id fsformat.PageID, users *big.Int) {
	set := setOf(sets, id)
	set.Or(set, users)
}
