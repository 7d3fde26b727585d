package index

import (
	"bytes"
	"strings"

	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Listing is the index entry for one key of a bucket.
type Listing struct {
	Key          string
	ReplicaState record.ReplicaState // without the watermark
	Tag          Tag
	Loc          segment.Loc // location of the content record; zero if there are several
	Prefix       string      // the common prefix that Key belongs to; "" if there is none
}

// Tag is what a listing shows of an object whose content is one put or append. An
// object with appends above a base has none: its content has no hash of its own. A
// tombstone has none either.
type Tag struct {
	Has  bool        // the other fields are valid
	Kind Kind        // of the record
	Size uint64      // bytes of content
	Time int64       // of the record's version
	Hash record.Hash // the record's content hash (ADR 0003): of operation, manifest flag, metadata and payload
}

// Kind says where the content of an object is.
type Kind uint8

// The kinds of content.
const (
	Whole   Kind = 1 // the record's payload
	Chunked Kind = 2 // in chunks; the payload is the head that names them
)

// Step is what a listing does after a key.
type Step uint8

// The steps of a listing.
const (
	Next Step = iota // go on to the next key
	Skip             // go on after the keys of the common prefix; without one, as Next
	Stop
)

// Range is a part of a bucket's keys.
type Range struct {
	Bucket    string
	Prefix    string // the keys begin with it
	After     string // the keys are greater; "" = from the beginning
	Delimiter string // a key with Delimiter after Prefix belongs to the common prefix ending at its first occurrence; "" = none
}

// Keys calls yield for the keys in r, in order, from one snapshot of the index. The Listing is
// valid only during the call, but its strings may be retained.
//
// For a common prefix, yield receives the first key. It returns Skip to pass over the rest of
// the prefix with a single search, or Next to see the next key, for example because this key is
// deleted.
func (x *Index) Keys(r Range, yield func(*Listing) Step) error {
	lower, upper := keyBounds(r.Bucket, r.Prefix, r.After)
	skip := len(nameKey(nil, r.Bucket, ""))
	var l Listing
	return x.walk(lower, upper, func(key, row []byte) (seek []byte, more bool, err error) {
		if err := l.parse(row); err != nil {
			return nil, false, err
		}
		l.Key = string(key[skip:])
		l.Prefix = commonPrefix(l.Key, r.Prefix, r.Delimiter, l.Prefix)
		switch yield(&l) {
		case Stop:
			return nil, false, nil
		case Skip:
			if l.Prefix != "" {
				return after(nameKey(nil, r.Bucket, l.Prefix)), true, nil
			}
		case Next:
		}
		return nil, true, nil
	})
}

// Buckets calls yield, in order, for each bucket that sorts after above and has a name row,
// until yield returns false. Each bucket costs one search.
func (x *Index) Buckets(above string, yield func(bucket string) bool) error {
	lower := []byte{rowName}
	if above != "" {
		lower = after(nameKey(nil, above, ""))
	}
	return x.walk(lower, []byte{rowName + 1}, func(key, _ []byte) (seek []byte, more bool, err error) {
		bucket, _, _ := bytes.Cut(key[1:], []byte{0})
		name := string(bucket)
		return after(nameKey(nil, name, "")), yield(name), nil
	})
}

// commonPrefix returns the common prefix of a key. If it equals last, the previous result, last
// is returned.
func commonPrefix(key, prefix, delimiter, last string) string {
	if delimiter == "" {
		return ""
	}
	i := strings.Index(key[len(prefix):], delimiter)
	if i < 0 {
		return ""
	}
	p := key[:len(prefix)+i+len(delimiter)]
	if p == last {
		return last
	}
	return p
}

// parse decodes a name row.
func (l *Listing) parse(row []byte) error {
	var s Summary
	r := codec.NewReader(row)
	s.readState(r)
	if r.Bad() {
		return badRow("name")
	}
	l.ReplicaState, l.Tag, l.Loc = s.ReplicaState, s.tag(), s.Loc
	return nil
}

// tag is the tag of an object.
func (s *Summary) tag() Tag {
	if !s.Sole || !s.ReplicaState.Exists() {
		return Tag{}
	}
	kind := Whole
	if s.Entry.Manifest {
		kind = Chunked
	}
	return Tag{Has: true, Kind: kind, Size: s.Entry.Size, Time: s.Entry.Version.Time, Hash: s.Entry.Hash}
}

// keyBounds are the first row of a page of keys, and the first after it.
func keyBounds(bucket, prefix, last string) (lower, upper []byte) {
	lower = nameKey(nil, bucket, prefix)
	upper = after(lower)
	if last != "" && strings.Compare(last, prefix) >= 0 {
		lower = append(nameKey(nil, bucket, last), 0)
	}
	return lower, upper
}

// after returns the first key after all those that begin with prefix, which is not
// changed. A prefix that is only 0xff bytes has none; no row's key begins so.
func after(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] != 0xff {
			out := append([]byte(nil), prefix[:i+1]...)
			out[i]++
			return out
		}
	}
	return nil
}
