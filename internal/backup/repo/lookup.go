package repo

import "github.com/foci-store/foci/internal/backup/archive"

// Lookup finds the objects of a catalog by their keys. It is safe for concurrent use, and unwraps each key of a pack once.
type Lookup struct{ reader *reader }

// Lookup returns random access to the catalog's objects. unwrap is as in [archive.Reader].
func (c *Catalog) Lookup(unwrap archive.UnwrapFunc) Lookup {
	return Lookup{c.newReader(unwrap)}
}

// Object returns the object with a key, or nil if the catalog has no records for that key.
func (l Lookup) Object(k Key) *Object {
	e := l.reader.Find(k)
	if e == nil || len(e.Pieces) == 0 {
		return nil
	}
	return &Object{Entry: e, reader: l.reader, frames: make([][]byte, len(e.Pieces))}
}
