package promise

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Prepare promises a ballot. The argument named "newest" is the newest version of the object that the replica holds or
// has destroyed. If the replica has promised or holds a version newer than the ballot, Prepare returns that version in
// the outbid result. Nothing is promised in that case, or if there is an error.
//
// The replica state sent with the promise must include all earlier writes. The caller must read
// that state after those writes and the returned [Update] are durable.
func (t *Table) Prepare(m *wire.Prepare, requester share.Who, newest foci.Version, now int64) (update Update, outbid foci.Version, err error) {
	held := foci.Later(t.Of(m.ID), newest)
	if m.Ballot.Less(held) || m.Ballot == newest {
		return update, held, nil
	}
	e := m.Evidence
	e.Held = max(e.Held, held.Time)
	if err := version.Accept(m.Ballot.Time, e, now); err != nil {
		return update, held, err
	}
	if update, err = t.remember(m.ID, m.Ballot, requester, now); err != nil {
		return update, held, err
	}
	return update, foci.Version{}, nil
}

// Store checks a record that is not in the replica's log yet. It fails with Outbid if a newer
// ballot was promised.
//
// A repair marked [wire.Store.Held] is exempt, because that record is already on enough owners. Every quorum for a
// newer ballot includes one of those owners. Without this exemption a restarted replica could never receive what it
// missed, because every version up to [Durable.Ceiling] counts as promised after a restart. A repair is also exempt if
// its [wire.Store.Ballot] is the promised ballot, because the promise was made to the sender of that repair.
//
// Storing a compare-and-set record also promises its ballot, so that a replica that missed the
// prepare phase refuses older records too.
func (t *Table) Store(m *wire.Store, now int64) (update Update, err error) {
	r := &m.Record
	if r.Op == record.OpChunk { // chunks are unordered, and have no promises
		return update, nil
	}
	if p := t.Of(r.ID); r.Version.Less(p) {
		if m.Repair && (m.Held || m.Ballot == p) {
			return update, nil
		}
		return update, Outbid(r.Version, p)
	}
	if !r.Op.IsBallot() {
		return update, nil
	}
	return t.remember(r.ID, r.Version, share.Who{Member: true}, now) // no per-principal limit applies, because sending a record costs the sender more than a prepare request
}

// Outbid returns the error for a record that is older than the promised ballot.
func Outbid(v, promised foci.Version) error {
	return foci.Errorf(foci.Outbid, "version %v is older than %v, which is promised to a compare-and-set", v, promised)
}
