package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// MaxSums is the maximum number of sums in the digest of the member table. The number of sums, n,
// is a power of two. An entry contributes to the sum whose index is the first byte of its node ID
// modulo n.
const MaxSums = 256

func appendSums(b []byte, sums []uint64) []byte {
	b = codec.AppendU32(b, uint32(len(sums)))
	for _, s := range sums {
		b = codec.AppendU64(b, s)
	}
	return b
}

func decodeSums(rd *codec.Reader) []uint64 {
	n := rd.Count(MaxSums, 8)
	if n&(n-1) != 0 {
		rd.Fail()
		return nil
	}
	sums := make([]uint64, n)
	for i := range sums {
		sums[i] = rd.U64()
	}
	return sums
}

// Routes gossips route entries and requests others. The response is also a
// Routes, with the requested entries and any newer versions of the entries
// sent.
type Routes struct {
	Epoch  foci.Epoch // Epoch is the epoch of the sender's layout, or 0 if it has none.
	Routes []Route
	All    bool          // requests all entries
	Want   []foci.NodeID // requests the entries of these nodes

	// Locations says where nodes in Routes may be reachable.
	Locations []Location
}

// Append appends the binary encoding to b.
func (r *Routes) Append(b []byte) []byte {
	b = appendRoutes(codec.AppendU64(b, uint64(r.Epoch)), r.Routes)
	b = appendNodes(codec.AppendBool(b, r.All), r.Want)
	return appendLocations(appendProofs(b, r.Routes), r.Locations)
}

// Decode reads the encoding that Append writes.
func (r *Routes) Decode(rd *codec.Reader) {
	r.Epoch = foci.Epoch(rd.U64())
	r.Routes = decodeRoutes(rd)
	r.All = rd.Bool()
	r.Want = decodeNodes(rd)
	decodeProofs(rd, r.Routes)
	r.Locations = decodeLocations(rd)
}

// Digest is the digest of the sender's member table, to be compared by the receiver.
type Digest struct {
	Epoch foci.Epoch
	Sums  []uint64
}

// Append appends the binary encoding to b.
func (d *Digest) Append(b []byte) []byte {
	return appendSums(codec.AppendU64(b, uint64(d.Epoch)), d.Sums)
}

// Decode reads the encoding that Append writes.
func (d *Digest) Decode(r *codec.Reader) {
	d.Epoch = foci.Epoch(r.U64())
	d.Sums = decodeSums(r)
}

// Versions is the response to Digest. It has the same number of sums as the
// digest, and the versions of the entries whose sums differ.
type Versions struct {
	Epoch    foci.Epoch
	Sums     []uint64
	Versions []RouteVersion
	Layout   uint64 // checksum of the layout of Epoch; 0: unknown
}

// Append appends the binary encoding to b.
func (v *Versions) Append(b []byte) []byte {
	b = appendSums(codec.AppendU64(b, uint64(v.Epoch)), v.Sums)
	b = codec.AppendU32(b, uint32(len(v.Versions)))
	for _, e := range v.Versions {
		b = e.append(b)
	}
	return codec.AppendU64(b, v.Layout)
}

// Decode reads the encoding that Append writes.
func (v *Versions) Decode(r *codec.Reader) {
	v.Epoch = foci.Epoch(r.U64())
	v.Sums = decodeSums(r)
	v.Versions = make([]RouteVersion, r.Count(MaxRoutes, routeVersions))
	for i := range v.Versions {
		e := &v.Versions[i]
		r.Fixed(e.Node[:])
		e.Incarnation, e.Counter = foci.Incarnation(r.U64()), r.U64()
	}
	if v.Layout = 0; r.More() {
		v.Layout = r.U64()
	}
}
