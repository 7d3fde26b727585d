package mount

import (
	"iter"
	"slices"

	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// A file's content is either inline, as a row of the inode's page, or in the extents of its stripes. Inline
// content counts as part of stripe 0, which then has no extents.
//
// The extents of the first stripes are rows of the inode's page, and the others are rows of map pages. A mount
// changes a map page only while it also leases the inode's page.

// stripeRef names a stripe of a file.
type stripeRef struct {
	ino   Ino
	index uint32
}

// stripeID identifies the row of a stripe. A truncated file gets new map pages when it grows again, so one
// stripeRef can have several rows over time.
type stripeID struct {
	stripeRef
	page fsformat.PageID
}

func (s stripeRef) key() string { return s.ino.IndexKey(fsformat.StripeRow, s.index) }

// stripe is a stripe as one attempt sees it.
type stripe struct {
	stripeRef
	page    *page // page is nil if the stripe's map page does not exist.
	extents []fsformat.Extent
}

// span is the part [from, to) of a stripe that starts at the file offset base.
type span struct {
	index    uint32
	base     int64
	from, to int
}

// spans cuts the file range [from, to) at the boundaries of stripes.
func (c *Config) spans(from, to int64) iter.Seq[span] {
	size := int64(c.Super.StripeSize)
	return func(yield func(span) bool) {
		for base := from - from%size; base < to && from < to; base += size {
			if !yield(span{uint32(base / size), base, int(max(from-base, 0)), int(min(to-base, size))}) {
				return
			}
		}
	}
}

// maxFileSize keeps the index of every stripe within 32 bits.
func (c *Config) maxFileSize() int64 {
	return min(fsformat.MaxFileSize, int64(c.Super.StripeSize)<<32)
}

func (n *node) inline() string {
	invariant.Check(!n.lacksContent(), "a call uses content that its page has shed")
	return n.page.Get(n.ino.RowKey(fsformat.InlineRow))
}

func (c *Call) setInline(n *node, content string) {
	n.Used = max(n.Used+int64(len(content)-len(n.inline())), 0)
	c.m.journal.setRow(n.page, n.ino.RowKey(fsformat.InlineRow), content)
}

// mapKey returns the key of the row that refers to a stripe's map page, or "" if the stripe needs no map page.
func (c *Config) mapKey(s stripeRef) string {
	if s.index < c.Super.DirectStripes {
		return ""
	}
	return s.ino.IndexKey(fsformat.MapRow, s.index/c.Super.MapStripes)
}

// findStripe returns a stripe of a file. The obtain function reads or leases a map page.
func (c *Call) findStripe(n *node, index uint32, obtain func(*node, fsformat.PageID) *page) stripe {
	s := stripe{stripeRef: stripeRef{n.ino, index}, page: n.page}
	if key := c.m.cfg.mapKey(s.stripeRef); key != "" {
		ref := n.page.Get(key)
		if ref == "" {
			s.page = nil
			return s
		}
		s.page = obtain(n, fsformat.DecodeMapRef(ref).Page())
	}
	s.extents = fsformat.DecodeExtents(s.page.Get(s.key()))
	return s
}

func (c *Call) leaseMap(_ *node, id fsformat.PageID) *page {
	p := c.lease(id)
	if p.state != pageLoaded {
		c.damaged(id)
	}
	return p
}

// ensureMap creates the map page of a stripe if it does not exist.
func (c *Call) ensureMap(n *node, s *stripe) {
	if s.page != nil {
		return
	}
	key := c.m.cfg.mapKey(s.stripeRef)
	if ref := n.page.Get(key); ref != "" {
		s.page = c.m.cache.page(fsformat.DecodeMapRef(ref).Page()) // an earlier stripe of the same write has created it
		return
	}
	s.page = c.m.allocator.newPage(fsformat.MapPage)
	c.m.journal.setRow(n.page, key, fsformat.MapRef{Num: s.page.ID.Num}.Encode())
}

// replaceExtents replaces the range [from, to) of a stripe, and frees the blocks that become unused. If there is
// no replacement, it passes the blocks that become partly unused to the compactor.
func (c *Call) replaceExtents(n *node, s *stripe, from, to int, due bool, with ...fsformat.Extent) {
	m := c.m
	before := extentBytes(s.extents)
	var affected []fsformat.Extent
	s.extents, affected = replaceRange(s.extents, from, to, with...)
	m.limits.spend(len(affected), len(s.extents))
	for _, id := range blocksOf(affected) {
		if !slices.ContainsFunc(s.extents, func(e fsformat.Extent) bool { return e.Block == id }) {
			m.uploads.freeBlock(id, due)
		} else if len(with) == 0 {
			m.compactor.noteCut(s.stripeRef, id)
		}
	}
	m.journal.setRow(s.page, s.key(), fsformat.EncodeExtents(s.extents))
	growth := int64(extentBytes(s.extents) - before)
	n.Used, n.changed = max(n.Used+growth, 0), true
	if key := m.cfg.mapKey(s.stripeRef); key != "" {
		ref := fsformat.DecodeMapRef(n.page.Get(key))
		ref.Used = max(ref.Used+growth, 0)
		m.journal.setRow(n.page, key, ref.Encode())
	}
}

// mapRange returns the part of a file that a map page covers.
func (c *Config) mapRange(index uint32) (from, to int64) {
	g := &c.Super.Geometry
	first := min(int64(index)*int64(g.MapStripes), 1<<32)
	return max(first, int64(g.DirectStripes)) * int64(g.StripeSize), min((first+int64(g.MapStripes))*int64(g.StripeSize), c.maxFileSize())
}

// erase turns the file range [from, to) into a hole. A map page that lies within the range goes to the trash
// without being read, so erase needs at most two leases besides the inode's. It takes them before it changes
// anything.
func (c *Call) erase(n *node, from, to int64, due bool) {
	m := c.m
	pages := []*page{n.page}
	var dropped []fsformat.Row
	for _, row := range n.page.WithPrefix(n.ino.RowKey(fsformat.MapRow)) {
		switch start, end := m.cfg.mapRange(row.Index()); {
		case from <= start && end <= to:
			dropped = append(dropped, row)
		case from < end && start < to:
			pages = append(pages, c.leaseMap(n, fsformat.DecodeMapRef(row.Value).Page()))
		}
	}
	for _, row := range dropped {
		ref := fsformat.DecodeMapRef(row.Value)
		n.Used = max(n.Used-ref.Used, 0)
		m.journal.setRow(n.page, row.Key, "")
		g := m.journal.garbage(due)
		g.Pages = append(g.Pages, ref.Page())
	}
	size := int64(m.cfg.Super.StripeSize)
	for _, p := range pages {
		for _, row := range slices.Clone(p.WithPrefix(n.ino.RowKey(fsformat.StripeRow))) {
			if base := int64(row.Index()) * size; from < base+size && base < to {
				s := stripe{stripeRef{n.ino, row.Index()}, p, fsformat.DecodeExtents(row.Value)}
				c.replaceExtents(n, &s, int(max(from-base, 0)), int(min(to-base, size)), due)
			}
		}
	}
	switch inline := []byte(n.inline()); {
	case from >= int64(len(inline)):
	case to >= int64(len(inline)):
		c.setInline(n, string(inline[:from]))
	default:
		clear(inline[from:to])
		c.setInline(n, string(inline))
	}
}
