package upload

import (
	"cmp"
	"iter"
	"slices"
	"unicode/utf8"

	"github.com/foci-store/foci"
)

// Position is a place in a listing of records, which is ordered by object key and then by
// record name. The zero Position is the start.
type Position struct {
	Object foci.Name
	Record string // Record is the key of the record.
}

func (p Position) compare(q Position) int {
	return cmp.Or(cmp.Compare(p.Object.Key, q.Object.Key), cmp.Compare(p.Record, q.Record))
}

// stem returns a fixed-length prefix of the escaped key if the key is so long that its record names
// may be truncated. It returns "" for a shorter key. Record names are in key order except among
// keys with the same stem.
func stem(key string) string {
	const n = maxKey - utf8.UTFMax
	if text := escapes.Replace(key); len(text) >= n {
		return text[:n]
	}
	return ""
}

// InKeyOrder yields the records of a kind that follow a position, ordered by their objects' keys.
// The first callback yields records by name, starting after the given name. The second callback
// returns a record's position. Very long keys are truncated in record names, so their records are
// sorted in memory; see [stem].
func InKeyOrder[T any](kind string, from Position, list func(after string) iter.Seq2[T, error], at func(T) Position) iter.Seq2[T, error] {
	after := from.Record
	if s := stem(from.Object.Key); s != "" {
		after = kind + from.Object.Bucket + "/" + s
	}
	return func(yield func(T, error) bool) {
		var held []T
		heldStem := ""
		flush := func() bool {
			slices.SortFunc(held, func(a, b T) int { return at(a).compare(at(b)) })
			for _, r := range held {
				if at(r).compare(from) > 0 && !yield(r, nil) {
					return false
				}
			}
			held = held[:0]
			return true
		}
		for r, err := range list(after) {
			if err != nil {
				yield(r, err)
				return
			}
			s := stem(at(r).Object.Key)
			if s != heldStem && !flush() {
				return
			}
			if held, heldStem = append(held, r), s; s == "" && !flush() {
				return
			}
		}
		flush()
	}
}
