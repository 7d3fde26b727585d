package store

import (
	"encoding/binary"
	"errors"
	"log/slog"
	"maps"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
	"github.com/foci-store/foci/internal/storage/vfs"
)

// replayRecords is the number of records per index commit during replay.
const replayRecords = 1024

// replayer applies the log to an index at startup.
type replayer struct {
	opts         *Options
	indexOptions *index.Options
	log          *slog.Logger
	files        *segment.Files
	ranges       *Ranges
	damage       *damage.List
	closing      <-chan struct{}
	hasShards    bool // the result of [Forms.HasShards]
	destroyed    destroyedFilter

	index             *index.Index
	plan              *plan
	rows              *index.Rows
	pendingRecords    int
	meta              index.Meta
	forgotten         index.Forgotten
	sweptAt           foci.Epoch
	skippedForgotten  bool        // records were skipped because of left.json
	from              segment.Pos // where the replay began
	chain             *segment.Chain
	damageErr         error // error for the first damaged range of the log
	segments          int
	addedTransactions bool         // transactions were added
	hints             *share.Pool  // counts the stored hints
	afterFlush        func() error // called after each batch of rows, if not nil
}

// replay replays the synced records that the index lacks.
//
// It fails with Corrupt if the log is damaged. Any other error comes from the disk.
func (b *Backend) replay(x *index.Index, chain *segment.Chain, afterFlush func() error) (*replayer, segment.Tail, error) {
	live, err := x.Live()
	if err != nil {
		return nil, segment.Tail{}, err
	}
	b.dir.decideHistory(chain)
	horizons := chain.Horizons()
	b.history.dropped.Store(&horizons)
	r := b.newReplayer(x, newPlan(x, live, b.setOf))
	r.chain, r.afterFlush, r.segments = chain, afterFlush, chain.Len()
	if r.meta, err = x.Meta(); err == nil {
		r.forgotten, err = x.Forgotten()
	}
	if err == nil {
		r.sweptAt, err = x.SweptAt()
	}
	if err != nil {
		return nil, segment.Tail{}, err
	}
	r.from = r.meta.Cursor
	tail, err := chain.Replay(r.from, r.record, r.reportDamage)
	if err == nil && r.damageErr == nil {
		b.dir.setLogEndAtOpen(chain.Newest(), &tail)
	}
	if errors.Is(err, segment.ErrRemoved) { // the index is older than the removal
		err = index.Damaged(err)
	}
	return r, tail, err
}

// recover replays the records that the index lacks, and makes the tail, which may have
// been acknowledged, durable again. It returns the state from which commits continue.
func (b *Backend) recover(x *index.Index, fs vfs.FS) (*committer, *replayer, error) {
	chain, err := b.load(fs)
	if err != nil {
		return nil, nil, err
	}
	if !chain.Sound() {
		b.log.Warn("rewriting the manifest of segments, because one of its two copies was missing, damaged or outdated")
	}
	if _, err := chain.Noted(); err != nil && b.format >= dirFormat {
		b.log.Warn("rewriting the length note (the file segments/end); without a valid note, this start cannot detect records that are missing from the end of the log", "reason", err)
	}
	r, tail, err := b.replay(x, chain, nil)
	if err == nil && r.damageErr != nil {
		if err = r.finish(); err == nil {
			return nil, r, r.damageErr
		}
	}
	if err != nil {
		return nil, nil, err
	}
	manifest, err := chain.Manifest()
	if err == nil {
		err = b.dir.migrate(fs)
	}
	if err != nil {
		return nil, nil, err
	}
	c := b.newCommitter()
	c.plan, c.nextNumber, c.manifest, c.prev, c.sealed = r.plan, 1, manifest, chain.Newest(), tail.Proven
	if err := c.rewriteTail(r, chain, tail, fs); err != nil {
		return nil, nil, err
	}
	chain.CutZeros(tail)
	if err := r.finishRemovals(manifest, fs); err != nil {
		return nil, nil, err
	}
	if err := r.finish(); err != nil {
		return nil, nil, err
	}
	c.watermarks, c.epoch = r.meta.Watermarks, r.meta.Epoch
	end := segment.Pos{Segment: c.prev, Offset: c.sealed}
	if c.writer != nil {
		end.Offset = c.writer.Synced()
	}
	if c.end, err = segment.OpenEnd(fs, b.opts.segmentsDir(), b.id, end); err != nil {
		return nil, nil, err
	}
	return c, r, nil
}

