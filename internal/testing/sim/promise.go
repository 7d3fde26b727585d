package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// promises is what a backend keeps for compare-and-set.
type promises struct {
	*promise.Table
	durable promise.Durable
}

// restart makes the table anew from what is durable.
func (s *store) restart() {
	d := s.durable
	if s.mutant == PromiseInMemory {
		d = promise.Durable{}
	}
	// Few and short-lived, so that promises are forgotten for others, and the mark rises.
	s.promises.Table = promise.New(promise.Config{Limit: 1, Keep: time.Millisecond, Step: 200 * time.Millisecond}, d)
}

// copied is a copy of what is durable, with a table of its own.
func (p *promises) copied() promises {
	d := p.durable
	d.Ahead = maps.Clone(d.Ahead)
	return promises{durable: d}
}

// promised judges a record that the log does not have by what was promised. The note must be
// durable with it.
func (s *store) promised(m *wire.Store, now int64) (promise.Note, error) {
	op := m.Record.Op
	switch {
	case s.mutant == PutsIgnorePromises && !m.Repair && (op == record.OpPut || op == record.OpRemove),
		s.mutant == AppendsIgnorePromises && !m.Repair && op == record.OpAppend,
		s.mutant == RepairsIgnorePromises && m.Repair:
		return promise.Note{}, nil
	}
	return s.promises.Store(m, now)
}

// disowns reports whether the replica has a record that it does not acknowledge, as it may have
// taken it over.
func (s *store) disowns(id foci.ID, op record.Op, v foci.Version) bool {
	return s.mutant != InheritedAcked && s.promises.Disowns(id, op, v)
}

// askPromises asks an old owner what it has promised, and goes on with its records.
func (p *pull) askPromises() {
	if !p.swaps || p.mutant == PromisesLeft {
		p.page()
		return
	}
	p.ask(&wire.Sums{Target: p.target(), Compared: wire.Compared{Arcs: []wire.Arc{idsOf(p.move.arc)}, Removed: true}}, func(a *quorum.Answer) {
		p.promised = a.Msg.(*wire.SumsReply).Bequest
		note, err := p.disk.promises.Inherit(&p.promised, p.wall())
		if err != nil {
			p.end(err)
			return
		}
		p.note(note)
		p.page()
	})
}

// note makes a note durable.
func (n *node) note(note promise.Note) {
	if !note.IsZero() {
		n.write(&pending{note: note})
	}
}

// bequeath answers a backend that takes over from this one.
func (n *node) bequeath(m *wire.Sums) quorum.Answer {
	return quorum.Answer{Msg: &wire.SumsReply{Epoch: m.Epoch, Bequest: n.disk.promises.Bequest(m.Arcs, true)}}
}

// compared tells the heir what an old owner lacks that is here. In production their sums say so.
func (p *pull) compared(keys []string) {
	for _, key := range keys {
		id := objectID(key)
		v := p.disk.vote(id)
		if slices.ContainsFunc(p.disk.from(id, v.Base), func(r record.Record) bool { return !slices.Contains(p.had, r.Version) }) {
			p.heir.Lacks(id, &v, p.promised.Promised)
		}
	}
	p.heir.Given([]wire.Arc{idsOf(p.move.arc)}, p.promised.Promised)
}

// stands reports whether something newer has taken the place of an acknowledged change. A
// change that a promise got in the way of may be overwritten before any replica had it, and
// content that is confirmed is in another record.
func (n *node) stands(id foci.ID, v foci.Version) bool {
	return n.swaps && v.Less(n.disk.log(id).Vote().Base)
}
