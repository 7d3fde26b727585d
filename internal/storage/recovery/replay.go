package recovery

import (
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/share"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/datadir"
	"github.com/foci-store/foci/internal/storage/destroyed"
	"github.com/foci-store/foci/internal/storage/hints"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/plan"
	"github.com/foci-store/foci/internal/storage/segment"
)

// replayRecords is the number of records per index commit during replay.
const replayRecords = 1024

// replayer applies the log to an index at startup.
type replayer struct {
	opts      *Config
	hasShards bool // hasShards reports whether the log may hold shards and stubs.
	destroyed *destroyed.Filter

	index             *index.Index
	plan              *plan.Plan
	rows              *index.Rows
	pendingRecords    int
	meta              index.Meta
	forgotten         index.Forgotten
	sweptAt           foci.Epoch
	skippedForgotten  bool        // records were skipped because of left.json
	from              segment.Pos // where the replay began
	reported          uint64      // the segment of the last progress report
	chain             *segment.Chain
	damageErr         error        // error for the first damaged range of the log
	addedTransactions bool         // transactions were added
	hints             *share.Pool  // counts the stored hints
	acceptsGaps       bool         // acceptsGaps enables acceptGap.
	hasGaps           bool         // hasGaps reports that acceptGap has marked the directory.
	afterFlush        func() error // called after each batch of rows, if not nil
}

// replay replays the synced records that the index lacks.
//
// It fails with Corrupt if the log is damaged. Any other error comes from the disk.
func replay(o *Config, x *index.Index, chain *segment.Chain, acceptsGaps bool, afterFlush func() error) (*replayer, segment.Tail, error) {
	live, err := x.Live()
	if err != nil {
		return nil, segment.Tail{}, err
	}
	o.Directory.DecideHistory(chain)
	o.History.SetDropped(chain.Horizons())
	r := &replayer{
		opts: o, hasShards: o.Directory.MayHold(datadir.ShardRecords), destroyed: o.Destroyed.NewFilter(),
		index: x, plan: plan.New(x, live, o.SetOf), chain: chain, afterFlush: afterFlush, acceptsGaps: acceptsGaps,
	}
	if acceptsGaps {
		chain.SkipBadSectors()
	}
	if r.meta, err = x.Meta(); err == nil {
		r.forgotten, err = x.Forgotten()
	}
	if err == nil {
		r.sweptAt, err = x.SweptAt()
	}
	if err == nil {
		err = checkNotAhead(o, chain, r.meta.Cursor)
	}
	if err == nil {
		err = checkNoRemovedRecords(o, chain, live)
	}
	if err == nil {
		err = r.enableDetails()
	}
	if err != nil {
		return nil, segment.Tail{}, err
	}
	r.from = r.meta.Cursor
	tail, err := chain.Replay(r.from, r.record, r.reportDamage)
	if err == nil && r.damageErr == nil {
		o.Directory.SetLogEndAtOpen(chain.Newest(), &tail)
	}
	if errors.Is(err, segment.ErrRemoved) { // the index is older than the removal
		err = index.Damaged(err)
	}
	return r, tail, err
}

// cursorIfUnchanged returns the log position at which the replay began, or zero if the replay added transactions.
// Digest sums that were saved at the returned position are still valid. The saved sums of an incomplete directory are
// not used. They may include records that an earlier replay has lost, and the merge with the other groups would then
// not notice that those records are missing.
func (r *replayer) cursorIfUnchanged() segment.Pos {
	if r.addedTransactions || r.opts.Directory.IsIncomplete() {
		return segment.Pos{}
	}
	return r.from
}

// finish indexes the remaining records.
func (r *replayer) finish() (err error) {
	if err = r.flush(); err == nil {
		r.hints, err = hints.Count(r.index, r.opts.MaxHints)
	}
	return err
}

func (r *replayer) record(h *segment.RecordHeader, loc segment.Loc) error {
	if err := r.reportProgress(loc.Segment); err != nil {
		return err
	}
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

// reportDamage records a synced range of the log that holds no valid record. The affected objects are unknown, so no
// replica state of this backend can be trusted. The rest of the log is still indexed. Unless [replayer.acceptGap]
// accepts the range, the index cursor stays before the damaged range. The next start then rebuilds the index and finds
// the damage again.
func (r *replayer) reportDamage(number uint64, from, to uint32) error {
	if r.acceptGap(number, from, to) {
		return nil
	}
	if r.damageErr == nil {
		r.index.Distrust(r.opts.IndexOptions)
	}
	if r.damageErr == nil {
		r.damageErr = foci.Errorf(foci.Corrupt, "bytes %d to %d of segment %d had been synced, but are not a valid record", from, to, number)
	}
	r.opts.Log.Error("log is damaged", "segment", number, "from", from, "to", to)
	r.opts.Damage.Add(damage.Record{Segment: number, Offset: from, End: to, Seen: r.opts.Now()})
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
		return hints.Apply(r.rows, rec)
	case segment.Object:
		if destroyed, err := r.destroyed.Has(&rec.Record, loc); destroyed || err != nil {
			return err
		}
		return r.object(rec, loc)
	}
	return nil
}

