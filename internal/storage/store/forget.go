package store

import (
	"cmp"
	"context"
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// forgetStep is how many objects Forget has in hand.
const forgetStep = 256

// Forget removes all objects and chunks in some arcs, with their history, and leaves hints
// about them. It is for ranges that other backends own by now: no tombstone is left, and no
// watermark is raised. Compaction then gives the space back.
//
// It goes step by step, and calls pace after each with the number of objects that it has
// removed; pace may wait. An object that gets a record while it is being removed stays.
// When Forget returns without an error, a restart brings nothing back, and neither does the
// log when the index is lost: records of an epoch before the given one do not count there.
// The backend may own the arcs again by a layout of that epoch or a later one.
//
// Kinds of errors: Canceled, ReadOnly, NotReady, Closed; Corrupt, at the end, if objects
// were left because none of their records can be read.
func (b *Backend) Forget(ctx context.Context, arcs []ring.Arc, before foci.Epoch, pace func(objects int)) (objects int, err error) {
	if err := b.refusal(); err != nil {
		return 0, err
	}
	b.changeForgotten(func(f *index.Forgotten) index.Forgotten { return f.With(arcs) })
	f := &forgetting{b: b, ctx: ctx, pace: pace}
	var canceled error
	for _, a := range arcs {
		if err := f.arc(a); foci.KindOf(err) == foci.Canceled && err != nil {
			canceled = err // what is gone is noted: the backend may own all again before the next run
			break
		} else if err != nil {
			return f.objects, err
		}
	}
	if err := b.enterUse(); err != nil {
		return f.objects, err
	}
	defer b.leaveUse()
	if err := b.flushIndex(); err != nil {
		return f.objects, cmp.Or(canceled, err)
	}
	if err := b.noteLeft(f.gone, before); err != nil {
		return f.objects, cmp.Or(canceled, err)
	}
	b.wakeCompaction()
	return f.objects, cmp.Or(canceled, f.left)
}

// forgetting is one run of Forget.
type forgetting struct {
	b       *Backend
	ctx     context.Context
	pace    func(objects int)
	objects int
	gone    []ring.Arc // of which all is forgotten
	left    error      // why the first object was left
}

func (f *forgetting) arc(a ring.Arc) error {
	after, last := a.IDs()
	for {
		ids, err := f.b.idsAfter(after, last)
		if err == nil && len(ids) == 0 {
			f.gone = append(f.gone, a)
		}
		if err != nil || len(ids) == 0 {
			return err
		}
		n, err := f.step(ids)
		f.objects += n
		if err != nil {
			if p := after.Prefix(); p > a.First { // another object may have the prefix p
				f.gone = append(f.gone, ring.Arc{First: a.First, Last: p - 1})
			}
			return err
		}
		f.pace(n)
		after = ids[len(ids)-1]
	}
}

// idsAfter returns the next objects and chunks in a range.
func (b *Backend) idsAfter(after, last foci.ID) (ids []foci.ID, err error) {
	if err := b.enterUse(); err != nil {
		return nil, err
	}
	defer b.leaveUse()
	err = b.index.Objects(after, last, func(id foci.ID, _ *index.Summary) bool {
		if id != after {
			ids = append(ids, id)
		}
		return len(ids) < forgetStep
	})
	return ids, err
}

// step removes some objects, and returns how many when they are gone.
func (f *forgetting) step(ids []foci.ID) (n int, err error) {
	type outcome struct {
		stays bool
		err   error
	}
	ended := make(chan outcome, len(ids))
	sent := 0
	for i := range ids {
		var r *record.Record
		var seen sighting
		r, seen, err = f.b.anyRecord(&ids[i])
		if foci.KindOf(err) == foci.Corrupt {
			f.left, err = cmp.Or(f.left, err), nil
			continue
		}
		if err != nil {
			break
		}
		if r == nil { // it is gone already
			continue
		}
		if err = f.send(eraseItem(r, seen, func(stays bool, err error) { ended <- outcome{stays, err} })); err != nil {
			break
		}
		sent++
	}
	for range sent {
		o := <-ended
		if o.err == nil && !o.stays {
			n++
		}
		err = cmp.Or(err, o.err)
	}
	return n, err
}

// send queues an item. It waits while the queue has no room.
func (f *forgetting) send(it item) error {
	for {
		if err := f.ctx.Err(); err != nil {
			return foci.Errorf(foci.Canceled, "%w", err)
		}
		if err := f.b.queue.put(it); foci.KindOf(err) != foci.Busy {
			return err
		}
		if !sleep(fullQueue, f.b.closing) {
			return errClosed()
		}
	}
}

// anyRecord returns the head of any record of an object, for its name, and the object's
// row. It returns nil if there is no such object.
func (b *Backend) anyRecord(id *foci.ID) (r *record.Record, seen sighting, err error) {
	if err := b.enterUse(); err != nil {
		return nil, seen, err
	}
	defer b.leaveUse()
	err = again(func() (err error) {
		if seen, err = b.look(id, false); err != nil || seen.sum.Total == 0 {
			return err
		}
		r, err = b.anyHead(id, &seen.sum)
		return err
	})
	return r, seen, err
}

// anyHead returns the head of any record of an object that has some.
func (b *Backend) anyHead(id *foci.ID, s *index.Summary) (r *record.Record, err error) {
	if s.Sole {
		if r, err = b.headOf(id, s.Loc); err == nil || s.Total == 1 {
			return r, err
		}
	}
	failed := b.index.Versions(id, foci.Version{}, func(p index.Placed) bool {
		r, err = b.headOf(id, p.Loc)
		return foci.KindOf(err) == foci.Corrupt // the next one may be sound
	})
	return r, errors.Join(failed, err)
}

func (b *Backend) headOf(id *foci.ID, at segment.Loc) (*record.Record, error) {
	f, err := b.files.Acquire(at.Segment)
	if err != nil {
		return nil, err
	}
	defer f.Done()
	h, err := f.ReadHead(at)
	if err == nil {
		err = sameObject(h, id)
	}
	if err != nil {
		return nil, err
	}
	return &h.Record.Record, nil
}
