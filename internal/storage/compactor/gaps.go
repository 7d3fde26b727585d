package compactor

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/segment"
)

// A gap is a range of a segment whose record headers can be read neither from the log nor from the segment's summary.
// The index stands in for those headers:
//
//  1. An object record in the gap matters only if a row points to the record. A scan of the whole index finds those rows.
//  2. The gap may hold an epoch or a watermark, so compaction rewrites both from the index.
//  3. A hint in the gap stays in the index, but an index rebuild loses the hint. Anti-entropy then delivers the records
//     for which the hint was stored.
//
// A record that is still needed is reported as damaged. Compaction tries the segment again after the repair.

// gap is a range of offsets in a segment.
type gap struct{ from, to uint32 }

// gapRecord is a record in a gap, as far as the index knows it. The record has no metadata.
type gapRecord struct {
	record.Record
	loc segment.Loc
	// mustStay reports that the record cannot be dropped without its header.
	mustStay bool
}

// gapRecords caches the records in the gaps of one segment. Rows never move into a sealed segment, so the cache stays
// complete.
type gapRecords struct {
	byGap    map[gap][]*gapRecord
	byOffset map[uint32]*gapRecord
}

// walkGap calls fn with a substitute for the header of each record in a gap that has an index row.
func (w *sweep) walkGap(g gap, fn func(*segment.RecordHeader, segment.Loc) error) error {
	w.hasControl, w.epoch, w.watermark = true, true, true
	w.destroyed = segment.Later(w.destroyed, segment.Pos{Segment: w.number, Offset: g.to})
	if _, isKnown := w.gaps.byGap[g]; !isKnown {
		if err := w.loadGap(g); err != nil {
			return err
		}
	}
	for _, r := range w.gaps.byGap[g] {
		if err := fn(&segment.RecordHeader{Record: segment.Record{Kind: segment.Object, Record: r.Record}}, r.loc); err != nil {
			return err
		}
	}
	return nil
}

// loadGap adds the records of a gap to w.gaps.
func (w *sweep) loadGap(g gap) error {
	w.k.log.Warn("compaction searches the index for the records in an unreadable part of a segment", "segment", w.number, "from", g.from, "to", g.to)
	if err := w.k.inFlight.wait(); err != nil { // If a record were dropped during the scan, the scan could miss an object's last row.
		return err
	}
	var found []*gapRecord
	for from, more := (foci.ID{}), true; more; {
		err := w.throttleLookup()
		if err == nil {
			from, more, err = w.k.reader.Index().ScanRows(from, func(id *foci.ID, p *index.Placed) {
				if p.Loc.Segment == w.number && g.from <= p.Loc.Offset && p.Loc.Offset < g.to {
					found = append(found, &gapRecord{Record: record.Record{ID: *id, Entry: p.Entry}, loc: p.Loc})
				}
			})
		}
		if err != nil {
			return err
		}
	}
	slices.SortFunc(found, func(a, b *gapRecord) int { return cmp.Compare(a.loc.Offset, b.loc.Offset) })
	if w.gaps.byGap == nil {
		w.gaps = gapRecords{byGap: map[gap][]*gapRecord{}, byOffset: map[uint32]*gapRecord{}}
	}
	for _, r := range found {
		if err := w.describe(r); err != nil {
			return err
		}
		w.gaps.byOffset[r.loc.Offset] = r
	}
	w.gaps.byGap[g] = found
	return nil
}

