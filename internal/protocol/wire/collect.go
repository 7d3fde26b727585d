package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// MaxUploads is the maximum number of uploads in one request.
const MaxUploads = 256

// Upload identifies an upload that an object may reference.
type Upload struct {
	Object  foci.ID
	Upload  foci.UploadID
	Version foci.Version // Version is the version of the upload's chunks.
}

// Uploads asks a replica which uploads are not referenced by their objects, so
// that their chunks can be freed. The response can become stale at any time.
type Uploads struct {
	Target
	Uploads []Upload
}

// Append appends the binary encoding to b.
func (u *Uploads) Append(b []byte) []byte {
	b = codec.AppendU32(u.append(b), uint32(len(u.Uploads)))
	for i := range u.Uploads {
		o := &u.Uploads[i]
		b = codec.AppendVersion(append(append(b, o.Object[:]...), o.Upload[:]...), o.Version)
	}
	return b
}

// Decode reads the encoding that Append writes.
func (u *Uploads) Decode(r *codec.Reader) {
	u.decode(r)
	u.Uploads = make([]Upload, r.Count(MaxUploads, len(foci.ID{})+len(foci.UploadID{})+16))
	for i := range u.Uploads {
		o := &u.Uploads[i]
		r.Fixed(o.Object[:])
		r.Fixed(o.Upload[:])
		o.Version = r.Version()
	}
}

// About returns zero, because the request addresses a whole backend.
func (u *Uploads) About() foci.ID { return foci.ID{} }

// Removed asks a replica whether, for each object, it holds nothing or only the
// given tombstone. An emptied chunk counts as a tombstone.
type Removed struct {
	Target
	Destroy bool // also destroy these tombstones
	Objects []Tombstone
	Of      Leftover // Of is the kind of the items in Objects.
}

// Leftover is the kind of the items of a [Removed] request.
type Leftover uint8

// The kinds of items.
const (
	// Tombstones are removed objects and emptied chunks.
	Tombstones Leftover = iota
	// Erasures are erased version IDs. The replica confirms an erasure if it holds the erasure and none of its records
	// refers to the erased ID.
	Erasures
	// LockedVersions are the version IDs of lock records. The second half of each object's ID is zero. The replica
	// confirms that it does not have the version. If the Destroy field is set, the replica first raises the watermark,
	// so that the version cannot arrive later.
	LockedVersions
)

// MaxRemoved is the maximum number of objects in one request.
const MaxRemoved = 1024

// Tombstone identifies the transaction that removed an object.
type Tombstone struct {
	Object  foci.ID
	Version foci.Version
}

// Append appends the binary encoding to b.
func (m *Removed) Append(b []byte) []byte {
	b = codec.AppendU32(codec.AppendBool(m.append(b), m.Destroy), uint32(len(m.Objects)))
	for i := range m.Objects {
		b = codec.AppendVersion(append(b, m.Objects[i].Object[:]...), m.Objects[i].Version)
	}
	if m.Of != Tombstones {
		b = append(b, byte(m.Of))
	}
	return b
}

// Decode reads the encoding that Append writes.
func (m *Removed) Decode(r *codec.Reader) {
	m.decode(r)
	m.Destroy = r.Bool()
	m.Objects = make([]Tombstone, r.Count(MaxRemoved, len(foci.ID{})+16))
	for i := range m.Objects {
		r.Fixed(m.Objects[i].Object[:])
		m.Objects[i].Version = r.Version()
	}
	m.Of = Tombstones
	if r.More() {
		m.Of = Leftover(r.U8())
	}
	if m.Of > LockedVersions {
		r.Fail()
	}
}

// About returns zero, because the request addresses a whole backend.
func (m *Removed) About() foci.ID { return foci.ID{} }

// Renumber asks a backend to update the set number of some objects. A set number identifies the set of groups that
// stores a bucket, and each object gets the number of its bucket. The response says which objects had another number.
type Renumber struct {
	Target
	IDs []foci.ID // IDs has at most MaxRemoved elements.
}

// Append appends the binary encoding to b.
func (m *Renumber) Append(b []byte) []byte {
	b = codec.AppendU32(m.append(b), uint32(len(m.IDs)))
	for i := range m.IDs {
		b = append(b, m.IDs[i][:]...)
	}
	return b
}

// Decode reads the encoding that Append writes.
func (m *Renumber) Decode(r *codec.Reader) {
	m.decode(r)
	m.IDs = make([]foci.ID, r.Count(MaxRemoved, len(foci.ID{})))
	for i := range m.IDs {
		r.Fixed(m.IDs[i][:])
	}
}

// About returns zero, because the request addresses a whole backend.
func (m *Renumber) About() foci.ID { return foci.ID{} }

// Verdicts is the response to Uploads, Removed or Renumber, in request order.
type Verdicts struct {
	Epoch foci.Epoch
	Yes   []bool // for Uploads, whether the upload is unreferenced; for Removed, whether the replica holds nothing but the tombstone
}

// Append appends the binary encoding to b.
func (v *Verdicts) Append(b []byte) []byte {
	b = codec.AppendU32(codec.AppendU64(b, uint64(v.Epoch)), uint32(len(v.Yes)))
	for _, is := range v.Yes {
		b = codec.AppendBool(b, is)
	}
	return b
}

// Decode reads the encoding that Append writes.
func (v *Verdicts) Decode(r *codec.Reader) {
	v.Epoch = foci.Epoch(r.U64())
	v.Yes = make([]bool, r.Count(MaxRemoved, 1))
	for i := range v.Yes {
		v.Yes[i] = r.Bool()
	}
}
