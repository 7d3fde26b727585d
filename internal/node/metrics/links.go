package metrics

import (
	"fmt"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/transport/mesh"
)

var (
	meshServing   = gauge("mesh_serving", "Requests from peers that are in progress.")
	meshHeld      = gauge("mesh_serving_bytes", "Bytes of requests from peers that are in progress.")
	meshInFlight  = gauge("mesh_in_flight", "Requests sent by this node that are awaiting a response.")
	meshBytes     = gauge("mesh_in_flight_bytes", "Bytes of requests sent by this node that are awaiting a response.")
	meshRefused   = counter("mesh_refused_connections_total", "Incoming connections that were refused.")
	meshForwards  = gauge("mesh_forwarding", "Requests that this node is relaying.")
	meshForwarded = counter("mesh_forwarded_total", "Requests that this node has relayed, by outcome: done or failed.", "end")
	meshForwardB  = counter("mesh_forwarded_bytes_total", "Bytes of requests that this node has relayed, and of their replies.")
	meshShare     = gauge("mesh_share_used", "Current usage of a limit that peers share. The limit is connections, requests, bytes (requests in memory), reply_bytes (responses in memory), relays or relay_bytes (relayed requests).", "limit")
	meshShareMost = gauge("mesh_share_limit", "Size of a limit that peers share. One principal may use an eighth of the limit, and a quarter is reserved for cluster members.", "limit")
	meshShareTop  = gauge("mesh_share_principal_used", "Usage of a shared limit by each of its top five principals. The principal - stands for all unauthenticated peers.", "limit", "principal")
	meshLeftOut   = gauge("mesh_channels_left_out", "Channels that are omitted from the per-channel metrics because there are too many channels.")
	meshServed    = histogram("mesh_served_seconds", "Latency of requests from peers, from the first bytes received to the response. The result is done or an error kind, such as busy.", "method", "class", "result")
	meshIncoming  = gauge("mesh_incoming_channels", "Channels that peers have opened.", "class", "table", "role")
	meshIncomingR = gauge("mesh_incoming_in_flight", "Requests being served on channels that peers have opened.", "class", "table", "role")

	forwarderUploads  = counter("forwarder_uploads_total", "Payloads that this node has accepted for forwarding to other replicas.")
	forwarderCopying  = gauge("forwarder_copies_in_flight", "Copy requests that this node is serving as a forwarder.")
	forwarderCopies   = counter("forwarder_copies_total", "Copy requests that this node has served as a forwarder, by outcome: done, not_sent or failed.", "end")
	forwarderBytes    = counter("forwarder_sent_bytes_total", "Payload bytes that this node has forwarded to other replicas.")
	forwarderRetained = gauge("forwarder_retained_bytes", "Bytes of payloads that this node keeps in memory only for unfinished copies.")

	linkUp       = gauge("mesh_link_up", "1 if a channel to the peer is open.", "peer")
	linkState    = gauge("mesh_link_state", "State of the peer: 0 not reached yet, 1 up, 2 suspect, 3 down.", "peer")
	linkOneWay   = gauge("mesh_link_one_way", "1 if the peer has channels to this node but this node cannot open a channel to the peer.", "peer")
	linkMoved    = counter("mesh_link_moved_total", "Requests that were resent because their channel was lost.", "peer")
	linkRTT      = gauge("mesh_link_rtt_seconds", "Smoothed round-trip time of pings. Absent until the first ping response.", "peer")
	linkWaiting  = gauge("mesh_link_waiting", "Requests that are waiting for a channel to open.", "peer")
	linkInFlight = gauge("mesh_link_in_flight", "Requests to the peer that are awaiting a response.", "peer")
	linkBytes    = gauge("mesh_link_in_flight_bytes", "Bytes of requests to the peer that are awaiting a response.", "peer")
	linkFailures = gauge("mesh_link_dial_failures", "Consecutive failed attempts to open a channel.", "peer")
	linkChannels = gauge("mesh_link_channels", "Open channels to the peer.", "peer")

	pathHealthy = gauge("mesh_path_healthy", "1 if the path to the peer through this route table is healthy, so that classes that prefer the table use it.", "peer", "table")
	pathRTT     = gauge("mesh_path_rtt_seconds", "Smoothed round-trip time of pings on the path. Absent until the first ping response.", "peer", "table")
	pathTrips   = histogram("mesh_path_ping_seconds", "Round-trip times of pings on the path.", "peer", "table")
	pathLoss    = gauge("mesh_path_loss_ratio", "Fraction of recent pings on the path whose response was late or lost.", "peer", "table")

	channelLabels = []string{"peer", "class", "n", "table"}

	channelAge      = gauge("mesh_channel_age_seconds", "Time since the channel was opened.", channelLabels...)
	channelP50      = gauge("mesh_channel_rtt_p50_seconds", "Median round-trip time of the last 64 pings.", channelLabels...)
	channelP99      = gauge("mesh_channel_rtt_p99_seconds", "99th percentile of the round-trip time of the last 64 pings.", channelLabels...)
	channelQueued   = gauge("mesh_channel_queued", "Messages that are queued for sending.", channelLabels...)
	channelQueuedB  = gauge("mesh_channel_queued_bytes", "Bytes of messages that are queued for sending.", channelLabels...)
	channelInFlight = gauge("mesh_channel_in_flight", "Requests on the channel that are awaiting a response.", channelLabels...)
	channelBytes    = gauge("mesh_channel_in_flight_bytes", "Bytes of requests on the channel that are awaiting a response.", channelLabels...)
	channelSent     = counter("mesh_channel_sent_total", "Requests sent since the channel was opened.", channelLabels...)
	channelAnswered = counter("mesh_channel_answered_total", "Responses since the channel was opened.", channelLabels...)
	channelIn       = counter("mesh_channel_received_bytes_total", "Bytes received since the channel was opened.", channelLabels...)
	channelOut      = counter("mesh_channel_sent_bytes_total", "Bytes sent since the channel was opened.", channelLabels...)
)

