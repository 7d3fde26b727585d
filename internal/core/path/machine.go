package path

import (
	"maps"
	"time"

	"github.com/foci-store/foci"
)

// Network gives a machine access to the state that is kept outside the machine.
type Network interface {
	// Tables lists the route tables in which a node has addresses.
	Tables(node foci.NodeID) []foci.Table
	// OwnTables lists the route tables that this process uses.
	OwnTables() []foci.Table
	// Load returns the number of bytes in flight to a linked node.
	Load(node foci.NodeID) int64
	// RTT returns the smoothed ping round-trip time to a linked node, in the route table that queries
	// use. It returns 0 if the time is unknown.
	RTT(node foci.NodeID) time.Duration
}

// Config configures a [Machine]. Network and Rand are required.
type Config struct {
	Self    foci.NodeID // this process's ID, which is always reachable; zero for a transport client
	Network Network
	Rand    func() uint64
}

// Machine chooses the paths of one process. It is not safe for concurrent use.
type Machine struct {
	cfg     Config
	peers   map[foci.NodeID]*peer
	targets map[foci.NodeID]*target // nodes that need a relay
	changes uint64                  // counts the events that invalidate cached relay choices

	pool            [kinds]pool
	readsUntilProbe [kinds]int
	budget          budget
}

// peer is the state of a node that has responded, or to which this process has or had a link.
type peer struct {
	linked bool // this process maintains a link to the node
	up     bool // up reports whether a channel is open in any route table.
	disks  map[foci.BackendID]*disk

	out      bool // out reports that the node has an outage, which began at outSince. See [Machine.Outage].
	outSince time.Duration
}

// New returns a machine that knows no peer.
func New(cfg Config) *Machine {
	return &Machine{
		cfg:   cfg,
		peers: map[foci.NodeID]*peer{}, targets: map[foci.NodeID]*target{},
	}
}

// peer returns the state of a node, and creates the state if needed. If too many nodes are known,
// it forgets those without a link.
func (m *Machine) peer(node foci.NodeID) *peer {
	p := m.peers[node]
	if p != nil {
		return p
	}
	if len(m.peers) >= foci.MaxNodes {
		maps.DeleteFunc(m.peers, func(_ foci.NodeID, p *peer) bool { return !p.linked })
	}
	p = new(peer)
	m.peers[node] = p
	return p
}

// Linked records that this process has started to maintain a link to a node. The link is not up
// yet.
func (m *Machine) Linked(node foci.NodeID, now time.Duration) {
	p := m.peer(node)
	p.linked = true
	p.beginOutage(now)
}

// Unlinked records that the link to a node was removed.
func (m *Machine) Unlinked(node foci.NodeID) {
	p := m.peer(node)
	p.linked, p.up = false, false
	m.changes++
}

// Up records that a link has an open channel. The peer may have restarted, so its earlier refusals
// to relay and its response times are forgotten.
func (m *Machine) Up(node foci.NodeID) {
	p := m.peer(node)
	p.up, p.out, p.disks = true, false, nil
	m.changes++
	for _, t := range m.targets {
		delete(t.backoffs, node)
	}
}

// Down records that a link has no open channel left in any route table.
func (m *Machine) Down(node foci.NodeID, now time.Duration) {
	p := m.peer(node)
	p.up = false
	p.beginOutage(now)
	m.changes++
}

// Changed records that routes or the layout changed.
func (m *Machine) Changed() { m.changes++ }

// IsUp reports whether requests to a node can be sent immediately, without a relay.
func (m *Machine) IsUp(node foci.NodeID) bool {
	if node == m.cfg.Self && !node.IsZero() {
		return true
	}
	p := m.peers[node]
	return p != nil && p.linked && p.up
}
