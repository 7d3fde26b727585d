package promise

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

func idAt(token uint64) (id foci.ID) {
	binary.BigEndian.PutUint64(id[:], token)
	return id
}

// inheriting returns a table that has inherited a handoff state, and the table's durable state.
func inheriting(t *testing.T, q *wire.HandoffState) (*Table, *Durable) {
	t.Helper()
	p, d := New(Config{}, Durable{}), new(Durable)
	n, err := p.Inherit(q, now)
	if err != nil {
		t.Fatal(err)
	}
	d.Apply(&n)
	return p, d
}

func mustClear(t *testing.T, p *Table, d *Durable, id foci.ID) {
	t.Helper()
	n, err := p.ClearDoubt(id, p.Transfers())
	if err != nil {
		t.Fatal(err)
	}
	d.Apply(&n)
}

// TestClearedDoubtsStayCleared splits ranges of a full list, so that each split forces two other ranges to merge.
func TestClearedDoubtsStayCleared(t *testing.T) {
	q := wire.HandoffState{Promised: at(0)}
	for i := range uint64(wire.MaxUnconfirmed) {
		first := i * (i + 100)
		q.Doubts = append(q.Doubts, wire.UnconfirmedRange{TokenRange: wire.TokenRange{First: first, Last: first + 10}, Until: at(0)})
	}
	p, d := inheriting(t, &q)
	cleared := map[uint64]bool{5: true, q.Doubts[1].First + 5: true, q.Doubts[3000].First: true, q.Doubts[3000].Last: true, q.Doubts[4000].First + 5: true}
	for token := range cleared {
		mustClear(t, p, d, idAt(token))
	}
	for name, table := range map[string]*Table{"in memory": p, "after a restart": New(Config{}, *d)} {
		if len(table.Doubts) > wire.MaxUnconfirmed {
			t.Errorf("%s, the table has %d ranges", name, len(table.Doubts))
		}
		for _, r := range q.Doubts {
			for token := r.First; token <= r.Last; token++ {
				if until := table.Inherited(idAt(token)); until.IsZero() != cleared[token] {
					t.Fatalf("%s, token %d is in doubt until %v, and cleared is %v", name, token, until, cleared[token])
				}
			}
		}
	}
}

func TestClearDoubtFarAhead(t *testing.T) {
	far, id := at(time.Hour), foci.ID{1}
	p, d := inheriting(t, &wire.HandoffState{Ahead: []wire.Ahead{{ID: id, Ballot: far}}})
	mustClear(t, p, d, id)
	for _, table := range []*Table{p, New(Config{}, *d)} {
		if !table.Inherited(id).IsZero() || table.Of(id) != far || !table.MustNotAcknowledge(id, record.OpPut, at(0)) {
			t.Errorf("in doubt until %v, promised %v, inherited up to %v", table.Inherited(id), table.Of(id), table.Taken)
		}
	}
}

func TestTransferPreventsClearing(t *testing.T) {
	p, id := New(Config{}, Durable{}), foci.ID{1}
	before := p.Transfers()
	if _, err := p.Distrust(id, at(0), true, now); err != nil {
		t.Fatal(err)
	}
	if _, err := p.ClearDoubt(id, before); foci.KindOf(err) != foci.Busy || p.Inherited(id) != at(0) {
		t.Errorf("got %v, and a doubt until %v; want Busy and the doubt of the transfer", err, p.Inherited(id))
	}
}

func TestRepairUnderThePromisedBallot(t *testing.T) {
	p := New(Config{}, Durable{})
	m := wire.Store{Repair: true, Ballot: at(2), Record: record.Record{ID: foci.ID{1}, Entry: record.Entry{Op: record.OpAppend, Version: at(1)}}}
	for _, promised := range []foci.Version{m.Ballot, at(3)} {
		if _, _, err := prepare(p, 1, promised, foci.Version{}, 0); err != nil {
			t.Fatal(err)
		}
		if _, err := p.Store(&m, now); (err == nil) != (promised == m.Ballot) {
			t.Errorf("a repair under the ballot %v, after a promise of %v: %v", m.Ballot, promised, err)
		}
	}
}
