package path

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/invariant"
)

// Path describes how requests reach a node. The route table for the first hop is chosen per
// channel: see [Addresses].
type Path struct {
	Node  foci.NodeID // the node that serves the request
	Relay foci.NodeID // zero: the path is direct
}

// First returns the first hop of the path.
func (p Path) First() foci.NodeID {
	if p.Relay.IsZero() {
		return p.Node
	}
	return p.Relay
}

// Find chooses the path for one request: direct if a channel to the node is open, otherwise
// through a relay. If neither is usable, the result depends on the reason:
//
//   - Relays exist but none is usable: Find returns the direct path and Unreachable. RetryAfter
//     is the time until a relay may be probed.
//   - There is no relay, but this process maintains a link to the node: Find returns the direct path.
//   - There is neither a relay nor a link: Find fails with NoRoute.
func (m *Machine) Find(node foci.NodeID, now time.Duration) (Path, error) {
	if m.IsUp(node) {
		return Path{Node: node}, nil
	}
	t := m.target(node, now)
	if t.state == relayed {
		invariant.Check(m.IsUp(t.relay) && t.relay != node && t.relay != m.cfg.Self, "a relay is another node, and up")
		t.use(now)
		return Path{Node: node, Relay: t.relay}, nil
	}
	direct := Path{Node: node}
	if t.state == relaysUnreachable {
		return direct, &foci.Error{
			Kind: foci.Unreachable, Where: "node " + node.Short(),
			Msg: "no channel to the node or to any relay", RetryAfter: t.retryAfter(now),
		}
	}
	if p := m.peers[node]; p != nil && p.linked {
		return direct, nil // the request waits in the link's queue until a channel opens
	}
	return Path{}, m.noRoute(node)
}

// Relay returns the relay that requests to a node would currently use. It returns zero if the path
// is direct or there is no path.
func (m *Machine) Relay(node foci.NodeID, now time.Duration) foci.NodeID {
	if m.IsUp(node) {
		return foci.NodeID{}
	}
	if t := m.target(node, now); t.state == relayed {
		return t.relay
	}
	return foci.NodeID{}
}

// noRoute returns the error for a node without any route. Such a node has no address in this process's tables, and no
// known node can relay to it.
func (m *Machine) noRoute(node foci.NodeID) error {
	return &foci.Error{
		Kind: foci.NoRoute, Where: "node " + node.Short(),
		Msg: "the node has no address in this process's route " + tablesText(m.cfg.Network.OwnTables()) + ", only in " + tablesText(m.cfg.Network.Tables(node)) +
			", and no known node has an address in both",
		Fix: "choose another table with --tables, or give a node an address in both tables",
	}
}

// tablesText formats a list of tables for an error message.
func tablesText(tables []foci.Table) string {
	texts := make([]string, len(tables))
	for i, t := range slices.Sorted(slices.Values(tables)) {
		texts[i] = strconv.Itoa(int(t))
	}
	switch len(tables) {
	case 0:
		return "no table"
	case 1:
		return "table " + texts[0]
	}
	return "tables " + strings.Join(texts, ", ")
}
