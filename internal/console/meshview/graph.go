package meshview

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Member is a data node or node client, with its latest mesh report.
type Member struct {
	ID     foci.NodeID
	Name   string
	Groups []foci.Group       // Groups is empty for a member that stores no data.
	Report *report.MeshStatus // Report is nil if the member did not respond.
	Error  string             // Error says why there is no report.
}

// Node is a member in a [Graph].
type Node struct {
	Member
	Down      bool    // Down reports that the member did not respond and that no other member reaches it.
	RelayRate float64 // RelayRate is the number of requests per second that the member relays.
	IsRelay   bool    // IsRelay reports that another member has chosen this member as a relay.
}

// IsClient reports whether the node stores no data.
func (n *Node) IsClient() bool { return len(n.Groups) == 0 }

// Condition describes the node in a word or two.
func (n *Node) Condition() string {
	switch {
	case n.Down:
		return "down"
	case n.Report == nil:
		return "no report"
	case n.IsRelay:
		return "relay"
	}
	return "up"
}

// Link is the link from one member to another, as the dialing member reports it.
type Link struct {
	From, To *Node
	// Status is nil if From did not respond or keeps no link to To.
	Status *report.LinkStatus
	// Relay is the member that relays the requests, or nil if there is no working relay.
	Relay *Node
	// Channels lists the channels that are open or opening.
	Channels []Channel
}

// Up reports whether the link has an open channel.
func (l *Link) Up() bool { return l.Status != nil && l.Status.Up }

// Channel is a channel and its traffic since the previous round of reports.
type Channel struct {
	*report.ChannelStatus
	Out, In float64 // Out and In are bytes per second.
}

// RTT returns the round-trip time of the link over a route table. It is the median of the table's ping
// channel, or the table's smoothed value if that channel has no samples.
func (l *Link) RTT(table foci.Table) time.Duration {
	for _, c := range l.Channels {
		if c.Class == foci.Ping && c.Peer.Table == table && c.RTTp50 > 0 {
			return c.RTTp50
		}
	}
	for _, t := range l.Status.Tables {
		if t.Table == table {
			return t.RTT
		}
	}
	return 0
}

// Connected reports whether the channel has a connection, and thus a route table.
func (c Channel) Connected() bool { return c.Local != "" }

const (
	// linksPerSecond limits the load that polling puts on a large cluster. A report describes every
	// channel of a node, so the size of all reports grows with the square of the number of nodes.
	linksPerSecond = 300
	// maxGap is the longest delay after [Graph.NextPoll] at which a new graph is still compared with the previous
	// graph. After a longer pause, the rates and the times of the changes would be misleading.
	maxGap = time.Minute
)

type pair [2]foci.NodeID

// Graph is the state of the mesh at one time.
type Graph struct {
	At      time.Time
	Nodes   []*Node      // Nodes is sorted by group, with node clients last.
	Tables  []foci.Table // Tables lists the route tables that any link has, in ascending order.
	Changes []Change     // Changes lists the recent changes, newest first.

	byID       map[foci.NodeID]*Node
	links      map[pair]*Link
	conditions map[condition]string // The value is the condition's subject, such as "n1–n2".
	unobserved map[condition]string // unobserved holds earlier conditions of links whose nodes did not report.
}

// Build returns the graph of the members' reports at the given time. The previous graph may be nil.
func Build(previous *Graph, members []Member, at time.Time) *Graph {
	g := &Graph{At: at, byID: map[foci.NodeID]*Node{}, links: map[pair]*Link{}}
	for _, m := range members {
		if g.byID[m.ID] != nil {
			continue // A node that just joined the layout can be reported twice.
		}
		m.Groups = slices.Compact(slices.Sorted(slices.Values(m.Groups)))
		n := &Node{Member: m, Down: m.Report == nil}
		g.Nodes, g.byID[m.ID] = append(g.Nodes, n), n
	}
	slices.SortStableFunc(g.Nodes, compareNodes)
	if previous == nil {
		previous = new(Graph)
	} else if at.Sub(previous.NextPoll()) > maxGap {
		previous = &Graph{Changes: previous.Changes}
	}
	tables := map[foci.Table]bool{}
	for _, n := range g.Nodes {
		if n.Report != nil {
			g.addLinks(n, previous, tables)
		}
	}
	g.Tables = slices.Sorted(maps.Keys(tables))
	for _, n := range g.Nodes {
		if n.Report != nil {
			g.addRelays(n, previous)
		}
	}
	g.findConditions(previous)
	return g
}

// NextPoll returns the earliest time at which the members should be asked for new reports.
func (g *Graph) NextPoll() time.Time {
	return g.At.Add(time.Duration(len(g.Nodes)*len(g.Nodes)) * time.Second / linksPerSecond)
}

