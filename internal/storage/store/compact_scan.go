package store

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/compaction"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// lookAt classifies each record and totals the bytes to copy. It returns errNotWorth if the
// segment should be skipped.
func (w *sweep) lookAt(s compaction.Segment) error {
	err := w.walkByID(func(h *headAt) error {
		f, err := w.classifier.disposition(&h.Record, h.loc)
		w.dispositions[h.record] = f
		switch f {
		case waits:
			w.waits += h.loc.Space()
			w.keep += h.loc.Space()
		case copied:
			w.keep += h.loc.Space()
		case dropped:
			w.drops = true
		}
		return err
	}, func(h *segment.Head, loc segment.Loc) error {
		w.dispositions = append(w.dispositions, unknown)
		if h.Kind == segment.Object {
			return nil
		}
		w.control = w.control || h.Kind != segment.Mark
		bytes, err := w.carries(h, loc)
		w.keep += bytes
		return err
	})
	if err != nil {
		return err
	}
	if !w.k.chooser.Examined(time.Since(w.k.began), s, w.keep, w.waits, w.k.space()) {
		return errNotWorth
	}
	return nil
}

// drop deletes the rows of the records that were not copied.
func (w *sweep) drop() error {
	err := w.walkByID(func(h *headAt) error {
		p, seen, found, err := w.classifier.ids.placeOf(&h.ID, h.Version)
		if err != nil || !found || p.Loc != h.loc {
			return err
		}
		if !h.Version.Less(seen.sum.ReplicaState.Base) {
			return foci.Errorf(foci.Internal, "content of %s was not copied from segment %d", h.ID.Short(), w.number)
		}
		rec := segment.Record{Kind: segment.Object, Record: h.Record}
		return w.send(item{rec: &rec, from: h.loc, drop: true, seen: seen, done: func(dup bool, err error) {
			if err == nil && !dup {
				w.k.note(func(c *CompactionStats) { c.Dropped++ })
			}
		}})
	}, nil, except(invariant.On, dead, copied, waits)...) // with invariants on, check that no row points here any more
	return errors.Join(err, w.k.flight.wait())
}

// except returns the dispositions f, which a walk may skip. It returns nil, so that the walk skips
// nothing, if the first argument is true.
func except(none bool, f ...disposition) []disposition {
	if none {
		return nil
	}
	return f
}

// walk calls fn for each record of the segment, except for records that have one of the listed
// dispositions.
func (w *sweep) walk(fn func(*segment.Head, segment.Loc) error, but ...disposition) error {
	w.record = -1
	return w.file.Walk(segment.HeaderSize, w.sealed, func(h *segment.Head, loc segment.Loc) error {
		if err := w.k.stopped(); err != nil {
			return err
		}
		if w.record++; w.record < len(w.dispositions) && slices.Contains(but, w.dispositions[w.record]) {
			return nil
		}
		return fn(h, loc)
	}, nil)
}

// headAt is an object record that walkByID has found. It omits the record's metadata.
type headAt struct {
	record.Record
	loc    segment.Loc
	record int // index of the record in the segment
}

// headsAtOnce is the number of records that walkByID sorts together, which takes a few MiB.
// headsAtATime is the number that it looks up in one index snapshot.
const (
	headsAtOnce  = 1 << 14
	headsAtATime = 1 << 8
)

// walkByID is like walk but passes object records to fn in batches sorted by id. Neighboring ids
// share index blocks, and reading a block costs more than all other work on a record. The optional
// callback named each receives every record first, in log order.
func (w *sweep) walkByID(fn func(*headAt) error, each func(*segment.Head, segment.Loc) error, but ...disposition) error {
	var all []headAt
	sorted := func() error {
		slices.SortFunc(all, func(a, b headAt) int { return bytes.Compare(a.ID[:], b.ID[:]) })
		for some := range slices.Chunk(all, headsAtATime) {
			if err := w.some(some, fn); err != nil {
				return err
			}
		}
		all = all[:0]
		return nil
	}
	err := w.walk(func(h *segment.Head, loc segment.Loc) error {
		if each != nil {
			if err := each(h, loc); err != nil {
				return err
			}
		}
		if h.Kind != segment.Object {
			return nil
		}
		all = append(all, headAt{h.Record.Record, loc, w.record})
		all[len(all)-1].Meta = nil // it would alias the walk's memory
		if len(all) < headsAtOnce {
			return nil
		}
		return sorted()
	}, but...)
	if err != nil {
		return err
	}
	return sorted()
}

// some opens an index snapshot and calls fn for each of the given records, which must be sorted by
// id.
func (w *sweep) some(all []headAt, fn func(*headAt) error) (err error) {
	if w.classifier.ids, err = w.k.reader.inOrder(); err != nil {
		return err
	}
	for i := 0; i < len(all) && err == nil; i++ {
		if err = w.look(); err == nil {
			err = fn(&all[i])
		}
	}
	return errors.Join(err, w.classifier.ids.rows.Close())
}

// inOrder looks up objects in ascending id order in one index snapshot.
type inOrder struct {
	rows  *index.Ascending
	batch uint64 // number of a batch that the snapshot includes; see sighting
}

func (rd *reader) inOrder() (*inOrder, error) {
	batch := rd.visible.batch.Load()
	rows, err := rd.index.Ascending()
	return &inOrder{rows, batch}, err
}

func (o *inOrder) look(id *foci.ID) (s sighting, err error) {
	s.sum, _, err = o.rows.Object(id)
	s.batch, s.known = o.batch, err == nil
	return s, err
}

// placeOf is like [reader.placeOf] but reads the snapshot.
func (o *inOrder) placeOf(id *foci.ID, v foci.Version) (p index.Placed, seen sighting, found bool, err error) {
	if seen, err = o.look(id); err == nil {
		p, found, err = o.placeIn(&seen.sum, id, v)
	}
	return p, seen, found, err
}

func (o *inOrder) placeIn(s *index.Summary, id *foci.ID, v foci.Version) (p index.Placed, found bool, err error) {
	if p, found, sure := placeIn(s, v); sure {
		return p, found, nil
	}
	err = o.rows.Versions(id, v, func(at index.Placed) bool {
		p, found = at, at.Entry.Version == v
		return false
	})
	return p, found, err
}

// look waits until the rate limit allows an index lookup.
func (w *sweep) look() error {
	if err := w.k.stopped(); err != nil {
		return err
	}
	if !w.k.pace.wait(lookCost, w.k.busy(), w.k.closing) {
		return errClosed()
	}
	return nil
}

// lookCost is the number of bytes that the rate limiter charges for an index lookup, to account for
// the lookup's CPU time.
const lookCost = 512
