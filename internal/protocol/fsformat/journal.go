package fsformat

// Slot is one entry of a session's journal. It holds the result of all operations since the previous
// slot, and takes effect as a unit.
type Slot struct {
	// Seal marks the end of a dead session's journal. A seal has no other content.
	Seal bool
	// NextBlock is higher than the number of every block that the session wrote for this slot or an earlier one.
	NextBlock uint64
	Changes   []PageChange
	// Delayed lists the garbage to delete after the grace period. Due lists the garbage to delete as soon as possible.
	Delayed, Due Garbage
	// Generation is the generation in which the slot was written.
	Generation Generation
	// Inodes is the session's net inode count up to this slot: the inodes that it has created in format 2, minus the
	// inodes whose last name it has removed.
	Inodes int64
}

// PageChange holds the new values of the rows that a slot changes in one page.
type PageChange struct {
	Page    PageID
	Created bool  // Created reports that the page did not exist before this slot.
	Rows    []Row // Rows are sorted by key.

	// The remaining fields need format 2.

	// Patches are stripe rows that hold only new extents, sorted by key. Each new extent replaces all extents that it
	// overlaps, and the stripe's other extents stay.
	Patches []Row
	// Parts hold data that was written to the page's stripes, in the order of the writes.
	Parts []BlockPart
}

// BlockPart holds the bytes at offset Off of a block that may not be stored yet.
type BlockPart struct {
	Block BlockID
	Off   int
	Data  string
}

// DataSize returns the number of bytes of file content in the change, including inline content.
func (c *PageChange) DataSize() (n int) {
	for _, part := range c.Parts {
		n += len(part.Data)
	}
	for _, row := range c.Rows {
		if row.Kind() == InlineRow {
			n += len(row.Value)
		}
	}
	return n
}

// Garbage lists the blocks, pages and inodes that have become unreachable.
type Garbage struct {
	Blocks []BlockID
	Pages  []PageID // Each page is garbage together with its child pages and its blocks.
	Inodes []Ino    // Each inode is a file without names, whose rows still exist.
}

// Len returns the number of items.
func (g *Garbage) Len() int { return len(g.Blocks) + len(g.Pages) + len(g.Inodes) }

// Add appends the items of o.
func (g *Garbage) Add(o Garbage) {
	g.Blocks = append(g.Blocks, o.Blocks...)
	g.Pages = append(g.Pages, o.Pages...)
	g.Inodes = append(g.Inodes, o.Inodes...)
}

// Encode returns the content of the slot's object.
func (s *Slot) Encode() []byte {
	size := 0
	for _, c := range s.Changes {
		size += RowsSize(c.Rows) + RowsSize(c.Patches) + 32
		for _, part := range c.Parts {
			size += len(part.Data) + 16
		}
	}
	w := newObject(typeSlot, size)
	w.bool(s.Seal)
	w.uints(s.NextBlock)
	w.count(len(s.Changes))
	for _, c := range s.Changes {
		w.pageID(c.Page)
		w.bool(c.Created)
		w.rows(c.Rows)
	}
	w.garbage(&s.Delayed)
	w.garbage(&s.Due)
	if w.generation(s.Generation) {
		w.smallWrites(s.Changes)
		w.int(s.Inodes)
	}
	return w.finish()
}

// DecodeSlot decodes a journal slot. It fails with Corrupt if the object is damaged.
func DecodeSlot(b []byte) (s Slot, err error) {
	err = decodeObject(b, typeSlot, "journal slot", func(r *reader) {
		s = Slot{Seal: r.bool(), NextBlock: r.uint64()}
		s.Changes = readList(r, func() PageChange {
			id := r.pageID()
			return PageChange{Page: id, Created: r.bool(), Rows: r.rows(id, true)}
		})
		s.Delayed, s.Due = r.garbage(), r.garbage()
		if s.Generation = r.generation(); s.Generation != 0 {
			r.smallWrites(s.Changes)
			s.Inodes = r.int()
		}
	})
	return s, err
}

// smallWrites writes the patches and the parts of each change.
func (w *writer) smallWrites(changes []PageChange) {
	for _, c := range changes {
		w.rows(c.Patches)
		w.count(len(c.Parts))
		for _, part := range c.Parts {
			w.blockID(part.Block)
			w.count(part.Off)
			w.string(part.Data)
		}
	}
}

func (r *reader) smallWrites(changes []PageChange) {
	for i := range changes {
		c := &changes[i]
		c.Patches = r.rows(c.Page, false)
		for _, row := range c.Patches {
			r.require(!r.bad && row.Kind() == StripeRow)
		}
		c.Parts = readList(r, func() BlockPart {
			part := BlockPart{r.blockID(), int(r.upTo(MaxBlockSize)), r.string()}
			r.require(part.Data != "" && part.Off+len(part.Data) <= MaxBlockSize)
			return part
		})
	}
}

// Trash is the content of a trash object or of a held list.
type Trash struct {
	Garbage
	// Generation is the generation in which the garbage became unreachable. Only earlier snapshots can need it.
	Generation Generation
}

// Encode returns the content of the object.
func (g *Trash) Encode() []byte {
	w := newObject(typeTrash, 12*g.Len())
	w.garbage(&g.Garbage)
	w.generation(g.Generation)
	return w.finish()
}

// DecodeTrash decodes a trash object. It fails with Corrupt if the object is damaged.
func DecodeTrash(b []byte) (g Trash, err error) {
	err = decodeObject(b, typeTrash, "trash list", func(r *reader) { g = Trash{r.garbage(), r.generation()} })
	return g, err
}

func (w *writer) garbage(g *Garbage) {
	w.count(len(g.Blocks))
	for _, b := range g.Blocks {
		w.blockID(b)
	}
	w.count(len(g.Pages))
	for _, p := range g.Pages {
		w.pageID(p)
	}
	w.count(len(g.Inodes))
	for _, i := range g.Inodes {
		w.uints(uint64(i))
	}
}

func (r *reader) garbage() Garbage {
	return Garbage{Blocks: readList(r, r.blockID), Pages: readList(r, r.pageID), Inodes: readList(r, r.ino)}
}
