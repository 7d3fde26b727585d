package pathfinder

import (
	"errors"
	"maps"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/lockorder"
	core "github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/txn"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Membership provides the route tables of nodes.
type Membership interface {
	// Tables lists the route tables in which a node has addresses. It uses the
	// node's route, or the layout if no route is known.
	Tables(node foci.NodeID) []foci.Table
	// OwnTables lists the tables that this process uses, best first.
	OwnTables() []foci.Table
}

// Host is the process whose requests Paths routes.
type Host interface {
	// Now returns the time since the process started.
	Now() time.Duration
	// Local serves a request that this process sends to itself.
	Local(*mesh.Request) error
	// Rerouted is called when requests without a path should retry path selection.
	Rerouted()
	// Note records a step of a traced request.
	Note(id foci.TraceID, format string, args ...any)
}

// Config configures Paths. All fields except Self and Unlisted are required.
type Config struct {
	Self foci.NodeID // zero for a transport client

	Membership Membership
	Host       Host
	// Unlisted reports whether a member is not a node of the layout.
	Unlisted func(foci.NodeID) bool
}

// Paths tracks the paths from this process to all nodes. It is safe for
// concurrent use.
type Paths struct {
	cfg   Config
	links atomic.Pointer[map[foci.NodeID]*mesh.Link] // copied on write, under mu
	// up holds the other nodes for which [core.Machine.IsUp] is true, so that a request to such a node takes no lock. The map
	// is copied on write, under mu.
	up atomic.Pointer[map[foci.NodeID]bool]

	mu      lockorder.Mutex[lockorder.Paths]
	machine *core.Machine // guarded by mu
}

// New returns a Paths that has no links yet.
func New(cfg Config) *Paths {
	p := &Paths{cfg: cfg}
	p.links.Store(&map[foci.NodeID]*mesh.Link{})
	p.up.Store(&map[foci.NodeID]bool{})
	p.machine = core.New(core.Config{
		Self:    cfg.Self,
		Network: network{cfg.Membership, p}, Rand: rand.Uint64,
	})
	return p
}

// network gives the state machine access to route tables and link statistics.
type network struct {
	Membership
	paths *Paths
}

func (n network) Load(node foci.NodeID) int64 {
	if l := n.paths.Link(node); l != nil {
		return l.Load()
	}
	return 0
}

func (n network) RTT(node foci.NodeID) time.Duration {
	if l := n.paths.Link(node); l != nil {
		return l.RTT()
	}
	return 0
}

// Find chooses the path of one request: see [core.Machine.Find].
func (p *Paths) Find(node foci.NodeID) (core.Path, error) {
	if p.IsUp(node) {
		return core.Path{Node: node}, nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.machine.Find(node, p.cfg.Host.Now())
}

// Order sorts the replicas of the object at a point of the ring, nearest first: see [core.Machine.Order].
func (p *Paths) Order(point uint64, replicas []core.Replica, work core.Work) core.Advice {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.machine.Order(point, replicas, work, p.cfg.Host.Now())
}

// Observe records the response time of a request.
func (p *Paths) Observe(s core.Sample) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.machine.Observe(s, p.cfg.Host.Now())
}

// SpendHedge charges a hedge to the process's budget: see [core.Machine.SpendHedge].
func (p *Paths) SpendHedge(bytes int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.machine.SpendHedge(bytes)
}

// IsBusy reports whether a replica's disk has recently completed a request: see [core.Machine.IsBusy].
func (p *Paths) IsBusy(r core.Replica, within time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.machine.IsBusy(r, within, p.cfg.Host.Now())
}

// IsUp reports whether requests to a node can be sent immediately, without a
// relay.
func (p *Paths) IsUp(node foci.NodeID) bool {
	return node == p.cfg.Self && !node.IsZero() || (*p.up.Load())[node]
}

// publish copies a node's state from the machine to the field up. The caller holds mu.
func (p *Paths) publish(node foci.NodeID) {
	if isUp := p.machine.IsUp(node); isUp != p.IsUp(node) {
		all := maps.Clone(*p.up.Load())
		if isUp {
			all[node] = true
		} else {
			delete(all, node)
		}
		p.up.Store(&all)
	}
}

// Outage returns how long a node has been unreachable: see [core.Machine.Outage].
func (p *Paths) Outage(node foci.NodeID) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.machine.Outage(node, p.cfg.Host.Now())
}

// Relay returns the relay that requests to a node would use now. It returns
// zero if the path is direct or there is no path.
func (p *Paths) Relay(node foci.NodeID) foci.NodeID {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.machine.Relay(node, p.cfg.Host.Now())
}

// Up records that a link came up.
func (p *Paths) Up(node foci.NodeID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.machine.Up(node)
	p.publish(node)
}

// Down records that a link was lost, unless another link to the node is already
// up. The loss of a removed link may be reported after its replacement came up.
func (p *Paths) Down(node foci.NodeID) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.Link(node); l == nil || !l.Up() {
		p.machine.Down(node, p.cfg.Host.Now())
		p.publish(node)
	}
}

// RoutesChanged records that routes or the layout changed. Requests without a
// path retry path selection.
func (p *Paths) RoutesChanged() {
	p.mu.Lock()
	p.machine.Changed()
	p.mu.Unlock()
	p.cfg.Host.Rerouted()
}

// ReachableAgain records a report that a node has recovered. Requests that are
// waiting for a relay to that node retry path selection.
func (p *Paths) ReachableAgain(node foci.NodeID) {
	p.mu.Lock()
	again := p.machine.Reachable(node, p.cfg.Host.Now())
	p.mu.Unlock()
	if again {
		p.cfg.Host.Rerouted()
	}
}

// Relayed records the result of a request sent through a relay: see
// [core.Machine.Relayed].
func (p *Paths) Relayed(relay, node foci.NodeID, err error) core.Verdict {
	var peerErr *mesh.PeerError
	var author foci.NodeID
	if errors.As(err, &peerErr) {
		author = peerErr.Node
	}
	p.mu.Lock()
	v := p.machine.Relayed(relay, node, author, err, p.cfg.Host.Now())
	p.mu.Unlock()
	if v.Again {
		p.cfg.Host.Rerouted()
	}
	return v
}

// Delivered records the outcome of an attempt sent through a relay. It corrects
// the outcome if the error came from the relay itself.
func (p *Paths) Delivered(relay, node foci.NodeID, d *txn.Delivery) {
	v := p.Relayed(relay, node, d.Err)
	if !v.ByRelay {
		return
	}
	d.Relayed = true
	switch {
	case v.Lost:
		d.AttemptOutcome = txn.Lost
	case v.NotSent:
		d.AttemptOutcome = txn.NotSent
	}
}
