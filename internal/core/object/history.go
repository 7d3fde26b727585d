package object

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/invariant"
	"github.com/foci-store/foci/internal/protocol/record"
)

// MaxHistory is the maximum number of transactions in a [History].
const MaxHistory = 1 << 18

// Voids holds the records of an object's log that remove (void) individual versions.
type Voids struct{ all []voiding }

// voiding is one record that removes a version.
type voiding struct {
	record.Void
	recordVersion foci.Version
	replaces      bool // the record replaced the current content
}

// removes reports whether w removes transaction v. The base argument is as in [record.Void.Covers].
//
// If w replaced the current content, it also removes all appends between the voided version and w. Any base in that
// interval arrived after w was written, and does not protect those appends. A transaction newer than w is never
// removed, because it belongs to another base, even if that base has since been destroyed.
func (w *voiding) removes(v, base foci.Version) bool {
	if w.recordVersion.Less(v) {
		return false
	}
	late := w.replaces && w.Above && w.Version.Less(v) && v.Less(w.recordVersion) && v != base
	return late || w.Covers(v, base)
}

// Add processes the log's next transaction, in ascending order, and keeps it if it removes a
// version. meta is the record's metadata or a prefix of it, and is read only if [record.Op.Voids]
// is true.
func (s *Voids) Add(e *record.Entry, meta []byte) error {
	if !e.Op.Voids() {
		return nil
	}
	w, err := voidOf(e, meta)
	if err == nil {
		s.all = append(s.all, w)
	}
	return err
}

// voidOf decodes what a transaction removes. [record.Op.Voids] must be true for e.Op.
func voidOf(e *record.Entry, meta []byte) (voiding, error) {
	void, err := record.VoidOf(meta)
	w := voiding{void, e.Version, e.Op != record.OpVoid}
	if err != nil {
		return w, foci.Errorf(foci.Corrupt, "version %v: a %v record does not name the version that it voids", e.Version, e.Op)
	}
	return w, nil
}

// By returns the newest record that removes transaction v, or zero. The base argument is as in
// [record.Void.Covers].
func (s *Voids) By(v, base foci.Version) (by foci.Version) {
	for i := range s.all {
		if w := &s.all[i]; w.removes(v, base) {
			by = w.recordVersion
		}
	}
	return by
}

// History is the log of an object: the union of what a quorum holds.
type History struct {
	all     []record.Entry // the transactions, oldest first
	voids   Voids
	ballots ballots
}

// Add appends the log's next transaction, in ascending order. meta is the record's metadata or
// a prefix of it, and is read only for voids and ballots.
func (h *History) Add(e *record.Entry, meta []byte) error {
	invariant.Check(len(h.all) == 0 || h.all[len(h.all)-1].Version.Less(e.Version), "a history is in order")
	if len(h.all) == MaxHistory {
		return foci.Errorf(foci.TooLarge, "the object has more than %d transactions in its history", MaxHistory)
	}
	h.all = append(h.all, *e)
	if e.Op.IsBallot() {
		return h.ballots.add(e, meta)
	}
	return h.voids.Add(e, meta)
}

// VoidedBy returns the newest record that removes transaction v, or zero. A void record cannot
// itself be voided.
func (h *History) VoidedBy(v foci.Version) (by foci.Version) {
	i, ok := h.find(v)
	switch {
	case !ok:
		return h.voids.By(v, v) // v may have been reclaimed while its void record remains
	case h.all[i].Op == record.OpVoid:
		return by
	}
	return h.voids.By(v, h.base(i))
}

// ReplicaState returns the replica state for the transactions up to and including a version.
func (h *History) ReplicaState(to foci.Version) (v record.ReplicaState) {
	for i := range h.all {
		e := &h.all[i]
		switch {
		case to.Less(e.Version):
			return v
		case e.Op.IsBase():
			v = record.ReplicaState{Base: e.Version, BaseOp: e.Op}
		}
		v.Include(e)
		v.Newest = e.Version
	}
	return v
}

// find returns the index of v, or the index at which v would be inserted.
func (h *History) find(v foci.Version) (int, bool) {
	return slices.BinarySearchFunc(h.all, v, func(e record.Entry, v foci.Version) int { return e.Version.Compare(v) })
}

// base returns the newest base at or below index i, or zero if there is none.
func (h *History) base(i int) foci.Version {
	for i = min(i, len(h.all)-1); i >= 0; i-- {
		if h.all[i].Op.IsBase() {
			return h.all[i].Version
		}
	}
	return foci.Version{}
}

// Voiding is the plan for removing one version.
type Voiding struct {
	Done  foci.Version   // the record that already voids the version, or zero
	Op    record.Op      // the operation of the record to write, if Done is zero
	Void  record.Void    // the description of the voided version, stored in that record
	Parts []record.Entry // the records whose content a restore stores again, oldest first
	Taken []foci.Version // Taken lists the versions that a restore or retract undoes.
}

