package listing

import (
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Options select the keys that a Walk lists.
type Options struct {
	Bucket    string
	Prefix    string // Prefix restricts the listing to keys that begin with it.
	Delimiter string // Delimiter, if not empty, groups the keys with a common prefix into one item.
	After     string // After is the exclusive start. If it is a common prefix, all keys under it are skipped.
	Removed   bool   // Removed includes removed keys in the listing.
	Describe  bool   // Describe includes each item's metadata, if a replica provides it.
	Headers   bool   // Headers includes the version headers even without Describe.
	Markers   bool   // Markers lists a key whose current version is a delete marker as if it existed.
	Limit     int    // Limit is the maximum number of items, or 0 for no limit.

	// Hint is the result of [Walk.Hint] from an earlier listing with the same bucket, prefix and
	// delimiter. It affects only the cost of the first page.
	Hint Hint
}

// Item is a key, or the common prefix of several keys.
type Item struct {
	Key          string
	Prefix       bool // Key is a common prefix; the other fields are zero
	ReplicaState record.ReplicaState
	Tag          wire.Tag // Tag identifies the content that ReplicaState describes, or is Untagged.
	// Alone reports that no owner in a quorum knows of a noncurrent version, so a scan of the version set would find no
	// such version. It is set only with Options.Markers.
	Alone bool

	Described bool                 // Header is valid, and so is Meta if Options.Describe is set
	Header    record.VersionHeader // Header is zero unless the base is versioned.
	Meta      []byte
	Writer    record.WriterTag // Writer is valid together with Meta.

	Encryption record.Encryption // Encryption is the encryption label of the base record, if Described is set.
}

// Step is the caller's next action. Exactly one field is set.
type Step struct {
	Ask   *wire.List // run a Fetch for this request
	Read  []string   // read these keys from a quorum, then call Found for each
	Items []Item     // return these items to the user, in order
	Done  bool
}

// Limits of a Walk.
const (
	// MaxReads is the maximum number of keys in one Read step.
	MaxReads = 64
	// fewKeys is the minimum page size. A smaller page could be filled by removed keys alone.
	fewKeys = 24
)

// Walk is one listing.
type Walk struct {
	o     Options
	outer level
	inner *level // nested walk that looks for a live key under the outer walk's first common prefix; nil = none
	items []Item
	count int // count is the number of items produced.
	asked int // asked is the number of pages requested.

	slow     map[foci.BackendID]bool // slow holds the backends whose latest request failed or was overdue.
	omitFrom int                     // omitFrom is the number of the next page that may omit tombstones.
}

// level is a walk over the keys of one prefix.
type level struct {
	prefix, delimiter string
	startKey          string  // startKey holds the key after which the next page starts.
	last              bool    // there is no next page
	queue             []entry // entries of the page that are still to be processed
	// resumeKey is where the search for a live key under the current common prefix starts, or is empty if no search is
	// needed. It is set when a backend has returned a removed key and skipped the rest of the prefix, and holds the
	// first such key.
	resumeKey string

	// These fields describe the latest page, and size the requests for the next page.
	entries     int  // entries is the number of distinct keys and common prefixes, including removed keys.
	countBefore int  // countBefore is the number of items that were produced before the page.
	density     Hint // density is the fraction of the entries that each backend returned.
	overlaps    bool // overlaps reports that several backends of a group returned the same entries.
}

// New begins a listing.
func New(o Options) *Walk {
	w := &Walk{o: o, outer: level{prefix: o.Prefix, delimiter: o.Delimiter, startKey: o.After, density: o.Hint}}
	w.slow = map[foci.BackendID]bool{}
	if p, ok := CommonPrefix(o.After, o.Prefix, o.Delimiter); ok && p == o.After {
		w.outer.startKey = Behind(p)
	}
	return w
}

// Next returns the caller's next action.
func (w *Walk) Next() Step {
	for {
		l := w.level()
		full := w.o.Limit > 0 && w.count == w.o.Limit
		switch {
		case len(l.queue) > 0 && !full && w.decided(&l.queue[0]):
			w.consume(l)
		case len(w.items) > 0:
			items := w.items
			w.items = nil
			return Step{Items: items}
		case full:
			return Step{Done: true}
		case len(l.queue) > 0:
			return Step{Read: w.undecided(l)}
		case !l.last:
			return Step{Ask: w.ask(l)}
		case w.inner != nil: // the prefix has no keys
			w.inner = nil
			w.outer.pass(l.prefix)
		default:
			return Step{Done: true}
		}
	}
}

func (w *Walk) level() *level {
	if w.inner != nil {
		return w.inner
	}
	return &w.outer
}

// ask builds the request for the next page.
func (w *Walk) ask(l *level) *wire.List {
	limit := wire.MaxListed
	if left := w.o.Limit - w.count; w.asked == 0 && left > 0 {
		limit = min(limit, max(left, fewKeys))
	}
	w.asked++
	q := &wire.List{
		Bucket: w.o.Bucket, Prefix: l.prefix, After: l.startKey, Limit: uint32(limit),
		Delimiter: l.delimiter, Removed: w.o.Removed && l.delimiter != "", Mode: w.mode(),
	}
	if (w.o.Describe || w.o.Headers) && w.inner == nil {
		q.Describe = wire.AllKeys
	}
	return q
}

// mode returns the options for versioned objects.
func (w *Walk) mode() (m wire.ListMode) {
	if w.o.Describe {
		m = wire.ListHeaders
	} else if w.o.Headers {
		m = wire.ListHeaders | wire.ListNoMeta
	}
	if w.o.Markers {
		m |= wire.ListMarkers
	}
	return m
}

// shows reports whether the listing includes a key in the given state.
func (w *Walk) shows(v *record.ReplicaState) bool {
	return w.mode().Shows(v) || w.o.Removed && v.BaseOp.IsTombstone()
}

// Found supplies the state of a key, as read from a quorum.
func (w *Walk) Found(key string, v record.ReplicaState) {
	l := w.level()
	for i := range l.queue {
		if e := &l.queue[i]; e.Key == key {
			e.Listed = &wire.Listed{Key: key, ReplicaState: v, Tag: e.Tag}
			e.settled = true
			return
		}
	}
}

// decided reports whether a key's state is known.
func (w *Walk) decided(e *entry) bool {
	return e.settled || mutant.On(mutant.RepresentativeUnread) && (e.prefix != "" || w.inner != nil)
}

// undecided returns the upcoming keys on which the owners disagree, and which must be read. For
// a common prefix it considers only the first key.
func (w *Walk) undecided(l *level) (keys []string) {
	maxKeys := MaxReads
	if left := w.o.Limit - w.count; w.o.Limit > 0 {
		maxKeys = min(maxKeys, left)
	}
	if w.inner != nil {
		maxKeys = min(maxKeys, fewKeys) // one live key is enough to confirm the prefix
	}
	prefix := ""
	for i := range l.queue {
		e := &l.queue[i]
		if !e.settled && (e.prefix == "" || e.prefix != prefix) {
			keys = append(keys, e.Key)
		}
		if prefix = e.prefix; len(keys) == maxKeys {
			break
		}
	}
	return keys
}

// consume removes the first key from the queue and decides whether to list it.
func (w *Walk) consume(l *level) {
	e := l.queue[0]
	l.queue = l.queue[1:]
	shown := w.shows(&e.ReplicaState)
	switch {
	case w.inner != nil:
		if shown {
			w.inner = nil
			w.show(Item{Key: l.prefix, Prefix: true})
			w.outer.pass(l.prefix)
		}
	case shown && e.prefix != "":
		w.show(Item{Key: e.prefix, Prefix: true})
		l.pass(e.prefix)
	case shown:
		it := Item{Key: e.Key, ReplicaState: e.ReplicaState, Described: e.Described, Meta: e.Meta, Encryption: e.Encryption, Alone: e.alone}
		if e.Described && e.ReplicaState.BaseOp.IsVersioned() {
			n := min(len(e.Meta), record.VersionHeaderSize)
			it.Described, it.Meta = codec.Unmarshal(e.Meta[:n], &it.Header) == nil, e.Meta[n:]
		}
		if !it.Described || !w.o.Describe {
			it.Meta = nil
		}
		it.Meta, it.Writer = record.CutWriter(it.Meta)
		if e.Tag.Describes(&e.ReplicaState) || mutant.On(mutant.TagUnchecked) {
			it.Tag = e.Tag
		}
		w.show(it)
	case e.prefix != "":
		w.search(l, &e)
	}
}

func (w *Walk) show(it Item) {
	w.items = append(w.items, it)
	w.count++
}

// search handles a key that a backend returned to represent a common prefix, but that turned out to
// be removed. If the page has no other key for the prefix and a backend skipped keys, search starts
// listing the keys under the prefix to find a live key.
func (w *Walk) search(l *level, e *entry) {
	if e.skips && l.resumeKey == "" {
		l.resumeKey = e.Key
	}
	switch {
	case len(l.queue) > 0 && l.queue[0].prefix == e.prefix:
	case l.resumeKey != "" && !mutant.On(mutant.RepresentativeOnly):
		w.inner = &level{prefix: e.prefix, startKey: l.resumeKey}
		l.resumeKey = ""
	default:
		l.resumeKey = ""
	}
}

// pass skips the remaining keys of a common prefix.
func (l *level) pass(prefix string) {
	l.resumeKey = ""
	for len(l.queue) > 0 && l.queue[0].prefix == prefix {
		l.queue = l.queue[1:]
	}
	if !l.last && strings.HasPrefix(l.startKey, prefix) {
		l.startKey = Behind(prefix)
	}
}
