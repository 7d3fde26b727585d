package promises

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/paxos/promise"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// HandoffState returns the compare-and-set promises that the next owner of tokenRanges must honor.
// If includeObjects is true, the result includes the promises for individual objects.
func (p *Store) HandoffState(tokenRanges []wire.TokenRange, includeObjects bool) (q wire.HandoffState) {
	if p.hasPromises.Load() {
		p.mu.Lock()
		defer p.mu.Unlock()
		q = p.table.HandoffState(tokenRanges, includeObjects)
	}
	return q
}

// Inherit adopts the promises of a range's previous owner. It returns when they are durable.
//
// Kinds of errors: ReadOnly, ClockAhead (too many objects are far ahead of the clock).
func (p *Store) Inherit(q *wire.HandoffState) error {
	if q.IsNone() && len(q.Doubts) == 0 {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	n, err := p.table.Inherit(q, p.now())
	if err == nil {
		err = p.persist(&n)
	}
	return err
}

// TakeOver flags the records from a range transfer that a previous owner may have promised to reject. Call TakeOver
// before the backend joins quorums for the transferred ranges. It returns when the change is durable.
//
// Kinds of errors: ReadOnly.
func (p *Store) TakeOver(h *promise.TransferTracker) error {
	if !p.hasPromises.Load() {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	n := p.table.TakeOver(h)
	return p.persist(&n)
}

// Distrust applies [promise.Table.Distrust], and returns when the change is durable.
//
// Kinds of errors: ReadOnly, ClockAhead.
func (p *Store) Distrust(id foci.ID, v foci.Version, isContent bool) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	n, err := p.table.Distrust(id, v, isContent, p.now())
	if err == nil {
		err = p.persist(&n)
	}
	return err
}

// Doubts returns the token ranges that are marked as in doubt, in ascending order.
func (p *Store) Doubts() []wire.UnconfirmedRange {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.table.Doubts)
}

// Transfers returns the argument for a later call of [Store.ClearDoubt].
func (p *Store) Transfers() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.table.Transfers()
}

// ClearDoubt applies [promise.Table.ClearDoubt], and returns when the change is durable.
//
// Kinds of errors: Busy, ReadOnly.
func (p *Store) ClearDoubt(id foci.ID, transfers uint64) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	n, err := p.table.ClearDoubt(id, transfers)
	if err == nil {
		err = p.persist(&n)
	}
	return err
}

// CheckAcknowledgeable returns an error if the backend must not acknowledge a version, even though the backend
// stores that version. This happens if the record came from a range transfer and a previous owner
// may have promised to reject it.
func (p *Store) CheckAcknowledgeable(id foci.ID, op record.Op, v foci.Version) error {
	if !p.hasPromises.Load() {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.table.MustNotAcknowledge(id, op, v) {
		return nil
	}
	return promise.Outbid(v, p.table.Of(id))
}
