package report

import (
	"iter"
	"time"

	"github.com/foci-store/foci"
)

// MeshStatus is the state of a process's links and channels.
type MeshStatus struct {
	Node      foci.NodeID     `json:"node"`
	Cluster   string          `json:"cluster"`
	Listen    []string        `json:"listen"`
	Links     []LinkStatus    `json:"links"`
	Incoming  []ChannelStatus `json:"incoming"`
	Serving   int64           `json:"serving"`    // requests being served
	Refused   int64           `json:"refused"`    // connections refused since the start
	InFlight  int64           `json:"in_flight"`  // requests sent and not answered
	BytesOut  int64           `json:"bytes_out"`  // bytes of requests in flight
	BytesHeld int64           `json:"bytes_held"` // bytes of requests being served
	Forwarded RelayStatus     `json:"forwarded"`  // requests relayed for others
	Forwarder ForwarderStatus `json:"forwarder"`  // content that the process has passed on to other replicas
	Shares    SharesStatus    `json:"shares"`     // each principal's usage of the process's limits
	Served    []ServedStatus  `json:"served,omitempty"`
	Relays    []RelayPath     `json:"relays,omitempty"` // the relay for each node that the process cannot reach directly
}

// RelayPath names the relay that a process would use for its next request to a node. The request
// still fails if the relay cannot reach the node either.
type RelayPath struct {
	Node foci.NodeID `json:"node"`
	Via  foci.NodeID `json:"via"`
}

// LinkStatus is the state of a link to one peer.
type LinkStatus struct {
	Peer      Peer            `json:"peer"`
	Addrs     []string        `json:"addrs"`
	Up        bool            `json:"up"`
	State     string          `json:"state"`
	OneWay    bool            `json:"one_way,omitempty"` // the peer can dial this process but not the reverse; LastClose says why
	RTT       time.Duration   `json:"rtt_ns"`
	InFlight  int64           `json:"in_flight"` // requests
	Bytes     int64           `json:"bytes"`     // bytes of requests in flight
	Waiting   int             `json:"waiting"`   // requests that wait for a channel
	Failures  int             `json:"failures"`
	Moved     int64           `json:"moved"` // requests resent because their channel was lost
	LastClose string          `json:"last_close,omitempty"`
	LastAt    time.Time       `json:"last_at,omitzero"`
	Channels  []ChannelStatus `json:"channels"`

	Tables  []TableStatus `json:"tables"`  // the health of the path over each route table
	Classes []ClassTable  `json:"classes"` // the route table that each traffic class uses
}

// ChannelStatus is the state of one channel slot of a link.
type ChannelStatus struct {
	Class    foci.Class    `json:"class"`
	Index    int           `json:"n"`
	State    string        `json:"state"`           // open, draining, dialing, wanted or idle
	Peer     Peer          `json:"peer"`            // the other end, including the dialed address and its route table
	Local    string        `json:"local,omitempty"` // the local address
	Age      time.Duration `json:"age_ns"`
	RTT      time.Duration `json:"rtt_ns"`     // smoothed; only the dialing side measures round-trip times
	RTTp50   time.Duration `json:"rtt_p50_ns"` // median of the last 64 pings
	RTTp99   time.Duration `json:"rtt_p99_ns"`
	Queued   int           `json:"queued"`       // messages not yet written
	QueuedB  int64         `json:"queued_bytes"` // bytes of messages not yet written
	InFlight int           `json:"in_flight"`    // requests whose replies are not complete
	Bytes    int64         `json:"in_flight_bytes"`
	Sent     int64         `json:"sent"`
	Answered int64         `json:"answered"`
	Served   int64         `json:"served"`
	Unasked  int64         `json:"unasked"` // replies that matched no pending request
	Moved    int64         `json:"moved"`   // requests moved to another channel of the link when this channel was lost
	BytesIn  int64         `json:"bytes_in"`
	BytesOut int64         `json:"bytes_out"`

	LastClose string    `json:"last_close,omitempty"` // why the slot's last channel was lost or failed to open
	LastAt    time.Time `json:"last_at,omitzero"`
}

// Peer is the other end of a link or channel.
type Peer struct {
	Node        foci.NodeID      `json:"node"`
	Incarnation foci.Incarnation `json:"incarnation"`
	Role        foci.Role        `json:"role"`
	Table       foci.Table       `json:"table"`
	Addr        string           `json:"addr"`                // host:port
	Principal   string           `json:"principal,omitempty"` // empty: unauthenticated
}

// RelayStatus counts the requests that a process relays.
type RelayStatus struct {
	Now    int64 `json:"now"`        // requests in flight
	Held   int64 `json:"held_bytes"` // bytes reserved for requests in flight
	Done   int64 `json:"done"`
	Failed int64 `json:"failed"`
	Bytes  int64 `json:"bytes"` // bytes of requests and replies
}

// ForwarderStatus counts the work of a node as a forwarder, which receives the content of a write once
// and sends copies to the other replicas. See [foci.Forwarding].
type ForwarderStatus struct {
	Uploads  int64 `json:"uploads"`        // Uploads counts the payloads that the node accepted for forwarding.
	Now      int64 `json:"now"`            // Now is the number of copies in progress.
	Retained int64 `json:"retained_bytes"` // Retained is the memory that is kept only for unfinished copies.
	Done     int64 `json:"done"`           // Done counts the copies that their replicas acknowledged.
	NotSent  int64 `json:"not_sent"`       // NotSent counts the copies that never left the node.
	Failed   int64 `json:"failed"`         // Failed counts the copies that were refused, lost or canceled.
	Bytes    int64 `json:"bytes"`          // Bytes counts the payload bytes that the node sent to other replicas.
}

// SharesStatus is the usage of the resource limits that a process divides among principals.
type SharesStatus struct {
	Conns      ShareStatus `json:"connections"`
	Requests   ShareStatus `json:"requests"`
	Bytes      ShareStatus `json:"bytes"`       // bytes of requests being served
	Replies    ShareStatus `json:"reply_bytes"` // bytes of replies in memory
	Relays     ShareStatus `json:"relays"`      // relayed requests
	RelayBytes ShareStatus `json:"relay_bytes"` // reserved for relayed requests
}

// All yields each limit with its name.
func (s *SharesStatus) All() iter.Seq2[string, *ShareStatus] {
	return func(yield func(string, *ShareStatus) bool) {
		_ = yield("connections", &s.Conns) && yield("requests", &s.Requests) && yield("bytes", &s.Bytes) &&
			yield("reply_bytes", &s.Replies) && yield("relays", &s.Relays) && yield("relay_bytes", &s.RelayBytes)
	}
}

// ShareStatus is the usage of one limit, with its heaviest users.
type ShareStatus struct {
	Used  int64         `json:"used"`
	Limit int64         `json:"limit"`
	Top   []ShareHolder `json:"top,omitempty"`
}

// ShareHolder is a principal that holds a part of a limit.
type ShareHolder struct {
	Principal string `json:"principal,omitempty"` // empty: all unauthenticated peers
	Member    bool   `json:"member,omitempty"`
	Used      int64  `json:"used"`
}

// Name returns the principal's name. For unauthenticated peers it returns "members" if they are
// members, and "-" otherwise.
func (h *ShareHolder) Name() string {
	switch {
	case h.Principal != "":
		return h.Principal
	case h.Member:
		return "members"
	}
	return "-"
}
