package client

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/files"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Config configures a client's connection to a cluster. Only Remotes is required. The zero value of
// every other field selects a default.
type Config struct {
	// Remotes are the nodes to contact first, as host:port or srv:name. At least one is required.
	Remotes []string
	// Tables lists the route tables to use, best first. The client fails over to the next table
	// while one is down, and spreads large content over tables of equal rank, such as 0 and 1 in
	// {{0, 1}, {2}}. The default is the tables in which Remotes respond, in the order of Remotes.
	Tables foci.Tables
	// Cluster is the expected name of the cluster. Nodes of any other cluster are refused. The
	// default is the cluster of the first node contacted.
	Cluster string
	// Stay makes the client connect only to Remotes, which then relay its requests to the other
	// nodes. By default the client dials every node.
	Stay bool
	// Credential is the path of a client key or certificate bundle made by foci init or foci
	// client-credential. If it is empty, the client is unauthenticated, which nodes may accept on
	// loopback.
	Credential string
	// Stall is how long to wait for a response before resending a request. It must be at least 1 ms
	// and defaults to 2 s. A session may override Stall, Resends and Timeout.
	Stall time.Duration
	// Resends is how many times a stalled request is resent. The default is 5. Off disables
	// resends.
	Resends int
	// Timeout limits one operation. With Off, only the context limits the operation. Zero selects the
	// default of 30 s. For a write of more than 64 KiB, the default timeout restarts whenever the
	// write makes progress. It also restarts while a write is queued behind other writes that make
	// progress.
	Timeout time.Duration
	// Forward selects whether the client sends the content of a write to each replica, or once to a
	// replica that forwards it to the others. The default, [foci.ForwardAuto], forwards large content
	// unless the replicas are reached over loopback.
	Forward foci.Forwarding
	// Pending is the maximum number of pending operations. Further operations fail with Busy
	// (backpressure). The default is 65,536.
	Pending int
	// MaxHeld is the maximum number of content bytes that pending operations hold in memory.
	// Further operations fail with Busy. The default is 256 MiB.
	MaxHeld int64
	// Logger receives messages for operators. If it is nil, nothing is logged.
	Logger *slog.Logger
	// Network replaces the operating system's network, for example with a tunnel.
	Network Network
}

// Network opens connections and listeners. The arguments and errors are those of [net.Dial] and [net.Listen]. Only
// [Join] calls Listen.
type Network interface {
	Dial(ctx context.Context, network, addr string) (net.Conn, error)
	Listen(ctx context.Context, network, addr string) (net.Listener, error)
}

const defaultTimeout = 30 * time.Second

// Client is a connection to a cluster. [Dial] returns a transport client, and [Join] returns a node
// client. A Client is safe for concurrent use.
type Client struct {
	peerRef // peerRef makes the client a Host, and gives peer.Of access to its peer.
	clientScope
	*clientState

	peer         *peer.Peer
	borrowed     bool // borrowed reports whether the peer field belongs to a Host, which then closes the peer.
	layout       *layout.Holder
	defaults     SessionOptions // defaults are the default session options; no field is zero.
	fixedTimeout bool           // fixedTimeout reports whether Config.Timeout was set.
	readAhead    int            // readAhead is the number of parts that a download fetches at a time.
}

// clientState is the state that a client shares with its views; see [peer.With].
type clientState struct {
	casCache   casCache
	snapshots  snapshots
	chunkQueue chunkQueue
	listHints  listHints
	abandoned  abandoned

	callbacks callbacks
	readers   callbacks     // readers is a worker pool for the reads of GetAsync whose content did not arrive inline.
	uploads   chan struct{} // uploads is a semaphore for PutAsync calls that read large content.

	// reservesFrom is the time, on the peer's clock, from which uploads may reserve their manifest records; see upload_reserve.go.
	reservesFrom atomic.Int64

	seenKeys seenKeys
	// reused is a map from the name of a removed bucket to the epoch at which the bucket was found to exist again.
	reused sync.Map
}

