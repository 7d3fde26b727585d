package wire

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// MaxWatch is the longest that a watch waits.
const MaxWatch = 30 * time.Second

// Watch is a long poll. The receiver responds when its layout, member table or
// links differ from its last response, or when Wait has elapsed.
type Watch struct {
	Epoch foci.Epoch
	Sums  []uint64      // Sums is copied from the last response. It is empty in the first request.
	Ups   uint64        // Ups is copied from the last response. It is 0 in the first request.
	Wait  time.Duration // at most MaxWatch, whole milliseconds

	Authorities []byte // Authorities is copied from the last response. It is empty in the first request.
}

// MaxDigest is the maximum size in bytes of a digest of the trusted authorities.
const MaxDigest = 8

// Append appends the binary encoding to b.
func (w *Watch) Append(b []byte) []byte {
	b = appendSums(codec.AppendU64(b, uint64(w.Epoch)), w.Sums)
	b = codec.AppendU32(codec.AppendU64(b, w.Ups), uint32(w.Wait/time.Millisecond))
	return codec.AppendBytes(b, w.Authorities)
}

// Decode reads the encoding that Append writes.
func (w *Watch) Decode(r *codec.Reader) {
	w.Epoch = foci.Epoch(r.U64())
	w.Sums = decodeSums(r)
	w.Ups = r.U64()
	w.Wait = min(time.Duration(r.U32())*time.Millisecond, MaxWatch)
	w.Authorities = decodeAuthorities(r)
}

// decodeAuthorities reads the tail of a Watch or Watched.
func decodeAuthorities(r *codec.Reader) []byte {
	if !r.More() {
		return nil
	}
	return r.Bytes(MaxDigest)
}

// Watched is the response to Watch.
type Watched struct {
	Epoch  foci.Epoch
	Sums   []uint64
	Ups    uint64        // number of links that have come up at the responder
	Up     []foci.NodeID // Up lists the peers whose links came up since the last response.
	Routes []Route       // the entries whose sums differ

	// Authorities is a digest of the responder's trusted authorities. It tells a
	// client with long-lived channels that keys were rotated.
	Authorities []byte

	// Locations says where nodes in Up and Routes may be reachable.
	Locations []Location
}

// Append appends the binary encoding to b.
func (w *Watched) Append(b []byte) []byte {
	b = appendSums(codec.AppendU64(b, uint64(w.Epoch)), w.Sums)
	b = appendRoutes(appendNodes(codec.AppendU64(b, w.Ups), w.Up), w.Routes)
	return appendLocations(codec.AppendBytes(b, w.Authorities), w.Locations)
}

// Decode reads the encoding that Append writes.
func (w *Watched) Decode(r *codec.Reader) {
	w.Epoch = foci.Epoch(r.U64())
	w.Sums = decodeSums(r)
	w.Ups = r.U64()
	w.Up = decodeNodes(r)
	w.Routes = decodeRoutes(r)
	w.Authorities = decodeAuthorities(r)
	w.Locations = decodeLocations(r)
}
