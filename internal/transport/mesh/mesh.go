package mesh

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/buffer"
	"github.com/foci-store/foci/internal/base/latency"
	"github.com/foci-store/foci/internal/core/link"
	"github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/handshake"
	"github.com/foci-store/foci/internal/transport/network"
	"github.com/foci-store/foci/internal/transport/stream"
)

// Mesh holds this process's listeners, the channels that they have accepted, and its links to peers.
type Mesh struct {
	cfg   Config
	log   *slog.Logger
	began time.Time
	ctx   context.Context // canceled by Close
	stop  context.CancelFunc
	tasks sync.WaitGroup

	sent          stream.Sent   // requests of this process in flight
	collecting    stream.Budget // bodies of replies being collected in memory
	shares        *stream.Shares
	streams       stream.Config
	dials         chan struct{}
	handshakes    *handshake.Endpoint
	refusals      atomic.Int64
	refusalLogged atomic.Int64 // when a refusal was last logged, in milliseconds since began
	events        events
	locations     locations
	conns         atomic.Uint64 // total number of channels opened by this process

	mu          sync.Mutex     // guards the fields below
	listeners   []net.Listener // in the order of Config.Listen; an element is nil if no interface has its address
	links       map[foci.NodeID]*Link
	prefers     path.Classes // the route tables that each class prefers
	inbound     map[*stream.Server]struct{}
	inboundFrom map[foci.NodeID]int // number of inbound channels by member
	closed      bool
	done        chan struct{} // closed when Close has finished
}

// New binds the listeners and starts to serve them.
func New(cfg Config) (*Mesh, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	cfg.Network = network.OrOS(cfg.Network)
	m := &Mesh{
		cfg: cfg, log: cfg.Logger, began: time.Now(),
		dials: make(chan struct{}, cfg.Limits.Dials), done: make(chan struct{}),
		links: map[foci.NodeID]*Link{}, inbound: map[*stream.Server]struct{}{}, inboundFrom: map[foci.NodeID]int{},
	}
	for c := range m.prefers {
		m.prefers[c] = cfg.Classes[c].Tables
	}
	m.ctx, m.stop = context.WithCancel(context.Background())
	m.handshakes = handshake.New(handshake.Config{
		Cluster: cfg.Cluster, Node: cfg.Node, Incarnation: cfg.Incarnation, Role: cfg.Role, Protocol: cfg.Protocol, Auth: cfg.Auth,
		Window: cfg.Window, Streams: uint32(cfg.Limits.ChannelRequests), Unauthenticated: cfg.Limits.Unauthenticated,
		Now: cfg.Now, HasChannel: m.hasChannel, Invited: cfg.Invited,
	})
	m.events.kick = make(chan struct{}, 1)
	m.sent.Limit(cfg.Limits.Requests, cfg.Limits.Bytes)
	m.collecting.Limit(cfg.Limits.Requests, cfg.Limits.Bytes)
	m.shares = stream.NewShares(&stream.Limits{
		Conns: int64(cfg.Limits.Conns), Requests: cfg.Limits.Requests, Bytes: cfg.Limits.ServedBytes, ReplyBytes: cfg.Limits.ReplyBytes,
		Relays: cfg.Limits.Relays, RelayBytes: cfg.Limits.RelayBytes, PrincipalConns: int64(cfg.Limits.PrincipalConns),
	})
	m.streams = stream.Config{
		Node: cfg.Node, Handler: cfg.Handler, Window: cfg.Window, Shares: m.shares, Served: new(stream.Served), Trips: new(latency.Keyed[stream.Path]), Collecting: &m.collecting,
		Host: streamHost{m}, QueueBytes: cfg.Limits.QueueBytes, ChannelBytes: cfg.Limits.ChannelBytes,
		WriteTimeout: cfg.Timing.Write, Progress: cfg.Timing.Progress, Audit: cfg.Audit,
	}
	if err := m.listen(); err != nil {
		m.stop()
		return nil, err
	}
	m.tasks.Go(m.reportPeers)
	m.tasks.Go(m.watch)
	if _, isOS := cfg.Network.(network.OS); isOS && m.bindsInterface() {
		m.tasks.Go(m.followInterfaces)
	}
	if cfg.Auth.Certificates() != nil {
		m.tasks.Go(m.revalidate)
	}
	return m, nil
}