// describe sets r.mustStay. If the record is history, describe also takes its name from another record of the object.
func (w *sweep) describe(r *gapRecord) error {
	r.mustStay = true
	at, seen, found, err := w.k.reader.Locate(&r.ID, r.Version)
	row := &seen.Row
	if err != nil || !found || !r.Version.Less(row.ReplicaState.Base) {
		return err
	}
	other, err := w.k.reader.AnyHeader(&r.ID, row)
	if reader.ShowsDamage(err) {
		return nil
	}
	if err != nil || other == nil || other.Name.Bucket == "" {
		return err
	}
	r.Name = other.Name
	if !index.InVersionSet(r.Op) {
		r.mustStay = false
		return nil
	}
	version, err := w.k.reader.Index().SetRow(&r.ID, at.About)
	r.mustStay = r.Version == row.Versions.Last || !index.IsDead(&at, row.Versions.Floor, version) || w.k.history.Manifests().HoldsDropped(&r.ID, &at.Entry)
	return err
}

// disposition classifies an object record, which may lie in a gap.
func (w *sweep) disposition(h *locatedHeader) (disposition, error) {
	r := w.gaps.byOffset[h.loc.Offset]
	if r == nil || !r.mustStay && !index.InVersionSet(h.Op) {
		return w.classifier.disposition(&h.Record, h.loc)
	}
	p, _, found, err := w.classifier.ids.Locate(&h.ID, h.Version)
	switch {
	case err != nil:
		return unknown, err
	case !found || p.Loc != h.loc:
		return dead, nil
	case r.mustStay:
		return copied, nil
	}
	return dropped, nil
}

// requestRepair lists a needed record that cannot be read, and makes compaction try its segment again after the repair.
func (k *compactor) requestRepair(h *segment.RecordHeader, loc segment.Loc) {
	list := k.opts.Damage
	isNew := list.Report(damage.Record{Segment: loc.Segment, Offset: loc.Offset, End: loc.End().Offset, ID: h.ID, Version: h.Version, Seen: k.opts.Now()})
	if !isNew && list.IsDismissed(loc.Segment, loc.Offset) { // No repair will come.
		return
	}
	if !slices.Contains(k.awaitsRepair, loc.Segment) {
		k.awaitsRepair = append(k.awaitsRepair, loc.Segment)
	}
	k.opts.Damaged()
}

// includeRepaired makes a segment eligible for compaction again once its damaged records have been repaired or have
// expired.
func (k *compactor) includeRepaired() {
	if len(k.awaitsRepair) == 0 {
		return
	}
	listed, _ := k.opts.Damage.All()
	k.awaitsRepair = slices.DeleteFunc(k.awaitsRepair, func(number uint64) bool {
		isWaiting := func(r damage.Record) bool { return r.Segment == number && r.ID != foci.ID{} }
		if len(listed) == damage.MaxListed || slices.ContainsFunc(listed, isWaiting) { // If the list is full, it may omit the segment's damaged records.
			return false
		}
		k.chooser.Include(number)
		return true
	})
}

// markDamaged passes the segments from [Controls.ReplaceDamaged] to the chooser.
func (k *compactor) markDamaged() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, number := range k.damaged {
		k.chooser.MarkDamaged(number)
	}
	k.damaged = nil
}

// open opens a segment for a sweep. It returns no file and no error if the file is missing or too short for a header,
// so that the sweep treats the whole segment as a gap. If the file cannot be opened for any other reason, compaction
// keeps the file, because it may hold another backend's data. The caller must call release.
func (k *compactor) open(number uint64) (file *segment.Reading, release func(), err error) {
	file, err = k.reader.Files().Acquire(number)
	if err == nil {
		return file, file.Done, nil
	}
	size, sizeErr := k.reader.Files().Size(number)
	isEmpty := errors.Is(sizeErr, fs.ErrNotExist) || sizeErr == nil && size < segment.HeaderSize
	if isEmpty && reader.ShowsDamage(err) {
		return nil, func() {}, nil
	}
	return nil, nil, err
}

// read reads and verifies a record of the sweep's segment.
func (w *sweep) read(loc segment.Loc) (*segment.RecordHeader, error) {
	if w.file == nil {
		return nil, foci.Errorf(foci.Corrupt, "the file of segment %d is missing or empty", w.number)
	}
	return w.file.Read(loc)
}
