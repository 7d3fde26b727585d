package rebalance

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// A source sends a loss marker for each record that it cannot read. For each loss marker, the puller does the first of these things
// that is possible:
//
//  1. Store an intact copy from another old owner.
//  2. Skip the object and fail the pull, because an old owner has not responded. That owner may have the last intact copy.
//  3. Store the loss marker, so that reads of the object fail on this replica too.
//  4. Leave out a chunk whose bucket is unknown because its header is damaged. A client reports an object that lacks a chunk as corrupt.
//  5. Skip the object and fail the pull, because the source is still searching for the object's name. Each pull advances that search.

// rescuer looks for an intact copy of a damaged record on the other old owners.
type rescuer struct {
	fragments []ring.Fragment
	// mayHold reports whether an old owner has to be asked about a record of the given set of groups.
	mayHold func(o ring.Member, set uint32) bool
	timeout func(ring.Member) time.Duration
	failed  sync.Map // failed holds the error of each old owner that has not responded, so that a pull waits for such an owner only once.
}

func (f *Filler) newRescuer(fragments []ring.Fragment, mayHold func(ring.Member, uint32) bool) *rescuer {
	return &rescuer{fragments: fragments, mayHold: mayHold, timeout: f.timeoutFor}
}

// rescue resolves the loss markers in one object's log, and returns the records to store.
func (p *puller) rescue(ctx context.Context, log []*wire.Store) (stores []*wire.Store) {
	for _, s := range log {
		r := &s.Record
		if !r.Shard.Form.IsLossMarker() || p.rescuer == nil { // The backend refuses a loss marker that was not requested.
			stores = append(stores, s)
			continue
		}
		if holds, err := p.to.Holds(r.ID, r.Version); holds && err == nil {
			continue
		}
		switch err := p.improve(ctx, r); {
		case !r.Shard.Form.IsLossMarker():
		case err != nil:
			p.noteUnreadable(r.ID, err, "start the nodes that are down")
			return nil
		case r.CanStoreLossMarker():
		case r.Op == record.OpChunk:
			p.cfg.Log.Error("left out a chunk that is damaged on every replica; foci bucket check lists its object", "backend", p.to.ID().Short(), "id", r.ID.Short())
			continue
		default:
			p.noteUnreadable(r.ID, foci.Errorf(foci.Corrupt, "no replica can read the header of version %v", r.Version), awaitName)
			return nil
		}
		stores = append(stores, s)
	}
	return stores
}

// improve replaces a loss marker by the best form that the other old owners have: an intact form, or else a loss marker with the
// record's metadata. If no owner has an intact form, the error is that of an owner that has not responded, or nil.
func (p *puller) improve(ctx context.Context, r *record.Record) (failed error) {
	for _, o := range ownersOf(p.rescuer.fragments, r.ID) {
		if o.Backend == p.from.Backend || o.Backend == p.to.ID() || !p.rescuer.mayHold(o, p.set) {
			continue
		}
		if earlier, ok := p.rescuer.failed.Load(o); ok {
			failed = cmp.Or(failed, earlier.(error))
			continue
		}
		theirs, err := p.pullRecord(ctx, o, r)
		if theirs != nil {
			*r = *theirs
		}
		if !r.Shard.Form.IsLossMarker() {
			return nil
		}
		if err != nil {
			err = foci.Errorf(foci.KindOf(err), "backend %s of group %d may have an intact copy: %w", o.Backend.Short(), o.Group, err)
			p.rescuer.failed.Store(o, err)
			failed = cmp.Or(failed, err)
		}
	}
	return failed
}

// pullRecord returns an old owner's form of a record. It returns nil if the owner lacks the record or its metadata.
func (p *puller) pullRecord(ctx context.Context, o ring.Member, lossMarker *record.Record) (*record.Record, error) {
	other := &puller{cfg: p.cfg, from: o, epoch: p.epoch, wait: p.rescuer.timeout(o)}
	q := wire.Pull{Target: other.target(), IDs: []foci.ID{lossMarker.ID}, From: lossMarker.Version, For: p.group, LossMarkers: true}
	reply, body, err := ask[wire.Pulled](ctx, other, &q)
	if err != nil || len(reply.Logs) == 0 || len(reply.Logs[0].Entries) == 0 {
		return nil, err
	}
	log := &reply.Logs[0]
	e := &log.Entries[0]
	switch {
	case e.IsHeaderless() || !e.Same(&lossMarker.Entry):
		return nil, nil
	case int(e.Length) > len(body):
		return nil, foci.Errorf(foci.Protocol, "the pull response is truncated: it has %d bytes of payload, want %d", len(body), e.Length)
	}
	return &record.Record{Entry: e.Entry, ID: lossMarker.ID, Name: log.Name, Meta: e.Meta, Payload: body[:e.Length:e.Length]}, nil
}

// ownersOf returns the old owners of an ID.
func ownersOf(fragments []ring.Fragment, id foci.ID) []ring.Member {
	for _, f := range fragments {
		if slices.ContainsFunc(f.TokenRanges, func(a ring.TokenRange) bool { return a.First <= id.Prefix() && id.Prefix() <= a.Last }) {
			return f.Owners
		}
	}
	return nil
}

// awaitName is the remedy for an object whose name the source has not found yet.
const awaitName = "the copy continues by itself when the source has found the object's key in its index"

// removeDamaged is the remedy for an object that a backend cannot copy. Every client may read the state of a move, so the
// error cannot include the object's key.
const removeDamaged = "if no other replica has the object, find its key with foci scrub --status or foci bucket check, " +
	"and overwrite or delete it; the copy continues when the damaged version has expired from the bucket's history"

// skips reports whether a pull failed because the source cannot read the first object, and records
// that error. The caller skips the object so that it does not block the rest.
func (p *puller) skips(id foci.ID, err error) bool {
	if err == nil || foci.KindOf(err) != foci.Corrupt {
		return false
	}
	p.noteUnreadable(id, err, removeDamaged)
	return true
}

// noteUnreadable makes the pull end with Corrupt, because it has skipped an object.
func (p *puller) noteUnreadable(id foci.ID, cause error, fix string) {
	err := foci.Errorf(foci.Corrupt, "cannot copy the damaged object %s (%s); %s", id.Short(), cause.Error(), fix)
	p.unreadable.CompareAndSwap(nil, &err)
}
