package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Hint asks a replica to note durably that another group may lack a record of an object. The replica itself has that
// record.
type Hint struct {
	Target
	ID     foci.ID
	Missed foci.Group
	Scope
	// Now asks the replica to repair the group immediately and respond when done,
	// instead of storing a hint. Readers without write permission use it for
	// write-back.
	Now bool
	// Version is the version of the missed record, or zero if it is unknown.
	Version foci.Version
}

// Append appends the binary encoding to b.
func (h *Hint) Append(b []byte) []byte {
	b = codec.AppendU32(append(h.append(b), h.ID[:]...), uint32(h.Missed))
	return codec.AppendVersion(codec.AppendBool(h.appendScope(b), h.Now), h.Version)
}

// Decode reads the encoding that Append writes.
func (h *Hint) Decode(r *codec.Reader) {
	h.decode(r)
	r.Fixed(h.ID[:])
	h.Missed = foci.Group(r.U32())
	if h.Scope, h.Now = (Scope{}), false; r.More() {
		h.decodeScope(r)
		h.Now = r.Bool()
	}
	if h.Version = (foci.Version{}); r.More() {
		h.Version = r.Version()
	}
}

// HintReply confirms that the hint is durable. If the request has its Now field set, the reply confirms that the group
// has all the content that the replica held at the time of the request.
type HintReply struct{ Epoch foci.Epoch }

// Append appends the binary encoding to b.
func (h *HintReply) Append(b []byte) []byte { return codec.AppendU64(b, uint64(h.Epoch)) }

// Decode reads the encoding that Append writes.
func (h *HintReply) Decode(r *codec.Reader) { h.Epoch = foci.Epoch(r.U64()) }

// About returns the ID of the object or chunk.
func (h *Hint) About() foci.ID { return h.ID }

func (h *Hint) needs() Need {
	if h.Now {
		return h.reads(h.ID) // the request only copies existing data on behalf of a read
	}
	return Need{Op: rights.Write, Verb: "write", Scope: &h.Scope, ID: h.ID}
}
