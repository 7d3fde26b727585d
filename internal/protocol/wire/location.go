package wire

import (
	"net/netip"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// MaxLocations is the maximum number of locations in one message.
const MaxLocations = 2 * foci.MaxNodes

const locationSize = 16 + 8 + 4 + 16

// Location is an IP address at which a node that advertises a DNS name may be reachable. A location is
// an unsigned guess: only a handshake shows whether the node is there.
type Location struct {
	Node        foci.NodeID
	Incarnation foci.Incarnation
	Table       foci.Table
	IP          netip.Addr // IP has no zone, and is never an IPv4-mapped IPv6 address.
}

func appendLocations(b []byte, all []Location) []byte {
	b = codec.AppendU32(b, uint32(len(all)))
	for _, l := range all {
		ip := l.IP.As16()
		b = codec.AppendU64(append(b, l.Node[:]...), uint64(l.Incarnation))
		b = append(codec.AppendU32(b, uint32(l.Table)), ip[:]...)
	}
	return b
}

// decodeLocations reads the last field of a message, which may be absent.
func decodeLocations(r *codec.Reader) []Location {
	if !r.More() {
		return nil
	}
	var all []Location
	for range r.Count(MaxLocations, locationSize) {
		var l Location
		var ip [16]byte
		r.Fixed(l.Node[:])
		l.Incarnation = foci.Incarnation(r.U64())
		l.Table = foci.Table(r.U32())
		r.Fixed(ip[:])
		l.IP = netip.AddrFrom16(ip).Unmap()
		all = append(all, l)
	}
	return all
}
