package handshake

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/frame"
)

// MaxProof is the maximum length in bytes of the Proof in a hello or welcome. A Proof holds a nonce or
// a digest, and the limit leaves room for extensions.
const MaxProof = 256

// NonceSize is the length of the nonce in a hello's Proof, in bytes.
const NonceSize = 32

// Hello is the first message of a channel, from the dialling side.
type Hello struct {
	Protocol    uint16
	Cluster     string // "" = any
	Node        foci.NodeID
	Incarnation foci.Incarnation
	Role        foci.Role
	Expect      foci.NodeID // the node that the dialler expects to reach; zero = any
	Class       foci.Class
	Index       uint16     // the channel's index within its class
	Table       foci.Table // the route table of the dialled address
	Window      uint32     // initial credit of each stream that the dialler receives
	Auth        uint8
	Proof       []byte // a fresh nonce, by which a process detects that it dials itself

	Packing frame.Packing // compression formats that the dialler can read
}

// Append implements [codec.Message].
func (h *Hello) Append(b []byte) []byte {
	b = codec.AppendU16(codec.AppendU16(b, h.Protocol), h.Protocol)
	b = append(codec.AppendString(b, h.Cluster), h.Node[:]...)
	b = append(codec.AppendU64(b, uint64(h.Incarnation)), byte(h.Role))
	b = append(append(b, h.Expect[:]...), byte(h.Class))
	b = codec.AppendU32(codec.AppendU16(b, h.Index), uint32(h.Table))
	b = codec.AppendBytes(append(codec.AppendU32(b, h.Window), h.Auth), h.Proof)
	return append(b, byte(h.Packing))
}

// Decode implements [codec.Message].
func (h *Hello) Decode(r *codec.Reader) {
	h.Protocol = readProtocol(r)
	h.Cluster = r.String(wire.MaxCluster)
	r.Fixed(h.Node[:])
	h.Incarnation = foci.Incarnation(r.U64())
	h.Role = foci.Role(r.U8())
	r.Fixed(h.Expect[:])
	h.Class = foci.Class(r.U8())
	h.Index = r.U16()
	h.Table = foci.Table(r.U32())
	h.Window = r.U32()
	h.Auth = r.U8()
	h.Proof = r.Bytes(MaxProof)
	h.Packing = frame.Packing(r.U8()) & frame.AllPackings
	if h.Role >= foci.NumRoles || h.Class >= foci.NumClasses || h.Table >= foci.MaxTable ||
		h.Window < frame.MinWindow || h.Window > frame.MaxWindow {
		r.Fail()
	}
}

// readProtocol reads the start of a hello, which is the same in every release, so that any two releases can report a
// protocol mismatch. The start has the lowest and the highest protocol of the sender. From protocol 11 on, both are
// equal.
func readProtocol(r *codec.Reader) uint16 {
	r.U16()
	return r.U16()
}

// Welcome is the response to a hello; the channel is open once it has been read.
type Welcome struct {
	Protocol    uint16
	Cluster     string
	Node        foci.NodeID
	Incarnation foci.Incarnation
	Role        foci.Role
	Table       foci.Table // the listener's route table, which the dialler uses from then on
	Window      uint32     // initial credit of each stream that the listener receives
	Streams     uint32     // maximum requests in flight; slots are below this value
	Auth        uint8
	Proof       []byte // digest of the authorities that the listener trusts; see auth.Certificates.Digest

	Packing frame.Packing // compression formats that the listener can read
}

// Append implements [codec.Message].
func (w *Welcome) Append(b []byte) []byte {
	b = codec.AppendString(codec.AppendU16(b, w.Protocol), w.Cluster)
	b = codec.AppendU64(append(b, w.Node[:]...), uint64(w.Incarnation))
	b = codec.AppendU32(append(b, byte(w.Role)), uint32(w.Table))
	b = codec.AppendU32(codec.AppendU32(b, w.Window), w.Streams)
	b = codec.AppendBytes(append(b, w.Auth), w.Proof)
	return append(b, byte(w.Packing))
}

// Decode implements [codec.Message].
func (w *Welcome) Decode(r *codec.Reader) {
	w.Protocol = r.U16()
	w.Cluster = r.String(wire.MaxCluster)
	r.Fixed(w.Node[:])
	w.Incarnation = foci.Incarnation(r.U64())
	w.Role = foci.Role(r.U8())
	w.Table = foci.Table(r.U32())
	w.Window = r.U32()
	w.Streams = r.U32()
	w.Auth = r.U8()
	w.Proof = r.Bytes(MaxProof)
	w.Packing = frame.Packing(r.U8()) & frame.AllPackings
	if w.Role >= foci.NumRoles || w.Table >= foci.MaxTable || w.Window < frame.MinWindow || w.Window > frame.MaxWindow ||
		w.Streams == 0 || w.Streams > frame.MaxStreams {
		r.Fail()
	}
}
