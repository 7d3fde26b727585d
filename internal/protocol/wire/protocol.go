package wire

import (
	"github.com/foci-store/foci/internal/protocol/report"
)

// The protocol versions that this code speaks. MinProtocol must never rise above 2:
// every release that speaks protocol 2 can be upgraded node by node to every later
// build. See docs/operations/upgrade.md.
const (
	MinProtocol = 1
	MaxProtocol = 10
)

// ProtocolObjectModel is the first protocol version with versioned records, shared chunks and the
// layout fields that go with them.
const ProtocolObjectModel = 3

// PredatesObjectModel reports whether a peer that uses the given protocol version cannot decode
// versioned records. Version 0 stands for a request from this process.
func PredatesObjectModel(protocol uint16) bool {
	return protocol != 0 && protocol < ProtocolObjectModel
}

// ProtocolFileSystems is the first protocol version whose layout can mark a bucket as a file system.
const ProtocolFileSystems = 4

// PredatesFileSystems reports whether a peer that uses the given protocol version cannot parse a
// layout that has a file system. Version 0 stands for a request from this process.
func PredatesFileSystems(protocol uint16) bool {
	return protocol != 0 && protocol < ProtocolFileSystems
}

// ProtocolProtection is the first protocol version with encryption at rest and object lock.
const ProtocolProtection = 5

// PredatesProtection reports whether a peer that uses the given protocol version knows neither
// encryption at rest nor object lock. Version 0 stands for a request from this process.
func PredatesProtection(protocol uint16) bool {
	return protocol != 0 && protocol < ProtocolProtection
}

// ProtocolForwarding is the first protocol version with [Distribute] and [Copy]. Only the requester and
// the forwarder need it. The other replicas receive ordinary relayed requests.
const ProtocolForwarding = 6

// Protocols is a range of protocol versions, both ends included.
type Protocols report.Protocols

// Spoken returns the protocol versions that this build supports.
func Spoken() Protocols { return Protocols{MinProtocol, MaxProtocol} }

// String returns "1-2", or "2" for a single version. The zero value prints as
// "1", because nodes that speak only protocol 1 report no range.
func (p Protocols) String() string { return report.Protocols(p).String() }

// Common returns the newest version that is in both ranges, or false if the ranges do not overlap.
func (p Protocols) Common(o Protocols) (uint16, bool) {
	v := min(p.Max, o.Max)
	return v, v >= max(p.Min, o.Min)
}

// MaxCluster is the longest name of a cluster, in bytes.
const MaxCluster = 64

// The maximum sizes of a message's parts, in bytes.
const (
	MaxHead = 2 << 20
	MaxBody = 16 << 20 // payloads need 4 MiB, layouts more
)
