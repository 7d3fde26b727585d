package fsformat

import (
	"slices"
	"strings"
)

// Page is the unit in which metadata is stored, cached and leased.
type Page struct {
	ID PageID
	// Holder is the session that has the write lease, or 0. The lease is void once that session has ended.
	Holder SessionID
	// Tenure grows each time a session takes the lease.
	Tenure uint64
	// Applied is the last slot of Holder's journal whose changes the rows include.
	Applied uint64
	// Born is the slot of Holder's journal that created the page. It is 0 once the creator has released the lease, or
	// once recovery has confirmed the page's creation. See [Session.Disowns].
	Born uint64
	Rows []Row // Rows are sorted by key.
	History
}

// Encode returns the content of the page's object.
func (p *Page) Encode() []byte {
	w := newObject(typePage, RowsSize(p.Rows))
	w.pageID(p.ID)
	w.uints(uint64(p.Holder), p.Tenure, p.Applied, p.Born)
	w.rows(p.Rows)
	if w.generation(p.Generation) {
		w.count(len(p.Saved))
		for _, s := range p.Saved {
			w.uints(uint64(s.From), uint64(s.To))
		}
	}
	return w.finish()
}

// DecodePage decodes the object of the page id. It fails with Corrupt if the object is damaged or
// holds another page.
func DecodePage(id PageID, b []byte) (p Page, err error) {
	err = decodeObject(b, typePage, "page", func(r *reader) {
		p = Page{ID: r.pageID(), Holder: r.session(), Tenure: r.uint64(), Applied: r.uint64(), Born: r.uint64()}
		r.require(p.ID == id)
		p.Rows = r.rows(id, false)
		if p.Generation = r.generation(); p.Generation != 0 {
			p.Saved = readList(r, func() Span {
				s := Span{Generation(r.uint32()), Generation(r.uint32())}
				r.require(s.From < s.To && s.To <= p.Generation)
				return s
			})
		}
	})
	return p, err
}

// Search returns the index of the first row whose key is at least key, and whether the keys are equal.
func (p *Page) Search(key string) (int, bool) {
	return slices.BinarySearchFunc(p.Rows, key, func(r Row, key string) int { return strings.Compare(r.Key, key) })
}

// Get returns the value of a row, or "" if the page has no such row.
func (p *Page) Get(key string) string {
	if i, ok := p.Search(key); ok {
		return p.Rows[i].Value
	}
	return ""
}

// Set changes a row and returns its previous value. An empty value deletes the row.
func (p *Page) Set(key, value string) (old string) {
	i, found := p.Search(key)
	if found {
		old = p.Rows[i].Value
	}
	switch {
	case found && value == "":
		p.Rows = slices.Delete(p.Rows, i, i+1)
	case found:
		p.Rows[i].Value = value
	case value != "":
		p.Rows = slices.Insert(p.Rows, i, Row{key, value})
	}
	return old
}

// WithPrefix returns the rows whose keys start with prefix. The result is valid until the page changes.
func (p *Page) WithPrefix(prefix string) []Row {
	first, _ := p.Search(prefix)
	rest := p.Rows[first:]
	n, _ := slices.BinarySearchFunc(rest, prefix, func(r Row, prefix string) int {
		if strings.HasPrefix(r.Key, prefix) {
			return -1
		}
		return 1
	})
	return rest[:n:n]
}

// IsSplit reports whether the entries of a directory page have moved to its children. A split is permanent.
func (p *Page) IsSplit() bool { return p.Get(SplitKey) != "" }

// HasMoved reports whether a file has moved from this page to [Ino.OwnPage]. The file never moves back.
func (p *Page) HasMoved(ino Ino) bool { return !ino.IsDir() && p.Get(ino.RowKey(MovedRow)) != "" }
