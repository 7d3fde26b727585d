package store

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/damage"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Bad returns the known bad records that can be repaired: those of which the transaction
// is known. There may be more, which were found when the list was full: once some of it are
// mended, a scrub lists these.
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

// Mend stores the transaction of a bad record again, as another group has it, and returns
// when that is durable. If the transaction has a sound record, or none any more, nothing is
// stored. Then the bad record is no longer listed.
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
	from, seen, err := b.rotten(r)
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
	if k := b.compaction.Load(); k != nil {
		if err := k.copied.note(from.Segment); err != nil {
			return err
		}
		k.copied.leave(from.Segment)
	}
	ended := make(chan error, 1)
	// As compaction does, it is written as a copy, and takes the place of the original.
	rec := &segment.Record{Kind: segment.Object, Copy: true, Epoch: b.Epoch(), Record: *r}
	if err := b.queue.put(item{rec: rec, from: from, seen: seen, done: func(_ bool, err error) { ended <- err }}); err != nil {
		return err
	}
	return <-ended
}

// rotten returns the place of a transaction whose record is damaged; zero if it is sound,
// or not there.
func (b *Backend) rotten(r *record.Record) (at segment.Loc, seen sighting, err error) {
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
