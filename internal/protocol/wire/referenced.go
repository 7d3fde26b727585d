package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// Referenced asks a replica whether it keeps a record of an object that references an upload. The
// replica refuses unless it has exactly the request's epoch; see package claims.
type Referenced struct {
	Target
	Object foci.ID
	Upload foci.UploadID
}

// Append appends the binary encoding to b.
func (m *Referenced) Append(b []byte) []byte {
	return append(append(m.append(b), m.Object[:]...), m.Upload[:]...)
}

// Decode reads the encoding that Append writes.
func (m *Referenced) Decode(r *codec.Reader) {
	m.decode(r)
	r.Fixed(m.Object[:])
	r.Fixed(m.Upload[:])
}

// About returns the ID of the object.
func (m *Referenced) About() foci.ID { return m.Object }

// ReferencedReply is the response to Referenced.
type ReferencedReply struct {
	Epoch      foci.Epoch
	Base       foci.Version // Base is the version of the object's base, or zero if there is none.
	Referenced bool
}

// Append appends the binary encoding to b.
func (m *ReferencedReply) Append(b []byte) []byte {
	return codec.AppendBool(codec.AppendVersion(codec.AppendU64(b, uint64(m.Epoch)), m.Base), m.Referenced)
}

// Decode reads the encoding that Append writes.
func (m *ReferencedReply) Decode(r *codec.Reader) {
	m.Epoch = foci.Epoch(r.U64())
	m.Base = r.Version()
	m.Referenced = r.Bool()
}
