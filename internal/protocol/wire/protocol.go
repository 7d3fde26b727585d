package wire

import "github.com/foci-store/foci/internal/protocol/report"

// Protocol is the number of the only protocol that this release speaks. The handshake refuses a peer with another number.
// A release that changes a message or a stored format must raise the number; see docs/adr/0179-one-version-at-a-time.md.
const Protocol = 12

// Spoken returns [Protocol] in the form of the status reports.
func Spoken() report.Protocols { return report.Protocols{Min: Protocol, Max: Protocol} }

// MaxCluster is the longest name of a cluster, in bytes.
const MaxCluster = 64

// The maximum sizes of a message's parts, in bytes.
const (
	MaxHeader = 2 << 20
	MaxBody   = 16 << 20 // payloads need 4 MiB, layouts more
)
