package index

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/foci-store/foci"
)

// scan goes through the rows of one kind at one moment: those of the tables over
// those of Pebble.
type scan struct {
	walks []*walk // of the newest table first
	db    cursor
	more  bool // the iterator of Pebble has a row

	equal uint8  // which of the walks have the key in hand
	ours  bool   // so has Pebble's iterator
	key   []byte // the row in hand
	row   []byte
}

// cursor is a [pebble.Iterator].
type cursor interface {
	SeekGE(key []byte) bool
	Next() bool
	Key() []byte
	Value() []byte
	Error() error
	Close() error
}

// scan begins a scan of the rows from lower up to, not including, upper, which are
// of one kind.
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
	s.more = s.db.SeekGE(key)
	return s.settle()
}

// next goes to the next row and reports whether there is one.
func (s *scan) next() bool {
	s.pass()
	return s.settle()
}

// pass leaves the key in hand.
func (s *scan) pass() {
	for i, w := range s.walks {
		if s.equal&(1<<i) != 0 {
			w.next()
		}
	}
	if s.ours {
		s.more = s.db.Next()
	}
}

// settle takes the least row that is not deleted.
func (s *scan) settle() bool {
	for {
		var newest *walked
		s.equal, s.ours, s.key = 0, s.more, nil
		if s.more {
			s.key = s.db.Key()
		}
		for i, w := range s.walks {
			r := w.now()
			if r == nil {
				continue
			}
			c := -1
			if s.key != nil {
				c = bytes.Compare(r.key, s.key)
			}
			switch {
			case c < 0:
				newest, s.key, s.equal, s.ours = r, r.key, 1<<i, false
			case c == 0:
				if s.equal == 0 { // Pebble's row
					newest = r
				}
				s.equal |= 1 << i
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

// err is why the last row was not found, unless there is none. close returns it, too.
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

// Ascending looks up objects in the order of their ids, as the index was at one moment.
// Neighbours share what was read, so that a look-up takes a third of that of
// [Index.Object]. What the index replaces meanwhile stays in memory until Close. One
// goroutine has it for itself.
type Ascending struct{ objects, versions *scan }

// Ascending begins look-ups in the order of ids.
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

// Object is [Index.Object].
func (a *Ascending) Object(id *foci.ID) (s Summary, ok bool, err error) {
	var buf [1 + keyLen]byte
	key := objectKey(buf[:0], id)
	if !a.objects.seek(key) || !bytes.Equal(a.objects.key, key) {
		return s, false, a.objects.err()
	}
	return parseObject(id, a.objects.row)
}

// Versions is [Index.Versions].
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

// Close ends the look-ups.
func (a *Ascending) Close() error { return errors.Join(a.objects.close(), a.versions.close()) }
