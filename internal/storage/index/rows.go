package index

import (
	"encoding/binary"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/invariant"
)

// Rows are changes of the index that are committed together.
type Rows struct {
	x       *Index
	memory  []byte // of keys and rows
	changes []change
}

// change is a row that is set or deleted: where its key and its value begin in the
// memory, and where it ends.
type change struct {
	key, row, end int
	deleted       bool
}

// keepRows is the most memory that is kept for the next rows.
const keepRows = 1 << 20

// spareRows keeps the memory of closed rows.
var spareRows = sync.Pool{New: func() any { return new(Rows) }}

// NewRows begins changes.
func (x *Index) NewRows() *Rows {
	r := spareRows.Get().(*Rows)
	r.x = x
	return r
}

// Close gives back the memory of rows that were committed, or drops others. The rows
// must not be used afterwards.
func (r *Rows) Close() error {
	if cap(r.memory) <= keepRows {
		r.x, r.memory, r.changes = nil, r.memory[:0], r.changes[:0]
		spareRows.Put(r)
	}
	return nil
}

// Commit makes the rows visible. It waits while the tables in memory are full, as they
// are while the disk is full, and fails with [ErrGone] when the index has failed.
func (r *Rows) Commit() error { return r.x.commit(r) }

// set adds a row: b is the memory, and has its key up to row and then the row.
func (r *Rows) set(row int, b []byte) error {
	r.changes = append(r.changes, change{key: len(r.memory), row: row, end: len(b)})
	r.memory = b
	return nil
}

// remove adds the deletion of a row: b is the memory, and ends with its key.
func (r *Rows) remove(b []byte) error {
	r.changes = append(r.changes, change{key: len(r.memory), row: len(b), end: len(b), deleted: true})
	r.memory = b
	return nil
}

// SetObject replaces the row of an object. n is the name that the id follows from; empty
// for a chunk.
func (r *Rows) SetObject(id *foci.ID, n foci.Name, s *Summary) error {
	if invariant.On && n != (foci.Name{}) {
		invariant.Check(foci.ObjectID(n) == *id, "the id of %v follows from its name", n)
	}
	b := objectKey(r.memory, id)
	return r.set(len(b), s.append(appendRest(b, id, n)))
}

// SetListed is SetObject and SetName for an object with that name. What both rows have in
// common is encoded once.
func (r *Rows) SetListed(id *foci.ID, n foci.Name, s *Summary) error {
	if err := r.SetName(n, s); err != nil {
		return err
	}
	listed := r.memory[r.changes[len(r.changes)-1].row:]
	b := objectKey(r.memory, id)
	row := len(b)
	b = append(binary.AppendUvarint(appendRest(b, id, n), s.Total), listed...)
	return r.set(row, s.appendSet(b))
}

// DeleteObject deletes the row of an object.
func (r *Rows) DeleteObject(id *foci.ID) error { return r.remove(objectKey(r.memory, id)) }

// SetVersion adds the version row of a transaction, or replaces it.
func (r *Rows) SetVersion(id *foci.ID, p *Placed) error {
	b := versionKey(r.memory, id, p.Entry.Version)
	return r.set(len(b), appendPlaced(b, p))
}

// DeleteVersion deletes the version row of a transaction.
func (r *Rows) DeleteVersion(id *foci.ID, v foci.Version) error {
	return r.remove(versionKey(r.memory, id, v))
}

// SetName replaces what the listing of a bucket says of an object: it changes with
// the object's row. Chunks have none.
func (r *Rows) SetName(n foci.Name, s *Summary) error {
	b := nameKey(r.memory, n.Bucket, n.Key)
	return r.set(len(b), s.appendState(b))
}

// DeleteName takes an object out of the listing of its bucket: with its last record.
func (r *Rows) DeleteName(n foci.Name) error {
	return r.remove(nameKey(r.memory, n.Bucket, n.Key))
}

// SetHint replaces the row of a hint.
func (r *Rows) SetHint(g foci.Group, id *foci.ID, row []byte) error {
	b := hintKey(r.memory, g, id)
	return r.set(len(b), append(b, row...))
}

// DeleteHint deletes the row of a hint.
func (r *Rows) DeleteHint(g foci.Group, id *foci.ID) error {
	return r.remove(hintKey(r.memory, g, id))
}

// setMeta replaces a row about the backend.
func (r *Rows) setMeta(key, row []byte) error {
	b := append(r.memory, key...)
	return r.set(len(b), append(b, row...))
}