// streamHost implements [stream.Host], which documents the methods.
type streamHost struct{ m *Mesh }

func (h streamHost) Now() int64                                   { return h.m.cfg.Now() }
func (h streamHost) Go(task func())                               { h.m.tasks.Go(task) }
func (h streamHost) ServerClosed(ch *stream.Server, reason error) { h.m.removeInbound(ch, reason) }

// Addrs returns the bound addresses, in the order of Config.Listen.
func (m *Mesh) Addrs() []net.Addr {
	m.mu.Lock()
	defer m.mu.Unlock()
	var addrs []net.Addr
	for _, ln := range m.listeners {
		if ln != nil {
			addrs = append(addrs, ln.Addr())
		}
	}
	return addrs
}

// Cluster returns the cluster's name. If no name is configured, it returns the name sent by the first
// peer that welcomed this process, or "" if no peer has yet.
func (m *Mesh) Cluster() string { return m.handshakes.Cluster() }

// Peer returns the link to a node, or nil.
func (m *Mesh) Peer(node foci.NodeID) *Link {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.links[node]
}

// Peers returns all links.
func (m *Mesh) Peers() []*Link {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := make([]*Link, 0, len(m.links))
	all = slices.AppendSeq(all, maps.Values(m.links))
	return all
}

// AddPeer creates a link to a node, or updates the addresses of the existing link. A new link without
// addresses waits until a later call provides some.
func (m *Mesh) AddPeer(p Peer) (*Link, error) {
	if p.Node.IsZero() || p.Node == m.cfg.Node {
		return nil, foci.Errorf(foci.Invalid, "a link needs the ID of another node, not %v", p.Node)
	}
	m.mu.Lock()
	if m.closed {
		m.mu.Unlock()
		return nil, errClosed
	}
	l := m.links[p.Node]
	if l == nil {
		if len(m.links) >= foci.MaxNodes {
			m.mu.Unlock()
			return nil, foci.Errorf(foci.TooLarge, "cannot link to more than %d nodes, the limit for a cluster", foci.MaxNodes)
		}
		l = newLink(m, p)
		l.machine.Inbound(nil, l.now(), m.inboundFrom[p.Node])
		m.links[p.Node] = l
		m.tasks.Go(l.runTimers)
	}
	m.mu.Unlock()
	l.step(func(out []link.Effect, now time.Duration) []link.Effect {
		if len(p.Addrs) > 0 {
			out = l.machine.SetAddrs(out, now, p.Addrs)
		}
		if p.Eager {
			out = l.machine.Member(out, now)
		}
		return out
	})
	return l, nil
}

// Prefer replaces the route tables that each class prefers.
func (m *Mesh) Prefer(tables path.Classes) {
	m.mu.Lock()
	m.prefers = tables
	m.mu.Unlock()
	for _, l := range m.Peers() {
		l.mu.Lock()
		l.machine.Prefer(tables) // takes effect at the next call of Link.beat
		l.mu.Unlock()
	}
}

// RemovePeer ends the link to a node; its requests end with a Closed error.
func (m *Mesh) RemovePeer(node foci.NodeID) {
	m.mu.Lock()
	l := m.links[node]
	delete(m.links, node)
	m.mu.Unlock()
	m.forgetLocations(node)
	if l != nil {
		l.remove(foci.Errorf(foci.Closed, "the link to node %s was removed", node.Short()))
	}
}

// Dial connects to an address and makes a link to the node that listens there. It tries once.
func (m *Mesh) Dial(ctx context.Context, addr route.Address, eager bool) (*Link, error) {
	ctx, cancel := context.WithTimeout(ctx, m.cfg.Timing.Handshake)
	defer cancel()
	defer context.AfterFunc(m.ctx, cancel)()
	ch, err := m.open(ctx, addr, foci.NodeID{}, foci.Ping, 0)
	if err != nil {
		return nil, err
	}
	l := m.Peer(ch.Peer.Node)
	if l == nil {
		// Eager is set below, once this channel is in its slot.
		l, err = m.AddPeer(Peer{Node: ch.Peer.Node})
		if err != nil {
			_ = ch.Conn.Close() // nothing was sent on it
			return nil, err
		}
	}
	addr.Table = ch.Peer.Table
	slot := link.Slot{Class: foci.Ping}
	if err := l.adopt(ch, slot, 0, addr); err == nil {
		if !m.startTask(func() { ch.Ping(); ch.Run() }) {
			ch.Close(errClosed)
		}
	} else if !l.Up() {
		return nil, err
	}
	p := Peer{Node: l.node, Eager: eager}
	l.mu.Lock()
	if len(l.machine.Addrs()) == 0 {
		p.Addrs = []route.Address{addr}
	}
	l.mu.Unlock()
	return m.AddPeer(p)
}

