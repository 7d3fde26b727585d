package layout

import (
	"encoding/hex"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/core/route"
)

// Layout describes the placement of objects in a cluster. It is immutable: a
// change produces a new Layout with a higher epoch.
type Layout struct {
	Cluster       string            `json:"cluster"`
	Epoch         foci.Epoch        `json:"epoch"` // starts at 1
	DefaultGroups []foci.Group      `json:"default_groups"`
	Nodes         []Node            `json:"nodes"`
	Backends      []Backend         `json:"backends"`
	Buckets       map[string]Bucket `json:"buckets,omitempty"` // explicitly created buckets; others use the default groups

	// Keepers are the nodes that agree on the next layout. If the list is empty,
	// [Layout.KeeperIDs] chooses defaults.
	Keepers []foci.NodeID `json:"keepers,omitempty"`
	Moves   []Move        `json:"moves,omitempty"`
	// Recent lists the latest ownership changes, oldest first. The list is complete for all epochs
	// greater than Since.
	Since  foci.Epoch `json:"since,omitempty"`
	Recent []Switch   `json:"recent,omitempty"`

	// Lineage is a random ID, generated when the cluster is created and whenever
	// its keepers are recovered. Within a lineage, each epoch has exactly one
	// layout.
	Lineage foci.Birth `json:"lineage,omitzero"`
	Ended   []Ended    `json:"ended,omitempty"`
	History []Event    `json:"history,omitempty"` // the latest changes, oldest first

	StoredLevel
	// DataKeys are the wrapped keys that encrypt records. A key is never removed.
	DataKeys []keyring.DataKey `json:"data_keys,omitempty"`

	// Regroup is the running change of groups, or nil.
	Regroup *Regroup `json:"regroup,omitempty"`
	// Regrouped is the last epoch at which a change of groups began or ended. Each backend must then update the set
	// numbers in its index, and drop the records that it does not retain; see [Layout.Retains].
	Regrouped foci.Epoch `json:"regrouped,omitempty"`
	// Renumbered is the last value of Regrouped at which a bucket's set number changed.
	Renumbered foci.Epoch `json:"renumbered,omitempty"`

	// DefaultErasure is the code of new buckets, with its groups. It is nil if new buckets are replicated.
	DefaultErasure *Placement `json:"default_erasure,omitempty"`
}

// Node is a server process.
type Node struct {
	ID    foci.NodeID     `json:"id"`
	Name  string          `json:"name"` // unique display name
	Addrs []route.Address `json:"addrs"`
	// Leaving marks a node that is removed once it has no backends. A leaving node
	// cannot be a keeper.
	Leaving bool `json:"leaving,omitempty"`
}

// Backend is one directory on one disk of a node.
type Backend struct {
	ID     foci.BackendID `json:"id"`
	Node   foci.NodeID    `json:"node"`
	Group  foci.Group     `json:"group"`
	Weight uint32         `json:"weight"`        // the backend's share of the load is proportional to its weight
	Dir    string         `json:"dir,omitempty"` // an empty directory at this path becomes this backend when the node first starts
	Points []Point        `json:"points"`
	// Birth is the disk generation of the directory that holds this backend. Claim,
	// FinishMove and RecordGeneration set it; zero means the original directory.
	Birth foci.Birth `json:"birth,omitzero"`
}

// Point is a position on the ring. JSON encodes it as 16 hexadecimal digits,
// because some JSON parsers cannot represent 64-bit integers.
type Point uint64

// MarshalText encodes the point as 16 hexadecimal digits.
func (p Point) MarshalText() ([]byte, error) {
	var b [8]byte
	for i := range b {
		b[i] = byte(p >> (56 - 8*i))
	}
	return hex.AppendEncode(nil, b[:]), nil
}

// UnmarshalText decodes 16 hexadecimal digits.
func (p *Point) UnmarshalText(t []byte) error {
	var b [8]byte
	if len(t) != 16 {
		return foci.Errorf(foci.Invalid, "point %q: want 16 hexadecimal digits", foci.Clip(string(t)))
	}
	if _, err := hex.Decode(b[:], t); err != nil {
		return foci.Errorf(foci.Invalid, "point %q: want 16 hexadecimal digits", t)
	}
	*p = 0
	for _, d := range b {
		*p = *p<<8 | Point(d)
	}
	return nil
}

// Clone returns a deep copy from which to build the next layout.
func (l *Layout) Clone() *Layout {
	c := *l
	c.DefaultGroups = slices.Clone(l.DefaultGroups)
	c.Nodes = slices.Clone(l.Nodes)
	for i := range c.Nodes {
		c.Nodes[i].Addrs = slices.Clone(c.Nodes[i].Addrs)
	}
	c.Backends = slices.Clone(l.Backends)
	for i := range c.Backends {
		c.Backends[i].Points = slices.Clone(c.Backends[i].Points)
	}
	c.Keepers, c.DataKeys = slices.Clone(l.Keepers), slices.Clone(l.DataKeys)
	c.Moves = slices.Clone(l.Moves)
	for i := range c.Moves {
		c.Moves[i].TokenRanges = slices.Clone(c.Moves[i].TokenRanges)
	}
	c.Recent = slices.Clone(l.Recent)
	for i := range c.Recent {
		c.Recent[i].TokenRanges = slices.Clone(c.Recent[i].TokenRanges)
	}
	c.Ended, c.History = slices.Clone(l.Ended), slices.Clone(l.History)
	if l.Regroup != nil {
		c.Regroup = new(*l.Regroup)
		c.Regroup.Done = slices.Clone(l.Regroup.Done)
	}
	if l.Buckets != nil {
		c.Buckets = make(map[string]Bucket, len(l.Buckets))
		for name, b := range l.Buckets {
			c.Buckets[name] = b.clone()
		}
	}
	return &c
}

// ringBackends converts the layout's backends to the type that package ring uses.
func (l *Layout) ringBackends() []ring.Backend {
	out := make([]ring.Backend, len(l.Backends))
	for i := range l.Backends {
		out[i] = l.Backends[i].onRing()
	}
	return out
}

func (b *Backend) onRing() ring.Backend {
	out := ring.Backend{ID: b.ID, Node: b.Node, Group: b.Group, Weight: b.Weight, Points: make([]uint64, len(b.Points))}
	for i, p := range b.Points {
		out.Points[i] = uint64(p)
	}
	return out
}

// members returns the backends of a group in the type that package ring uses, and their indexes in the
// layout.
func (l *Layout) members(g foci.Group) (group []ring.Backend, index []int) {
	for i := range l.Backends {
		if l.Backends[i].Group == g {
			group = append(group, l.Backends[i].onRing())
			index = append(index, i)
		}
	}
	return group, index
}

// setPoints copies the points that package ring has computed to the backends of a group.
func (l *Layout) setPoints(group []ring.Backend, index []int) {
	for j, b := range group {
		points := make([]Point, len(b.Points))
		for k, p := range b.Points {
			points[k] = Point(p)
		}
		slices.Sort(points)
		l.Backends[index[j]].Points = points
	}
}

// place assigns ring points to the backends of every group that has no points yet.
func (l *Layout) place() error {
	groups := make(map[foci.Group]bool)
	for i := range l.Backends {
		groups[l.Backends[i].Group] = true
	}
	for g := range groups {
		members, index := l.members(g)
		if err := ring.Place(members, len(l.Backends)); err != nil {
			return err
		}
		l.setPoints(members, index)
	}
	return nil
}