// load loads the log's segments.
func (b *Backend) load(fs vfs.FS) (*segment.Chain, error) {
	if b.format == 1 {
		return segment.LoadUnlisted(fs, b.opts.segmentsDir(), b.id)
	}
	return segment.Load(fs, b.opts.segmentsDir(), b.id)
}

// cursorIfUnchanged returns the log position at which the replay began, or zero if the replay added
// transactions. Digest sums that were saved at the returned position are still valid.
func (r *replayer) cursorIfUnchanged() segment.Pos {
	if r.addedTransactions {
		return segment.Pos{}
	}
	return r.from
}

// finish indexes the remaining records.
func (r *replayer) finish() (err error) {
	if err = r.flush(); err == nil {
		r.hints, err = countHints(r.index, r.opts.MaxHints)
	}
	return err
}

// install makes the replayed state the backend's state.
func (b *Backend) install(r *replayer, segments int) {
	b.index = r.index
	b.visible.segmentCount.Store(uint64(segments))
	b.visible.totals.store(r.meta.Totals)
	b.visible.live.store(maps.Clone(r.plan.live.bySegment))
	b.visible.segment.Store(r.meta.Cursor.Segment)
	b.visible.offset.Store(uint64(r.meta.Cursor.Offset))
	b.visible.removals.Store(&removals{intact: r.meta.Cursor})
	b.visible.watermarks.Store(&r.meta.Watermarks)
	b.ranges.forgotten.Store(&r.forgotten)
	b.ranges.sweptAt.Store(uint64(r.sweptAt))
	b.visible.epoch.Store(uint64(r.meta.Epoch))
	b.hints.mu.Lock()
	b.hints.pool = r.hints
	b.hints.mu.Unlock()
}

// rewriteTail copies the tail of the log into a new segment and indexes it there. The old bytes cannot
// be trusted: an fsync of them may have failed before the restart, and the operating system does
// not report that failure again.
func (c *committer) rewriteTail(r *replayer, chain *segment.Chain, tail segment.Tail, fs vfs.FS) error {
	h := segment.NewHeader(c.id, c.prev, c.sealed)
	var first segment.Batch
	first.ResetFirst(h)
	var copies []segment.Record
	var places []segment.Loc
	err := chain.ReadTail(tail, func(rec *segment.Record) error {
		if rec.Kind != segment.Mark {
			places = append(places, first.Append(rec))
			copies = append(copies, *rec)
		}
		return nil
	})
	if err != nil || len(copies) == 0 {
		return err
	}
	if c.writer, err = segment.Create(fs, c.opts.segmentsDir(), h, &first); err != nil {
		return err
	}
	if err = c.manifest.Add(h.Number, h.PrevLen); err != nil {
		return err
	}
	c.prev, c.needsMark = h.Number, true
	for i := range copies {
		if err := r.add(&copies[i], places[i]); err != nil {
			return err
		}
	}
	r.meta.Cursor = first.End()
	return nil
}

func (r *replayer) record(h *segment.Head, loc segment.Loc) error {
	if err := r.add(&h.Record, loc); err != nil {
		return err
	}
	if r.damageErr == nil {
		r.meta.Cursor = loc.End()
	}
	if r.pendingRecords < replayRecords {
		return nil
	}
	return r.flush()
}

// reportDamage records a synced range of the log that holds no valid record. The affected objects are
// unknown, so no replica state of this backend can be trusted. The rest of the log is still
// indexed. The index cursor stays before the damaged range, and the next start rebuilds the index,
// so the damage is found again.
func (r *replayer) reportDamage(number uint64, from, to uint32) error {
	if r.damageErr == nil {
		r.index.Distrust(r.indexOptions)
	}
	if r.damageErr == nil {
		r.damageErr = foci.Errorf(foci.Corrupt, "bytes %d to %d of segment %d had been synced, but are not a valid record", from, to, number)
	}
	r.log.Error("log is damaged", "segment", number, "from", from, "to", to)
	r.damage.Add(damage.Record{Segment: number, Offset: from, End: to, Seen: r.opts.Now()})
	return nil
}

func (r *replayer) add(rec *segment.Record, loc segment.Loc) error {
	if r.rows == nil {
		r.rows = r.index.NewRows()
	}
	r.pendingRecords++
	switch rec.Kind {
	case segment.Epoch:
		r.meta.Epoch = max(r.meta.Epoch, foci.Epoch(rec.Entry.Size))
	case segment.Watermark:
		r.watermark(rec)
	case segment.Hint, segment.Unhint:
		return hintRow(r.rows, rec)
	case segment.Object:
		if destroyed, err := r.destroyed.has(&rec.Record, loc); destroyed || err != nil {
			return err
		}
		return r.object(rec, loc)
	}
	return nil
}