// Dial connects to a cluster as a transport client and fetches the cluster's layout. It fails with
// Invalid if cfg is invalid, with Unreachable if no node can be reached, and with Denied if the
// cluster's name differs from cfg.Cluster.
func Dial(ctx context.Context, cfg Config) (*Client, error) {
	if len(cfg.Remotes) == 0 {
		return nil, foci.Errorf(foci.Invalid, "no remote address was given: specify a node as host:port, like 127.0.0.1:1025")
	}
	credentials, err := credential(cfg)
	if err != nil {
		return nil, err
	}
	return connect(ctx, cfg, peer.Config{Mesh: mesh.Config{Role: foci.RoleTransport, Auth: credentials}, Stay: cfg.Stay})
}

// connect completes the configuration of a mesh peer, starts the peer and waits until the peer can run
// operations.
func connect(ctx context.Context, cfg Config, pc peer.Config) (*Client, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	c := newClient(&cfg)
	c.layout = new(layout.Holder)
	pc.Mesh.Cluster, pc.Mesh.Network = cfg.Cluster, cfg.Network
	pc.Tables, pc.Layout, pc.Stall, pc.Resends, pc.Logger = cfg.Tables, c.layout, cfg.Stall, cfg.Resends, cfg.Logger
	pc.MaxOps, pc.MaxHeld, pc.Forward = cfg.Pending, cfg.MaxHeld, cfg.Forward
	for _, r := range cfg.Remotes {
		seed, err := route.ParseRemote(r)
		if err != nil {
			return nil, err
		}
		pc.Seeds = append(pc.Seeds, seed)
	}
	var err error
	if c.peer, err = peer.New(pc); err != nil {
		return nil, err
	}
	c.peerRef = c.peer.Ref()
	if err := c.peer.Ready(ctx); err != nil {
		_ = c.peer.Close() // The error from Ready is the one to report.
		return nil, err
	}
	return c, nil
}

// newClient returns a client that has no peer and no layout yet.
func newClient(cfg *Config) *Client {
	return &Client{
		clientScope: peer.NewScope(peer.Options{}, clientView),
		clientState: &clientState{
			abandoned: abandoned{running: make(chan struct{}, abandonWindow)},
			uploads:   make(chan struct{}, maxUploads),
		},
		defaults: cfg.defaults(), fixedTimeout: cfg.Timeout != 0, readAhead: readAheadWindow * cfg.Tables.Widest(),
	}
}

// credential loads the file cfg.Credential. It returns nil if that path is empty.
func credential(cfg Config) (*auth.Credentials, error) {
	if cfg.Credential == "" {
		return nil, nil
	}
	return auth.LoadCredential(files.OS(), cfg.Credential, cfg.Logger)
}

// defaults returns the settings of a session whose options are all zero.
func (cfg *Config) defaults() SessionOptions {
	o := SessionOptions{
		Ack: foci.Quorum, Read: foci.Quorum, Ask: AskNearest,
		Timeout: defaultTimeout, Stall: txn.DefaultStall, Resends: txn.DefaultResends,
	}
	set(&o.Timeout, cfg.Timeout)
	set(&o.Stall, cfg.Stall)
	set(&o.Resends, cfg.Resends)
	return o
}

// minStall is the smallest allowed value of Stall.
const minStall = time.Millisecond

func (c *Config) validate() error {
	switch {
	case c.Stall != 0 && c.Stall < minStall:
		return foci.Errorf(foci.Invalid, "stall %v: want at least %v, or 0 for the default of 2s", c.Stall, minStall)
	case c.Pending < 0 || c.MaxHeld < 0:
		return foci.Errorf(foci.Invalid, "pending %d, max held %d: want more than 0, or 0 for the default", c.Pending, c.MaxHeld)
	case c.Forward > foci.ForwardNever:
		return foci.Errorf(foci.Invalid, "forwarding mode %d: want foci.ForwardAuto, foci.ForwardAlways or foci.ForwardNever", c.Forward)
	}
	return nil
}

// Close fails pending operations with Closed or OutcomeUnknown and closes all connections. When it
// returns, all futures have completed, but their callbacks may still be running. Close may be
// called more than once, and from a callback. It has no effect on a client returned by [Hosted].
func (c *Client) Close() error {
	if c.borrowed {
		return nil
	}
	return c.peer.Close()
}

// Done returns a channel that is closed when the client is closed. A retry loop can use it to tell a
// closed client from a cluster without a quorum.
func (c *Client) Done() <-chan struct{} { return c.peer.Done() }
