package mount

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/fsformat"
)

// Piece is a part of a file that is stored in a block.
type Piece struct {
	Block         fsformat.BlockID
	BlockOff, Len int
	FileOff       int64
	Referrer      Referrer
}

// Referrer identifies the metadata that refers to a block. Block names recur if all nodes are rolled back to earlier
// images of their disks, but equal referrers always refer to equal bytes.
type Referrer struct {
	Ino    Ino
	Stripe uint32
	// Ctime changes with every write. Defragmentation keeps Ctime and the file's bytes, and changes Extents.
	Ctime   fsformat.Timestamp
	Extents string // Extents is the stripe's row.
	// Map is the version of the stripe's map page, which may be newer than the inode. It is zero without such a page.
	Map foci.Version
}

// readMap returns a map page that is at least as new as the inode that refers to it. Every change of a map
// page also changes the inode's page, so the map page needs no timeout of its own.
func (c *Call) readMap(n *node, id fsformat.PageID) *page {
	since := n.page.arrivedAt
	if h := &c.holeCheck; h.rounds > 0 && h.epoch == n.Epoch && h.changes == n.Changes {
		since = h.since // the inode's page is newer, but the file's content is the same
	}
	p := c.read(id, since)
	if p.state != pageLoaded {
		p = c.read(id, max(c.since, n.page.arrivedAt))
	}
	if p.state != pageLoaded {
		// The file has been truncated since the inode was read.
		c.retry(Ino(id.Num), id)
		c.readNode(n.ino)
		c.damaged(id)
	}
	return p
}

// Read reads up to len(buf) bytes at an offset, and returns the number of bytes. It copies holes and the data that
// the mount has in memory into buf. The caller must fetch the rest, which the returned [Piece] values locate.
func (c *Call) Read(h *Handle, off int64, buf []byte) (count int, pieces []Piece, err error) {
	defer c.finish(&err)
	c.enter()
	c.useHandle(h)
	c.require(off >= 0, EINVAL)
	if c.holeCheck.rounds >= maxHoleChecks && !c.m.cfg.ReadOnly {
		c.pageOf(h.ino, c.lease)
	}
	n := c.readFile(h.ino)
	buf = buf[:min(int64(len(buf)), max(n.Size-off, 0))]
	done := 0 // buf[:done] is filled, or is covered by the pieces slice
	if inline := n.inline(); off < int64(len(inline)) {
		done = copy(buf, inline[off:])
	}
	for sp := range c.m.cfg.spans(off+int64(done), off+int64(len(buf))) {
		s := c.findStripe(n, sp.index, c.readMap)
		if !covers(s.extents, fsformat.Extent{Off: sp.from, Len: sp.to - sp.from}) {
			c.confirmHole(n, s.page)
		}
		for _, p := range s.pieces(n, sp) {
			at := int(p.FileOff - off)
			clear(buf[done:at])
			done = at + p.Len
			if data := c.m.uploads.blockInMemory(s.page, p.Block); p.BlockOff+p.Len <= len(data) {
				copy(buf[at:done], data[p.BlockOff:])
			} else {
				pieces = append(pieces, p)
			}
		}
	}
	clear(buf[done:])
	return len(buf), pieces, nil
}

// holeCheck is the state of a read that has found a hole in a map page.
type holeCheck struct {
	rounds int
	// epoch and changes identify the content that the inode had in the last round. The field named "since" is the time
	// at which that content arrived.
	epoch, changes uint64
	since          time.Duration
}

// maxHoleChecks is the number of rounds after which a read takes the inode's lease, to pause a writer that keeps both
// pages changing. A read-only mount cannot do that, and repeats the check until the writer pauses.
const maxHoleChecks = 3

