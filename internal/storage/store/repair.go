package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Bad returns the damaged records that can be repaired, because their transaction is known.
// more reports that the list overflowed; a scrub lists the remaining records once some have
// been repaired.
func (b *Backend) Bad() (known []damage.Record, more bool) {
	listed, over := b.bad.All()
	known = listed[:0]
	for _, r := range listed {
		if r.ID != (foci.ID{}) {
			known = append(known, r)
		}
	}
	return known, over > 0
}

// Mend repairs a damaged record with r, a copy from another group, and returns when the repair
// is durable. It writes nothing if the transaction has an intact record or no longer exists. On
// success, the record is removed from the damage list.
//
// Kinds of errors: Conflict (it is another transaction of that version), Invalid, ReadOnly,
// NotReady, Busy, Closed.
func (b *Backend) Mend(bad *damage.Record, r *record.Record) error {
	if r.ID != bad.ID || r.Version != bad.Version {
		return foci.Errorf(foci.Invalid, "version %v of %s in place of version %v of %s", r.Version, r.ID.Short(), bad.Version, bad.ID.Short())
	}
	if err := r.Check(); err != nil {
		return err
	}
	from, seen, err := b.findDamaged(r)
	if err != nil {
		return err
	}
	if from != (segment.Loc{}) {
		if err := b.replace(r, from, seen); err != nil {
			return err
		}
	}
	b.bad.Mended(bad.Segment, bad.Offset)
	return nil
}

// replace stores a transaction again, in place of its record at from.
func (b *Backend) replace(r *record.Record, from segment.Loc, seen sighting) error {
	if k := b.compaction.running.Load(); k != nil {
		if err := k.copied.note(from.Segment); err != nil {
			return err
		}
		k.copied.leave(from.Segment)
	}
	ended := make(chan error, 1)
	// Write the record as a compaction copy, so that it replaces the original.
	rec := &segment.Record{Kind: segment.Object, Copy: true, Epoch: b.Epoch(), Record: *r}
	if err := b.queue.put(item{rec: rec, from: from, seen: seen, done: func(_ bool, err error) { ended <- err }}); err != nil {
		return err
	}
	return <-ended
}

// findDamaged returns the location of a transaction's record if the record is damaged. It
// returns zero if the record is intact or absent.
func (b *Backend) findDamaged(r *record.Record) (at segment.Loc, seen sighting, err error) {
	if err := b.refusal(); err != nil {
		return at, seen, err
	}
	if err := b.enterUse(); err != nil {
		return at, seen, err
	}
	defer b.leaveUse()
	p, seen, found, err := b.placeOf(&r.ID, r.Version)
	if err != nil || !found {
		return at, seen, err
	}
	if err := object.SameContent(&p.Entry, &r.Entry); err != nil {
		return at, seen, err
	}
	file, err := b.files.Acquire(p.Loc.Segment)
	if err != nil {
		return at, seen, err
	}
	defer file.Done()
	if _, err := file.Read(p.Loc); foci.KindOf(err) == foci.Corrupt {
		return p.Loc, seen, nil
	}
	return at, seen, err
}
