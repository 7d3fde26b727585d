package plan

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// This file maintains the detail rows, which let listings and sweeps avoid the log. If the index has detail rows at
// all, these invariants hold:
//
//  1. A detail row describes a record that the index has. The commit that drops the record deletes the row.
//  2. An upload row describes a live record.
//  3. A commit that adds or moves a record writes all of the record's detail rows. If the record's manifest is not in
//     memory, the commit writes a staged row for the backfill instead. The backfill therefore need not follow a record
//     that compaction moves.

// MayHaveDetails reports whether an object record can have a detail row.
func MayHaveDetails(r *record.Record) bool {
	if r.Op == record.OpChunk {
		return r.Size > 0
	}
	return r.Manifest || index.HasOwnHeaderRow(r.Op) || index.UsesBaseRow(r.Op) || index.HasTombstoneRow(r.Name, r.Op)
}

// describe writes the detail rows of a record, apart from its upload row. s is the object's row with that record.
func (p *Plan) describe(rows *index.Rows, rec *segment.Record, s *index.Summary) {
	switch {
	case !p.index.HasDetails():
	case index.HasOwnHeaderRow(rec.Op):
		rows.SetHeader(rec)
	case rec.Version != s.ReplicaState.Base:
	case index.UsesBaseRow(rec.Op):
		rows.SetHeader(rec)
	case index.HasTombstoneRow(rec.Name, rec.Op):
		rows.SetTombstone(&rec.ID, rec.Name.Bucket)
	case rec.Op == record.OpChunk && rec.Size > 0:
		rows.SetChunk(&rec.Record)
	}
}

// forgetBase deletes the detail row of an object's base. op is the base's operation, and r is any record of the object.
func (p *Plan) forgetBase(rows *index.Rows, r *record.Record, op record.Op) {
	switch {
	case !p.index.HasDetails():
	case index.UsesBaseRow(op):
		rows.DeleteHeader(r.Name, op, foci.Version{})
	case index.HasTombstoneRow(r.Name, op):
		rows.DeleteTombstone(&r.ID)
	case op == record.OpChunk:
		rows.DeleteChunk(r)
	}
}

// forgetHeader deletes the header row of a record that leaves the index, if the record has its own row.
func (p *Plan) forgetHeader(rows *index.Rows, n foci.Name, e *record.Entry) {
	if p.index.HasDetails() && index.HasOwnHeaderRow(e.Op) {
		rows.DeleteHeader(n, e.Op, e.Version)
	}
}

// listUploads writes the upload row of a live record, if r is that record with its payload. The argument r may also be
// any other record of the same object. In that case, listUploads writes a staged row for the live record instead.
func (p *Plan) listUploads(rows *index.Rows, r *record.Record, live *index.Placed) {
	e := &live.Entry
	if !e.Manifest || !e.Shard.IsFull() || !p.index.HasDetails() {
		return
	}
	if r.Version != e.Version || len(r.Payload) == 0 {
		staged := index.Staged{Loc: live.Loc}
		staged.ID, staged.Name, staged.Entry = r.ID, r.Name, *e
		rows.Stage(&staged)
		return
	}
	if manifests, err := record.DecodeManifestList(r.Payload); err == nil { // If decoding fails, there is no row, and garbage collection reports the error.
		rows.SetUploads(&r.ID, e.Version, manifests)
	}
}

// listsVersions reports whether an object's listing row must have the summary of the version set.
func (p *Plan) listsVersions(s *index.Summary) bool { return s.HasVersions() && p.index.HasDetails() }

// setVersions writes the rows of an object whose replica state is unchanged, but whose version set may have changed.
func (p *Plan) setVersions(rows *index.Rows, r *record.Record, s *index.Summary) error {
	if p.index.HasDetails() {
		return p.setListed(rows, r, s)
	}
	return setObject(rows, r, s)
}

// Describe writes the detail rows of a staged record, unless the index has dropped or moved the record. It adds no
// pending record.
func (p *Plan) Describe(rows *index.Rows, s *index.Staged) error {
	o, err := p.Open(&s.ID, nil)
	if err != nil {
		return err
	}
	defer p.Close(&s.ID, o)
	at, found, err := p.Find(o, &s.ID, s.Version)
	if err != nil || !found || at.Loc != s.Loc {
		return err
	}
	if len(s.Payload) > 0 {
		live, err := p.IsLive(o, &s.ID, &at.Placed)
		if err != nil {
			return err
		}
		if live {
			p.listUploads(rows, &s.Record.Record, &at.Placed)
		}
	}
	p.describe(rows, &s.Record, &o.sum)
	if p.listsVersions(&o.sum) {
		rows.SetNameWithVersions(s.Name, &o.sum)
	}
	return nil
}
