package store

import (
	"iter"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
)

// plan turns records, in log order, into rows of the index. It sees what is in
// the index and, over it, what is on its way there. The committing goroutine
// (at start the replaying one) has it for itself.
type plan struct {
	index   *index.Index
	objects map[foci.ID]*onWay
	spare   []*onWay
	live    living
	stale   []index.Placed // what next has found to be superseded

	setOf func(bucket string) uint32

	key     digest.Key
	changes *[]digest.Change // of the sums, by the batch in hand; nil: not wanted
}

// onWay is an object with transactions that the index may not have yet.
type onWay struct {
	sum     index.Summary
	entries []placed // on their way, oldest first

	// first was the only transaction until now: it has been in the index for
	// long, perhaps, but its version row is on its way. Zero: none.
	first placed
}

// placed is a transaction on its way, and the batch that brings it. The newest of one
// version counts: it may have been copied to another place, or dropped, meanwhile.
type placed struct {
	index.Placed
	batch *commitBatch
	gone  bool
	clear bool // not a transaction: the object was forgotten, with all before this
}

// newPlan is a plan for an index in which the segments have these living records.
func newPlan(x *index.Index, live map[uint64]index.Live, setOf func(bucket string) uint32) *plan {
	return &plan{index: x, setOf: setOf, objects: make(map[foci.ID]*onWay), live: living{by: live}}
}

// open is the object with everything before the next record. seen is its row
// in the index, if that is known.
func (p *plan) open(id *foci.ID, seen *sighting) (*onWay, error) {
	if o := p.objects[*id]; o != nil {
		return o, nil
	}
	sum := seen.sum
	if !seen.known {
		var err error
		if sum, _, err = p.index.Object(id); err != nil {
			return nil, err
		}
	}
	var o *onWay
	if n := len(p.spare); n > 0 {
		o, p.spare = p.spare[n-1], p.spare[:n-1]
		*o = onWay{entries: o.entries[:0]}
	} else {
		o = new(onWay)
	}
	o.sum = sum
	p.objects[*id] = o
	return o, nil
}

// release says that the object's oldest record on its way has entered the
// index. Batches enter in order, and so do their records.
func (p *plan) release(id *foci.ID) {
	o := p.objects[*id]
	if o == nil {
		return
	}
	o.entries = slices.Delete(o.entries, 0, 1) // its memory is used again
	p.close(id, o)
}

// close forgets the object again if nothing of it is on its way.
func (p *plan) close(id *foci.ID, o *onWay) {
	if len(o.entries) == 0 {
		p.drop(id, o)
	}
}

func (p *plan) drop(id *foci.ID, o *onWay) {
	delete(p.objects, *id)
	clear(o.entries)
	if len(p.spare) < 1024 && cap(o.entries) <= 16 {
		p.spare = append(p.spare, o)
	}
}

// forget drops everything that is on its way.
func (p *plan) forget() {
	for id, o := range p.objects {
		p.drop(&id, o)
	}
}

// find is the transaction of a version: on its way (with its batch), or in the
// index (batch nil), or nowhere.
func (p *plan) find(o *onWay, id *foci.ID, v foci.Version) (at placed, ok bool, err error) {
	if o.sum.Total == 0 || o.sum.Vote.Newest.Less(v) {
		return at, false, nil
	}
	for i := len(o.entries) - 1; i >= 0; i-- {
		switch e := &o.entries[i]; {
		case e.clear: // what the index has is on its way out
			return at, false, nil
		case e.Entry.Version == v:
			return *e, !e.gone, nil
		}
	}
	if o.first.Entry.Version == v {
		return o.first, true, nil
	}
	if o.sum.Sole && o.sum.Entry.Version == v {
		return placed{Placed: o.sum.Placed}, true, nil
	}
	if o.sum.Total == 1 {
		return at, false, nil
	}
	at.Placed, ok, err = p.index.Version(id, v)
	return at, ok, err
}

// next is the object's summary after e, without a place for e yet, and notes which
// records e supersedes.
func (p *plan) next(o *onWay, id *foci.ID, e *record.Entry) (index.Summary, error) {
	var err error
	before := &o.sum.Vote
	vote := object.Applied(*before, e, entriesOf(p.since(o, id, e.Version.Next(), &err)))
	p.stale = p.stale[:0]
	if err == nil && vote.Base != before.Base && o.sum.Total > 0 {
		err = p.superseded(o, id, e.Version)
	}
	return index.Summary{Vote: vote, Total: o.sum.Total + 1}, err
}