// confirmHole makes sure that the inode is as new as a map page in which the call has found a hole. Otherwise
// the hole could come from a later truncation, and the read would return zeros that the file never contained.
func (c *Call) confirmHole(n *node, mapPage *page) {
	if mapPage == nil || mapPage == n.page || n.page.held() || n.page.validAt >= mapPage.arrivedAt {
		return
	}
	h := &c.holeCheck
	if h.rounds == 0 || h.epoch != n.Epoch || h.changes != n.Changes {
		*h = holeCheck{h.rounds + 1, n.Epoch, n.Changes, n.page.arrivedAt}
	}
	c.since = max(c.since, mapPage.arrivedAt)
	c.readNode(n.ino)
}

// pieces returns the parts of the stripe's extents within a span.
func (s *stripe) pieces(n *node, sp span) []Piece {
	first, end := overlapping(s.extents, sp.from, sp.to)
	if first == end {
		return nil
	}
	referrer := Referrer{Ino: n.ino, Stripe: s.index, Ctime: n.Ctime, Extents: s.page.Get(s.key())}
	if s.page != n.page {
		referrer.Map = s.page.revision.version
	}
	pieces := make([]Piece, 0, end-first)
	for _, e := range s.extents[first:end] {
		e = clip(e, sp.from, sp.to)
		pieces = append(pieces, Piece{Block: e.Block, BlockOff: e.BlockOff, Len: e.Len, FileOff: sp.base + int64(e.Off), Referrer: referrer})
	}
	return pieces
}

// Locate returns the locations of a range's stored data, for read-ahead. It uses only cached pages, whatever
// their age, and starts to read a map page that it lacks.
func (c *Call) Locate(h *Handle, off, length int64) (pieces []Piece) {
	m := c.m
	if !m.session.ready || !m.working() || off < 0 {
		return nil
	}
	n := nodeIn(m.cache.page(m.cache.pageOf(h.ino)), h.ino)
	if n == nil {
		return nil
	}
	cachedMap := func(n *node, id fsformat.PageID) *page {
		c.prefetch(id, n.page.arrivedAt)
		return m.cache.page(id)
	}
	for sp := range m.cfg.spans(off, off+min(length, n.Size-off)) {
		s := c.findStripe(n, sp.index, cachedMap)
		for _, p := range s.pieces(n, sp) {
			if m.uploads.blockInMemory(s.page, p.Block) == nil {
				pieces = append(pieces, p)
			}
		}
	}
	return pieces
}

// Seek returns the first offset at or after off that is in a hole. If the hole argument is false, it returns the first
// such offset that has data. The end of the file counts as a hole. Seek fails with ENXIO if there is no such offset.
func (c *Call) Seek(h *Handle, off int64, hole bool) (found int64, err error) {
	defer c.finish(&err)
	c.enter()
	c.useHandle(h)
	n := c.readFile(h.ino)
	c.require(off >= 0 && off < n.Size, ENXIO)
	found = n.Size
	if hole {
		found = off
	}
	c.walkData(n, off, func(from, to int64) bool {
		if !hole {
			found = max(from, off)
			return false
		}
		if from > found {
			return false
		}
		found = to
		return true
	})
	c.require(hole || found < n.Size, ENXIO)
	return min(found, n.Size), nil
}

// walkData calls visit for the ranges of a file that have data and end after off, in order, until visit returns false.
func (c *Call) walkData(n *node, off int64, visit func(from, to int64) bool) {
	size := int64(c.m.cfg.Super.StripeSize)
	walkPage := func(p *page) bool {
		for _, row := range p.WithPrefix(n.ino.RowKey(fsformat.StripeRow)) {
			base := int64(row.Index()) * size
			if base+size <= off {
				continue
			}
			for _, e := range fsformat.DecodeExtents(row.Value) {
				if end := base + int64(e.End()); end > off && !visit(base+int64(e.Off), end) {
					return false
				}
			}
		}
		return true
	}
	if end := int64(len(n.inline())); end > off && !visit(0, end) || !walkPage(n.page) {
		return
	}
	for _, row := range n.page.WithPrefix(n.ino.RowKey(fsformat.MapRow)) {
		if _, end := c.m.cfg.mapRange(row.Index()); end > off && !walkPage(c.readMap(n, fsformat.DecodeMapRef(row.Value).Page())) {
			return
		}
	}
}
