package membership

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/auth"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Links is the set of links that outgoing requests use.
type Links interface {
	Add(l *mesh.Link)
	Remove(node foci.NodeID)
}

// Paths chooses the path of each request.
type Paths interface {
	// RoutesChanged is called when addresses or the layout have changed.
	RoutesChanged()
	// ReachableAgain is called when a node has regained its links to other nodes or has restarted.
	ReachableAgain(node foci.NodeID)
}

// Renewal renews the certificate of this process.
type Renewal interface {
	// Authorities returns the digest of the certificate authorities that this process trusts.
	Authorities() []byte
	// Observe records the authorities that a node trusts.
	Observe(authorities []byte)
}

// Host is the process whose membership Members maintains.
type Host interface {
	// Wall returns the time in nanoseconds since 1970.
	Wall() int64
	// Clock returns the time since the process started.
	Clock() time.Duration
	// Prefer is called with the ranked route tables when they are learned from the
	// seeds.
	Prefer([]foci.Table)
	// Adopted is called with each newer layout before the layout is used. If Adopted fails, the
	// layout is not used.
	Adopted(*layout.Snapshot) error
	// Changed is called after the process has switched to a new layout.
	Changed()
}

// Config describes a process to the other members.
type Config struct {
	Node        foci.NodeID // zero for a transport client
	Incarnation foci.Incarnation
	Role        foci.Role
	Auth        *auth.Credentials

	Addresses  []route.Address // advertised addresses
	Seeds      []route.Remote  // peers to contact first
	Remembered []route.Remote  // peers known from the last run, dialled while no link is up
	// Remember is called periodically with the known peers if they have changed. Calls are never
	// concurrent. Remember may be nil.
	Remember func([]route.Remote)
	Stay     bool         // keep links to the seeds only
	Tables   []foci.Table // route tables in order of preference; default: the tables of Addresses, or else the tables in which the seeds respond, in seed order

	Layout *layout.Holder
	Limits mesh.Limits // Limits scales the limit on pending watches.

	Links   Links
	Paths   Paths
	Renewal Renewal

	Host   Host
	Logger *slog.Logger
}

// Members discovers the other members of the cluster, and keeps their addresses and the layout
// up to date. Each embedded type handles one task; the package comment lists them.
type Members struct {
	*env
	proofs
	dialer
	exchanger
	gossip
	layouts
	watch
	watchers
	quota

	visits visits
}

// New returns the Members of a process. Call Start to begin discovery.
func New(cfg Config) (*Members, error) {
	routes, err := route.New(cfg.Node, cfg.Incarnation, cfg.Role, cfg.Addresses)
	if err != nil {
		return nil, err
	}
	e := &env{cfg: cfg, log: cfg.Logger}
	e.ctx, e.stop = context.WithCancel(context.Background())
	tables := slices.Clone(cfg.Tables)
	if len(tables) == 0 && e.isMember() {
		tables = routes.Tables(cfg.Node)
	}
	e.view.init(routes, tables)
	m := &Members{env: e}
	m.proofs = proofs{env: e, onResigned: m.gossip.wake}
	m.dialer = dialer{env: e, hints: make(chan struct{}, maxHints), observe: m.observe}
	m.exchanger = exchanger{env: e, learn: m.learn, fetch: m.layouts.fetch}
	m.gossip = gossip{env: e, kick: make(chan struct{}, 1), acceptableRoutes: m.proofs.acceptableRoutes, exchange: m.exchanger.add}
	m.layouts = layouts{env: e, fetching: make(chan struct{}, 1), fetchTimeout: minFetchTimeout, needed: make(chan struct{}, 1), keepLinks: m.dialer.keepLinks, exchange: m.exchanger.add, wakeWatchers: m.watchers.wake}
	m.watch = watch{env: e, learn: m.learn, fetch: m.layouts.fetch, retry: m.dialer.retry}
	m.quota.init(cfg.Host.Clock)
	m.watchers.init(e, &m.quota)
	m.proofs.init()
	return m, nil
}

// Start begins to discover the other members over a mesh.
func (m *Members) Start(transport *mesh.Mesh) {
	m.mesh = transport
	m.dialer.keepLinks()
	m.dialer.dialSeeds()
	m.tasks.Go(m.upkeep)
	if m.isMember() {
		m.tasks.Go(m.gossip.run)
		m.tasks.Go(m.watchers.run)
	} else {
		m.tasks.Go(m.watch.run)
	}
}

// Stop fails the pending watches and cancels all goroutines. It may be called
// twice.
func (m *Members) Stop() {
	m.watchers.close()
	m.stop()
}

// Wait waits for all goroutines to exit. Call it after closing the mesh, so
// that no event can start a new goroutine.
func (m *Members) Wait() { m.tasks.Wait() }

// LinkUp records that a link came up.
func (m *Members) LinkUp(peer mesh.Identity) {
	m.observe(peer)
	m.watchers.linkUp(peer.Node)
}

// LinkDown records that a link was lost.
func (m *Members) LinkDown(node foci.NodeID) { m.view.peerDown(node) }

// observe handles a peer whose link is up. A member gossips its own route to
// the peer and exchanges routes with it. A transport client exchanges routes
// only until it has routes and a layout; after that, its watch delivers
// changes.
func (m *Members) observe(peer mesh.Identity) {
	m.view.setInitialTable(peer.Table)
	if m.isMember() {
		m.view.peerUp(peer.Node)
		m.gossip.wake()
	}
	if m.isMember() || m.view.empty() || m.epoch() == 0 {
		m.exchanger.add(peer.Node)
	}
	m.view.notify()
}

// learn merges routes that a peer has sent on a channel.
func (m *Members) learn(from *mesh.Identity, entries []wire.Route) {
	if entries = m.proofs.verifiedRoutes(from, entries); len(entries) == 0 {
		return
	}
	c := m.view.merge(from.Node, entries, m.cfg.Host.Wall(), m.isMember())
	if c.Impostor != "" {
		m.log.Warn("another process uses this node's id", "what", c.Impostor)
	}
	for _, err := range c.Refused {
		m.log.Warn("route refused", "err", err)
	}
	if c.needsGossip {
		m.gossip.wake()
	}
	if len(c.Nodes) == 0 && !c.Self {
		return
	}
	m.watchers.wake()
	m.dialer.keepLinksTo(c.Nodes)
	for _, id := range c.restarted {
		m.dialer.retry(id)
	}
	m.view.notify()
	m.cfg.Paths.RoutesChanged()
}

// Learn merges routes that a node has sent. If proofs are required, routes
// without a valid proof are dropped.
func (m *Members) Learn(from foci.NodeID, entries []wire.Route) {
	m.learn(&mesh.Identity{Node: from}, entries)
}