func (r *replayer) watermark(rec *segment.Record) {
	from, to, v := watermarkOf(rec)
	if !rec.Absolute {
		r.meta.Watermarks = r.meta.Watermarks.Raise(from, to, v)
		return
	}
	r.meta.Watermarks = r.meta.Watermarks.Set(from, to, record.Watermark{Version: v, Drops: rec.Entry.Size})
}

// object indexes a record. If the version is already indexed, the earlier record was the
// acknowledged one and stays, with three exceptions that update the location: the new record is a
// copy, it has another form, or the earlier record was dropped with a segment that is being removed.
func (r *replayer) object(rec *segment.Record, loc segment.Loc) error {
	if l := r.ranges.forgottenFile.Load(); l.has(rec.ID.Prefix(), rec.Epoch) {
		r.forgotten = index.Forgotten{Until: loc.End(), TokenRanges: r.forgotten.TokenRanges}
		if !r.skippedForgotten {
			r.skippedForgotten, r.forgotten = true, r.forgotten.With(l.tokenRanges())
		}
		return nil
	}
	// An interrupted sweep leaves rows behind, and replay must update those rows if their records have been copied.
	swept := r.ranges.forgottenFile.Load().swept(rec)
	if rec.Op == record.OpErase && !swept {
		if err := r.raiseFloorInSteps(&rec.Record); err != nil {
			return err
		}
	}
	o, err := r.plan.open(&rec.ID, &cachedRow{})
	if err != nil {
		return err
	}
	at, found, err := r.plan.find(o, &rec.ID, rec.Version)
	if err != nil {
		return err
	}
	if found {
		if err := object.SameContent(&at.Entry, &rec.Entry); err != nil {
			r.log.Error("the log has two different records for one version; using the first record", "id", rec.ID.Short(), "err", err)
		} else if rec.Copy || rec.Shard != at.Entry.Shard || r.chain.Removing(at.Loc.Segment) {
			return r.move(o, &rec.Record, &at.Placed, loc)
		}
		return nil
	}
	if swept {
		return nil
	}
	r.addedTransactions = true
	after, err := r.plan.next(o, &rec.Record)
	if err != nil {
		return err
	}
	return r.plan.add(r.rows, o, &rec.Record, after, placed{Placed: index.Place(&rec.Record, loc)}, &r.meta.Totals)
}

// move points a transaction's row at a later record.
func (r *replayer) move(o *pendingObject, rec *record.Record, old *index.Placed, to segment.Loc) error {
	live, err := r.plan.isLive(o, &rec.ID, old)
	// Even if both records have the same form, a third form may have come between them and been compacted away.
	if err == nil && r.hasShards && rec.IsCodable() {
		err = noteReplaced(r.rows, rec, old.Loc)
	}
	if err != nil {
		return err
	}
	return r.plan.move(r.rows, o, rec, old, placed{Placed: index.Place(rec, to), live: live}, &r.meta.Totals)
}

// flush commits the added rows and the cursor to the index.
func (r *replayer) flush() error {
	if r.rows == nil {
		return nil
	}
	if _, err := r.plan.live.write(r.rows, nil); err != nil {
		return err
	}
	if err := r.rows.SetMeta(&r.meta); err != nil {
		return err
	}
	if r.skippedForgotten {
		if err := r.rows.SetForgotten(&r.forgotten); err != nil {
			return err
		}
	}
	if err := r.rows.Commit(); err != nil {
		return err
	}
	_ = r.rows.Close()
	r.rows, r.pendingRecords = nil, 0
	r.plan.forget()
	if r.afterFlush != nil {
		return r.afterFlush()
	}
	return nil
}

// watermarkRecord returns a record that raises the watermark of the prefixes from..to to v.
// watermarkOf decodes it.
func watermarkRecord(from, to uint64, v foci.Version) *segment.Record {
	r := &segment.Record{Kind: segment.Watermark}
	r.Version = v
	binary.BigEndian.PutUint64(r.ID[:8], from)
	binary.BigEndian.PutUint64(r.ID[8:16], to)
	return r
}

func watermarkOf(r *segment.Record) (from, to uint64, v foci.Version) {
	return binary.BigEndian.Uint64(r.ID[:8]), binary.BigEndian.Uint64(r.ID[8:16]), r.Version
}
