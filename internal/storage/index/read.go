package index

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/foci-store/foci"
)

// rowBytes is a buffer size that fits most rows.
const rowBytes = 192

// peek looks up a key in memory and appends its row to dst. row is nil if the key has no row. If the caller must search
// Pebble, peek instead returns the cache in which the caller should store the result.
func (x *Index) peek(dst, key []byte) (row []byte, recent *recentRows) {
	hash := hashOf(key)
	x.mu.RLock()
	defer x.mu.RUnlock()
	for _, t := range [2]*table{x.active, x.frozen} {
		if t == nil {
			continue
		}
		if r, found := t.get(key, hash); found {
			if r.deleted {
				return nil, nil
			}
			return append(dst, r.row...), nil
		}
	}
	if row, found := x.recent.get(dst, key, hash); found {
		return row, nil
	}
	return nil, x.recent
}

// get appends the row for key to dst and returns the result, or nil if there is no such row.
func (x *Index) get(dst, key []byte) ([]byte, error) {
	row, recent := x.peek(dst, key)
	if recent == nil {
		return row, nil
	}
	v, closer, err := pebbleOf(x).Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		recent.add(key, nil)
		return nil, nil
	}
	if err != nil {
		return nil, Damaged(err)
	}
	row = append(dst, v...)
	if err := closer.Close(); err != nil {
		return nil, Damaged(err)
	}
	recent.add(key, row[len(dst):])
	return row, nil
}

// Object returns the row of an object; ok is false if there is none.
func (x *Index) Object(id *foci.ID) (s Summary, ok bool, err error) {
	if x.ids.lacks(id) {
		return s, false, nil
	}
	var buf [1 + keyLen]byte
	var dst [rowBytes]byte
	row, err := x.get(dst[:0], objectKey(buf[:0], id))
	if err != nil || row == nil {
		return s, false, err
	}
	return parseObject(id, row)
}

// Absent is like Object but optimized for an object that probably does not exist, for which it
// returns the zero Summary. It also uses the Bloom filters of Pebble's lowest level, which cuts
// the cost of a miss to a third while the id filter is incomplete.
func (x *Index) Absent(id *foci.ID) (s Summary, err error) {
	if x.ids.lacks(id) {
		return s, nil
	}
	var buf [1 + keyLen]byte
	var dst [rowBytes]byte
	key := objectKey(buf[:0], id)
	if row, recent := x.peek(dst[:0], key); recent == nil {
		if row == nil {
			return s, nil
		}
		s, _, err = parseObject(id, row)
		return s, err
	}
	it, err := pebbleOf(x).NewIter(&pebble.IterOptions{UseL6Filters: true})
	if err != nil {
		return s, Damaged(err)
	}
	if it.SeekPrefixGE(key) {
		s, _, err = parseObject(id, it.Value())
	}
	if e := it.Close(); err == nil {
		err = Damaged(e)
	}
	return s, err
}

// Version returns the version row of a transaction; ok is false if there is none.
// Objects with one transaction have no version rows.
func (x *Index) Version(id *foci.ID, v foci.Version) (p Placed, ok bool, err error) {
	var buf [1 + keyLen + 16]byte
	var dst [rowBytes]byte
	row, err := x.get(dst[:0], versionKey(buf[:0], id, v))
	if err != nil || row == nil {
		return p, false, err
	}
	p, err = parsePlaced(v, row)
	return p, err == nil, err
}

// Versions calls yield, in order, for an object's version rows starting at the given version, until
// yield returns false.
func (x *Index) Versions(id *foci.ID, from foci.Version, yield func(Placed) bool) error {
	lower := versionKey(nil, id, from)
	upper := append(append([]byte{}, lower[:1+keyLen]...), 0xff) // no version begins with 0xff
	return x.each(lower, upper, func(key, row []byte) (bool, error) {
		p, err := placedOf(key, row)
		return err == nil && yield(p), err
	})
}

// placedOf reads a version row.
func placedOf(key, row []byte) (p Placed, err error) {
	v, err := keyVersion(key)
	if err != nil {
		return p, err
	}
	return parsePlaced(v, row)
}

