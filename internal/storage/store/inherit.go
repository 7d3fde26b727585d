package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Bequest is what a backend must promise that takes over some arcs from this one. all: also what
// concerns single objects.
func (b *Backend) Bequest(arcs []wire.Arc, all bool) (q wire.Bequest) {
	if p := &b.promises; p.any.Load() {
		p.mu.Lock()
		defer p.mu.Unlock()
		q = p.table.Bequest(arcs, all)
	}
	return q
}

// Inherit promises what an old owner has promised. It returns when that is durable.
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

// TakeOver notes, before the backend votes for what it has taken over, which records an old owner
// may have promised not to take. It returns when that is durable.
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

// disowned returns why the backend does not acknowledge a version that it has.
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
