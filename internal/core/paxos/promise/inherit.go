package promise

import (
	"bytes"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// HandoffState returns the promises that another backend must honor when it takes over ranges from this backend. If the
// complete argument is true, the result also includes the per-object promises that are far ahead of the clock, and the
// token ranges with unconfirmed records ([wire.UnconfirmedRange]).
func (t *Table) HandoffState(ranges []wire.TokenRange, complete bool) (q wire.HandoffState) {
	q.Promised = t.floor
	for _, e := range t.byID {
		q.Promised = foci.Later(q.Promised, e.Value.(*promised).ballot)
	}
	if !complete {
		return q
	}
	for id, a := range t.ahead {
		if contains(ranges, id) {
			q.Ahead = append(q.Ahead, wire.Ahead{ID: id, Ballot: a.Ballot})
		}
	}
	slices.SortFunc(q.Ahead, func(a, b wire.Ahead) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	for _, d := range t.Doubts {
		for _, a := range ranges {
			if part, ok := d.Within(a); ok {
				q.Doubts = append(q.Doubts, wire.UnconfirmedRange{TokenRange: part, Until: d.Until})
			}
		}
	}
	q.Doubts = join(q.Doubts, wire.MaxUnconfirmed)
	return q
}

// Inherit adopts an old owner's promises. The highest promise that is not far ahead of the clock
// then applies to all objects.
func (t *Table) Inherit(q *wire.HandoffState, now int64) (n Update, err error) {
	t.transfers++
	more, unconfirmed := map[foci.ID]Ahead{}, slices.Concat(t.Doubts, q.Doubts)
	for _, a := range q.Ahead {
		have := t.ahead[a.ID]
		next := Ahead{foci.Later(have.Ballot, a.Ballot), foci.Later(have.Taken, a.Ballot)}
		if !t.floor.Less(a.Ballot) { // the promise for all objects already covers this ballot
			unconfirmed = append(unconfirmed, unconfirmedObject(a.ID, a.Ballot))
			continue
		}
		if have == next {
			continue
		}
		if !t.hasRoomAhead(wire.MaxAhead - len(more)) {
			return n, foci.Errorf(foci.ClockAhead, "more than %d objects changed by compare-and-set are at least %v ahead of the clock: synchronize the clocks, and put these objects again", wire.MaxAhead, time.Duration(a.Ballot.Time-now))
		}
		more[a.ID] = next
	}
	n = t.addAhead(more)
	if t.floor.Less(q.Promised) {
		t.floor = q.Promised
		n.Ceiling = t.raise(q.Promised.Time, now).Ceiling
	}
	if unconfirmed = join(unconfirmed, wire.MaxUnconfirmed); !slices.Equal(unconfirmed, t.Doubts) {
		t.Doubts = unconfirmed
		n.Inheritance = new(t.Inheritance)
	}
	return n, nil
}

// TakeOver completes a range transfer. The caller calls it after all required old owners have
// transferred their records and promises, and before the backend joins quorums for the range.
func (t *Table) TakeOver(h *TransferTracker) (n Update) {
	t.transfers++
	if t.floor.IsZero() {
		return n // nothing was promised, so no proposer has ruled out any record
	}
	next := Inheritance{Taken: foci.Later(t.Taken, t.floor), Doubts: join(slices.Concat(t.Doubts, h.unconfirmed), wire.MaxUnconfirmed)}
	if next.Taken == t.Taken && slices.Equal(next.Doubts, t.Doubts) {
		return n
	}
	t.Inheritance = next
	return Update{Inheritance: &next}
}

// Distrust prepares a backend to store version v of an object even if that violates a promise. The backend is in quorum
// at that time. The backend then never acknowledges v if it has promised a newer ballot. If v becomes part of the
// object's content, the caller must set isContent, which marks the content as in doubt.
func (t *Table) Distrust(id foci.ID, v foci.Version, isContent bool, now int64) (Update, error) {
	t.transfers++
	if isContent && t.isAhead(v.Time, now) { // Keep this doubt per object, because merging token ranges would apply the far-future version to other objects.
		return t.Inherit(&wire.HandoffState{Ahead: []wire.Ahead{{ID: id, Ballot: v}}}, now)
	}
	if !isContent && !t.Taken.Less(v) {
		return Update{}, nil
	}
	t.Taken = foci.Later(t.Taken, foci.Later(v, lastOf(now))) // Raising Taken to the current time avoids a durable update for each later record.
	if isContent {
		t.Doubts = join(append(slices.Clone(t.Doubts), unconfirmedObject(id, v)), wire.MaxUnconfirmed)
	}
	return Update{Inheritance: new(t.Inheritance)}, nil
}

// Inherited returns the version up to which an object's records are unconfirmed (see
// [TransferTracker]), or zero.
func (t *Table) Inherited(id foci.ID) foci.Version {
	return foci.Later(unconfirmedUntil(t.Doubts, id), t.ahead[id].Taken)
}

// Report returns the promises that a replica sends with its state of an object. An object without records is never
// in doubt, because a doubt concerns records that the replica holds.
func (t *Table) Report(id foci.ID, state *record.ReplicaState) wire.Promises {
	switch {
	case state.BaseOp == record.OpChunk: // Chunks have no promises.
		return wire.Promises{}
	case state.Newest.IsZero():
		return wire.Promises{Promised: t.Of(id)}
	}
	return wire.Promises{Promised: t.Of(id), Inherited: t.Inherited(id)}
}

// MustNotAcknowledge reports whether the replica must not acknowledge a version that it holds. The replica may have
// received the record in a range transfer, although an old owner had promised to refuse such old records. The writer
// then determines the outcome by compare-and-set.
func (t *Table) MustNotAcknowledge(id foci.ID, op record.Op, v foci.Version) bool {
	return op != record.OpChunk && !foci.Later(t.Taken, t.ahead[id].Taken).Less(v) && v.Less(t.Of(id))
}
