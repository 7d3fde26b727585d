package rights

import (
	"strings"

	"github.com/foci-store/foci"
)

// Principal is a peer's authenticated identity, taken from its certificate:
// "node/UUID" or "client/NAME". It is empty without authentication, such as on
// loopback without a key. Such peers cannot be told apart, so neither resource
// shares nor rights restrict them.
type Principal string

const (
	nodePrefix   = "node/"
	clientPrefix = "client/"
)

// Node is the principal of a member.
func Node(id foci.NodeID) Principal { return Principal(nodePrefix + id.String()) }

// Client is the principal of a client.
func Client(name string) Principal { return Principal(clientPrefix + name) }

// IsNode reports whether it is a member's.
func (p Principal) IsNode() bool { return strings.HasPrefix(string(p), nodePrefix) }