// Objects calls yield for the objects and chunks with from <= id <= to, in order, from one
// snapshot, until yield returns false. The summary is valid only during the call.
func (x *Index) Objects(from, to foci.ID, yield func(foci.ID, *Summary) bool) error {
	return x.NamedObjects(from, to, func(id foci.ID, _ []byte, s *Summary) bool { return yield(id, s) })
}

// NamedObjects is like Objects, and also passes the name (bucket, NUL, key) if the row has it. Rows of chunks and of
// objects with long names have none. The name is valid only during the call.
func (x *Index) NamedObjects(from, to foci.ID, yield func(id foci.ID, name []byte, s *Summary) bool) error {
	var s Summary
	return x.each(objectKey(nil, &from), append(objectKey(nil, &to), 0), func(key, row []byte) (bool, error) {
		rest, named, b, ok := takeIDSuffix(row)
		id, fits := rowID(key, rest, named)
		if !ok || !fits {
			return false, badRow("object")
		}
		if bytes.Compare(id[:], from[:]) < 0 || bytes.Compare(id[:], to[:]) > 0 { // only the key prefix is in range
			return true, nil
		}
		var err error
		s, err = parseSummary(b)
		if !named {
			rest = nil
		}
		return err == nil && yield(id, rest, &s), err
	})
}

// Hint returns the row of a hint, nil if there is none.
func (x *Index) Hint(g foci.Group, id *foci.ID) ([]byte, error) {
	return x.get([]byte{}, hintKey(nil, g, id))
}

// Hints calls yield for the hints that follow the given group and id, ordered by group and id,
// until yield returns false.
func (x *Index) Hints(g foci.Group, startID *foci.ID, yield func(g foci.Group, id foci.ID, row []byte) bool) error {
	return x.each(append(hintKey(nil, g, startID), 0), []byte{rowHint + 1}, func(key, row []byte) (bool, error) {
		g, id, ok := parseHintKey(key)
		if !ok {
			return false, badRow("hint")
		}
		return yield(g, id, row), nil
	})
}

// each calls yield for the rows in [lower, upper) until yield returns false or an error. key
// and row are valid only during the call. The range must not span several row kinds.
func (x *Index) each(lower, upper []byte, yield func(key, row []byte) (more bool, err error)) error {
	return x.walk(lower, upper, func(key, row []byte) ([]byte, bool, error) {
		more, err := yield(key, row)
		return nil, more, err
	})
}

// walk is like each, but yield may return a key to seek to.
func (x *Index) walk(lower, upper []byte, yield func(key, row []byte) (seek []byte, more bool, err error)) error {
	if bytes.Compare(lower, upper) >= 0 {
		return nil // for example, a listing that starts after the end of its prefix
	}
	s, err := x.scan(lower, upper)
	if err != nil {
		return err
	}
	more := true
	for ok := s.seek(lower); ok && more && err == nil; {
		var seek []byte
		seek, more, err = yield(s.key, s.row)
		switch {
		case !more || err != nil:
		case seek != nil:
			ok = s.seek(seek)
		default:
			ok = s.next()
		}
	}
	if e := s.close(); err == nil {
		err = e
	}
	return err
}

// Dump returns all rows as text, for tests that compare indexes. It omits the cursor, because two equal indexes can
// have their cursors on different sides of a record that changes no row. It omits the rows of replaced forms, which may
// outlast their segments. It also omits the upload rows and the staged rows, because the backfill may turn a staged row
// into an upload row at any time.
func (x *Index) Dump() ([]byte, error) {
	var out []byte
	for _, kind := range []byte(rowKinds) {
		if kind == rowUploads || kind == rowStaged {
			continue
		}
		err := x.each([]byte{kind}, []byte{kind + 1}, func(key, row []byte) (bool, error) {
			if !bytes.Equal(key, metaCursor) && !bytes.HasPrefix(key, metaReplaced) {
				out = fmt.Appendf(out, "%q %x\n", key, row)
			}
			return true, nil
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}
