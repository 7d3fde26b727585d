package paxos

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/protocol/record"
)

// fold fetches the current content so that it can be stored as one record. The argument named "appended" is an optional
// append that must fit into the same record. fold passes the content's records and the tagged metadata
// ([record.JoinedMeta]) to onFetched.
func (p *Proposer) fold(now time.Duration, appended record.Entry, onFetched func(time.Duration, []record.Record, []byte) quorum.Out) quorum.Out {
	var parts []record.Entry
	for _, e := range p.union.entries {
		if !e.Op.IsAnnotation() && !e.Op.IsTombstone() {
			parts = append(parts, e)
		}
	}
	if err := object.Joinable(append(parts[:len(parts):len(parts)], appended)); err != nil {
		p.needsCopy = p.mustConvert(p.union)
		return p.fail(err)
	}
	if p.union.replicaState.BaseOp == record.OpMarker && len(parts) == 0 {
		return onFetched(now, nil, record.WriterOf(record.OpMarker, p.union.meta))
	}
	if len(parts) == 0 {
		return onFetched(now, nil, nil)
	}
	g := quorum.NewGather(p.cfg, p.change.Record.ID, parts, p.union.holders)
	return p.Begin(now, g, func(now time.Duration) quorum.Out {
		recs, err := g.Result()
		switch {
		case err != nil && (foci.KindOf(err) == foci.NotFound || foci.KindOf(err) == foci.Gone): // a newer record has replaced the content
			return p.retry(now, p.ballot)
		case err != nil:
			return p.fail(err)
		}
		return onFetched(now, recs, record.JoinedMeta(recs))
	})
}

// keep stores the unchanged content under the ballot, to confirm it.
func (p *Proposer) keep(now time.Duration, recs []record.Record, meta []byte) quorum.Out {
	l := p.union.next(mutant.On(mutant.AppendsUnnamed))
	l.Of = *p.union.state()
	return p.store(now, !p.union.replicaState.Exists(), &l, recs, meta, false)
}

// apply stores the changed object. recs is the existing content that the change keeps.
func (p *Proposer) apply(now time.Duration, recs []record.Record, meta []byte) quorum.Out {
	l, c := p.union.next(mutant.On(mutant.AppendsUnnamed)), &p.change.Record
	meta, writer := record.CutWriter(meta)
	switch {
	case p.change.Edit.Kind == Describe:
		meta = writer.After(c.Meta)
		if !p.change.Edit.Erase.IsZero() {
			l.Of = *p.union.state()
		}
	case c.Op == record.OpPut:
		recs, meta = []record.Record{*c}, c.Meta
	case c.Op == record.OpAppend:
		for i := range recs {
			if err := c.CheckChunks(recs[i].Encryption, p.cfg.Plan.DefaultKey); err != nil {
				return p.fail(err)
			}
		}
		recs, meta = append(recs, *c), record.WriterOf(c.Op, c.Meta).After(meta)
	case c.Op == record.OpRemove:
		meta = record.WriterOf(c.Op, c.Meta)
	}
	if p.change.If.isNone() && isBlind(c.Op) && (!p.isVersioned() || p.addsNullVersion()) {
		l.Blind = p.ballot
	}
	l.Fences = l.Fences.With(p.change.If.Fence)
	if mutant.On(mutant.RemovesUnfence) && c.Op == record.OpRemove {
		l.Fences = nil
	}
	return p.store(now, c.Op == record.OpRemove, &l, recs, meta, true)
}

// store sends a record with the ballot as its version to all groups. The argument named "changes" is true if the record
// makes the change, and false if it only confirms the current content.
func (p *Proposer) store(now time.Duration, tombstone bool, l *record.Lineage, recs []record.Record, meta []byte, changes bool) quorum.Out {
	c := &p.change.Record
	rec := record.Record{Entry: record.Entry{Op: l.Op(tombstone, c.Name), Version: p.ballot}, ID: c.ID, Name: c.Name, Meta: l.Append(nil)}
	if p.isVersioned() {
		p.versionedRecord(&rec, l, meta, changes)
	}
	maxMeta := foci.MaxMetaLen - len(rec.Meta)
	if len(meta) > maxMeta && p.isVersioned() && len(l.Done) > 0 {
		// Metadata that was accepted once must also fit into every later record of the version, so shorten the lineage
		// to make room.
		l.Since, l.Done = l.Done[0], l.Done[1:]
		return p.store(now, tombstone, l, recs, meta, changes)
	}
	rec.Meta = append(rec.Meta, meta...)
	if len(meta) > maxMeta {
		return p.fail(foci.Errorf(foci.TooLarge, "the metadata has %d bytes, the limit with compare-and-set is %d", len(meta), maxMeta))
	}
	if err := object.Join(&rec, recs); err != nil {
		return p.fail(err)
	}
	if changes || p.change.Edit.Kind == Convert { // any other record repeats content whose hash is already stored
		p.cfg.AddSalt(&rec)
	}
	deletes := p.change.Edit.deletes()
	if !changes || !p.mayVouch(&rec) && deletes.IsZero() {
		return p.send(now, rec, changes, 0)
	}
	send := func(now time.Duration, in foci.Epoch) quorum.Out { return p.send(now, rec, changes, in) }
	return p.Vouch(now, &p.cfg, &rec, deletes, send, p.fail)
}

// send writes the record of [Proposer.store].
func (p *Proposer) send(now time.Duration, rec record.Record, changes bool, vouchedIn foci.Epoch) quorum.Out {
	if changes && p.change.Edit.Reserves && !mutant.On(mutant.ReservedSent) {
		p.reserved = &Reservation{record: rec, vouchedIn: vouchedIn}
		return p.End()
	}
	if changes && !mutant.On(mutant.JudgedAfresh) {
		p.sent = append(p.sent, p.ballot)
	}
	cfg := p.cfg
	cfg.VouchedIn = vouchedIn
	cfg.Adds = changes && p.change.Edit.Kind == Insert
	w := quorum.NewRepeat(cfg, rec)
	if p.following {
		w, p.following = quorum.NewFollow(p.cfg, rec), false
	}
	return p.Begin(now, w, func(now time.Duration) quorum.Out { return p.stored(now, w, changes) })
}