// startTask starts a task, unless the mesh is closed.
func (m *Mesh) startTask(task func()) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.closed {
		m.tasks.Go(task)
	}
	return !m.closed
}

// addInbound adds an accepted channel, unless the mesh is closed.
func (m *Mesh) addInbound(ch *stream.Server) error {
	m.mu.Lock()
	if m.closed {
		m.mu.Unlock()
		return errClosed
	}
	m.inbound[ch] = struct{}{}
	l := m.countInbound(ch.Peer.Node, 1)
	m.mu.Unlock()
	if l != nil {
		l.inbound(1)
	}
	return nil
}

// countInbound updates the number of channels that a member has opened to this process, and returns
// the link to that member. The caller holds m.mu.
func (m *Mesh) countInbound(node foci.NodeID, change int) *Link {
	if node.IsZero() {
		return nil
	}
	if m.inboundFrom[node] += change; m.inboundFrom[node] <= 0 {
		delete(m.inboundFrom, node)
	}
	return m.links[node]
}

// removeInbound drops an accepted channel that has closed.
func (m *Mesh) removeInbound(ch *stream.Server, cause error) {
	m.mu.Lock()
	var l *Link
	if _, known := m.inbound[ch]; known {
		delete(m.inbound, ch)
		l = m.countInbound(ch.Peer.Node, -1)
	}
	m.mu.Unlock()
	if l != nil {
		l.inbound(-1)
	}
	m.log.Debug("incoming channel closed", "peer", ch.Peer.Node, "addr", ch.Peer.Addr, "class", ch.Class, "err", cause)
}

var (
	errClosed   = foci.Errorf(foci.Closed, "the mesh is closed")
	errShutdown = foci.Errorf(foci.Closed, "this node is shutting down")
)

// Close stops accepting requests, waits up to Timing.Grace for the requests
// being served, closes every connection and waits for all goroutines. It must
// not be called from a handler, Done or OnPeer. It always returns nil.
func (m *Mesh) Close() error {
	m.mu.Lock()
	if m.closed {
		m.mu.Unlock()
		<-m.done
		return nil
	}
	m.closed = true
	m.closeListeners()
	m.mu.Unlock()
	m.handshakes.Close()
	m.drain(m.accepted())
	for _, l := range m.Peers() {
		l.remove(errClosed)
	}
	m.stop()
	m.tasks.Wait()
	buffer.Drop() // if this was the last mesh, nothing else would trim the free lists
	close(m.done)
	return nil
}

// drain waits, for a bounded time, until the accepted channels have responded to the requests being
// served.
func (m *Mesh) drain(inbound []*stream.Server) {
	for _, ch := range inbound {
		ch.GoAway()
	}
	grace := time.NewTimer(m.cfg.Timing.Grace)
	defer grace.Stop()
	over := false
	for _, ch := range inbound {
		if !over {
			select {
			case <-ch.Done():
			case <-grace.C:
				over = true
			}
		}
		ch.Close(errShutdown)
	}
}

// accepted returns the accepted channels.
func (m *Mesh) accepted() []*stream.Server {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Keys(m.inbound))
}

// Local serves a request with this process's own handler. See [stream.Local].
func (m *Mesh) Local(q *Request) error {
	self := Identity{Node: m.cfg.Node, Incarnation: m.cfg.Incarnation, Role: m.cfg.Role, Addr: "local", Rights: rights.Full()}
	return stream.Local(&m.streams, self, q)
}

// CallLocal is like [Link.Call] for a request to this process's own handler.
func (m *Mesh) CallLocal(ctx context.Context, class foci.Class, method wire.Method, header []byte) (*Reply, error) {
	return stream.Call(ctx, localSender{m}, class, method, header, nil)
}

// localSender implements [stream.Sender] with [Mesh.Local].
type localSender struct{ m *Mesh }

func (s localSender) Send(q *Request) error { return s.m.Local(q) }
func (s localSender) Node() foci.NodeID     { return s.m.cfg.Node }
