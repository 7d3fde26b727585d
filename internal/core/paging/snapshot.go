package paging

import (
	"sort"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Snapshot is the verified set of records of one version of an object.
type Snapshot struct {
	cfg    Config
	object Object
	spans  []span
	// first is the first page of the listing, with its payload.
	first page
}

// span summarizes one page of the listing.
type span struct {
	from, to foci.Version
	// offset is where the span's content begins within the object.
	offset int64
	// state has the count, sum and size of the span's records.
	state record.ReplicaState
	// listed holds the records themselves, or is nil if they must be listed again.
	listed *Listed
}

// Listed holds the verified records of one page of a snapshot. It is immutable.
type Listed struct {
	span int
	// records holds the page's records, except those without content.
	records []record.Entry
}

// add adds the entries that belong to the object to the replica state and to the list.
func (l *Listed) add(o *Object, state *record.ReplicaState, entries []wire.FetchedEntry) {
	for i := range entries {
		e := &entries[i].Entry
		if !o.includes(e) {
			continue
		}
		state.Include(e)
		if e.Size > 0 && !e.Op.IsAnnotation() && !e.Op.IsTombstone() {
			l.records = append(l.records, *e)
		}
	}
}

// Inline returns the snapshot of an object whose only record came with the version query.
func Inline(cfg Config, o Object, e record.Entry, meta, payload []byte) *Snapshot {
	entries := []wire.FetchedEntry{{Entry: e, Bytes: uint32(len(payload)), Meta: meta}}
	s := &Snapshot{cfg: cfg, object: o, first: page{entries: entries, body: payload}}
	s.addSpan(entries)
	return s
}

// addSpan appends the summary of the next page of the listing, and returns its replica state.
func (s *Snapshot) addSpan(entries []wire.FetchedEntry) record.ReplicaState {
	next := span{from: entries[0].Version, to: entries[len(entries)-1].Version, offset: s.Size(), listed: &Listed{span: len(s.spans)}}
	next.listed.add(&s.object, &next.state, entries)
	s.spans = append(s.spans, next)
	// Keep the records of the first span, where most reads begin, and of the last two. Late appends are ordered near
	// the end, and a span that has gained an append would no longer match its summary if it were listed again.
	if old := len(s.spans) - 3; old > 0 {
		s.spans[old].listed = nil
	}
	return next.state
}

// Size returns the length of the content.
func (s *Snapshot) Size() int64 {
	if len(s.spans) == 0 {
		return 0
	}
	last := &s.spans[len(s.spans)-1]
	return last.offset + int64(last.state.Size)
}

// Base returns the object's base with its metadata, or nil if the object has only
// appends. The listing of such an object may begin with a base that arrived late.
func (s *Snapshot) Base() *wire.FetchedEntry {
	if s.object.ReplicaState.Base.IsZero() {
		return nil
	}
	return &s.first.entries[0]
}

// spanAt returns the index of the span that holds the byte at an offset.
func (s *Snapshot) spanAt(offset int64) int {
	return max(sort.Search(len(s.spans), func(i int) bool { return s.spans[i].offset > offset })-1, 0)
}
