package listing

import (
	"strings"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Options say which keys a Walk lists.
type Options struct {
	Bucket    string
	Prefix    string // the keys begin with it
	Delimiter string // makes one item of the keys of a common prefix; "" = none
	After     string // list only greater keys; a common prefix stands for all its keys
	Removed   bool   // removed keys are items too
	Describe  bool   // items have metadata, as far as a replica tells it
	Limit     int    // the most items; 0 = all
}

// Item is a key, or the common prefix of several keys.
type Item struct {
	Key          string
	Prefix       bool // Key is a common prefix; the other fields are zero
	ReplicaState record.ReplicaState
	Tag          wire.Tag // Untagged, or of the content that ReplicaState counts

	Described bool // Meta is valid
	Meta      []byte
}

// Step is what to do next; exactly one field is set.
type Step struct {
	Ask   *wire.List // ask all backends of a quorum of groups, then call Pages
	Read  []string   // read these keys from a quorum, then call Found for each
	Items []Item     // for the caller, in order
	Done  bool
}

// Limits of a Walk.
const (
	// MaxReads is the most keys of one Read.
	MaxReads = 64
	// fewKeys is the minimum page size, because removed keys take up part of a page.
	fewKeys = 24
)

// Walk is one listing.
type Walk struct {
	o     Options
	outer level
	inner *level // searches for a key of outer's first common prefix; nil = none
	items []Item
	count int // items so far
	asked int // pages so far
}

// level is a walk over the keys of one prefix.
type level struct {
	prefix, delimiter string
	at                string  // the next page is of keys above it
	last              bool    // there is no next page
	queue             []entry // entries of the page that are still to be processed
	// first is the current common prefix's first witness that was removed and after which its
	// backend skipped keys. It is empty if there is none.
	first string
}

// New begins a listing.
func New(o Options) *Walk {
	w := &Walk{o: o, outer: level{prefix: o.Prefix, delimiter: o.Delimiter, at: o.After}}
	if p, ok := CommonPrefix(o.After, o.Prefix, o.Delimiter); ok && p == o.After {
		w.outer.at = Behind(p)
	}
	return w
}

// Next returns what to do.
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
		Bucket: w.o.Bucket, Prefix: l.prefix, After: l.at, Limit: uint32(limit),
		Delimiter: l.delimiter, Removed: w.o.Removed && l.delimiter != "",
	}
	if w.o.Describe && w.inner == nil {
		q.Describe = wire.AllKeys
	}
	return q
}

// Pages takes the pages of all backends of a number of groups.
func (w *Walk) Pages(pages []Page, groups int) {
	l := w.level()
	var more bool
	l.queue, l.at, more = merge(pages, groups, l.prefix, l.delimiter)
	l.last = !more
}

// Found takes the state of a key as read from a quorum.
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
	return e.settled || mutant.On(mutant.WitnessUnread) && (e.prefix != "" || w.inner != nil)
}

// undecided returns the upcoming keys on which the groups disagree, and which must be read. For
// a common prefix it considers only the first key.
func (w *Walk) undecided(l *level) (keys []string) {
	most := MaxReads
	if left := w.o.Limit - w.count; w.o.Limit > 0 {
		most = min(most, left)
	}
	if w.inner != nil {
		most = min(most, fewKeys) // one that exists will do
	}
	prefix := ""
	for i := range l.queue {
		e := &l.queue[i]
		if !e.settled && (e.prefix == "" || e.prefix != prefix) {
			keys = append(keys, e.Key)
		}
		if prefix = e.prefix; len(keys) == most {
			break
		}
	}
	return keys
}

// consume decides on the first key of the queue.
func (w *Walk) consume(l *level) {
	e := l.queue[0]
	l.queue = l.queue[1:]
	shown := e.ReplicaState.Exists() || w.o.Removed && e.ReplicaState.BaseOp.IsTombstone()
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
		it := Item{Key: e.Key, ReplicaState: e.ReplicaState, Described: e.Described, Meta: e.Meta}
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

// search continues after a witness that turned out to be removed. If that was the prefix's last
// witness and a backend skipped keys, search starts listing the keys under the prefix.
func (w *Walk) search(l *level, e *entry) {
	if e.skips && l.first == "" {
		l.first = e.Key
	}
	switch {
	case len(l.queue) > 0 && l.queue[0].prefix == e.prefix:
	case l.first != "" && !mutant.On(mutant.WitnessOnly):
		w.inner = &level{prefix: e.prefix, at: l.first}
		l.first = ""
	default:
		l.first = ""
	}
}

// pass leaves the rest of a common prefix out.
func (l *level) pass(prefix string) {
	l.first = ""
	for len(l.queue) > 0 && l.queue[0].prefix == prefix {
		l.queue = l.queue[1:]
	}
	if !l.last && strings.HasPrefix(l.at, prefix) {
		l.at = Behind(prefix)
	}
}
