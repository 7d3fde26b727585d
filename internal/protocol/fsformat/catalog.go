package fsformat

import (
	"cmp"
	"slices"
)

// MaxSnapshots is the number of named snapshots that a file system may have.
const MaxSnapshots = 1024

// MaxCatalogEntries limits the named and the temporary snapshots together.
const MaxCatalogEntries = 2 * MaxSnapshots

// Catalog lists the snapshots of a file system. The zero value stands for a file system of format 1.
//
// A new snapshot always gets the current generation, and the catalog's generation then increases. An outdated copy of
// the catalog therefore still lists every snapshot whose generation is below the copy's generation.
type Catalog struct {
	Generation Generation // Generation is the current generation.
	Edits      uint64     // Edits grows with every change of the catalog.
	Snapshots  []Snapshot // Snapshots are sorted by generation.
	Schedule   Schedule
	Attempts   Attempts
}

// Snapshot describes one snapshot.
type Snapshot struct {
	Generation Generation
	// Name is empty for a temporary snapshot, which users do not see and which ends with its owner's session.
	// Every snapshot starts out temporary.
	Name string
	Time int64 // Time is in Unix nanoseconds.
	// Owner and Seq identify the [Freeze] during which the snapshot was taken.
	Owner SessionID
	Seq   uint32
	// LastSession is the newest session that may have written before the snapshot.
	LastSession SessionID
	// NextBlocks has an entry for each session that continued after the snapshot. The entry is the number of the first
	// block that the session wrote after the snapshot.
	NextBlocks []BlockID
}

// NextBlock returns the entry of NextBlocks for a session.
func (s *Snapshot) NextBlock(id SessionID) (seq uint64, ok bool) {
	for _, b := range s.NextBlocks {
		if b.Session == id {
			return b.Seq, true
		}
	}
	return 0, false
}

// Follows reports whether the snapshot was taken after a block was written.
func (s *Snapshot) Follows(b BlockID) bool {
	next, outlived := s.NextBlock(b.Session)
	return b.Session <= s.LastSession && (!outlived || b.Seq < next)
}

// Before returns the snapshots below a generation.
func (c *Catalog) Before(g Generation) []Snapshot {
	n, _ := slices.BinarySearchFunc(c.Snapshots, g, func(s Snapshot, g Generation) int { return cmp.Compare(s.Generation, g) })
	return c.Snapshots[:n]
}

// In returns the snapshots in a span.
func (c *Catalog) In(s Span) []Snapshot {
	return c.Before(s.To)[len(c.Before(min(s.From, s.To))):]
}

// Needs reports whether a span contains a snapshot. It also reports true if the span might contain a snapshot that was
// taken after this catalog was read.
func (c *Catalog) Needs(s Span) bool {
	return s.From < s.To && (s.To > max(c.Generation, 1) || len(c.In(s)) > 0)
}

// Find returns the snapshot of a generation, or nil.
func (c *Catalog) Find(g Generation) *Snapshot {
	if found := c.In(Span{g, g + 1}); len(found) > 0 {
		return &found[0]
	}
	return nil
}

// Named returns the snapshot that has a name, or nil.
func (c *Catalog) Named(name string) *Snapshot {
	if i := slices.IndexFunc(c.Snapshots, func(s Snapshot) bool { return s.Name == name }); i >= 0 && name != "" {
		return &c.Snapshots[i]
	}
	return nil
}

// Visible returns the snapshots that have names.
func (c *Catalog) Visible() []Snapshot {
	return slices.DeleteFunc(slices.Clone(c.Snapshots), func(s Snapshot) bool { return s.Name == "" })
}

// Encode returns the content of the catalog's object.
func (c *Catalog) Encode() []byte {
	w := newObject(typeCatalog, 64*len(c.Snapshots))
	w.generation(c.Generation)
	w.uints(c.Edits)
	w.count(len(c.Snapshots))
	for _, s := range c.Snapshots {
		w.uints(uint64(s.Generation))
		w.string(s.Name)
		w.int(s.Time)
		w.uints(uint64(s.Owner), uint64(s.Seq), uint64(s.LastSession))
		w.count(len(s.NextBlocks))
		for _, b := range s.NextBlocks {
			w.blockID(b)
		}
	}
	w.schedule(c.Schedule, c.Attempts)
	return w.finish()
}

// DecodeCatalog decodes the catalog. It fails with Corrupt if the object is damaged.
func DecodeCatalog(b []byte) (c Catalog, err error) {
	err = decodeObject(b, typeCatalog, "list of snapshots", func(r *reader) {
		c = Catalog{Generation: r.generation(), Edits: r.uint64()}
		r.require(c.Generation != 0)
		var previous Generation
		entries := 0
		c.Snapshots = readList(r, func() Snapshot {
			s := Snapshot{
				Generation: r.generation(), Name: r.string(), Time: r.int(), Owner: r.session(), Seq: r.uint32(),
				LastSession: r.session(), NextBlocks: readList(r, r.blockID),
			}
			r.require(previous < s.Generation && s.Generation < c.Generation && (s.Name == "" || ValidName(s.Name)))
			previous, entries = s.Generation, entries+1
			r.require(entries <= MaxCatalogEntries)
			return s
		})
		c.Schedule, c.Attempts = r.schedule()
	})
	return c, err
}
