package reads

import (
	"cmp"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/storage/atrest"
	"github.com/foci-store/foci/internal/storage/index"
	"github.com/foci-store/foci/internal/storage/segment"
)

// MaxScanned bounds the rows that one page reads. A bucket or a common prefix may have millions of deleted
// keys before its first existing key, or no existing key at all.
const MaxScanned = 16 * wire.MaxListed

// List returns a page of a bucket's keys, including deleted keys unless rep.Omitted is set. For a common prefix it
// returns only one key: the first key that shows that the prefix exists. The caller sets rep.Epoch.
//
// Kinds of errors: Invalid (bucket), NotReady, Corrupt, Closed.
func (a *API) List(l *wire.List) (rep wire.ListReply, err error) {
	if err := foci.ValidateBucket(l.Bucket); err != nil {
		return rep, err
	}
	if err := a.reader.Enter(); err != nil {
		return rep, err
	}
	defer a.reader.Leave()
	limit := int(l.Limit)
	if limit == 0 || limit > wire.MaxListed {
		limit = wire.MaxListed
	}
	p := page{ListReply: &rep, limit: limit, removed: l.Removed, mode: l.Mode}
	r := index.Range{Bucket: l.Bucket, Prefix: l.Prefix, After: l.After, Delimiter: l.Delimiter}
	err = p.fill(a.reader.Index(), r)
	a.addWatermarks(l.Bucket, rep.Keys)
	if l.Describe != 0 && len(rep.Keys) > 0 {
		a.addMetadata(l.Bucket, &p, l.Describe)
	}
	return rep, err
}

// addMetadata adds metadata to the listed keys that belong to the given [wire.Share]. It skips keys
// that cannot be read or have changed since they were listed; the requester reads the metadata of
// those keys from a quorum.
func (a *API) addMetadata(bucket string, p *page, share wire.Share) {
	headers, err := a.reader.Index().Headers(bucket, p.Keys[0].Key, p.Keys[len(p.Keys)-1].Key)
	if err != nil {
		return
	}
	defer func() { _ = headers.Close() }() // Ignore the error, because the log supplies any header that the index cannot.
	size := 0
	for i := range p.Keys {
		k := &p.Keys[i]
		if !p.mode.Shows(&k.ReplicaState) || k.ReplicaState.Base.IsZero() || k.Skips || p.mode&wire.ListNoMeta != 0 && !k.ReplicaState.BaseOp.IsVersioned() {
			continue
		}
		name := foci.Name{Bucket: bucket, Key: k.Key}
		id := foci.ObjectID(name)
		if !share.Has(&id) {
			continue
		}
		h, _ := headers.Find(&id, name, k.ReplicaState.BaseOp, k.ReplicaState.Base)
		if h == nil {
			h = a.reader.BaseRecord(&id, k.ReplicaState.Base, p.places[i])
		}
		if h == nil || a.decryptListed(h, p.mode) != nil {
			continue
		}
		meta := listedMeta(&h.Record.Record, p.mode)
		if size += len(meta) + len(h.Encryption); size > wire.MaxListedMeta {
			return
		}
		k.Described, k.Meta, k.Encryption = true, meta, h.Encryption
	}
}

// decryptListed sets the encryption label of a listed record, and decrypts its metadata if the listing needs it.
func (a *API) decryptListed(h *segment.RecordHeader, mode wire.ListMode) (err error) {
	if mode&wire.ListNoMeta != 0 {
		h.Encryption, err = atrest.StoredLabel(h)
	} else {
		_, err = a.codec.DecryptHeader(h)
		h.Encryption = h.Encryption.WithoutSalt() // a listing has no content to verify
	}
	return err
}

// listedMeta returns the part of a record's metadata that a listing in the given mode asks for.
func listedMeta(rec *record.Record, mode wire.ListMode) []byte {
	from, to := len(record.Standing(rec.Op, rec.Meta)), len(rec.Meta)
	if mode&wire.ListNoMeta != 0 {
		to = from
	}
	if mode&wire.ListHeaders != 0 && rec.Op.IsVersioned() {
		from = max(from-record.VersionHeaderSize, 0)
	}
	return rec.Meta[from:to]
}

// page collects the response to List.
type page struct {
	*wire.ListReply
	limit      int
	mode       wire.ListMode
	removed    bool          // a removed key counts as proof that its common prefix exists
	rows       int           // number of rows read
	deleted    int           // number of deleted keys among those rows, outside common prefixes
	skippedKey string        // key of the last row, if it was a deleted key that was skipped
	places     []segment.Loc // the [index.Listing.Loc] of each key

	run    int    // run counts the consecutive rows that were skipped.
	folder string // folder is the common prefix of the last skipped row, or "".
}

// longRun is the number of consecutive skipped rows after which a page asks the index where the run ends.
const longRun = 32

