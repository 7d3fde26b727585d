package foci

// Class is the kind of traffic that a message belongs to. A link between two processes has separate
// channels (connections) for each class.
type Class uint8

// The traffic classes are named after Elasticsearch's connection types. A class describes a purpose,
// not a priority.
const (
	Ping     Class = iota // liveness
	State                 // routes, layout, status queries
	Reg                   // puts, gets and version queries of clients
	Bulk                  // bodies of large objects
	Recovery              // repair and data movement
	NumClasses
)

var classNames = [NumClasses]string{"ping", "state", "reg", "bulk", "recovery"}

// String returns the name used in configuration and output.
func (c Class) String() string {
	if c < NumClasses {
		return classNames[c]
	}
	return "unknown"
}

// MarshalText encodes the class as its name.
func (c Class) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText parses the name of a class.
func (c *Class) UnmarshalText(t []byte) error {
	for i, n := range classNames {
		if n == string(t) {
			*c = Class(i)
			return nil
		}
	}
	return Errorf(Invalid, "class %q: want ping, state, reg, bulk or recovery", Clip(string(t)))
}

// Role is the part that a process plays in the mesh.
type Role uint8

// The roles.
const (
	RoleTransport Role = iota // not a member: it dials nodes, and no node dials it
	RoleClient                // a member that stores nothing
	RoleData                  // a member with backends
	NumRoles
)

var roleNames = [NumRoles]string{"transport", "client", "data"}

// String returns the name used in configuration and output.
func (r Role) String() string {
	if r < NumRoles {
		return roleNames[r]
	}
	return "unknown"
}

// MarshalText encodes the role as its name.
func (r Role) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText parses the name of a role.
func (r *Role) UnmarshalText(t []byte) error {
	for i, n := range roleNames {
		if n == string(t) {
			*r = Role(i)
			return nil
		}
	}
	return Errorf(Invalid, "role %q: want transport, client or data", Clip(string(t)))
}

// Level is a consistency level: the number of groups that must respond before an operation
// succeeds. The zero Level selects the default of the session or client, which is Quorum unless
// configured otherwise.
type Level uint8

// The consistency levels. Puts, removes and gets of a key are linearizable only with Quorum and
// All.
const (
	Quorum Level = iota + 1 // n/2+1 groups
	One                     // the first group that responds; not linearizable
	All                     // every group
)

var levelNames = []string{"quorum", "quorum", "one", "all"}

// String returns the name used in configuration and output.
func (l Level) String() string {
	if int(l) < len(levelNames) {
		return levelNames[l]
	}
	return "unknown"
}

// UnmarshalText parses the name of a level.
func (l *Level) UnmarshalText(t []byte) error {
	for _, level := range []Level{Quorum, One, All} {
		if level.String() == string(t) {
			*l = level
			return nil
		}
	}
	return Errorf(Invalid, "level %q: want one, quorum or all", Clip(string(t)))
}

// Need returns how many of n groups must respond at this level.
func (l Level) Need(n int) int {
	switch l {
	case One:
		return 1
	case All:
		return n
	default:
		return n/2 + 1
	}
}
