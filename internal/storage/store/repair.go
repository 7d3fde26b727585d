package store

import (
	"cmp"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/commit"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/reader"
	"github.com/foci-store/foci/internal/storage/reads"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Repairable returns the damaged records whose id and version are known, because a repair needs both.
// [Integrity.NewSearch] identifies the remaining damaged records. The more result reports that the damage list has
// overflowed. A scrub then lists the omitted records once some listed records have been repaired.
func (g *Integrity) Repairable() (known []damage.Record, more bool) {
	listed, over := g.bad.All()
	known = listed[:0]
	for _, r := range listed {
		if r.ID != (foci.ID{}) {
			known = append(known, r)
		}
	}
	return known, over > 0
}

// Triage returns the Need of a damaged record. It stops reporting the damage if the record is [reads.Absent] or
// [reads.Expired]. A record counts as absent if the index refers to another copy of it.
//
// Kinds of errors: NotReady, Corrupt (damaged index), Closed.
func (g *Integrity) Triage(bad *damage.Record) (reads.Need, error) {
	need, at, err := g.reads.NeedOf(bad.ID, bad.Version)
	switch {
	case err != nil:
		return reads.Live, err
	case need == reads.Absent || at.Segment != bad.Segment || at.Offset != bad.Offset:
		g.bad.Repaired(bad.Segment, bad.Offset)
		return reads.Absent, nil
	case need == reads.Expired:
		g.Dismiss(bad)
	}
	return need, nil
}

// Dismiss stops reporting a damaged record that belongs to deleted data. Reads of the record still fail with Corrupt.
func (g *Integrity) Dismiss(bad *damage.Record) { g.bad.Dismiss(bad.Segment, bad.Offset) }

// Verify reads a record, and reports whether it is intact. It adds a damaged record or a loss marker to the damage
// list. It removes an intact record from that list, because the record may have been listed after a transient read
// error.
func (g *Integrity) Verify(id foci.ID, v foci.Version) (intact bool) {
	_, at, err := g.reads.NeedOf(id, v)
	if err != nil {
		return false
	}
	if _, err := g.reads.Forms().Read(id, v); err != nil {
		return false
	}
	g.bad.Repaired(at.Segment, at.Offset)
	return true
}

// Repair repairs a damaged record with r, a copy from another group, and returns when the repair
// is durable. It writes nothing if the transaction has an intact record or no longer exists. On
// success, the record is removed from the damage list. r must be a full copy, even if the damaged record
// is a shard, stub or loss marker.
//
// Kinds of errors: Conflict (r differs from the stored transaction), Invalid, ReadOnly,
// NotReady, Busy, Closed.
func (g *Integrity) Repair(bad *damage.Record, r *record.Record) error {
	if r.ID != bad.ID || r.Version != bad.Version {
		return foci.Errorf(foci.Invalid, "the copy for the repair is version %v of %s, but the damaged record is version %v of %s", r.Version, r.ID.Short(), bad.Version, bad.ID.Short())
	}
	if !r.Shard.IsFull() {
		return foci.Errorf(foci.Invalid, "the copy for the repair of version %v of %s is not a full copy", r.Version, r.ID.Short())
	}
	if err := r.Check(); err != nil {
		return err
	}
	from, err := g.findDamaged(r)
	if err != nil {
		return err
	}
	if from != (segment.Loc{}) {
		if err := g.replace(r, from); err != nil {
			return err
		}
		g.reads.Forms().Notify(r)
		if g.compaction.HasStarted() { // The segment may also have lost other records, which no read has detected yet.
			g.summaries.CheckSize(g.compaction.Manifest(), from.Segment)
		}
	}
	g.bad.Repaired(bad.Segment, bad.Offset)
	return nil
}

// replace stores a transaction again, replacing its record at the given location.
func (g *Integrity) replace(r *record.Record, from segment.Loc) error {
	if g.compaction.HasStarted() {
		if err := g.compaction.Originals().AddSource(from.Segment); err != nil {
			return err
		}
		g.compaction.Originals().MarkRemaining(from.Segment)
	}
	// Write the record as a compaction copy, so that it replaces the original.
	rec := &segment.Record{Kind: segment.Object, Copy: true, Epoch: g.reader.Visible().Epoch(), Record: *r}
	arrival := from.Start()
	if original, err := g.reader.Header(&r.ID, from); err == nil {
		rec.Epoch = original.Epoch // A sweep must still recognize a record from an earlier membership.
		arrival = original.Arrival(from.Segment)
	}
	rec.Origin = arrival
	ciphertext, err := g.encryptCopy(rec)
	if err != nil {
		return err
	}
	defer ciphertext.Free()
	// Also correct the row's set number, because a sweep may have been unable to read the record's bucket.
	send := func(it commit.Item) error { return g.queue.Put(it) }
	return commit.All(send, commit.Item{Rec: rec, From: from}, commit.RenumberItem(r.ID, foci.Name{}, r.Name.Bucket))
}

// findDamaged returns the location of a transaction's record if the record is damaged. It
// returns zero if the record is intact or absent.
func (g *Integrity) findDamaged(r *record.Record) (at segment.Loc, err error) {
	if err := g.health.WriteRefusal(); err != nil {
		return at, err
	}
	if err := g.reader.Enter(); err != nil {
		return at, err
	}
	defer g.reader.Leave()
	p, _, found, err := g.reader.Locate(&r.ID, r.Version)
	if err != nil || !found {
		return at, err
	}
	if err := object.SameContent(&p.Entry, &r.Entry); err != nil {
		return at, err
	}
	file, err := g.reader.Files().Acquire(p.Loc.Segment)
	if reader.ShowsDamage(err) && p.Loc.Segment < g.reader.Visible().Segment() { // If the open segment cannot be opened, a copy written there would be unreadable too.
		return p.Loc, nil
	}
	if err != nil {
		return at, err
	}
	defer file.Done()
	h, err := file.Read(p.Loc)
	if err == nil {
		err = g.codec.OpenForm(h)
	}
	if foci.KindOf(err) == foci.Corrupt || p.Entry.Shard.Form.IsLossMarker() {
		return p.Loc, nil
	}
	return at, nil
}

// encryptCopy encrypts, if necessary, the copy that replaces a damaged record. The copy may come from a
// replica that stored the record before the bucket had a default key, so the damaged record's own encryption label
// applies if it can still be read.
func (g *Integrity) encryptCopy(rec *segment.Record) (*buffer.Buffer, error) {
	if err := g.reader.Enter(); err != nil {
		return nil, err
	}
	own, _ := labelAt(g.reader, &rec.ID, rec.Version) // the damage may be in the header
	g.reader.Leave()
	rec.Encryption = cmp.Or(rec.Encryption, own)
	if label := g.codec.LabelOf(&rec.Record); label != "" {
		return g.codec.Encrypt(rec, label)
	}
	return nil, nil
}