// fill adds the keys of a range to the page.
func (p *page) fill(x *index.Index, r index.Range) error {
	for {
		if err := x.Keys(r, p.add); err != nil || p.run < longRun {
			return err
		}
		rest := index.Range{Bucket: r.Bucket, Prefix: r.Prefix, After: p.skippedKey}
		if !p.Omitted { // Outside the common prefix, the page must still list its deleted keys.
			rest.Prefix = p.folder
		}
		absent, err := x.SkipAbsent(rest, p.mode&wire.ListMarkers != 0, MaxScanned-p.rows)
		if err != nil {
			return err
		}
		r.From, p.skippedKey = absent.Next, cmp.Or(absent.Last, p.skippedKey)
		p.rows += absent.Rows
		p.run = 0
	}
}

func (p *page) add(k *index.Listing) index.Step {
	if len(p.Keys) == p.limit || p.rows == MaxScanned {
		p.More, p.Until = true, p.skippedKey
		return index.Stop
	}
	p.rows++
	evidence := p.removed || p.mode.Shows(&k.ReplicaState)
	if !evidence && (k.Prefix != "" || p.omitsDeleted()) {
		if k.Prefix != p.folder && !p.Omitted {
			p.run = 0
		}
		p.skippedKey, p.folder = k.Key, k.Prefix
		p.run++
		if p.run == longRun {
			return index.Stop
		}
		return index.Next
	}
	p.skippedKey, p.run = "", 0
	alone := k.Alone && p.mode&wire.ListMarkers != 0
	p.Keys = append(p.Keys, wire.Listed{Key: k.Key, ReplicaState: k.ReplicaState, Tag: tagOf(&k.Tag), Skips: k.Prefix != "", Alone: alone})
	p.places = append(p.places, k.Loc)
	return index.Skip
}

// spareDeleted is a threshold: a page omits its deleted keys once they outnumber its other keys by more than this.
const spareDeleted = 32

// omitsDeleted counts a deleted key, and reports whether the page omits its deleted keys. If a page omits keys, the
// requester must ask every replica instead of a quorum. Omitting the deleted keys is therefore worthwhile only if most
// keys are deleted.
func (p *page) omitsDeleted() bool {
	if p.Omitted || p.mode&wire.ListMayOmit == 0 {
		return p.Omitted
	}
	existing := len(p.Keys) - p.deleted
	p.deleted++
	if p.deleted <= existing+min(spareDeleted, p.limit/2) {
		return false
	}
	kept := 0
	for i := range p.Keys {
		if p.mode.Shows(&p.Keys[i].ReplicaState) {
			p.Keys[kept], p.places[kept] = p.Keys[i], p.places[i]
			kept++
		}
	}
	p.Keys, p.places, p.Omitted = p.Keys[:kept], p.places[:kept], true
	return true
}

// tagOf converts an index tag to its wire form.
func tagOf(t *index.Tag) wire.Tag {
	switch {
	case !t.Has:
		return wire.Tag{}
	case t.Kind == index.Chunked:
		return wire.Tag{Content: wire.Chunked, Hash: t.Hash}
	default:
		return wire.Tag{Content: wire.Whole, Hash: t.Hash}
	}
}

// addWatermarks fills in the watermark of each key. As in Query, watermarks must be read after
// the rows.
func (a *API) addWatermarks(bucket string, keys []wire.Listed) {
	all := a.reader.Visible().Watermarks()
	if len(all) == 0 {
		return // avoid hashing the names
	}
	for i := range keys {
		id := foci.ObjectID(foci.Name{Bucket: bucket, Key: keys[i].Key})
		keys[i].ReplicaState.Watermark = all.Of(id.Prefix())
	}
}

// Histories calls fn for every object and chunk with from ≤ id ≤ to, in order, until fn returns
// false. hasHistory is true if the object belongs to the given set of groups and has records older
// than its current content.
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (a *API) Histories(set uint32, from, to foci.ID, fn func(id foci.ID, hasHistory bool) bool) error {
	if err := a.reader.Enter(); err != nil {
		return err
	}
	defer a.reader.Leave()
	return a.reader.Index().Objects(from, to, func(id foci.ID, s *index.Summary) bool {
		return fn(id, s.Set == set && s.Total > uint64(s.ReplicaState.Count))
	})
}

// Scan calls fn for every object and chunk with from ≤ id ≤ to, in order, until fn returns false.
// Scan reads a snapshot of the backend.
//
// Kinds of errors: NotReady, Corrupt, Closed.
func (a *API) Scan(from, to foci.ID, fn func(id foci.ID, v record.ReplicaState) bool) error {
	if err := a.reader.Enter(); err != nil {
		return err
	}
	defer a.reader.Leave()
	return a.reader.Index().Objects(from, to, func(id foci.ID, s *index.Summary) bool {
		v := s.ReplicaState
		v.Watermark = a.reader.Visible().Watermark(id)
		return fn(id, v)
	})
}
