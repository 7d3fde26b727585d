package compactor

import (
	"time"

	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/storage/segment"
)

// A full disk has no room for a copy of a whole segment. Compaction then works from the end of the segment
// towards its start. Each step:
//
//  1. Notes in [Originals] that the segment holds records without index rows.
//  2. Copies the needed records of the segment's last part to the end of the log.
//  3. Stores the horizon of the dropped history, deletes the index rows of the records in that part that were not
//     copied, and flushes the index.
//  4. Shortens the segment, which makes up for the space that the copies took.
//
// A crash before step 4 leaves records without rows, as an abandoned compaction does. An index rebuild restores those
// records as expired history. Step 1 ensures that the tombstones which supersede those records are not destroyed while
// the records remain in the log.

const (
	maxStepBytes = 16 << 20
	// stepSlack is the space that the smallest step leaves free. It is less than IndexSlack, because deletes
	// may have used everything else.
	stepSlack = 2 << 20
	// cutsPerSegment is roughly the number of offsets at which a step can begin.
	cutsPerSegment = 1024
)

// shrinkToFit shortens a classified segment until its needed records take at most half of the free space.
// The other half is for deletes and the index. It returns the classified sweep of the remaining records.
func (w *sweep) shrinkToFit() (*sweep, error) {
	k := w.k
	space := k.space()
	// Compacting in steps may keep more records than a single sweep would. A round of compaction therefore never
	// shortens a segment that the same round has written, or the round might never end.
	switch mayStep := space.Steps && w.number <= k.newestAtStart; {
	case w.keepBytes <= space.Free/2, !mayStep && w.keepBytes <= space.Free:
		return w, nil
	case !mayStep:
		return nil, w.awaitSpace()
	}
	cuts, err := w.cuts()
	if err != nil {
		return nil, err
	}
	for end := w.sealed; ; {
		budget, i := min(k.space().Free/2, maxStepBytes), len(cuts)-1
		for i > 0 && uint64(end-cuts[i-1]) <= budget {
			i--
		}
		step := k.newSweep(w.file, w.number, cuts[i], end)
		step.gaps = w.gaps
		if err := step.classifyAll(); err != nil {
			return nil, err
		}
		if free, ok := k.disk.Free(); ok && step.keepBytes > free-min(free, stepSlack) {
			return nil, step.awaitSpace()
		}
		// The epoch and the watermarks are rewritten only once for the whole segment.
		step.epoch, step.watermark, w.epoch, w.watermark = w.epoch, w.watermark, false, false
		step.hasControl, step.destroyed = w.hasControl, w.destroyed
		if i == 0 {
			return step, nil
		}
		if err := k.originals.during(w.number, step.cutOff); err != nil {
			return nil, err
		}
		end, cuts = cuts[i], cuts[:i]
	}
}

// awaitSpace skips the segment until the disk has room for the sweep's copies.
func (w *sweep) awaitSpace() error {
	s := compaction.Segment{Number: w.number, Bytes: uint64(w.sealed - segment.HeaderSize), Live: w.k.reader.Visible().Live()[w.number].Bytes}
	w.k.chooser.AwaitSpace(time.Since(w.k.began), s, w.keepBytes)
	return errTooLittleGarbage
}

// cuts returns ascending record offsets that divide the segment into small parts. A large record is a
// part of its own.
func (w *sweep) cuts() ([]uint32, error) {
	cuts := []uint32{w.from}
	err := w.walk(func(_ *segment.RecordHeader, loc segment.Loc) error {
		if last := cuts[len(cuts)-1]; loc.Offset > last && loc.End().Offset-last > w.sealed/cutsPerSegment {
			cuts = append(cuts, loc.Offset)
		}
		return nil
	})
	return cuts, err
}

// cutOff removes the sweep's records from the end of their segment.
func (w *sweep) cutOff() error {
	err := w.k.sealSuccessor(w.number)
	if err == nil {
		err = w.copyRecords()
	}
	if err == nil && w.hasDrops {
		if err = w.recordHorizon(w.k.manifest.AddHorizon); err == nil {
			err = w.drop()
		}
	}
	if err == nil {
		err = w.k.health.FlushIndex()
	}
	if err == nil {
		w.k.reader.Visible().NoteRemoval(segment.Pos{Segment: w.number, Offset: w.sealed})
		err = w.k.reader.Files().Shorten(w.k.manifest, w.number, w.from)
	}
	if err == nil {
		w.k.disk.NoteGrowth(-int64(w.sealed - w.from))
		w.k.updateStats(func(c *Stats) { c.Freed += uint64(w.sealed - w.from) })
	}
	return err
}

// sealSuccessor seals the segment after the given one, so that its header has only one writer.
func (k *compactor) sealSuccessor(number uint64) error {
	for {
		if all := k.manifest.Entries(); all[len(all)-1].Number > number+1 {
			return nil
		}
		if err := k.queue.SealSegment(); err != nil {
			return err
		}
	}
}

// resumeShortening truncates the files that an interrupted step left longer than their segments.
func (k *compactor) resumeShortening() error {
	all := k.manifest.Entries()
	for _, e := range all {
		if e.State != segment.Live || e.Number+1 >= all[len(all)-1].Number || !k.originals.has(e.Number) || k.chooser.Excluded()[e.Number] != "" {
			continue
		}
		if size, err := k.reader.Files().Size(e.Number); err != nil || size <= int64(e.Sealed) {
			continue // The scrubber reports an unreadable file.
		}
		if err := k.attempt(e.Number, func() error { return k.reader.Files().Shorten(k.manifest, e.Number, e.Sealed) }); err != nil {
			return err
		}
	}
	return nil
}
