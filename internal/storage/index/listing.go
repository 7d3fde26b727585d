package index

import (
	"bytes"
	"strings"

	"github.com/foci-store/foci"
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
	// Alone reports that the version set names no version except the base. It is false if the row has no summary of the set.
	Alone bool
}

// Tag describes, for listings, an object whose content is a single put or append. An object with
// appends after its base has no tag, because its content has no single hash. A tombstone has no tag
// either.
type Tag struct {
	Has  bool        // the other fields are valid
	Kind Kind        // where the record's content is stored
	Size uint64      // bytes of content
	Time int64       // time of the record's version
	Hash record.Hash // the record's content hash (ADR 0003): of operation, manifest flag, metadata and payload
}

// Kind says where the content of an object is.
type Kind uint8

// These are the kinds of content.
const (
	Whole   Kind = 1 // the content is the record's payload
	Chunked Kind = 2 // the content is in chunks, which the payload lists
)

// Step is the action that a listing takes after a key.
type Step uint8

// These are the steps of a listing.
const (
	Next Step = iota // go on to the next key
	Skip             // skip the remaining keys of the common prefix; same as Next if there is no common prefix
	Stop
)

// Range is a part of a bucket's keys.
type Range struct {
	Bucket    string
	Prefix    string // only keys that begin with Prefix
	After     string // only keys greater than After; "" = from the beginning
	From      string // only keys that are not less than From
	Delimiter string // a key with Delimiter after Prefix belongs to the common prefix ending at its first occurrence; "" = none
}

// Keys calls yield for the keys in r, in order, from one snapshot of the index. The Listing is
// valid only during the call, but its strings may be retained.
//
// For a common prefix, yield receives the first key. The yield function returns Skip to pass over
// the rest of the prefix with a single search, or Next to see the next key, for example because
// this key is deleted.
func (x *Index) Keys(r Range, yield func(*Listing) Step) error {
	lower, upper := r.bounds()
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
				return prefixSuccessor(nameKey(nil, r.Bucket, l.Prefix)), true, nil
			}
		case Next:
		}
		return nil, true, nil
	})
}

// Buckets calls yield, in order, for each bucket that sorts after the given name and has a name
// row, until yield returns false. Each bucket costs one search.
func (x *Index) Buckets(startAfter string, yield func(bucket string) bool) error {
	lower := []byte{rowName}
	if startAfter != "" {
		lower = prefixSuccessor(nameKey(nil, startAfter, ""))
	}
	return x.walk(lower, []byte{rowName + 1}, func(key, _ []byte) (seek []byte, more bool, err error) {
		bucket, _, _ := bytes.Cut(key[1:], []byte{0})
		name := string(bucket)
		return prefixSuccessor(nameKey(nil, name, "")), yield(name), nil
	})
}

// Names calls yield, in order, for the names of all buckets' keys that sort after the given name, until yield returns false.
func (x *Index) Names(after foci.Name, yield func(foci.Name) bool) error {
	lower := append(nameKey(nil, after.Bucket, after.Key), 0)
	return x.each(lower, []byte{rowName + 1}, func(key, _ []byte) (bool, error) {
		bucket, rest, _ := strings.Cut(string(key[1:]), "\x00")
		return yield(foci.Name{Bucket: bucket, Key: rest}), nil
	})
}

// commonPrefix returns the common prefix of a key. The previous argument is the common prefix of the preceding key. If
// the two prefixes are equal, commonPrefix returns that argument.
func commonPrefix(key, prefix, delimiter, previous string) string {
	if delimiter == "" {
		return ""
	}
	i := strings.Index(key[len(prefix):], delimiter)
	if i < 0 {
		return ""
	}
	p := key[:len(prefix)+i+len(delimiter)]
	if p == previous {
		return previous
	}
	return p
}

// parse decodes a name row.
func (l *Listing) parse(row []byte) error {
	var s Summary
	r := codec.NewReader(row)
	s.readState(r)
	if l.Alone = r.More(); l.Alone {
		s.Versions.read(r, s.ReplicaState.Base)
		l.Alone = s.Versions.keepsOnly(s.ReplicaState.Base)
	}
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

// bounds is like [keyBounds], and also applies r.From.
func (r *Range) bounds() (lower, upper []byte) {
	lower, upper = keyBounds(r.Bucket, r.Prefix, r.After)
	if r.From > r.Prefix && r.From > r.After {
		lower = nameKey(nil, r.Bucket, r.From)
	}
	return lower, upper
}

// keyBounds returns the inclusive lower and exclusive upper index keys for a page of a listing.
func keyBounds(bucket, prefix, last string) (lower, upper []byte) {
	lower = nameKey(nil, bucket, prefix)
	upper = prefixSuccessor(lower)
	if last != "" && strings.Compare(last, prefix) >= 0 {
		lower = append(nameKey(nil, bucket, last), 0)
	}
	return lower, upper
}

// prefixSuccessor returns the first key that sorts after all keys with the given prefix. It does not modify
// prefix. No such key exists for a prefix of only 0xff bytes, but no row key begins that way.
func prefixSuccessor(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] != 0xff {
			out := append([]byte(nil), prefix[:i+1]...)
			out[i]++
			return out
		}
	}
	return nil
}
