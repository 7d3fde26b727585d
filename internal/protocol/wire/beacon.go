package wire

import (
	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// MaxBeacon is the maximum size of a beacon in bytes. It fits in one packet on any network.
const MaxBeacon = 1400

// Beacon is a node's announcement by multicast, in one packet, so that nodes find
// each other without configured addresses.
type Beacon struct {
	Time    int64  // Time is the sender's clock, in nanoseconds since 1970.
	Nonce   uint64 // unique among the sender's packets within the replay window
	Cluster string
	// Route is the sender's entry in the member table. If some addresses do not fit in the packet,
	// Counter is 0, so that the complete entry, which arrives by gossip, replaces this one.
	Route Route
}

// Append appends the beacon's binary encoding to the given slice.
func (b *Beacon) Append(to []byte) []byte {
	to = codec.AppendU64(codec.AppendU64(to, uint64(b.Time)), b.Nonce)
	return b.Route.append(codec.AppendString(to, b.Cluster))
}

// Decode reads the encoding that Append writes.
func (b *Beacon) Decode(r *codec.Reader) {
	b.Time, b.Nonce = r.I64(), r.U64()
	b.Cluster = r.String(MaxCluster)
	b.Route.decode(r)
	if b.Route.Node.IsZero() || b.Route.Role == foci.RoleTransport || b.Time < 0 || b.Time >= foci.MaxTime {
		r.Fail()
	}
}

// Fit drops addresses until the encoded beacon is no longer than maxBytes.
func (b *Beacon) Fit(maxBytes int) {
	for len(b.Route.Addrs) > 0 && 8+8+4+len(b.Cluster)+b.Route.size() > maxBytes {
		b.Route.Addrs = b.Route.Addrs[:len(b.Route.Addrs)-1]
		b.Route.Counter = 0
	}
}
