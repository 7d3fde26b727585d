package index

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/foci-store/foci"
)

// scan iterates over a snapshot of the rows of one kind. Rows in the in-memory tables override
// Pebble's.
type scan struct {
	walks       []*walk // one per in-memory table, newest first
	db          cursor
	pebbleValid bool // the iterator of Pebble has a row

	walksAtKey  uint8  // bit set of the walks that are at the current key
	pebbleAtKey bool   // Pebble's iterator is at the current key
	key         []byte // key of the current row
	row         []byte
}

// cursor is the subset of [pebble.Iterator] that a scan uses.
type cursor interface {
	SeekGE(key []byte) bool
	Next() bool
	Key() []byte
	Value() []byte
	Error() error
	Close() error
}

// scan starts a scan of the rows in [lower, upper). The range must cover only one row kind.
func (x *Index) scan(lower, upper []byte) (*scan, error) {
	s := new(scan)
	x.mu.RLock()
	tables := [2]*table{x.active, x.frozen}
	for _, t := range tables {
		if w := t.newWalk(&x.mu, kindOf(lower), upper); w != nil {
			s.walks = append(s.walks, w)
		}
	}
	var err error
	s.db, err = pebbleOf(x).NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	x.mu.RUnlock()
	if err != nil {
		s.closeWalks()
		return nil, Damaged(err)
	}
	return s, nil
}

// seek goes to the first row at or after key, and reports whether there is one.
func (s *scan) seek(key []byte) bool {
	for _, w := range s.walks {
		w.seek(key)
	}
	s.pebbleValid = s.db.SeekGE(key)
	return s.settle()
}

// next goes to the next row and reports whether there is one.
func (s *scan) next() bool {
	s.pass()
	return s.settle()
}

// pass advances every source that is at the current key.
func (s *scan) pass() {
	for i, w := range s.walks {
		if s.walksAtKey&(1<<i) != 0 {
			w.next()
		}
	}
	if s.pebbleAtKey {
		s.pebbleValid = s.db.Next()
	}
}

// settle moves to the smallest row that is not deleted.
func (s *scan) settle() bool {
	for {
		var newest *walked
		s.walksAtKey, s.pebbleAtKey, s.key = 0, s.pebbleValid, nil
		if s.pebbleValid {
			s.key = s.db.Key()
		}
		for i, w := range s.walks {
			r := w.current()
			if r == nil {
				continue
			}
			c := -1
			if s.key != nil {
				c = bytes.Compare(r.key, s.key)
			}
			switch {
			case c < 0:
				newest, s.key, s.walksAtKey, s.pebbleAtKey = r, r.key, 1<<i, false
			case c == 0:
				if s.walksAtKey == 0 { // Pebble's row
					newest = r
				}
				s.walksAtKey |= 1 << i
			}
		}
		switch {
		case s.key == nil:
			return false
		case newest == nil:
			s.row = s.db.Value()
			return true
		case !newest.deleted:
			s.row = newest.row
			return true
		}
		s.pass()
	}
}

// err returns the error that ended the scan early, if any. close returns it too.
func (s *scan) err() error { return Damaged(s.db.Error()) }

func (s *scan) closeWalks() {
	for _, w := range s.walks {
		w.close()
	}
}

func (s *scan) close() error {
	s.closeWalks()
	return Damaged(s.db.Close())
}

// Ascending looks up objects in ascending id order in a snapshot of the index. Neighboring
// lookups share blocks, so each takes a third of the time of [Index.Object]. The snapshot holds
// memory until Close. It is not safe for concurrent use.
type Ascending struct{ objects, versions *scan }

// Ascending starts a series of lookups in ascending id order.
func (x *Index) Ascending() (*Ascending, error) {
	objects, err := x.scan([]byte{rowObject}, []byte{rowObject + 1})
	if err != nil {
		return nil, err
	}
	versions, err := x.scan([]byte{rowVersion}, []byte{rowVersion + 1})
	if err != nil {
		return nil, errors.Join(err, objects.close())
	}
	return &Ascending{objects, versions}, nil
}

// Object is like [Index.Object] but reads the snapshot.
func (a *Ascending) Object(id *foci.ID) (s Summary, ok bool, err error) {
	var buf [1 + keyLen]byte
	key := objectKey(buf[:0], id)
	if !a.objects.seek(key) || !bytes.Equal(a.objects.key, key) {
		return s, false, a.objects.err()
	}
	return parseObject(id, a.objects.row)
}

// Versions is like [Index.Versions] but reads the snapshot.
func (a *Ascending) Versions(id *foci.ID, from foci.Version, yield func(Placed) bool) error {
	var buf [1 + keyLen + 16]byte
	key := versionKey(buf[:0], id, from)
	for ok := a.versions.seek(key); ok && bytes.HasPrefix(a.versions.key, key[:1+keyLen]); ok = a.versions.next() {
		p, err := placedOf(a.versions.key, a.versions.row)
		if err != nil || !yield(p) {
			return err
		}
	}
	return a.versions.err()
}

// Close releases the snapshot.
func (a *Ascending) Close() error { return errors.Join(a.objects.close(), a.versions.close()) }
