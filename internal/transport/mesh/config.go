package mesh

import (
	"log/slog"
	"net"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/frame"
	"github.com/foci-store/foci/internal/transport/network"
)

// Config configures a Mesh. A process that only dials must set Role. A process
// that listens must also set Node and Handler.
type Config struct {
	Cluster     string      // empty = adopt the first peer's cluster name
	Node        foci.NodeID // zero for transport clients
	Incarnation foci.Incarnation
	Role        foci.Role
	Protocol    uint16 // Protocol is wire.Protocol if it is zero. Only tests of a mismatch set it.

	// Auth authenticates this process and its peers. If Auth is nil, any peer that
	// can connect may read and write everything, so the mesh listens only on
	// loopback addresses unless Insecure is set.
	Auth     *auth.Credentials
	Insecure bool

	Listen   []Listener
	Channels [foci.NumClasses]int // channels of each class per link; 0 = DefaultChannels
	Window   uint32               // initial credit of a stream that we receive, in bytes; 0 = frame.DefWindow
	Limits   Limits
	Timing   Timing

	Handler  Handler
	Observer Observer     // nil = changes are not reported
	Logger   *slog.Logger // nil = silent
	Audit    *audit.Log   // records denied handshakes and requests; may be nil

	// Invited is [handshake.Config.Invited].
	Invited func(net.Conn) error
	// ForeignNode, unless it is nil, gets the caller's address after each [handshake.ErrForeignNode]. It must not block.
	ForeignNode func(net.Addr)
	// Now returns the wall clock in nanoseconds since 1970. If Now is nil, the system clock is used.
	Now func() int64

	// Links selects how the loss of one channel affects the rest of its link.
	Links LinkMode
	// Eager opens all channels to a member immediately and keeps them open. If the field is false, only the ping and
	// state channels are opened immediately, and the other channels are opened on first use.
	Eager   bool
	Classes [foci.NumClasses]ClassConfig

	// Network opens the connections and the listeners. Nil means the operating system's network.
	Network network.Network
}

// Observer receives the changes of a mesh's peers and listeners. The calls of
// each method are serialized, but the two methods may run concurrently.
type Observer interface {
	// OnPeer is called when a peer's state changes. The events of one link
	// arrive in order. OnPeer must return quickly: if events pile up, the
	// intermediate ones are dropped.
	OnPeer(PeerEvent)
	// OnListen is called when a network interface disappears or returns.
	// open[i] reports whether Config.Listen[i] is bound.
	OnListen(open []bool)
}

// PeerFunc adapts a function to an [Observer] that ignores changes of listeners.
type PeerFunc func(PeerEvent)

// OnPeer calls f.
func (f PeerFunc) OnPeer(e PeerEvent) { f(e) }

// OnListen does nothing.
func (PeerFunc) OnListen([]bool) {}

// Listener is an address to bind, and the route table of the peers that dial
// it. The mesh does not advertise addresses.
type Listener struct {
	Addr  string // host:port
	Table foci.Table
}

// PeerState is the state of a peer. A peer is Up while a channel to it is open. When the last channel is lost, the peer
// is dialled again, and is Suspect for at most a second meanwhile. If that dial fails, the peer is Down. Requests to a
// suspect peer wait for the outcome, so a caller with another path should use that path.
type PeerState = link.State

// PeerEvent is a change of the state of a peer.
type PeerEvent struct {
	Peer  Identity
	State PeerState
	Up    bool  // State is Up
	Err   error // the cause, if State is not Up
}

// DefaultChannels is how many channels of each class a link has.
var DefaultChannels = [foci.NumClasses]int{foci.Ping: 1, foci.State: 1, foci.Reg: 6, foci.Bulk: 3, foci.Recovery: 2}

const maxChannels = 64 // maximum channels of one class per link

// Limits caps the resources in use. A zero field selects the default.
type Limits struct {
	ChannelRequests int   // requests in flight on one channel, in each direction; default 4096, at most frame.MaxStreams
	ChannelBytes    int64 // buffered requests, and replies being sent, on one channel; default 64 MiB
	QueueBytes      int64 // small messages waiting to be written on one channel; default 1 MiB
	LinkRequests    int64 // requests in flight to one peer; default 16384
	LinkBytes       int64 // bytes in flight to one peer; default 128 MiB
	Requests        int64 // requests in flight in this process, in each direction; default 65536
	Bytes           int64 // memory held by those requests; default 512 MiB
	ServedBytes     int64 // replaces Bytes for the requests that this process serves; default Bytes
	ReplyBytes      int64 // memory held by replies; default 256 MiB
	Relays          int64 // concurrent requests relayed for other peers; default 4096; a forwarder has twice as many slots
	RelayBytes      int64 // memory held by relayed requests; default 128 MiB
	Conns           int   // accepted connections; default 16384; a quarter is reserved for members
	PrincipalConns  int   // accepted connections of one principal; default Conns/8; it scales the defaults of Conns and Requests
	Unauthenticated int   // accepted connections that are not authenticated yet; default 1024; above the limit the oldest is closed
	Dials           int   // concurrent outgoing handshakes; default 64
}

const defaultPrincipalConns = 2048

// Scale multiplies a default limit by PrincipalConns/defaultPrincipalConns, but never lowers the limit. Use Scale for
// the resources that even an idle client holds. Without scaling, those resources would run out before the connections
// do.
func (l Limits) Scale(limit int64) int64 {
	return max(limit, limit*int64(l.PrincipalConns)/defaultPrincipalConns)
}

