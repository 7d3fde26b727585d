package compactor

import (
	"cmp"
	"context"
	"errors"

	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/hints"
	"github.com/foci-store/foci/internal/storage/pace"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// sweep is the compaction of one segment, or of its last records.
type sweep struct {
	k            *compactor
	number       uint64
	from, sealed uint32           // The sweep covers the records between these offsets.
	file         *segment.Reading // file is nil if the file is missing or empty.
	classifier   classifier
	dispositions []disposition // what to do with each record, in log order; one byte each
	// offsets holds the offset of each record in dispositions. The offsets are needed because an intermittent read
	// error can make two walks of the segment see different records.
	offsets []uint32
	gaps    gapRecords
	// skipsDamage makes the walk ignore the ranges without a valid header. The walk then fails if a sector cannot be read.
	skipsDamage bool
	damageErr   error // damageErr is the error for the first needed record that could not be read.

	keepBytes     uint64 // bytes of the records that must be rewritten, including control records
	deferredBytes uint64 // the part of keepBytes that is expired history but cannot be dropped until an older record is gone
	hasDrops      bool   // the segment has records to drop
	drops         uint64 // the number of those records, once they are classified
	hasControl    bool   // the segment has control records

	// These fields record which kinds of control records the segment has.
	epoch, watermark bool
	hints            map[hints.Hint]bool
	destroyed        segment.Pos // destroyed is the latest origin of the watermarks.

	// historyLimit is a copy of the backend's limit from the start of the sweep. [datadir.Dir.KeepHistory] may
	// extend the backend's history limit during the sweep.
	historyLimit compaction.HistoryLimit
}

// compact compacts a segment, unless most of its garbage is history that must be kept. After an
// error, the segment may be shorter, but no needed record is lost.
func (k *compactor) compact(s compaction.Segment) error {
	file, release, err := k.open(s.Number)
	if err != nil {
		return err
	}
	w := k.newSweep(file, s.Number, segment.HeaderSize, uint32(s.Bytes)+segment.HeaderSize)
	if err = w.examine(s); err == nil {
		w, err = w.shrinkToFit()
	}
	if err == nil {
		err = w.copyAll()
	}
	release()
	if errors.Is(err, errTooLittleGarbage) {
		return nil
	}
	if err == nil { // Flush first: a replay cannot redo the erasure of an object, or a hint deletion that was not rewritten.
		err = k.health.FlushIndex()
	}
	if err == nil {
		err = w.markRemoving()
	}
	if err != nil {
		k.originals.MarkRemaining(s.Number)
		return err
	}
	return w.finish()
}

func (k *compactor) newSweep(file *segment.Reading, number uint64, from, to uint32) *sweep {
	return &sweep{
		k: k, number: number, from: from, sealed: to, file: file, historyLimit: k.history.HistoryLimit(),
		classifier: classifier{policy: k.history, segment: number, from: from, now: k.opts.Now()},
	}
}

// finish removes a segment whose live records have been copied. The manifest already marks the
// segment as being removed, so after an error, [compactor.resume] or the next start completes the
// removal.
func (w *sweep) finish() error {
	if w.hasDrops {
		file, release, err := w.k.open(w.number)
		switch {
		case errors.Is(err, segment.ErrRemoved): // the file is gone; only the manifest update is missing
		case err != nil:
			return err
		default:
			w.file = file
			err = w.drop()
			release()
			if err != nil {
				return err
			}
		}
	}
	return w.k.remove(w.number, uint64(w.sealed))
}

// resume completes the removals that an error interrupted.
func (k *compactor) resume() error {
	for _, e := range k.manifest.Entries() {
		if e.State != segment.Removing || k.chooser.Excluded()[e.Number] != "" {
			continue
		}
		w := &sweep{k: k, number: e.Number, from: segment.HeaderSize, sealed: e.Sealed, hasDrops: true}
		if err := k.attempt(e.Number, w.finish); err != nil {
			return err
		}
	}
	return k.resumeShortening()
}

// copyAll copies every record of the segment that is still needed, control records first.
func (w *sweep) copyAll() error {
	if w.keepBytes > 0 {
		if err := w.k.originals.AddSource(w.number); err != nil {
			return err
		}
	}
	return w.copyRecords()
}

func (w *sweep) copyRecords() error {
	err := w.rewriteControl()
	if err == nil {
		err = w.walk(w.copy, dead, dropped)
	}
	return errors.Join(cmp.Or(err, w.damageErr), w.k.inFlight.wait())
}

// copy rewrites a record at the end of the log if the index still points at the record. It verifies the record's header
// and payload first. Once a record of the segment has proved damaged, copy verifies the later records without copying
// them. A single repair can then cover all damage in the segment.
func (w *sweep) copy(h *segment.RecordHeader, loc segment.Loc) error {
	if h.Kind != segment.Object {
		return nil
	}
	if err := w.throttleLookup(); err != nil {
		return err
	}
	p, seen, found, err := w.k.reader.Locate(&h.ID, h.Version)
	if err != nil || !found || p.Loc != loc {
		return err
	}
	complete, err := w.read(loc)
	if reader.ShowsDamage(err) {
		w.k.requestRepair(h, loc)
		w.damageErr, err = cmp.Or(w.damageErr, err), nil
	}
	if err != nil || w.damageErr != nil {
		return err
	}
	rec := complete.Record
	rec.Copy, rec.Origin = true, complete.Arrival(w.number)
	return w.send(commit.Item{Rec: &rec, From: loc, Cached: seen})
}

// send queues a compaction item, subject to the device's scheduler, the rate limit and the in-flight limits.
func (w *sweep) send(it commit.Item) error {
	k := w.k
	bytes := it.Space()
	maxBytes, maxRecords := int64(maxInFlightBytes), maxInFlightRecords
	if priority := k.task.Priority(); priority != pace.Reclaim && k.opts.Device.HasClients() {
		maxBytes, maxRecords = busyInFlightBytes, busyInFlightRecords
		if priority == pace.Backlog { // allow as many copies in the queue as foreground records
			maxBytes, maxRecords = 4*busyInFlightBytes, max(busyInFlightRecords, k.queue.Len()-k.inFlight.len())
		}
		k.updateStats(func(c *Stats) { c.Paused = "others are served" })
	} else {
		k.updateStats(func(c *Stats) { c.Paused = "" })
	}
	if !k.turns.Next(bytes) {
		return reader.Closed()
	}
	if err := k.inFlight.enter(bytes, maxBytes, maxRecords); err != nil {
		return err
	}
	it.Reserved = true
	then := it.Done
	it.Done = func(dup bool, err error) {
		if then != nil {
			then(dup, err)
		}
		if err == nil && !dup {
			k.updateStats(func(c *Stats) { c.Copied += uint64(bytes) })
		}
		k.inFlight.leave(bytes, err)
	}
	err := k.queue.PutWhenRoom(context.Background(), it, k.closing)
	if err != nil {
		k.inFlight.leave(bytes, err)
	}
	return err
}

// remove deletes a segment that has no needed records left.
func (k *compactor) remove(number, bytes uint64) error {
	if err := k.health.FlushIndex(); err != nil {
		return err
	}
	k.turns.Release() // Remove waits for the segment's readers, which may be waiting for the device's turn.
	k.reader.Visible().NoteRemoval(segment.Pos{Segment: number, Offset: uint32(bytes)})
	if err := k.reader.Files().Remove(number, k.closing); err != nil {
		return err
	}
	if err := k.manifest.MarkRemoved(number); err != nil {
		return err
	}
	k.reader.Visible().SetSegmentCount(k.manifest.Len())
	k.disk.NoteGrowth(-int64(bytes))
	k.chooser.Removed(number)
	k.opts.Damage.Forget(number)
	k.updateStats(func(c *Stats) { c.Removed, c.Freed = c.Removed+1, c.Freed+bytes })
	return nil
}

// markRemoving records in the manifest that the segment is being removed, along with the
// horizon of the history that is dropped with it.
func (w *sweep) markRemoving() error {
	m := w.k.manifest
	if !w.hasDrops {
		return m.MarkRemoving(w.number)
	}
	return w.recordHorizon(func(h segment.Horizon) error { return m.MarkRemoving(w.number, h) })
}

// recordHorizon uses the given function to store the horizon of the history that the sweep drops, and publishes
// the horizon to readers.
func (w *sweep) recordHorizon(store func(segment.Horizon) error) error {
	r := w.historyLimit
	if err := store(segment.Horizon{Until: w.classifier.now - int64(r.Age), Keep: r.Versions}); err != nil {
		return err
	}
	w.k.history.SetDropped(w.k.manifest.Horizons())
	return nil
}
