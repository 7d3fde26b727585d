package fsformat

import (
	"fmt"
	"strings"

	"github.com/cespare/xxhash/v2"
)

// Generation numbers the periods between snapshots. A snapshot shows the file system at the end of one
// generation. Generation 0 is the time during which the file system had format 1.
type Generation uint32

// Span is the range of generations [From, To).
type Span struct{ From, To Generation }

// Contains reports whether a generation is in the span.
func (s Span) Contains(g Generation) bool { return s.From <= g && g < s.To }

// History says where the snapshots find the rows of a page.
type History struct {
	// Generation is the generation of the last change of the rows. Snapshots of this generation or a later one read the
	// live page, not a saved copy.
	Generation Generation
	// Saved has one span for each saved copy of the page, oldest first. The snapshots in a span read that copy.
	Saved []Span
}

// KeyAt returns the key of the object that holds the page's rows for a snapshot. It returns false if the page
// is newer than the snapshot, or if the snapshot has been removed.
func (p *Page) KeyAt(snapshot Generation) (string, bool) {
	if p.Generation <= snapshot {
		return p.ID.Key(), true
	}
	for _, s := range p.Saved {
		if s.Contains(snapshot) {
			return p.ID.SavedKey(s), true
		}
	}
	return "", false
}

// KeyPrefix returns the common prefix of the keys that belong to the span. The argument is [SavedPrefix] or
// [HeldPrefix]. The objects under such a key are needed only while the span contains a snapshot.
func (s Span) KeyPrefix(prefix string) string {
	return fmt.Sprintf("%s%08x/%08x/", prefix, uint32(s.From), uint32(s.To))
}

// ParseSpanKey returns the span of a key that starts with a result of [Span.KeyPrefix].
func ParseSpanKey(prefix, key string) (Span, bool) {
	n := hexFields(strings.TrimPrefix(key, prefix))
	s := Span{Generation(n[0]), Generation(n[1])}
	return s, strings.HasPrefix(key, s.KeyPrefix(prefix))
}

// SavedKey returns the key of a saved copy of the page.
func (p PageID) SavedKey(s Span) string { return s.KeyPrefix(SavedPrefix) + p.Key() }

// HeldKey returns the key of a held list. A held list is an encoded [Trash] that names garbage which a snapshot still
// needs. That garbage cannot be deleted until the snapshot is removed. The key depends on the content, so mounts that
// process the same trash store only one list.
func HeldKey(snapshot Generation, content []byte) string {
	return fmt.Sprintf("%s%016x", Span{snapshot, snapshot + 1}.KeyPrefix(HeldPrefix), xxhash.Sum64(content))
}
