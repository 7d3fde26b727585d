package promise

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Prepare promises a ballot. newest is the newest version of the object in the replica's
// log, or destroyed there. outbid is not zero if the replica has promised or holds
// something newer: then nothing is promised. An error says the same.
//
// The vote that goes with the promise must count all that was written before, and be read
// when that, and the note, are durable.
func (t *Table) Prepare(m *wire.Prepare, by share.Who, newest foci.Version, now int64) (note Note, outbid foci.Version, err error) {
	held := later(t.Of(m.ID), newest)
	if m.Ballot.Less(held) || m.Ballot == newest {
		return note, held, nil
	}
	e := m.Evidence
	e.Held = max(e.Held, held.Time)
	if err := version.Accept(m.Ballot.Time, e, now); err != nil {
		return note, held, err
	}
	if note, err = t.remember(m.ID, m.Ballot, by, now); err != nil {
		return note, held, err
	}
	return note, foci.Version{}, nil
}

// Store judges a record that is not in the replica's log. It fails with Outbid if
// something newer was promised.
//
// A repair that is [wire.Store.Held] may be older: so many owners hold the record that
// every quorum that has promised a newer ballot has counted it. Otherwise replicas that
// were restarted could never be told what they missed, since they promise everything up to
// the mark.
//
// A record of compare-and-set is a promise of its ballot, too: a replica that was not asked
// for one must not take anything older either.
func (t *Table) Store(m *wire.Store, now int64) (note Note, err error) {
	r := &m.Record
	if r.Op == record.OpChunk { // it has no order, and nothing is ever promised for it
		return note, nil
	}
	if p := t.Of(r.ID); r.Version.Less(p) {
		if m.Repair && m.Held {
			return note, nil
		}
		return note, Outbid(r.Version, p)
	}
	if !r.Op.IsBallot() {
		return note, nil
	}
	return t.remember(r.ID, r.Version, share.Who{Member: true}, now) // the record costs its sender more
}

// Outbid is the refusal of a record that is older than what was promised.
func Outbid(v, promised foci.Version) error {
	return foci.Errorf(foci.Outbid, "version %v is older than %v, which is promised to a compare-and-set", v, promised)
}
