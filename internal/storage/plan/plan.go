package plan

import (
	"iter"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/digest"
	"github.com/foci-store/foci/internal/core/object"
	"github.com/foci-store/foci/internal/core/versionset"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// Plan turns records into index rows, in log order. It overlays the index with the pending
// records, which are admitted but may not be in the index yet. A plan is not safe for
// concurrent use.
type Plan struct {
	index   *index.Index
	objects map[foci.ID]*Object
	spare   []*Object
	live    liveCounter
	stale   []index.Placed // records that the last call of Plan.Next found superseded, or that Plan.CollectAll collected

	setChange setChange // the effect on the version set that Plan.Next or Plan.CollectAll computed last

	setOf func(bucket string) uint32

	key     digest.Key
	changes *[]digest.Change // collects the current batch's digest changes; nil disables this
}

// Object is an object with transactions that the index may not have yet.
type Object struct {
	sum     index.Summary
	entries []Record // pending transactions, oldest first

	// first holds the object's first transaction while its second transaction is pending, and is zero otherwise. An
	// object gets version rows only with its second transaction, so the index lacks the first transaction's version row
	// during that time.
	first Record
}

// Row returns the object's row after its pending records. The caller must not modify the row.
func (o *Object) Row() *index.Summary { return &o.sum }

// HasPending reports whether the object has records that the index may lack.
func (o *Object) HasPending() bool { return len(o.entries) > 0 }

// LastPending returns the object's newest pending record, or the zero value.
func (o *Object) LastPending() (r Record) {
	if o.HasPending() {
		r = o.entries[len(o.entries)-1]
	}
	return r
}

// Record is a pending transaction and its batch. If a version has several entries because it
// was copied or dropped, the newest entry applies.
type Record struct {
	index.Placed
	Batch   any // Batch identifies the batch for the caller. It is nil if the record is not pending.
	dropped bool
	erased  bool // marks an erase of the object and all earlier entries; not a transaction
	Live    bool // Live is the result of [Plan.IsLive]. [Plan.Move] and [Plan.Remove] need it.

	// setsRow reports that this entry has replaced a row of the version set. The About field is the row's version ID,
	// and the row field is its new value. A zero value means that the row was deleted.
	setsRow bool
	row     versionset.Row
}

// maxReusedEntries is the capacity up to which the entries of an [Object] are reused.
const maxReusedEntries = 16

// New returns a plan for an index with the given per-segment live counts.
func New(x *index.Index, live map[uint64]index.Live, setOf func(bucket string) uint32) *Plan {
	return &Plan{index: x, setOf: setOf, objects: make(map[foci.ID]*Object), live: liveCounter{bySegment: live}}
}

// CollectChanges makes the plan append its digest changes to the given slice, until the next call.
func (p *Plan) CollectChanges(key digest.Key, changes *[]digest.Change) {
	p.key, p.changes = key, changes
}

// Open returns the object's state including its pending records. If cached is not nil, it is the object's row, and
// Open skips the index lookup.
func (p *Plan) Open(id *foci.ID, cached *index.Summary) (*Object, error) {
	if o := p.objects[*id]; o != nil {
		return o, nil
	}
	var sum index.Summary
	if cached != nil {
		sum = *cached
	} else {
		var err error
		if sum, _, err = p.index.Object(id); err != nil {
			return nil, err
		}
	}
	var o *Object
	if n := len(p.spare); n > 0 {
		o, p.spare = p.spare[n-1], p.spare[:n-1]
		*o = Object{entries: o.entries[:0]}
	} else {
		o = new(Object)
	}
	o.sum = sum
	p.objects[*id] = o
	return o, nil
}

// Release drops the object's oldest pending record, which is now in the index. Records reach
// the index in log order.
func (p *Plan) Release(id *foci.ID) {
	o := p.objects[*id]
	if o == nil {
		return
	}
	if len(o.entries) > maxReusedEntries {
		o.entries = o.entries[1:] // moving the other entries every time would take quadratic time
	} else {
		o.entries = slices.Delete(o.entries, 0, 1) // keeps the backing array for reuse
	}
	p.Close(id, o)
}

// Close removes the object from the plan if it has no pending records.
func (p *Plan) Close(id *foci.ID, o *Object) {
	if len(o.entries) == 0 {
		p.drop(id, o)
	}
}

func (p *Plan) drop(id *foci.ID, o *Object) {
	delete(p.objects, *id)
	clear(o.entries)
	if len(p.spare) < 1024 && cap(o.entries) <= maxReusedEntries {
		p.spare = append(p.spare, o)
	}
}

// Forget drops all pending state.
func (p *Plan) Forget() {
	for id, o := range p.objects {
		p.drop(&id, o)
	}
}

// Reset drops all pending state after a failed batch, and takes over the given live counts.
func (p *Plan) Reset(live map[uint64]index.Live) {
	p.Forget()
	p.live = liveCounter{bySegment: live}
}

// Find looks up a version among the pending records and then in the index. at.Batch is nil if
// the version is not pending.
func (p *Plan) Find(o *Object, id *foci.ID, v foci.Version) (at Record, ok bool, err error) {
	if o.sum.Total == 0 || o.sum.ReplicaState.Newest.Less(v) {
		return at, false, nil
	}
	for i := len(o.entries) - 1; i >= 0; i-- {
		switch e := &o.entries[i]; {
		case e.erased: // the index rows are about to be erased; compaction must wait for that batch
			return Record{Batch: e.Batch}, false, nil
		case e.Entry.Version == v:
			return *e, !e.dropped, nil
		}
	}
	if o.first.Entry.Version == v {
		return o.first, true, nil
	}
	if o.sum.Sole && o.sum.Entry.Version == v {
		return Record{Placed: o.sum.Placed}, true, nil
	}
	if o.sum.Total == 1 {
		return at, false, nil
	}
	at.Placed, ok, err = p.index.Version(id, v)
	return at, ok, err
}

// Next returns the object's summary after applying r, without a location for r. It sets p.stale to the records that r
// supersedes.
func (p *Plan) Next(o *Object, r *record.Record) (index.Summary, error) {
	var err error
	id, e := &r.ID, &r.Entry
	before := &o.sum.ReplicaState
	p.stale, p.setChange = p.stale[:0], setChange{}
	isBase := e.Op.IsBase() && before.Base.Less(e.Version)
	if isBase && o.sum.Total > 0 {
		err = p.superseded(o, id, e.Version)
	}
	if isBase {
		p.countNewBase(e, before.Base)
	}
	updated := index.Summary{Total: o.sum.Total + 1}
	if isBase && o.sum.HasVersions() {
		updated.ReplicaState = rebased(*before, e, p.stale)
	} else {
		updated.ReplicaState = object.Applied(*before, e, entriesOf(p.transactionsIn(o, id, e.Version.Next(), index.AboveAllVersions, &err)))
	}
	if err == nil && (index.InVersionSet(e.Op) || o.sum.HasVersions()) {
		err = p.nextVersions(o, r, &updated)
	}
	return updated, err
}

// superseded collects the records of the object's content that are replaced by a base with version
// v.
func (p *Plan) superseded(o *Object, id *foci.ID, v foci.Version) (err error) {
	if o.sum.Sole && o.sum.Entry.Sum() == o.sum.ReplicaState.Sum { // the sums differ if there are also voids or facts
		if o.sum.Entry.Version.Less(v) {
			p.stale = append(p.stale, o.sum.Placed)
		}
		return nil
	}
	for at := range p.transactionsIn(o, id, o.sum.ReplicaState.Base, v, &err) {
		p.stale = append(p.stale, at)
	}
	return err
}

// rebased returns the state after the new base e has replaced the superseded records. The result equals
// that of [object.Applied], but rebased does not read the records above e. During an index rebuild,
// many facts may lie above each base, and reading them for every base would take quadratic time.
func rebased(v record.ReplicaState, e *record.Entry, superseded []index.Placed) record.ReplicaState {
	var gone record.ReplicaState
	for i := range superseded {
		gone.Include(&superseded[i].Entry)
	}
	v.Base, v.BaseOp = e.Version, e.Op
	v.Sum, v.Count, v.Size = v.Sum.Sub(gone.Sum), v.Count-gone.Count, v.Size-gone.Size
	v.Include(e)
	if v.Newest.Less(e.Version) {
		v.Newest = e.Version
	}
	return v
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

// transactionsIn iterates over the object's transactions with from <= version < to, with their latest
// locations, in no particular order.
func (p *Plan) transactionsIn(o *Object, id *foci.ID, from, to foci.Version, failed *error) iter.Seq[index.Placed] {
	return func(yield func(index.Placed) bool) {
		seen := make(map[foci.Version]bool, 1+len(o.entries))
		want := func(at *Record) bool {
			v := at.Entry.Version
			first := !seen[v]
			seen[v] = true
			return first && !at.dropped && !v.Less(from) && v.Less(to)
		}
		for i := len(o.entries) - 1; i >= 0; i-- {
			if at := &o.entries[i]; at.erased || want(at) && !yield(at.Placed) {
				return
			}
		}
		if at := &o.first; !at.Entry.Version.IsZero() && want(at) && !yield(at.Placed) {
			return
		}
		if o.sum.Total == 1 {
			if at := (Record{Placed: o.sum.Placed}); want(&at) {
				yield(at.Placed)
			}
			return
		}
		err := p.index.Versions(id, from, func(at index.Placed) bool {
			return at.Entry.Version.Less(to) && (!want(&Record{Placed: at}) || yield(at))
		})
		if err != nil {
			*failed = err
		}
	}
}

// Add writes the rows of a new record and replaces the object's summary with the updated argument, which must be the
// result of [Plan.Next].
func (p *Plan) Add(rows *index.Rows, o *Object, rec *segment.Record, updated index.Summary, at Record, t *index.Totals) error {
	r, before := &rec.Record, &o.sum
	t.Records++
	t.Bytes += uint64(r.Length)
	if !r.Version.Less(updated.ReplicaState.Base) || p.setChange.live {
		p.gain(rows, r, &at.Placed)
	}
	at.setsRow, at.row = p.setChange.row != versionset.Row{}, p.setChange.row
	if err := p.applySetChange(rows, r, at.About); err != nil {
		return err
	}
	for i := range p.stale {
		p.lose(rows, r, &p.stale[i])
	}
	switch {
	case before.Total == 0, updated.ReplicaState.Count == 1 && (updated.ReplicaState.Base == r.Version || before.ReplicaState.Count == 0):
		updated.Sole, updated.Placed = true, at.Placed
	case updated.ReplicaState.Count == 1: // r is a void or a fact above the sole record, or history
		updated.Sole, updated.Placed = before.Sole, before.Placed
	}
	if updated.Set = p.setOf(r.Name.Bucket); before.Total == 0 {
		t.Objects++
	}
	if before.Total == 1 {
		o.first = Record{Placed: before.Placed}
		if err := rows.SetVersion(&r.ID, &before.Placed); err != nil {
			return err
		}
	}
	if updated.Total > 1 {
		if err := rows.SetVersion(&r.ID, &at.Placed); err != nil {
			return err
		}
	}
	p.noteChange(&r.ID, before, &updated)
	countAdded(rows, r, before, &updated)
	if updated.ReplicaState.Base != before.ReplicaState.Base {
		p.forgetBase(rows, r, before.ReplicaState.BaseOp)
	}
	p.describe(rows, rec, &updated)
	o.sum = updated
	o.entries = append(o.entries, at)
	return p.setListed(rows, r, &updated)
}

// setListed writes the object row and the listing row of r's object. Chunks have no listing
// row.
func (p *Plan) setListed(rows *index.Rows, r *record.Record, s *index.Summary) error {
	if r.Op == record.OpChunk {
		return setObject(rows, r, s)
	}
	if p.listsVersions(s) {
		rows.SetNameWithVersions(r.Name, s)
		return setObject(rows, r, s)
	}
	return rows.SetListed(&r.ID, r.Name, s)
}

// setObject writes the object row of r's object.
func setObject(rows *index.Rows, r *record.Record, s *index.Summary) error {
	name := r.Name
	if r.Op == record.OpChunk { // a chunk's id derives from its upload, not from the name
		name = foci.Name{}
	}
	return rows.SetObject(&r.ID, name, s)
}

// noteChange collects the digest changes that result from an object's change.
func (p *Plan) noteChange(id *foci.ID, before, after *index.Summary) {
	if p.changes == nil {
		return
	}
	var none record.ReplicaState
	to := func(set uint32, from, to *record.ReplicaState) {
		if !from.Same(to) {
			c := p.key.Change(id, from, to)
			c.Set = set
			*p.changes = append(*p.changes, c)
		}
	}
	old, updated := before.DigestState(), after.DigestState()
	if before.Set == after.Set {
		to(after.Set, &old, &updated)
	} else { // the bucket has moved to another set of groups
		to(before.Set, &old, &none)
		to(after.Set, &none, &updated)
	}
}
