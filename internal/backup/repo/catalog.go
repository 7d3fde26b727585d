package repo

import (
	"cmp"
	"context"
	"slices"

	"github.com/foci-store/foci/internal/backup/archive"
)

// Catalog is the merged layers of a part.
type Catalog struct {
	// Entries is ascending and must not be modified.
	Entries []Entry

	// Damage describes the damage of a catalog from [Salvage], or is nil.
	Damage error
	// Partial reports that entries were lost to the damage. Missing is then the number of objects that the lost entries
	// listed.
	Partial bool
	Missing uint64

	// salvages makes a read accept a record that the store has repaired. A verification must report such a record.
	salvages bool

	store Store
	part  Part
	all   []Entry // all is like Entries, but also has the entries of deleted keys.
	packs []pack  // packs is ascending by number.
}

// Load reads the catalog of a part.
func Load(ctx context.Context, s Store, p Part) (*Catalog, error) {
	return loadWith(s, p, func(file Layer) (layer, error) { return readLayer(ctx, s, &p, file) })
}

// loadWith merges the layers that read returns, beginning with the oldest.
func loadWith(s Store, p Part, read func(Layer) (layer, error)) (*Catalog, error) {
	c := &Catalog{store: s, part: p}
	var upper []Entry // The upper layers are small, so they are merged with each other first.
	for i, file := range p.Layers {
		l, err := read(file)
		if err != nil {
			return nil, err
		}
		for k := range l.entries {
			l.entries[k].layer = uint8(i)
		}
		if c.packs = l.packs; i == 0 {
			c.all = l.entries
		} else {
			upper = merge(upper, l.entries)
		}
	}
	c.setEntries(merge(c.all, upper))
	for i := range c.Entries {
		for _, piece := range c.Entries[i].Pieces {
			if at, ok := c.findPack(piece.pack); !ok || int64(piece.offset)+piece.Size() > int64(c.packs[at].size) {
				return nil, damaged(s, p.path(""), corrupt("the catalog has a record outside its packs"))
			}
		}
	}
	return c, nil
}

func isDeleted(e Entry) bool { return e.Kind == deleted }

func (c *Catalog) setEntries(all []Entry) {
	if c.all, c.Entries = all, all; slices.ContainsFunc(all, isDeleted) {
		c.Entries = slices.DeleteFunc(slices.Clone(all), isDeleted)
	}
}

// merge merges two ascending lists, without modifying them. If both lists have the same key, the entry of the newer
// list wins.
func merge(older, newer []Entry) []Entry {
	if len(newer) == 0 {
		return older
	}
	all := make([]Entry, 0, len(older)+len(newer))
	for i := range newer {
		n, found := Search(older, newer[i].Key)
		all = append(append(all, older[:n]...), newer[i])
		if older = older[n:]; found {
			older = older[1:]
		}
	}
	return append(all, older...)
}

// Search returns the position of a key among ascending entries, and reports whether the key is there.
func Search(entries []Entry, k Key) (int, bool) {
	return slices.BinarySearchFunc(entries, k, func(e Entry, k Key) int { return e.Key.Compare(k) })
}

// Find returns the entry of a key, or nil.
func (c *Catalog) Find(k Key) *Entry {
	if at, ok := Search(c.Entries, k); ok {
		return &c.Entries[at]
	}
	return nil
}

func (c *Catalog) findPack(number uint32) (int, bool) {
	return slices.BinarySearchFunc(c.packs, number, func(p pack, n uint32) int { return cmp.Compare(p.number, n) })
}

// usedBytes returns, for each pack, the number of its bytes that the entries refer to.
func (c *Catalog) usedBytes() []int64 {
	used := make([]int64, len(c.packs))
	for i := range c.Entries {
		for k := range c.Entries[i].Pieces {
			p := &c.Entries[i].Pieces[k]
			at, _ := c.findPack(p.pack)
			used[at] += p.Size()
		}
	}
	return used
}

// count sets the totals of the part.
func (c *Catalog) count() {
	p := &c.part
	p.Counts, p.Locks, p.Files, p.Size = archive.Counts{}, 0, len(p.Layers)+len(c.packs), 0
	for _, l := range p.Layers {
		p.Size += l.Size
	}
	for i := range c.packs {
		p.Size += int64(c.packs[i].size)
	}
	for i := range c.Entries {
		switch e := &c.Entries[i]; e.Kind {
		case Lock:
			p.Locks++
		case Live, Removed:
			e.addTo(&p.Counts)
		}
	}
}

func (e *Entry) addTo(c *archive.Counts) {
	if c.Objects++; e.Kind == Live {
		c.Live++
	}
	for i := range e.Pieces {
		p := &e.Pieces[i]
		if c.Bytes += uint64(p.length); p.Flags&Chunk == 0 {
			c.Records++
		} else if c.Chunks++; p.Flags&Shared != 0 {
			c.Shared++
		}
	}
}