func (c collector) mesh(out chan<- prometheus.Metric) {
	s := c.source.Mesh()
	meshServing.emit(out, float64(s.Serving))
	meshHeld.emit(out, float64(s.BytesHeld))
	meshInFlight.emit(out, float64(s.InFlight))
	meshBytes.emit(out, float64(s.BytesOut))
	meshRefused.emit(out, float64(s.Refused))
	meshForwards.emit(out, float64(s.Forwarded.Now))
	meshForwarded.emit(out, float64(s.Forwarded.Done), "done")
	meshForwarded.emit(out, float64(s.Forwarded.Failed), "failed")
	meshForwardB.emit(out, float64(s.Forwarded.Bytes))
	forwarderUploads.emit(out, float64(s.Forwarder.Uploads))
	forwarderCopying.emit(out, float64(s.Forwarder.Now))
	forwarderCopies.emit(out, float64(s.Forwarder.Done), "done")
	forwarderCopies.emit(out, float64(s.Forwarder.NotSent), "not_sent")
	forwarderCopies.emit(out, float64(s.Forwarder.Failed), "failed")
	forwarderBytes.emit(out, float64(s.Forwarder.Bytes))
	forwarderRetained.emit(out, float64(s.Forwarder.Retained))
	for i := range s.Served {
		one := &s.Served[i]
		meshServed.emitCounts(out, &one.Took, one.Method, one.Class.String(), one.Result)
	}
	for path, trips := range c.source.PingTimes() {
		pathTrips.emitCounts(out, &trips, c.source.NameOf(path.Peer), fmt.Sprint(path.Table))
	}
	shares(out, &s.Shares)
	left, shown := 0, 0
	for i := range s.Links {
		l := &s.Links[i]
		peer := c.source.NameOf(l.Peer.Node)
		open := c.link(out, l, peer)
		linkChannels.emit(out, float64(len(open)), peer)
		for _, ch := range open {
			if shown++; shown > maxChannels {
				left++
				continue
			}
			channelSeries(out, ch, peer)
		}
	}
	meshLeftOut.emit(out, float64(left))
	incoming(out, s.Incoming)
}

