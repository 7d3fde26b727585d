package backup

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/record"
)

// savedVersion is a version of an object in a backup, or the content of an unversioned object.
type savedVersion struct {
	record.VersionHeader // Unversioned content has the header of the null version that it would become.
	marker               bool
	size                 int64
	meta                 []byte
	writer               foci.Writer // writer made the last change to the content.
	granting             []byte      // granting is the metadata as the backup has it. It is set only if the ACL's grants were removed from the meta field.
	encryption           client.Encryption
	records              []int // records holds the positions of the put and its appends.
}

// include adds a record to the content.
func (v *savedVersion) include(position int, r *record.Record) {
	v.records, v.size = append(v.records, position), v.size+int64(r.Size)
	v.writer = record.WriterOf(r.Op, r.Meta).Writer()
	v.encryption.Key = cmp.Or(v.encryption.Key, r.Encryption.Key())
	v.encryption.Customer = v.encryption.Customer || r.Encryption.IsCustomer()
}

// history works out what a client could read of an object, from the object's records in version order.
type history struct {
	name    foci.Name
	plain   savedVersion                   // plain is the content so far, if the object is unversioned.
	records map[foci.Version]*savedVersion // records holds the records of versions. It is nil without a versioned record.
	kept    map[foci.Version]foci.Version  // kept maps the ID of a version to its newest confirmed record.
	erased  []record.Erasure
	base    record.Keep    // base is the newest versioned record and its version.
	pending record.Erasure // pending is the version that the base replaces.
}

func (h *history) keep(k record.Keep) {
	if h.kept[k.ID].Less(k.At) {
		h.kept[k.ID] = k.At
	}
}

// add notes the next record, which must be validated.
func (h *history) add(position int, r *record.Record) {
	h.name = r.Name
	if h.kept == nil {
		h.kept = map[foci.Version]foci.Version{}
	}
	for _, fact := range r.Facts() {
		h.add(position, &fact)
	}
	switch {
	case r.Op == record.OpKeep:
		k, _ := record.KeepOf(r.Meta)
		h.keep(k)
	case r.Op == record.OpErase:
		e, _ := record.ErasureOf(r.Meta)
		h.erased = append(h.erased, e)
	case r.Op.IsVersioned():
		v := &savedVersion{marker: r.Op == record.OpMarker, meta: bytes.Clone(record.ContentMeta(r.Op, r.Meta))}
		v.VersionHeader, _ = record.VersionHeaderOf(r.Meta)
		if v.include(position, r); h.records == nil {
			h.records = map[foci.Version]*savedVersion{}
		}
		h.records[r.Version], h.base, h.pending = v, record.Keep{ID: v.ID, At: r.Version}, v.Replaces
		if v.Imported {
			h.keep(h.base)
		}
	case r.Op.IsTombstone():
		h.plain = savedVersion{}
	case r.Op.IsBase():
		h.plain = savedVersion{meta: bytes.Clone(record.ContentMeta(r.Op, r.Meta))}
		fallthrough
	case r.Op == record.OpAppend:
		h.plain.include(position, r)
		h.plain.ID, h.plain.Written, h.plain.Null = r.Version, r.Version, true
	case r.Op == record.OpVoid && len(h.plain.records) > 1: // See [client.Info.Version].
		h.plain.ID = r.Version
	}
}

// versions returns the versions and delete markers, oldest first. The last one is current.
func (h *history) versions() (all []*savedVersion) {
	if h.records == nil && len(h.plain.records) > 0 {
		return []*savedVersion{&h.plain}
	}
	h.keep(h.base)
	isErased := erasureSet(append(h.erased, h.pending))
	for _, id := range slices.SortedFunc(maps.Keys(h.kept), foci.Version.Compare) {
		if v := h.records[h.kept[id]]; v != nil && !id.IsZero() && !isErased(id) {
			all = append(all, v)
		}
	}
	return all
}

// readHistory reads all records of an object. The history of an object that is not selected is empty.
func readHistory(ctx context.Context, o savedObject, sel Selection) (*history, error) {
	h := new(history)
	for _, position := range o.Records() {
		r, err := o.Read(ctx, position)
		if err != nil || !sel.has(r.Name) {
			return h, err
		}
		h.add(position, r)
	}
	return h, nil
}

// contentReader reads the content of a version from a backup.
type contentReader struct {
	ctx     context.Context
	object  savedObject
	pending []int // pending holds the positions of the records and chunks that are not read yet.
	data    []byte
	err     error // err is the error of the backup, if any.
}

func (c *contentReader) Read(p []byte) (int, error) {
	for len(c.data) == 0 && c.err == nil {
		if len(c.pending) == 0 {
			return 0, io.EOF
		}
		c.err = c.next()
	}
	if c.err != nil {
		return 0, c.err
	}
	n := copy(p, c.data)
	c.data = c.data[n:]
	return n, nil
}

func (c *contentReader) next() error {
	r, err := c.object.Read(c.ctx, c.pending[0])
	if c.pending = c.pending[1:]; err != nil {
		return err
	}
	if !r.Manifest {
		c.data, err = r.Content()
		return err
	}
	chunks, err := c.object.ChunksOf(r)
	c.pending = append(chunks, c.pending...)
	return err
}

// sameContent reports whether two readers have the same first size bytes.
func sameContent(a, b io.Reader, size int64) (bool, error) {
	x, y := make([]byte, min(size, 256<<10)), make([]byte, min(size, 256<<10))
	for ; size > 0; size -= int64(len(x)) {
		x, y = x[:min(size, int64(len(x)))], y[:min(size, int64(len(x)))]
		if _, err := io.ReadFull(a, x); err != nil {
			return false, err
		}
		if _, err := io.ReadFull(b, y); err != nil || !bytes.Equal(x, y) {
			return false, err
		}
	}
	return true, nil
}
