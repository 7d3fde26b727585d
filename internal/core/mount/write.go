package mount

import (
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// AtEnd, as the offset of a write, appends to the file.
const AtEnd = -1

// The flags of fallocate.
const (
	KeepSize  = 0x01
	PunchHole = 0x02
	ZeroRange = 0x10
)

// largeWrite is the smallest write that suggests a sequential writer, which is likely to fill whole stripes.
const largeWrite = 32 << 10

func (c *Call) requireRegular(n *node) {
	c.require(!n.ino.IsDir(), EISDIR)
	c.require(n.is(fsformat.ModeRegular), EINVAL)
}

// Write writes all of data, at most 4 MiB, and returns the offset after it.
func (c *Call) Write(h *Handle, off int64, data []byte) (end int64, err error) {
	return c.write(h, off, data, false)
}

func (c *Call) write(h *Handle, off int64, data []byte, onlyAtEnd bool) (end int64, err error) {
	defer c.finish(&err)
	m := c.m
	c.enterToChange()
	c.useHandle(h)
	c.require(off >= AtEnd && len(data) <= fsformat.MaxBlockSize, EINVAL)
	if m.uploads.tooDirty() && len(c.pinned) == 0 {
		c.require(m.stall.errno == 0, m.stall.errno)
		if m.uploads.uploading == 0 {
			m.journal.flushUpTo(m.journal.lastSlot())
		}
		c.waitForStore()
	}
	n := c.leaseNode(h.ino)
	c.requireRegular(n)
	if off == AtEnd {
		off = n.Size
	}
	if onlyAtEnd && off != n.Size {
		return 0, ErrNotAtEnd
	}
	if len(data) == 0 {
		return off, nil
	}
	c.require(off <= m.cfg.maxFileSize()-int64(len(data)), EFBIG)
	end = off + int64(len(data))
	var stripes []stripe
	for sp := range m.cfg.spans(off, end) {
		s := c.findStripe(n, sp.index, c.leaseMap)
		c.limitFragmentation(&s)
		stripes = append(stripes, s)
	}
	c.requireNumbers()
	c.reserve(len(data))

	if end <= int64(m.cfg.Super.InlineSize) && len(stripes[0].extents) == 0 {
		c.writeInline(n, int(off), data)
	} else {
		c.writeStripes(n, stripes, off, data)
	}
	n.Size, h.wrote = max(n.Size, end), true
	h.noteChanged()
	c.dropPrivileges(n)
	c.modify(n)
	return end, nil
}

func (c *Call) writeInline(n *node, off int, data []byte) {
	old := n.inline()
	content := make([]byte, max(len(old), off+len(data)))
	copy(content, old)
	copy(content[off:], data)
	c.setInline(n, string(content))
}

func (c *Call) writeStripes(n *node, stripes []stripe, off int64, data []byte) {
	m := c.m
	if inline := n.inline(); inline != "" && stripes[0].index == 0 {
		c.setInline(n, "")
		c.writeExtent(n, &stripes[0], 0, []byte(inline), 0)
	}
	size := int(m.cfg.Super.StripeSize)
	growing := off == n.Size && off >= int64(size) && len(data) >= largeWrite
	for sp := range m.cfg.spans(off, off+int64(len(data))) {
		sizeHint := 0
		if growing {
			sizeHint = size - sp.from
		}
		c.writeExtent(n, &stripes[0], sp.from, data[:sp.to-sp.from], sizeHint)
		stripes, data = stripes[1:], data[sp.to-sp.from:]
	}
}

func (c *Call) writeExtent(n *node, s *stripe, off int, data []byte, sizeHint int) {
	m := c.m
	c.ensureMap(n, s)
	e := m.uploads.appendToBlock(stripeID{s.stripeRef, s.page.ID}, off, data, sizeHint)
	c.replaceExtents(n, s, e.Off, e.End(), false, e)
	if e.End() == int(m.cfg.Super.StripeSize) && e.Len >= largeWrite {
		m.uploads.sealBlock(m.uploads.unstored[e.Block]) // a sequential writer is leaving the stripe
	}
}

func (c *Call) truncate(n *node, size int64) {
	c.requireRegular(n)
	c.require(size >= 0, EINVAL)
	c.require(size <= c.m.cfg.maxFileSize(), EFBIG)
	if size < n.Size {
		c.erase(n, size, fsformat.MaxFileSize, false)
	}
	if n.Size = size; size == 0 {
		c.m.files.takeIncomplete(n.ino)
	}
	c.modify(n)
}

// Fallocate extends a file or punches a hole. It reserves no space, because every write stores a new block.
func (c *Call) Fallocate(h *Handle, mode uint32, off, length int64) (err error) {
	defer c.finish(&err)
	c.enterToChange()
	c.useHandle(h)
	c.require(off >= 0 && length > 0, EINVAL)
	action := mode &^ KeepSize
	c.require(action == 0 || action == ZeroRange || mode == PunchHole|KeepSize, EOPNOTSUPP)
	c.require(off <= c.m.cfg.maxFileSize()-length, EFBIG)
	n := c.leaseNode(h.ino)
	c.requireRegular(n)
	end := off + length
	if action != 0 {
		c.erase(n, off, end, false)
		c.modify(n)
	} else if min(length, end-n.Size) > c.m.space.available {
		c.fail(c.m.space.errno)
	}
	if mode&KeepSize == 0 && end > n.Size {
		n.Size = end
		c.modify(n)
	}
	h.wrote = true
	h.noteChanged()
	return nil
}
