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

// promises holds a backend's Paxos state for compare-and-set.
type promises struct {
	*promise.Table
	durable promise.Durable
}

// restart rebuilds the promise table from its durable state.
func (s *store) restart() {
	d := s.durable
	if s.mutant == PromiseInMemory {
		d = promise.Durable{}
	}
	// The table is tiny and its entries expire quickly, so that runs exercise the eviction of promises.
	s.promises.Table = promise.New(promise.Config{Limit: 1, Keep: time.Millisecond, Step: 200 * time.Millisecond}, d)
}

// copied returns a copy of the durable state. The caller must rebuild the table.
func (p *promises) copied() promises {
	d := p.durable
	d.Ahead = maps.Clone(d.Ahead)
	return promises{durable: d}
}

// promised validates a new record against the Paxos promises. The returned note must become
// durable together with the record.
func (s *store) promised(m *wire.Store, now int64) (promise.Update, error) {
	op := m.Record.Op
	switch {
	case s.mutant == PutsIgnorePromises && !m.Repair && (op == record.OpPut || op == record.OpRemove),
		s.mutant == AppendsIgnorePromises && !m.Repair && op == record.OpAppend,
		s.mutant == RepairsIgnorePromises && m.Repair:
		return promise.Update{}, nil
	}
	return s.promises.Store(m, now)
}

// disowns reports whether the replica must not acknowledge a record that it holds, because the
// record may have come from a range transfer.
func (s *store) disowns(id foci.ID, op record.Op, v foci.Version) bool {
	return s.mutant != InheritedAcked && s.promises.MustNotAcknowledge(id, op, v)
}

// fetchPromises fetches an old owner's Paxos promises and then continues with its records.
func (p *pull) fetchPromises() {
	if !p.swaps || p.mutant == PromisesLeft {
		p.page()
		return
	}
	p.requestHandoffState(func(state wire.HandoffState) {
		p.promised = state
		p.inherit(&state, p.page)
	})
}

// inheritDoubts ends a pull. In a change of groups, the old owner may have marked a record as in doubt during the pull,
// so inheritDoubts fetches the doubts again.
func (p *pull) inheritDoubts() {
	if !p.regroups || !p.swaps {
		p.pulledAll()
		return
	}
	p.requestHandoffState(func(state wire.HandoffState) {
		state.Promised = foci.Version{}
		p.inherit(&state, p.pulledAll)
	})
}

func (p *pull) requestHandoffState(then func(wire.HandoffState)) {
	q := &wire.Sums{Target: p.target(), Compared: wire.Compared{TokenRanges: []wire.TokenRange{boundsOf(p.move.tokenRange)}, Removed: true}}
	p.request(q, func(a *quorum.Answer) { then(a.Msg.(*wire.SumsReply).HandoffState) })
}

// inherit adopts an old owner's handoff state and continues. An error ends the pull.
func (p *pull) inherit(state *wire.HandoffState, then func()) {
	note, err := p.disk.promises.Inherit(state, p.wall())
	if err != nil {
		p.end(err)
		return
	}
	p.writePromiseNote(note)
	then()
}

// writePromiseNote persists a promise note.
func (n *node) writePromiseNote(note promise.Update) {
	if !note.IsZero() {
		n.write(&pending{note: note})
	}
}

// handoffState returns the handoff state to a backend that takes over a range from this node.
func (n *node) handoffState(m *wire.Sums) quorum.Answer {
	return quorum.Answer{Msg: &wire.SumsReply{Epoch: m.Epoch, HandoffState: n.disk.promises.HandoffState(m.TokenRanges, true)}}
}

// reportMissing finds the objects for which the old owner lacks records that this node holds, and
// records them in p.takeover. Production finds these objects by comparing digests.
func (p *pull) reportMissing(keys []string) {
	for _, key := range keys {
		id := objectID(key)
		v := p.disk.replicaState(id)
		if slices.ContainsFunc(p.disk.from(id, v.Base), func(r record.Record) bool { return !slices.Contains(p.versions, r.Version) }) {
			p.takeover.SourceLacks(id, &v, p.promised.Promised)
		}
	}
	p.takeover.SourceFinished([]wire.TokenRange{boundsOf(p.move.tokenRange)}, p.promised.Promised)
}

// superseded reports whether a newer base has superseded an acknowledged change. The change's own
// record may then be missing: a change that was blocked by a Paxos promise can be overwritten
// before any replica stores it, and confirmed content is stored in a different record. Coded runs
// also drop replaced records.
func (n *node) superseded(id foci.ID, v foci.Version) bool {
	return (n.swaps || n.codes) && v.Less(n.disk.log(id).ReplicaState().Base)
}