// compareNodes orders data nodes by their groups, and node clients after them by name.
func compareNodes(a, b *Node) int {
	switch {
	case a.IsClient() && b.IsClient():
		return cmp.Compare(a.Name, b.Name)
	case a.IsClient():
		return 1
	case b.IsClient():
		return -1
	}
	return slices.Compare(a.Groups, b.Groups)
}

func (g *Graph) addLinks(from *Node, previous *Graph, tables map[foci.Table]bool) {
	for i := range from.Report.Links {
		s := &from.Report.Links[i]
		to := g.byID[s.Peer.Node]
		if to == nil || to == from {
			continue
		}
		to.Down = to.Down && !s.Up
		for _, t := range s.Tables {
			tables[t.Table] = true
		}
		l := &Link{From: from, To: to, Status: s}
		before := previous.links[pair{from.ID, to.ID}]
		for j := range s.Channels {
			if c := &s.Channels[j]; c.State != "idle" {
				l.Channels = append(l.Channels, measure(c, before, g.At.Sub(previous.At)))
			}
		}
		g.links[pair{from.ID, to.ID}] = l
	}
}

// measure computes a channel's traffic rates. A channel is identified by its local address, because
// the counters restart when a slot gets a new connection. The rates are zero without an earlier report.
func measure(c *report.ChannelStatus, before *Link, elapsed time.Duration) Channel {
	ch := Channel{ChannelStatus: c}
	if before == nil || elapsed <= 0 || !ch.Connected() {
		return ch
	}
	old := new(report.ChannelStatus)
	for _, b := range before.Channels {
		if b.Local == c.Local && b.Peer.Addr == c.Peer.Addr && b.Age <= c.Age {
			old = b.ChannelStatus
		}
	}
	ch.Out, ch.In = perSecond(c.BytesOut-old.BytesOut, elapsed), perSecond(c.BytesIn-old.BytesIn, elapsed)
	return ch
}

func perSecond(n int64, elapsed time.Duration) float64 {
	if n <= 0 || elapsed <= 0 {
		return 0
	}
	return float64(n) / elapsed.Seconds()
}

// addRelays records the relays that a node has chosen. A node also chooses a relay for a dead peer,
// so a choice counts only if the relay reaches the peer.
func (g *Graph) addRelays(from *Node, previous *Graph) {
	if old := previous.byID[from.ID]; old != nil && old.Report != nil {
		from.RelayRate = perSecond(from.Report.Forwarded.Done-old.Report.Forwarded.Done, g.At.Sub(previous.At))
	}
	for _, r := range from.Report.Relays {
		to, via := g.byID[r.Node], g.byID[r.Via]
		if to == nil || to == from || via == nil || !g.Link(via, to).Up() {
			continue
		}
		if l := g.Link(from, to); !l.Up() {
			l.Relay, via.IsRelay = via, true
			g.links[pair{from.ID, to.ID}] = l
		}
	}
}

// Link returns the link from one node to another. It is never nil.
func (g *Graph) Link(from, to *Node) *Link {
	if l := g.links[pair{from.ID, to.ID}]; l != nil {
		return l
	}
	return &Link{From: from, To: to}
}

// Node returns the node with the given ID or name, or nil.
func (g *Graph) Node(text string) *Node {
	for _, n := range g.Nodes {
		if n.ID.String() == text {
			return n
		}
	}
	for _, n := range g.Nodes {
		if n.Name == text {
			return n
		}
	}
	return nil
}

// palette is the number of colors that the stylesheet has for route tables.
const palette = 6

// Color returns the number of a route table's color in the stylesheet.
func (g *Graph) Color(t foci.Table) int { return max(slices.Index(g.Tables, t), 0) % palette }

// Totals summarizes a graph.
type Totals struct {
	Nodes, NodesUp, Clients, ClientsUp int
	Links, LinksUp, Failovers, Relayed int     // These fields count each direction separately.
	Channels                           int     // Channels counts the open channels between members.
	Traffic                            float64 // Traffic is the bytes per second between members.
}

// Totals counts the nodes, and the links and channels that the filter selects.
func (g *Graph) Totals(f Filter) Totals {
	var t Totals
	for _, n := range g.Nodes {
		all, up := &t.Nodes, &t.NodesUp
		if n.IsClient() {
			all, up = &t.Clients, &t.ClientsUp
		}
		if *all++; !n.Down {
			*up++
		}
	}
	for _, l := range g.links {
		if l.Relay != nil {
			t.Relayed++
		}
		strands := strandsOf(f, l)
		if len(strands) == 0 {
			continue
		}
		if t.Links++; slices.ContainsFunc(strands, func(s Strand) bool { return s.State != Failed && s.State != Opening }) {
			t.LinksUp++
		}
		if slices.ContainsFunc(strands, func(s Strand) bool { return s.State == Failover }) {
			t.Failovers++
		}
		for _, c := range l.Select(f) {
			if c.State == "open" {
				t.Channels++
			}
			t.Traffic += c.In + c.Out
		}
	}
	return t
}
