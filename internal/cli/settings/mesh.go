package settings

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Mesh is [mesh].
type Mesh struct {
	// Links is what the loss of one connection means for the others to the same
	// node. "independent" (also when empty): nothing, what was on it is sent again
	// on another. "linked": they are closed too, and all that was on them fails;
	// simpler to reason about, and weaker on a network that loses connections.
	Links string `toml:"links,omitempty"`

	// Eager opens all connections to a node at once. False: the others than those
	// for pings and state when they are first used, which spares idle ones.
	Eager bool `toml:"eager,omitempty"`

	// Return is how long a route table that has failed must be healthy before the
	// classes that prefer it return to it, so that a path that comes and goes does not
	// take them along each time. 0: 10 s.
	Return Duration `toml:"return,omitempty"`
}

// Classes is [class.*].
type Classes struct {
	Ping     Class `toml:"ping,omitempty"`
	State    Class `toml:"state,omitempty"`
	Reg      Class `toml:"reg,omitempty"`
	Bulk     Class `toml:"bulk,omitempty"`
	Recovery Class `toml:"recovery,omitempty"`
}

// perClass are the settings by class.
func (c *Classes) perClass() [foci.NumClasses]*Class {
	return [foci.NumClasses]*Class{
		foci.Ping: &c.Ping, foci.State: &c.State, foci.Reg: &c.Reg, foci.Bulk: &c.Bulk, foci.Recovery: &c.Recovery,
	}
}

// checkTables refuses tables that the types of the file's values let pass.
func (c *Classes) checkTables() error {
	for class, s := range c.perClass() {
		if _, err := ranked(s.Tables); err != nil {
			return foci.Errorf(foci.Invalid, "class.%v.%w", foci.Class(class), err)
		}
	}
	return nil
}

// Bounds of Mesh.Return: a table is not left and taken again with every lost ping, nor
// for ever.
const (
	minReturn = time.Second
	maxReturn = 24 * time.Hour
)

func (c *Node) checkMesh() error {
	if _, err := mesh.ParseLinkMode(c.Mesh.Links); err != nil {
		return foci.Errorf(foci.Invalid, "mesh.%w", err)
	}
	if r := time.Duration(c.Mesh.Return); r != 0 && (r < minReturn || r > maxReturn) {
		return foci.Errorf(foci.Invalid, "mesh.return = %v: want \"%v\" to \"%v\", or 0 for 10 s", r, minReturn, maxReturn)
	}
	_, err := c.Classes.mesh()
	return err
}