// superseded notes the records of the object's content that a base of version v
// supersedes.
func (p *plan) superseded(o *onWay, id *foci.ID, v foci.Version) (err error) {
	if o.sum.Sole && o.sum.Entry.Sum() == o.sum.Vote.Sum { // else there are voids, too
		if o.sum.Entry.Version.Less(v) {
			p.stale = append(p.stale, o.sum.Placed)
		}
		return nil
	}
	for at := range p.since(o, id, o.sum.Vote.Base, &err) {
		if at.Entry.Version.Less(v) {
			p.stale = append(p.stale, at)
		}
	}
	return err
}

func entriesOf(all iter.Seq[index.Placed]) iter.Seq[record.Entry] {
	return func(yield func(record.Entry) bool) {
		for at := range all {
			if !yield(at.Entry) {
				return
			}
		}
	}
}

// since is every transaction of the object from a version on, with its newest place,
// in any order.
func (p *plan) since(o *onWay, id *foci.ID, from foci.Version, failed *error) iter.Seq[index.Placed] {
	return func(yield func(index.Placed) bool) {
		seen := make(map[foci.Version]bool, 1+len(o.entries))
		want := func(at *placed) bool {
			v := at.Entry.Version
			first := !seen[v]
			seen[v] = true
			return first && !at.gone && !v.Less(from)
		}
		for i := len(o.entries) - 1; i >= 0; i-- {
			if at := &o.entries[i]; at.clear || want(at) && !yield(at.Placed) {
				return
			}
		}
		if at := &o.first; !at.Entry.Version.IsZero() && want(at) && !yield(at.Placed) {
			return
		}
		if o.sum.Total == 1 {
			if at := (placed{Placed: o.sum.Placed}); want(&at) {
				yield(at.Placed)
			}
			return
		}
		err := p.index.Versions(id, from, func(at index.Placed) bool {
			return !want(&placed{Placed: at}) || yield(at)
		})
		if err != nil {
			*failed = err
		}
	}
}

// add writes the rows of a record that was placed at loc, and makes after,
// which next foretold, the object's state.
func (p *plan) add(rows *index.Rows, o *onWay, r *record.Record, after index.Summary, at placed, t *index.Totals) error {
	before := &o.sum
	t.Records++
	t.Bytes += uint64(r.Length)
	if !r.Version.Less(after.Vote.Base) {
		p.live.begins(at.Loc)
	}
	for i := range p.stale {
		p.live.ends(p.stale[i].Loc)
	}
	switch {
	case before.Total == 0, after.Vote.Count == 1 && (after.Vote.Base == r.Version || before.Vote.Count == 0):
		after.Sole, after.Placed = true, index.Placed{Entry: r.Entry, Loc: at.Loc}
	case after.Vote.Count == 1: // of a void above it, or of history
		after.Sole, after.Placed = before.Sole, before.Placed
	}
	if after.Set = p.setOf(r.Name.Bucket); before.Total == 0 {
		t.Objects++
	}
	if before.Total == 1 {
		o.first = placed{Placed: before.Placed}
		if err := rows.SetVersion(&r.ID, &before.Placed); err != nil {
			return err
		}
	}
	if after.Total > 1 {
		if err := rows.SetVersion(&r.ID, &index.Placed{Entry: r.Entry, Loc: at.Loc}); err != nil {
			return err
		}
	}
	if p.changes != nil {
		*p.changes = p.change(*p.changes, &r.ID, before, &after)
	}
	o.sum = after
	o.entries = append(o.entries, at)
	return setListed(rows, r, &after)
}

// setListed replaces the rows of the object that r is of; a chunk is not listed.
func setListed(rows *index.Rows, r *record.Record, s *index.Summary) error {
	if r.Op == record.OpChunk {
		return setObject(rows, r, s)
	}
	return rows.SetListed(&r.ID, r.Name, s)
}

// setObject replaces the row of the object that r is of.
func setObject(rows *index.Rows, r *record.Record, s *index.Summary) error {
	name := r.Name
	if r.Op == record.OpChunk { // its id follows from the upload
		name = foci.Name{}
	}
	return rows.SetObject(&r.ID, name, s)
}

// change appends what becomes of the sums when an object changes.
func (p *plan) change(all []digest.Change, id *foci.ID, before, after *index.Summary) []digest.Change {
	var none record.Vote
	to := func(set uint32, from, to *record.Vote) {
		if !from.Same(to) {
			c := p.key.Change(id, from, to)
			c.Set = set
			all = append(all, c)
		}
	}
	if before.Set == after.Set {
		to(after.Set, &before.Vote, &after.Vote)
	} else { // its bucket has other groups now
		to(before.Set, &before.Vote, &none)
		to(after.Set, &none, &after.Vote)
	}
	return all
}