// Plan decides how to remove transaction v. The history must end with the object's current content, and a quorum must
// hold that content's base and all later records. Plan fails with NotFound, or with TooLarge if the content that would
// become current does not fit in one record.
//
// Voiding the current base or the newest transaction removes the current content. The newest
// earlier content that is not voided replaces it. If that is a tombstone, or there is none, the
// object is left without content.
func (h *History) Plan(v foci.Version) (p Voiding, err error) {
	at, ok := h.find(v)
	current := h.base(len(h.all) - 1)
	switch by := h.VoidedBy(v); {
	case !by.IsZero() && !by.Less(current):
		return Voiding{Done: by}, nil
	case !ok || h.all[at].Op == record.OpVoid:
		return p, foci.Errorf(foci.NotFound, "no quorum has version %v of the object, see foci history", v)
	}
	p.Void = record.Void{Version: v, Above: h.all[at].Op.IsBase()}
	before := at // the replacement content comes from before this index
	if now, found := h.find(current); found {
		switch first, last := h.confirmed(now); at {
		case now, first:
			before, at = first, now
		case last:
			at = now
		}
		v = h.all[at].Version
	}
	if v != current && v != h.newest() {
		p.Op = record.OpVoid
		return p, nil
	}
	p.Void.Above = true // also void appends that arrive late
	for i := at; i < len(h.all); i++ {
		if h.all[i].Op != record.OpVoid {
			p.Taken = append(p.Taken, h.all[i].Version)
		}
	}
	p.Op = record.OpRetract
	for i := before - 1; i >= 0; i-- {
		e := &h.all[i]
		if e.Op == record.OpVoid || !h.VoidedBy(e.Version).IsZero() || !h.ballots.counted(e) {
			continue
		}
		if !e.Op.IsTombstone() {
			p.Op, p.Parts = record.OpRestore, h.parts(i)
		}
		break
	}
	return p, Joinable(p.Parts)
}

// Joinable fails with TooLarge unless the content of parts fits in one record.
func Joinable(parts []record.Entry) error {
	length, manifest, first := 0, false, true
	for i := range parts {
		e := &parts[i]
		if e.Size == 0 {
			continue
		}
		if e.IsCompressed() {
			length += int(e.Size)
		} else {
			length += int(e.Length)
		}
		switch {
		case !first && e.Manifest != manifest:
			return notJoined("only some of the records are stored in chunks")
		case length > foci.MaxPayload:
			return notJoined("the total size of the records is over 4 MiB")
		}
		manifest, first = e.Manifest, false
	}
	return nil
}

// newest returns the newest transaction that is part of the content.
func (h *History) newest() foci.Version {
	for i := len(h.all) - 1; i >= 0; i-- {
		if h.all[i].Op != record.OpVoid {
			return h.all[i].Version
		}
	}
	return foci.Version{}
}

// parts returns the transactions that make up the content as of index i.
func (h *History) parts(i int) (all []record.Entry) {
	for k := i; k >= 0; k-- {
		e := h.all[k]
		if e.Op != record.OpVoid && !e.Op.IsTombstone() && h.ballots.counted(&e) {
			all = append(all, e)
		}
		if e.Op.IsBase() {
			break
		}
	}
	slices.Reverse(all)
	return all
}

// Record builds the record that removes the version, and leaves the new record's Version unset.
// recs are the records that p.Parts lists. Record fails with TooLarge if they do not fit in one
// record.
func (p *Voiding) Record(id foci.ID, n foci.Name, recs []record.Record) (record.Record, error) {
	rec := record.Record{Entry: record.Entry{Op: p.Op}, ID: id, Name: n, Meta: p.Void.Append(nil)}
	if len(recs) > 0 {
		first := &recs[0]
		rec.Meta = append(rec.Meta, record.JoinedMeta(recs)...)
		if len(rec.Meta) > foci.MaxMetaLen {
			return rec, foci.Errorf(foci.TooLarge, "the metadata has %d bytes, but at most %d can be restored", len(first.Meta), foci.MaxMetaLen-record.VoidSize)
		}
	}
	err := Join(&rec, recs)
	return rec, err
}

// Join concatenates the content of recs, which must be [Joinable], into rec and seals rec. The result has the last
// encryption label among recs, so that no encrypted part is stored again in plain text. The result also has the last
// salt, because an unsalted hash could reveal the content of a salted part.
//
// A single record keeps its payload. Several records are joined as plain content, because all processes must compute the same result.
func Join(rec *record.Record, recs []record.Record) error {
	var salted record.Encryption
	for i := range recs {
		r := &recs[i]
		if r.Encryption.IsCustomer() && len(recs) > 1 {
			return record.ErrCustomerAppend
		}
		if r.Encryption != "" {
			rec.Encryption = r.Encryption
		}
		if r.Encryption.IsSalted() {
			salted = r.Encryption
		} else if salted != "" {
			rec.Encryption = rec.Encryption.WithSalt(salted.Salt())
		}
		if r.Size == 0 {
			continue
		}
		payload, err := r.Payload, error(nil)
		if len(recs) == 1 {
			rec.Compressed = r.Compressed
		} else if payload, err = r.Content(); err != nil {
			return err
		}
		rec.Manifest = r.Manifest
		rec.Size += r.Size
		rec.Payload = append(rec.Payload, payload...)
	}
	if rec.Manifest {
		if _, err := record.DecodeManifestList(rec.Payload); err != nil {
			return notJoined("the records have too many parts")
		}
	}
	rec.Seal()
	return nil
}

func notJoined(why string) error {
	return &foci.Error{
		Kind: foci.TooLarge, Msg: "the version that would become current consists of several records that cannot be merged: " + why,
		Fix: "get that version and put it again, then void the unwanted versions",
	}
}
