package paging

import (
	"errors"

	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// ErrChanged reports that a holder's log differs from the resolved records, usually
// because an append was ordered below the newest record after the version query.
var ErrChanged = errors.New("the log changed after the object was resolved")

// Scanner lists the log of an object from its base to its newest record, and
// compares the listing with the resolved replica state.
type Scanner struct {
	snapshot *Snapshot
	next     wire.Fetch
	total    record.ReplicaState
}

// NewScanner returns a scanner whose first request also asks for payload, up to the number of bytes in the prefetch
// argument.
func NewScanner(cfg Config, o Object, prefetch uint32) Scanner {
	return Scanner{
		snapshot: &Snapshot{cfg: cfg, object: o},
		next:     wire.Fetch{ID: o.ID, From: o.ReplicaState.Base, To: o.ReplicaState.Newest, Limit: cfg.Entries, MaxBytes: min(prefetch, cfg.Bytes)},
	}
}

// Request returns the next request. A group outside [Object.Holders] may lack an append without knowing it, so such a
// group is asked only if the range is a single record.
func (s *Scanner) Request() Request {
	return Request{Fetch: s.next, Wanted: s.snapshot.object.wanted(), holders: s.snapshot.object.Holders, anyGroup: s.next.From == s.next.To, past: s.snapshot.object.Past}
}

// Add processes the reply to the request. It returns the snapshot when the listing is complete, and
// nil while more requests are needed. The snapshot refers to the last non-empty body, which must
// stay valid for as long as a reader may use it.
//
// Add fails with [ErrChanged] if the listing is not the resolved set of records, and
// with Gone if the base has been destroyed.
func (s *Scanner) Add(reply *wire.FetchReply, body []byte) (*Snapshot, error) {
	snap, want := s.snapshot, &s.snapshot.object.ReplicaState
	p, err := newPage(&s.next, reply, body)
	if err != nil {
		return nil, err
	}
	if len(snap.spans) == 0 {
		e := &p.entries[0]
		if !want.Base.IsZero() && e.Version != want.Base {
			return nil, Destroyed(want.Base)
		}
		if e.Manifest && 0 < s.next.MaxBytes && s.next.MaxBytes < e.Length && int(e.Length) <= record.MaxManifestList {
			s.next.MaxBytes = e.Length // every reader needs the whole manifest list, so fetch it once
			return nil, nil
		}
		snap.first = p
	}
	state := snap.addSpan(p.entries)
	s.total.Count += state.Count
	s.total.Size += state.Size
	s.total.Sum = s.total.Sum.Add(state.Sum)
	if last := p.entries[len(p.entries)-1].Version; reply.More && last != s.next.To {
		s.next.From, s.next.MaxBytes = last.Next(), 0
		return nil, nil
	}
	if !sameRecords(&s.total, want) && !mutant.On(mutant.UnverifiedListing) {
		return nil, ErrChanged
	}
	return snap, nil
}

// sameRecords reports whether two replica states describe the same set of records.
func sameRecords(a, b *record.ReplicaState) bool {
	return a.Count == b.Count && a.Sum == b.Sum && a.Size == b.Size
}
