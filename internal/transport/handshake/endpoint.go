package handshake

import (
	"net"
	"runtime"
	"sync"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/frame"
)

// Config holds a process's identity and its requirements for peers.
type Config struct {
	Cluster     string // empty = adopt the first peer's cluster name
	Node        foci.NodeID
	Incarnation foci.Incarnation
	Role        foci.Role
	Protocol    uint16
	Auth        *auth.Credentials // nil disables authentication
	Window      uint32            // initial credit of each stream that this process receives
	Streams     uint32            // maximum requests in flight on a channel that this process accepts

	Unauthenticated int // limit on accepted connections that are not authenticated yet
	Now             func() int64
	// HasChannel reports whether a channel to or from the given incarnation of a node is open.
	HasChannel func(foci.NodeID, foci.Incarnation) bool
	// Invited is a function that serves each connection that begins with [InvitedFirst]. If the function is nil, such
	// connections are refused.
	Invited func(net.Conn) error
}

// Endpoint holds the state that all handshakes of this process share.
type Endpoint struct {
	cfg          Config
	waiting      connSet       // connections that are not authenticated yet
	inTLS        connSet       // unauthenticated connections that are in the middle of a TLS handshake
	cpuSlots     chan struct{} // semaphore for the CPU work of incoming TLS handshakes
	selfDials    selfDialDetector
	incarnations incarnations

	mu      sync.Mutex
	cluster string // guarded by mu
}

// New returns the endpoint of a process.
func New(cfg Config) *Endpoint {
	e := &Endpoint{cfg: cfg, cluster: cfg.Cluster, cpuSlots: make(chan struct{}, runtime.GOMAXPROCS(0))}
	e.waiting.limit = cfg.Unauthenticated
	e.inTLS.limit = max(1, cfg.Unauthenticated/tlsLimitDivisor)
	return e
}

// Opened is a channel after its handshake.
type Opened struct {
	Conn        net.Conn // with TLS if configured
	Peer        Identity
	Certificate *auth.PeerCertificate // the peer's certificate; nil without TLS
	Class       foci.Class
	Index       int           // the channel's index within its class
	Window      uint32        // initial credit of a stream that the peer receives
	Streams     uint32        // requests that may be in flight
	Packing     frame.Packing // compression formats that the peer can read
}

// Cluster returns the cluster's name. If no name is configured, it returns the name sent by the first
// peer that welcomed this process, or "" if no peer has yet.
func (e *Endpoint) Cluster() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.cluster
}

// checkCluster checks that a peer's cluster name matches ours. If this process has no cluster name yet, checkCluster
// adopts the peer's name.
func (e *Endpoint) checkCluster(cluster string) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.cluster != "" && cluster != "" && e.cluster != cluster {
		return foci.Errorf(foci.Denied, "the peer belongs to cluster %q, but this process expects %q", cluster, e.cluster)
	}
	if e.cluster == "" {
		e.cluster = cluster
	}
	return nil
}

// Enter registers an unauthenticated connection. If that exceeds the limit, Enter closes the oldest
// such connection. The caller must call the returned function when the handshake has ended.
func (e *Endpoint) Enter(conn net.Conn) (leave func()) { return e.waiting.enter(conn) }

// Unauthenticated returns the number of unauthenticated connections.
func (e *Endpoint) Unauthenticated() int { return e.waiting.count() }

// Close closes the unauthenticated connections, including any that are passed to Enter later.
func (e *Endpoint) Close() { e.waiting.close() }

// DistrustIncarnations marks all recorded incarnations as unauthenticated. Call it when the
// trusted authorities change. Each node proves its incarnation again in its
// next handshake.
func (e *Endpoint) DistrustIncarnations() { e.incarnations.markUnauthenticated(e.cfg.Now()) }
