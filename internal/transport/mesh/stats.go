package mesh

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/transport/stream"
)

// Served returns statistics of the peer requests answered since the start,
// ordered by class.
func (m *Mesh) Served() []report.ServedStatus { return m.streams.Served.Stats() }

// PingTimes holds a histogram of round-trip times for each path.
type PingTimes map[stream.Path]latency.Counts

// PingTimes returns the round-trip times of all pings since the start.
func (m *Mesh) PingTimes() PingTimes { return m.streams.Trips.Counts() }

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
func (m *Mesh) Stats() report.MeshStatus {
	shares := m.shares.Stats()
	inFlight, bytesOut := m.sent.Used()
	s := report.MeshStatus{
		Node: m.cfg.Node, Cluster: m.Cluster(), Serving: shares.Requests.Used, Refused: m.refusals.Load(),
		InFlight: inFlight, BytesOut: bytesOut,
		BytesHeld: shares.Bytes.Used,
		Forwarded: m.shares.RelayStats(), Forwarder: m.shares.ForwarderStats(), Shares: shares, Served: m.Served(),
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
func (l *Link) Stats() report.LinkStatus {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := report.LinkStatus{
		Peer: l.peer.Report(), Addrs: hostPorts(l.machine.Addrs()), Up: l.Up(), State: l.State().String(), OneWay: l.machine.OneWay(),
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
			cs := report.ChannelStatus{Class: c, Index: i, State: l.machine.SlotState(slot)}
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

// HasDataPeer reports whether another storage node has a channel to this process, whether or not that node is in the layout.
func (m *Mesh) HasDataPeer() bool {
	return slices.ContainsFunc(m.accepted(), func(ch *stream.Server) bool { return ch.Peer.Role == foci.RoleData })
}
