package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Bequest returns the handoff state for some token ranges: the compare-and-set promises that
// their next owner must honor. If all is true, it includes per-object state.
func (b *Backend) Bequest(arcs []wire.Arc, all bool) (q wire.Bequest) {
	if p := &b.promises; p.any.Load() {
		p.mu.Lock()
		defer p.mu.Unlock()
		q = p.table.Bequest(arcs, all)
	}
	return q
}

// Inherit adopts the promises of a range's previous owner. It returns when they are durable.
//
// Kinds of errors: ReadOnly; ClockAhead: too many objects are far ahead of the clock.
func (b *Backend) Inherit(q *wire.Bequest) error {
	if q.IsNone() && len(q.Doubts) == 0 {
		return nil
	}
	p := &b.promises
	p.mu.Lock()
	defer p.mu.Unlock()
	n, err := p.table.Inherit(q, b.opts.Now())
	if err == nil {
		err = b.note(&n)
	}
	return err
}

// TakeOver records which records a previous owner may have promised to reject. Call it before
// the backend joins quorums for the transferred ranges. It returns when the change is durable.
//
// Kinds of errors: ReadOnly.
func (b *Backend) TakeOver(h *promise.Heir) error {
	p := &b.promises
	if !p.any.Load() {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	n := p.table.TakeOver(h)
	return b.note(&n)
}

// disowned returns an error if the backend must not acknowledge a version although it stores
// it.
func (b *Backend) disowned(id foci.ID, op record.Op, v foci.Version) error {
	p := &b.promises
	if !p.any.Load() {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.table.Disowns(id, op, v) {
		return nil
	}
	return promise.Outbid(v, p.table.Of(id))
}
