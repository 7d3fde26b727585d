package fscheck

import (
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// file is what the check remembers of an inode that is not a directory.
type file struct {
	nlink   uint32
	entries uint32 // entries counts the directory entries that name the file.
	kind    uint32 // kind holds the type bits of the mode.
}

// blockUse records that a stripe uses a part of a block. The field length is the number of bytes used. The field end is
// the offset in the block after the last needed byte.
type blockUse struct {
	block       fsformat.BlockID
	ino         fsformat.Ino
	stripe      uint32
	end, length uint32
}

// addFiles checks and records the inodes of an inode page.
func (c *checker) addFiles(p *fsformat.Page) {
	for rest := p.Rows; len(rest) > 0; {
		ino := rest[0].Ino(p.ID)
		rows := p.WithPrefix(ino.RowPrefix())
		rest = rest[len(rows):]
		c.pages[p.ID] = claimed
		if p.HasMoved(ino) && len(rows) == 1 {
			continue
		}
		if p.ID.IsOwnPage() {
			if shared := c.page(ino.Page()); shared == nil || !shared.HasMoved(ino) {
				c.problem(StrayRow, ino, p.ID.Key(), "the file has its own page, but %s does not refer to that page", ino.Page().Key())
			}
		}
		if rows[0].Kind() != fsformat.InodeRow || p.HasMoved(ino) {
			c.problem(StrayRow, ino, p.ID.Key(), "the page has rows of an inode that does not exist")
			continue
		}
		n := fsformat.DecodeInode(rows[0].Value)
		c.files[ino] = file{nlink: n.Nlink, kind: n.Mode & fsformat.ModeType}
		if n.Nlink == 0 {
			c.addRemoved(ino, &n, rows[1:])
			continue
		}
		if c.trashPages[p.ID] || c.trashInodes[ino] {
			c.problem(UsedInTrash, ino, p.ID.Key(), "the file or its page is in the trash")
		}
		c.Files++
		c.Bytes += n.Size
		c.checkContent(ino, &n, rows[1:])
	}
}

// addRemoved accounts for the blocks and map pages of a file without names. Some of them may have been
// deleted already.
func (c *checker) addRemoved(ino fsformat.Ino, n *fsformat.Inode, rows []fsformat.Row) {
	if !c.trashInodes[ino] && !c.isRunning(n.Keeper) {
		c.leakedInodes = append(c.leakedInodes, ino)
		c.LeakedInodes++
	}
	c.doomed = appendBlocks(c.doomed, rows)
	for _, row := range rows {
		if row.Kind() != fsformat.MapRow {
			continue
		}
		if p := c.page(fsformat.DecodeMapRef(row.Value).Page()); p != nil && c.claimMap(ino, p.ID) {
			c.doomed = appendBlocks(c.doomed, p.Rows)
		}
	}
}

// appendBlocks appends the blocks that the extents in rows name.
func appendBlocks(blocks []fsformat.BlockID, rows []fsformat.Row) []fsformat.BlockID {
	for _, row := range rows {
		if row.Kind() == fsformat.StripeRow {
			for _, e := range fsformat.DecodeExtents(row.Value) {
				blocks = append(blocks, e.Block)
			}
		}
	}
	return blocks
}

// claimMap assigns a map page to a file, and reports whether no other file has the page.
func (c *checker) claimMap(ino fsformat.Ino, id fsformat.PageID) bool {
	if c.pages[id] == claimed {
		c.problem(UsedTwice, ino, id.Key(), "the map page also belongs to another file or range")
		return false
	}
	c.pages[id] = claimed
	return true
}

// checkContent checks the rows that follow a file's inode row.
func (c *checker) checkContent(ino fsformat.Ino, n *fsformat.Inode, rows []fsformat.Row) {
	key, kind := ino.Page().Key(), n.Mode&fsformat.ModeType
	var inline, mapped int64
	for _, row := range rows {
		switch k := row.Kind(); {
		case k == fsformat.LocksRow || k == fsformat.XattrRow:
		case kind != fsformat.ModeRegular && (kind != fsformat.ModeSymlink || k != fsformat.InlineRow):
			c.problem(StrayRow, ino, key, "a file of type %#o has content", kind)
		case k == fsformat.InlineRow:
			inline = int64(len(row.Value))
		case k == fsformat.MapRow:
			mapped += c.checkMap(ino, n, row)
		case row.Index() >= c.snap.Super.DirectStripes:
			c.problem(StrayRow, ino, key, "stripe %d belongs in a map page", row.Index())
		default:
			mapped += c.checkStripe(ino, n, key, row)
		}
	}
	switch {
	case kind == fsformat.ModeSymlink && (inline == 0 || inline != n.Size):
		c.problem(WrongSize, ino, key, "the link's size is %d, but its target has %d bytes", n.Size, inline)
	case inline > n.Size:
		c.problem(WrongSize, ino, key, "the size is %d, but the inline content has %d bytes", n.Size, inline)
	case kind == fsformat.ModeRegular && n.Used != inline+mapped:
		c.problem(WrongSize, ino, key, "the inode records %d used bytes, but the content has %d", n.Used, inline+mapped)
	}
}

// checkMap checks one map page of a file, and returns the used bytes that the inode records for it.
func (c *checker) checkMap(ino fsformat.Ino, n *fsformat.Inode, row fsformat.Row) int64 {
	ref := fsformat.DecodeMapRef(row.Value)
	id, key := ref.Page(), ref.Page().Key()
	p := c.page(id)
	if p == nil {
		c.problem(MissingPage, ino, key, "map page %d of the file is %s", row.Index(), c.whyUnusable(id))
		return ref.Used
	}
	if !c.claimMap(ino, id) {
		return ref.Used
	}
	if c.trashPages[id] {
		c.problem(UsedInTrash, ino, key, "map page %d of the file is in the trash", row.Index())
	}
	var used int64
	for _, stripe := range p.Rows {
		g, index := &c.snap.Super.Geometry, stripe.Index()
		if stripe.Key[:1] != ino.RowPrefix() || index < g.DirectStripes || index/g.MapStripes != row.Index() {
			c.problem(StrayRow, ino, key, "stripe %d does not belong in map page %d of the file", index, row.Index())
		}
		used += c.checkStripe(ino, n, key, stripe)
	}
	if used != ref.Used {
		c.problem(WrongSize, ino, key, "the inode records %d used bytes for map page %d, but its extents have %d", ref.Used, row.Index(), used)
	}
	return ref.Used
}

// checkStripe checks and records the extents of a stripe, and returns their total length.
func (c *checker) checkStripe(ino fsformat.Ino, n *fsformat.Inode, key string, row fsformat.Row) (used int64) {
	size := int64(c.snap.Super.StripeSize)
	for _, e := range fsformat.DecodeExtents(row.Value) {
		if end := int64(row.Index())*size + int64(e.End()); int64(e.End()) > size {
			c.problem(BadExtent, ino, key, "an extent of stripe %d ends at byte %d of %d", row.Index(), e.End(), size)
		} else if end > n.Size {
			c.problem(WrongSize, ino, key, "the size is %d, but an extent ends at byte %d", n.Size, end)
		}
		used += int64(e.Len)
		c.uses = append(c.uses, blockUse{e.Block, ino, row.Index(), uint32(e.BlockOff + e.Len), uint32(e.Len)})
		c.lastSession = max(c.lastSession, e.Block.Session)
	}
	return used
}
