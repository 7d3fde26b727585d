package settings

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Mesh is the [mesh] section of the configuration file.
type Mesh struct {
	// Links selects how the loss of a connection affects the other connections to the same node.
	// With "independent", the default, its requests are resent on another connection. With "linked",
	// all the connections are closed and their requests fail, which is simpler to reason about but
	// less robust on a network that drops connections.
	Links string `toml:"links,omitempty"`

	// Eager opens all connections to a node at once. By default, only the ping and state connections
	// open at once and the rest open on first use, which avoids idle connections.
	Eager bool `toml:"eager,omitempty"`

	// Return is how long a failed route table must stay healthy before the classes that prefer it
	// switch back. The delay keeps traffic off a flapping path. The default is 10s.
	Return Duration `toml:"return,omitempty"`

	// ConnectionsPerCredential is how many connections the node accepts from the clients that share one
	// credential. The default is 2048. A higher value raises the node's limits on all connections and on
	// waiting requests by the same factor.
	ConnectionsPerCredential int `toml:"connections_per_credential,omitempty"`
}

// Classes holds the [class.*] sections of the configuration file.
type Classes struct {
	Ping     Class `toml:"ping,omitempty"`
	State    Class `toml:"state,omitempty"`
	Reg      Class `toml:"reg,omitempty"`
	Bulk     Class `toml:"bulk,omitempty"`
	Recovery Class `toml:"recovery,omitempty"`
}

// perClass returns the settings, indexed by class.
func (c *Classes) perClass() [foci.NumClasses]*Class {
	return [foci.NumClasses]*Class{
		foci.Ping: &c.Ping, foci.State: &c.State, foci.Reg: &c.Reg, foci.Bulk: &c.Bulk, foci.Recovery: &c.Recovery,
	}
}

// checkTables validates the tables settings, which the TOML decoder accepts with any element
// type.
func (c *Classes) checkTables() error {
	for class, s := range c.perClass() {
		if _, err := parseRankedTables(s.Tables); err != nil {
			return foci.Errorf(foci.Invalid, "class.%v.%w", foci.Class(class), err)
		}
	}
	return nil
}

// Bounds of Mesh.Return. The minimum prevents a switch on every lost ping, and the maximum
// ensures that a recovered table is used again.
const (
	minReturn = time.Second
	maxReturn = 24 * time.Hour
)

// Bounds of Mesh.ConnectionsPerCredential. The minimum allows all connections of one client, and the maximum keeps the
// node's total within the file descriptors that its systemd unit allows.
const (
	minCredentialConns = 16
	maxCredentialConns = 65536
)

func (c *Node) checkMesh() error {
	if n := c.Mesh.ConnectionsPerCredential; n != 0 && (n < minCredentialConns || n > maxCredentialConns) {
		return foci.Errorf(foci.Invalid, "mesh.connections_per_credential = %d: want %d to %d, or 0 for the default of 2048",
			n, minCredentialConns, maxCredentialConns)
	}
	if _, err := mesh.ParseLinkMode(c.Mesh.Links); err != nil {
		return foci.Errorf(foci.Invalid, "mesh.%w", err)
	}
	if r := time.Duration(c.Mesh.Return); r != 0 && (r < minReturn || r > maxReturn) {
		return foci.Errorf(foci.Invalid, "mesh.return = %v: want \"%v\" to \"%v\", or 0 for the default of 10s", r, minReturn, maxReturn)
	}
	_, err := c.Classes.mesh()
	return err
}
