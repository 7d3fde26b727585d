package mesh

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/transport/stream"
)

// Stats is the state of the whole mesh.
type Stats struct {
	Node      foci.NodeID           `json:"node"`
	Cluster   string                `json:"cluster"`
	Listen    []string              `json:"listen"`
	Links     []LinkStats           `json:"links"`
	Incoming  []stream.Stats        `json:"incoming"`
	Serving   int64                 `json:"serving"`            // requests being served
	Refused   int64                 `json:"refused"`            // connections refused since the start
	InFlight  int64                 `json:"in_flight"`          // requests sent and not answered
	BytesOut  int64                 `json:"bytes_out"`          // bytes of the requests in flight
	BytesHeld int64                 `json:"bytes_held"`         // bytes of the requests being served
	Forwarded stream.RelayStats     `json:"forwarded"`          // requests relayed for other nodes
	Forwarder stream.ForwarderStats `json:"forwarder,omitzero"` // payloads forwarded to other replicas
	Shares    stream.SharesStats    `json:"shares"`             // the peers' use of the limits of this process

	Served []stream.ServedStats `json:"served,omitempty"` // requests of peers that were answered, since the start

	Relays []RelayPath `json:"relays,omitempty"` // Relays is filled in by the layer that chooses paths.

	Trips map[stream.Path]latency.Counts `json:"-"` // round trips of pings
}

// RelayPath names the relay for a node to which the process has no open channel.
type RelayPath struct {
	Node foci.NodeID `json:"node"`
	Via  foci.NodeID `json:"via"`
}

// Served returns statistics of the peer requests answered since the start,
// ordered by class.
func (m *Mesh) Served() []ServedStats { return m.streams.Served.Stats() }

// LinkStats is the state of one link.
type LinkStats struct {
	Peer      Identity       `json:"peer"`
	Addrs     []string       `json:"addrs"`
	Up        bool           `json:"up"`
	State     PeerState      `json:"state"`
	OneWay    bool           `json:"one_way,omitempty"` // the peer can connect to this process but not the reverse; see LastClose
	RTT       time.Duration  `json:"rtt_ns"`
	InFlight  int64          `json:"in_flight"`
	Bytes     int64          `json:"bytes"`   // bytes in flight
	Waiting   int            `json:"waiting"` // requests waiting for a channel
	Failures  int            `json:"failures"`
	Moved     int64          `json:"moved"`                // requests sent again because their channel was lost
	LastClose string         `json:"last_close,omitempty"` // why the last channel was lost or could not be opened
	LastAt    time.Time      `json:"last_at,omitzero"`
	Channels  []stream.Stats `json:"channels"`

	Tables  []path.TableStatus `json:"tables"`  // the health of the path in each route table
	Classes []path.ClassStatus `json:"classes"` // the route table that each class uses
}

// closeRecord records when and why a channel was lost or could not be opened.
type closeRecord struct {
	cause error
	at    time.Time
}

// recordEnd records the end of a channel, or of an attempt to open one; l.mu is held.
func (l *Link) recordEnd(slot link.Slot, cause error) {
	l.lastAt = time.Now()
	l.closes[slot] = closeRecord{cause, l.lastAt}
}

// Stats returns a snapshot of the mesh's statistics.
func (m *Mesh) Stats() Stats {
	shares := m.shares.Stats()
	inFlight, bytesOut := m.sent.Used()
	s := Stats{
		Node: m.cfg.Node, Cluster: m.Cluster(), Serving: shares.Requests.Used, Refused: m.refusals.Load(),
		InFlight: inFlight, BytesOut: bytesOut,
		BytesHeld: shares.Bytes.Used,
		Forwarded: m.shares.RelayStats(), Forwarder: m.shares.ForwarderStats(), Shares: shares, Served: m.Served(), Trips: m.streams.Trips.Counts(),
	}
	for _, a := range m.Addrs() {
		s.Listen = append(s.Listen, a.String())
	}
	for _, l := range m.Peers() {
		s.Links = append(s.Links, l.Stats())
	}
	for _, ch := range m.accepted() {
		s.Incoming = append(s.Incoming, ch.Stats())
	}
	return s
}

// Stats returns a snapshot of the link's statistics.
func (l *Link) Stats() LinkStats {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := LinkStats{
		Peer: l.peer, Addrs: hostPorts(l.machine.Addrs()), Up: l.Up(), State: l.State(), OneWay: l.machine.OneWay(),
		RTT: l.RTT(), Failures: l.machine.Failures(), Moved: l.moved.Load(), Waiting: l.machine.Waiting(),
		LastAt: l.lastAt,
	}
	s.Tables, s.Classes = l.machine.Paths(l.now())
	s.InFlight, s.Bytes = l.quota.Used()
	s.Peer.Node = l.node
	if err := l.machine.LastErr(); err != nil {
		s.LastClose = err.Error()
	}
	at := map[link.Slot]*stream.Client{}
	for _, ch := range l.channels {
		if l.machine.Retired(ch.ID) {
			cs := ch.Stats()
			cs.State = "draining"
			s.Channels = append(s.Channels, cs)
			continue
		}
		at[link.Slot{Class: ch.Class, Index: ch.Index}] = ch
	}
	for c := range foci.NumClasses {
		for i := range l.machine.Slots(c) {
			slot := link.Slot{Class: c, Index: i}
			cs := stream.Stats{Class: c, Index: i, State: l.machine.SlotState(slot)}
			if ch := at[slot]; ch != nil {
				cs = ch.Stats()
			}
			if end, ok := l.closes[slot]; ok {
				cs.LastClose, cs.LastAt = end.cause.Error(), end.at
			}
			s.Channels = append(s.Channels, cs)
		}
	}
	return s
}

func hostPorts(addrs []route.Address) []string {
	list := make([]string, len(addrs))
	for i, a := range addrs {
		list[i] = a.HostPort()
	}
	return list
}
