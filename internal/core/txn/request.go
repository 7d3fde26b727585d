package txn

import (
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/codec"
)

// Target is the destination of a request: a backend, or the owner of an id in a group.
type Target struct {
	Group   foci.Group
	Backend foci.BackendID // Backend is zero to address the current owner of the ID.
	ID      foci.ID
}

// Path is how a request reaches its target.
type Path struct {
	Peer  foci.NodeID // the node that serves the target
	Relay foci.NodeID // the node that forwards requests to Peer; zero for a direct path
}

// first returns the first hop of the path: the relay if there is one, and otherwise the peer.
func (h Path) first() foci.NodeID {
	if h.Relay.IsZero() {
		return h.Peer
	}
	return h.Relay
}

// Router returns the path to a target for a class of requests. The machine calls it for every
// send, under the shell's lock, so it must be fast and must not call the machine.
//
// An Unreachable error, with Path.Peer set, parks the request until that peer is up. If the
// error has a RetryAfter, one of the requests parked on the peer calls the Router again after
// that time. If that call finds a path, the shell calls RouteChanged. The package comment
// describes NoRoute. Every other error finishes the request.
type Router func(Target, foci.Class) (Path, error)

// Channel is the shell's identifier for the channel that carried an attempt. Zero means none.
type Channel uint64

// ReplicaRequestID identifies a request within one machine. IDs are never zero and never reused.
type ReplicaRequestID uint64

// ReplicaRequest is the part of one transaction or query that goes to one replica.
type ReplicaRequest struct {
	Target   Target
	Class    foci.Class
	Mutation bool // false for a query
	// CanAsk lets the machine ask the replica whether it has the mutation, before a
	// large body is resent.
	CanAsk bool
	// Delegated marks a payload that the receiving node passes on to other nodes. If necessary, the requester can send
	// the payload to another node instead. Such a request fails early if the node is unreachable or stays busy. It also
	// has its own send window, so that it never blocks the requests for which other nodes are waiting.
	Delegated bool
	Size      int // bytes of payload
	// Reread reports that the payload is read again for each attempt. Otherwise the payload
	// stays in memory until the request finishes.
	Reread bool
	// Stall is the response timeout. It doubles after each stall, at most Config.Growth times.
	// Zero selects Config.Stall.
	Stall    time.Duration
	Resends  int           // maximum resends after stalls; 0 = Config.Resends, < 0 = none
	Deadline time.Duration // required; on the same clock as the now arguments
	Ref      any           // for the shell's use; returned in every effect
	// MaxOutage makes the request fail instead of waiting for a node that has been unreachable for this long. Zero means no limit.
	MaxOutage time.Duration
}

// Action is the kind of an effect.
type Action uint8

// These are the kinds of effects.
const (
	Transmit Action = iota + 1 // send the request to Peer, through Relay
	Ask                        // send Have to Peer, through Relay; the response is a *wire.HaveReply
	Finish                     // return the outcome to the requester; emitted exactly once for each request
)

// Effect is an action for the shell to carry out. Effects of different requests are
// independent. Each effect carries its attempt number, so a stale effect is harmless.
type Effect struct {
	Do      Action
	Class   foci.Class
	Attempt uint32 // counts from 1
	Leg     ReplicaRequestID
	Ref     any
	Peer    foci.NodeID
	Relay   foci.NodeID
	Avoid   Channel // the previous attempt's channel, to avoid if possible; 0 = none
	// Ticket is set if the payload is forwarded. In the attempt with the body, the Copies field announces the number of
	// copy requests. A copy request has the same Ticket, no Copies, and the forwarder as its Relay.
	Ticket  uint64
	Copies  uint8
	Outcome Outcome // Outcome is set for Finish.
}

// Outcome is the result of a replica request.
type Outcome struct {
	Msg      codec.Message // the response; nil if Stored
	Body     []byte        // the response body
	Stored   bool          // a Have response confirmed the record, which counts as an acknowledgement
	Err      error         // nil on success; otherwise a *foci.Error whose cause is a *History
	Epoch    foci.Epoch    // the refusing replica's layout epoch, set with StaleLayout
	MayApply bool          // set only with Err: the mutation may have been applied, or may still be
	Peer     foci.NodeID
	Class    foci.Class
	Attempts int
	Took     time.Duration
}

// Config holds a machine's router, limits and defaults.
type Config struct {
	// Outage returns how long a node has been unreachable. Only requests with a MaxOutage need it.
	Outage func(foci.NodeID) time.Duration

	Route       Router
	MaxRequests int           // limit on pending requests; 0 = 65,536
	MaxBytes    int64         // limit on the payload bytes that pending requests hold in memory; 0 = 256 MiB
	Stall       time.Duration // default response timeout, at least 1 ms; 0 = 2 s
	Resends     int           // maximum resends after stalls; 0 = 5; < 0 = none
	Growth      int           // maximum doublings of a request's stall time; 0 = 3; < 0 = none
	AskAbove    int           // payload bytes above which a resend starts with Have; 0 = 16 KiB
	Window      int64         // limit on unacknowledged large-payload bytes per peer and class; 0 = 32 MiB
	Forward     ForwardConfig

	// ExtraWindow, if not nil, returns the bytes that are added to Window for the node in the Self field. Requests to
	// that node go through no network and no admission queue.
	Self        foci.NodeID
	ExtraWindow func() int64
}

// The defaults of [Config], and the limits on the delay after a Busy error.
const (
	DefaultMaxRequests = 1 << 16
	DefaultMaxBytes    = 256 << 20
	DefaultStall       = 2 * time.Second
	DefaultResends     = 5
	DefaultGrowth      = 3
	DefaultAskAbove    = 16 << 10
	DefaultWindow      = 32 << 20 // DefaultWindow equals the bytes that a node admits for one backend.

	minStall      = time.Millisecond
	firstBackoff  = 10 * time.Millisecond
	maxBackoff    = time.Second
	maxRetryAfter = 5 * time.Second // caps the delay that a replica can request
	maxResends    = 1 << 12
	maxRefunds    = 3 // maximum number of free resends while a replica reports that it is still storing; bounded because its disk may hang
	maxGrowth     = 6
	quickResends  = 3 // immediate resends after lost channels, before backoff starts

	// A delegated request fails after this many backoffs, or if it has waited this long for its first channel.
	maxDelegatedBackoffs = 4
	delegatedDialWait    = time.Second
)

func (c Config) withDefaults() Config {
	if c.MaxRequests <= 0 {
		c.MaxRequests = DefaultMaxRequests
	}
	c.MaxRequests = min(c.MaxRequests, slotMask)
	if c.MaxBytes <= 0 {
		c.MaxBytes = DefaultMaxBytes
	}
	if c.Stall == 0 {
		c.Stall = DefaultStall
	}
	if c.Resends == 0 {
		c.Resends = DefaultResends
	}
	if c.Growth == 0 {
		c.Growth = DefaultGrowth
	}
	c.Growth = min(c.Growth, maxGrowth)
	if c.AskAbove <= 0 {
		c.AskAbove = DefaultAskAbove
	}
	if c.Forward.MinSize <= 0 {
		c.Forward.MinSize = DefaultForwardSize
	}
	if c.Window <= 0 {
		c.Window = DefaultWindow
	}
	return c
}
