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

// Node returns the principal of the cluster member with the given ID.
func Node(id foci.NodeID) Principal { return Principal(nodePrefix + id.String()) }

// Client returns the principal of the client with the given name.
func Client(name string) Principal { return Principal(clientPrefix + name) }

// IsNode reports whether the principal belongs to a cluster member.
func (p Principal) IsNode() bool { return strings.HasPrefix(string(p), nodePrefix) }