func (r *replayer) watermark(rec *segment.Record) {
	from, to, v := segment.WatermarkOf(rec)
	if !rec.Absolute {
		r.meta.Watermarks = r.meta.Watermarks.Raise(from, to, v)
		return
	}
	r.meta.Watermarks = r.meta.Watermarks.Set(from, to, record.Watermark{Version: v, Drops: rec.Entry.Size})
}

// object indexes a record. If the version is already indexed, the row normally keeps pointing to the earlier record,
// which is the record that was acknowledged. The row moves to the new record in three cases: the new record is a copy,
// the new record has another form, or the earlier record is in a segment that is being removed.
func (r *replayer) object(rec *segment.Record, loc segment.Loc) error {
	if l := r.opts.Directory.Forgotten(); l.Has(rec.ID.Prefix(), rec.Epoch) {
		r.forgotten = index.Forgotten{Until: loc.End(), TokenRanges: r.forgotten.TokenRanges}
		if !r.skippedForgotten {
			r.skippedForgotten, r.forgotten = true, r.forgotten.With(l.Ranges())
		}
		return nil
	}
	// An interrupted sweep leaves rows behind, and replay must update those rows if their records have been copied.
	swept := r.opts.Directory.Forgotten().Swept(rec)
	if rec.Op == record.OpErase && !swept {
		if err := r.raiseFloorInSteps(&rec.Record); err != nil {
			return err
		}
	}
	o, err := r.plan.Open(&rec.ID, nil)
	if err != nil {
		return err
	}
	at, found, err := r.plan.Find(o, &rec.ID, rec.Version)
	if err != nil {
		return err
	}
	if found {
		if err := object.SameContent(&at.Entry, &rec.Entry); err != nil {
			r.opts.Log.Error("the log has two different records for one version; using the first record", "id", rec.ID.Short(), "err", err)
		} else if rec.Copy || rec.Shard != at.Entry.Shard || r.chain.Removing(at.Loc.Segment) {
			return r.move(o, rec, &at.Placed, loc)
		}
		return nil
	}
	if swept {
		return nil
	}
	r.addedTransactions = true
	after, err := r.plan.Next(o, &rec.Record)
	if err != nil {
		return err
	}
	return r.plan.Add(r.rows, o, rec, after, plan.Record{Placed: index.Place(&rec.Record, loc)}, &r.meta.Totals)
}

// move points a transaction's row at a later record.
func (r *replayer) move(o *plan.Object, stored *segment.Record, old *index.Placed, to segment.Loc) error {
	rec := &stored.Record
	live, err := r.plan.IsLive(o, &rec.ID, old)
	// Even if both records have the same form, a third form may have come between them and been compacted away.
	if err == nil && r.hasShards && (rec.IsCodable() || old.Entry.Shard.Form.IsLossMarker()) {
		err = plan.NoteReplaced(r.rows, rec, old.Loc)
	}
	if err != nil {
		return err
	}
	return r.plan.Move(r.rows, o, stored, old, plan.Record{Placed: index.Place(rec, to), Live: live}, &r.meta.Totals)
}

// flush commits the added rows and the cursor to the index.
func (r *replayer) flush() error {
	if r.rows == nil {
		return nil
	}
	if _, err := r.plan.WriteLive(r.rows, nil); err != nil {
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
	r.plan.Forget()
	if r.afterFlush != nil {
		return r.afterFlush()
	}
	return nil
}

// raiseFloorInSteps prepares the index for an erasure that is about to be replayed. Compaction may have
// dropped the intermediate erasures, so these steps have no records. If the process ends between
// two steps, the next start replays the erasure again.
func (r *replayer) raiseFloorInSteps(erasure *record.Record) error {
	s, _, err := r.index.Object(&erasure.ID)
	if err != nil {
		return err
	}
	steps, err := plan.FloorSteps(r.index, erasure, &s.Versions, plan.MaxFloorSteps)
	for i := 0; i < len(steps) && err == nil; i++ {
		var raised bool
		raised, err = r.plan.RaiseFloor(r.rows, erasure, steps[i])
		r.addedTransactions = r.addedTransactions || raised
		if err == nil {
			err = r.flush()
		}
		if r.rows == nil {
			r.rows = r.index.NewRows()
		}
	}
	return err
}