// Timing holds the mesh's timeouts and intervals. A zero field selects the
// default.
type Timing struct {
	Handshake  time.Duration // from connect to welcome; default 5 s
	PingEvery  time.Duration // default 1 s
	PingMisses int           // silent ping intervals after which the channel, or the whole link, is closed; default 3
	Return     time.Duration // how long a failed route table must be healthy before it is used again; default path.DefaultReturn
	BackoffMin time.Duration // default 100 ms
	BackoffMax time.Duration // default 10 s
	Write      time.Duration // closes a channel whose peer reads nothing for this long; default 30 s
	Progress   time.Duration // fails a request whose sender has credit but sends nothing for this long; default 30 s
	Revalidate time.Duration // interval between revalidations of the certificates of open channels; default 2 s
	Grace      time.Duration // how long Close waits for requests being served; default 1 s
}

func or[T comparable](v *T, def T) {
	var zero T
	if *v == zero {
		*v = def
	}
}

func or0[T comparable](v, def T) T {
	or(&v, def)
	return v
}

// withDefaults replaces zero fields with defaults and validates the result.
func (c Config) withDefaults() (Config, error) {
	for i := range c.Channels {
		or(&c.Channels[i], DefaultChannels[i])
		if c.Channels[i] < 0 || c.Channels[i] > maxChannels {
			return c, foci.Errorf(foci.Invalid, "%d channels of class %v: want 1 to %d", c.Channels[i], foci.Class(i), maxChannels)
		}
	}
	for i := range c.Classes {
		if err := c.Classes[i].check(foci.Class(i)); err != nil {
			return c, err
		}
		or(&c.Classes[i].QueueBytes, or0(c.Limits.LinkBytes, 128<<20))
	}
	or(&c.Window, frame.DefWindow)
	or(&c.Protocol, wire.Protocol)
	l, t := &c.Limits, &c.Timing
	or(&l.ChannelRequests, 4096)
	or(&l.ChannelBytes, 64<<20)
	or(&l.QueueBytes, 1<<20)
	or(&l.LinkRequests, 16384)
	or(&l.LinkBytes, 128<<20)
	or(&l.Requests, l.Scale(65536))
	or(&l.Bytes, 512<<20)
	or(&l.ServedBytes, l.Bytes)
	or(&l.ReplyBytes, 256<<20)
	or(&l.Relays, 4096)
	or(&l.RelayBytes, 128<<20)
	or(&l.Conns, int(l.Scale(8*defaultPrincipalConns)))
	or(&l.Unauthenticated, 1024)
	or(&l.Dials, 64)
	or(&t.Handshake, 5*time.Second)
	or(&t.PingEvery, time.Second)
	or(&t.PingMisses, 3)
	or(&t.BackoffMin, 100*time.Millisecond)
	or(&t.BackoffMax, 10*time.Second)
	or(&t.Write, 30*time.Second)
	or(&t.Progress, 30*time.Second)
	or(&t.Grace, time.Second)
	or(&t.Revalidate, 2*time.Second)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Now == nil {
		c.Now = func() int64 { return time.Now().UnixNano() }
	}
	if err := c.check(); err != nil {
		return c, err
	}
	return c, c.checkAuth()
}

// check validates the configuration.
func (c *Config) check() error {
	l, t := &c.Limits, &c.Timing
	switch {
	case c.Window < frame.MinWindow || c.Window > frame.MaxWindow:
		return foci.Errorf(foci.Invalid, "window of %d bytes: want %d to %d", c.Window, frame.MinWindow, frame.MaxWindow)
	case t.Return < 0:
		return foci.Errorf(foci.Invalid, "the delay before channels return to a route table is %v: want more than 0", t.Return)
	case l.ChannelRequests < 0 || l.ChannelRequests > frame.MaxStreams:
		return foci.Errorf(foci.Invalid, "%d requests on a channel: want 1 to %d", l.ChannelRequests, frame.MaxStreams)
	case len(c.Cluster) > wire.MaxCluster:
		return foci.Errorf(foci.Invalid, "the cluster name has %d bytes, want at most %d", len(c.Cluster), wire.MaxCluster)
	case c.Role >= foci.NumRoles:
		return foci.Errorf(foci.Invalid, "role %d is unknown", c.Role)
	case !route.Plausible(c.Incarnation, c.Now()):
		return foci.Errorf(foci.Invalid, "incarnation %d is more than %v ahead of the clock: no peer would accept it", c.Incarnation, route.MaxAhead)
	case len(c.Listen) > 0 && (c.Handler == nil || c.Node.IsZero()):
		return foci.Errorf(foci.Invalid, "a mesh that listens needs a node id and a handler")
	}
	return nil
}

// checkAuth binds the credentials to this process, and fails if they belong to
// another process. If no cluster name is configured, it takes the name from the
// certificate.
func (c *Config) checkAuth() error {
	var err error
	if c.Auth, err = c.Auth.For(c.Cluster, c.Node, c.Role); err != nil {
		return err
	}
	if err := c.Auth.Fit(c.Role); err != nil {
		return err
	}
	certs := c.Auth.Certificates()
	if certs == nil {
		return nil
	}
	if named := certs.Name().Cluster; named != auth.AnyCluster {
		or(&c.Cluster, named)
	}
	if err := certs.Name().Admit(c.Cluster, c.Node, c.Role); err != nil {
		return foci.Errorf(foci.Denied, "the certificate of this process: %w", err)
	}
	return nil
}