// shares emits the usage of the limits that are divided among peers.
func shares(out chan<- prometheus.Metric, s *report.SharesStatus) {
	for limit, is := range s.All() {
		meshShare.emit(out, float64(is.Used), limit)
		meshShareMost.emit(out, float64(is.Limit), limit)
		names := map[string]int64{}
		for _, h := range is.Top {
			names[h.Name()] += h.Used
		}
		for name, used := range names {
			meshShareTop.emit(out, float64(used), limit, name)
		}
	}
}

// link emits a link's metrics and returns its open channels.
func (c collector) link(out chan<- prometheus.Metric, l *report.LinkStatus, peer string) []*report.ChannelStatus {
	linkUp.emit(out, number(l.Up), peer)
	var state mesh.PeerState
	if state.UnmarshalText([]byte(l.State)) == nil {
		linkState.emit(out, float64(state), peer)
	}
	linkOneWay.emit(out, number(l.OneWay), peer)
	linkMoved.emit(out, float64(l.Moved), peer)
	if l.RTT > 0 {
		linkRTT.emit(out, l.RTT.Seconds(), peer)
	}
	linkWaiting.emit(out, float64(l.Waiting), peer)
	linkInFlight.emit(out, float64(l.InFlight), peer)
	linkBytes.emit(out, float64(l.Bytes), peer)
	linkFailures.emit(out, float64(l.Failures), peer)
	for i := range l.Tables {
		t := &l.Tables[i]
		table := fmt.Sprint(t.Table)
		pathHealthy.emit(out, number(t.State == "healthy"), peer, table)
		if t.RTT > 0 {
			pathRTT.emit(out, t.RTT.Seconds(), peer, table)
		}
		pathLoss.emit(out, t.Loss, peer, table)
	}
	var open []*report.ChannelStatus
	for i := range l.Channels {
		if ch := &l.Channels[i]; ch.Age > 0 {
			open = append(open, ch)
		}
	}
	return open
}

func channelSeries(out chan<- prometheus.Metric, ch *report.ChannelStatus, peer string) {
	labels := []string{peer, ch.Class.String(), strconv.Itoa(ch.Index), fmt.Sprint(ch.Peer.Table)}
	seconds := func(m *metric, d time.Duration) {
		if d > 0 {
			m.emit(out, d.Seconds(), labels...)
		}
	}
	seconds(channelAge, ch.Age)
	seconds(channelP50, ch.RTTp50)
	seconds(channelP99, ch.RTTp99)
	channelQueued.emit(out, float64(ch.Queued), labels...)
	channelQueuedB.emit(out, float64(ch.QueuedB), labels...)
	channelInFlight.emit(out, float64(ch.InFlight), labels...)
	channelBytes.emit(out, float64(ch.Bytes), labels...)
	channelSent.emit(out, float64(ch.Sent), labels...)
	channelAnswered.emit(out, float64(ch.Answered), labels...)
	channelIn.emit(out, float64(ch.BytesIn), labels...)
	channelOut.emit(out, float64(ch.BytesOut), labels...)
}

// incoming emits totals for the channels that peers have opened. They get no series of their own,
// because there may be thousands of clients.
func incoming(out chan<- prometheus.Metric, channels []report.ChannelStatus) {
	type kind struct {
		class foci.Class
		table foci.Table
		role  foci.Role
	}
	type sum struct{ channels, inFlight int }
	sums := map[kind]sum{}
	for i := range channels {
		ch := &channels[i]
		k := kind{ch.Class, ch.Peer.Table, ch.Peer.Role}
		s := sums[k]
		s.channels++
		s.inFlight += ch.InFlight
		sums[k] = s
	}
	for k, s := range sums {
		labels := []string{k.class.String(), fmt.Sprint(k.table), k.role.String()}
		meshIncoming.emit(out, float64(s.channels), labels...)
		meshIncomingR.emit(out, float64(s.inFlight), labels...)
	}
}
