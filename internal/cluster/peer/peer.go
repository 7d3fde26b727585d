package peer

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/membership"
	"github.com/foci-store/foci/internal/cluster/oprunner"
	"github.com/foci-store/foci/internal/cluster/pathfinder"
	"github.com/foci-store/foci/internal/cluster/renewal"
	"github.com/foci-store/foci/internal/cluster/status"
	corepath "github.com/foci-store/foci/internal/core/path"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// redialPause is the longest backoff of a transport client that redials an
// unreachable node. It is short because a recovered node dials members but
// never clients, and the client's operations wait until it redials.
const redialPause = 2 * time.Second

// Peer is this process in the mesh.
type Peer struct {
	cfg     Config
	began   time.Time
	ctx     context.Context
	stop    context.CancelFunc
	tasks   sync.WaitGroup
	started atomic.Bool // set just before New returns

	mesh    *mesh.Mesh
	ops     *oprunner.Runner
	paths   *pathfinder.Paths
	renewal *renewal.Renewal
	traces  *status.Traces
	prober  prober
	names   func(foci.NodeID) string // the method value nodeName, cached because every operation uses it

	witnessed atomic.Pointer[layout.Snapshot] // witnessed is the argument of the last [Peer.TrustWitnesses].
	reachable reachabilityLog

	uploadLoans, downloadLoans Loans
	shardReads                 shardReads

	jobStates sync.Map // jobStates maps a job's ID to the argument of the last [Peer.KeepJobState].

	*membership.Members
}

// New starts a peer. It does not wait for other processes: see Ready.
func New(cfg Config) (*Peer, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Host == nil {
		cfg.Host = clientHost{}
	}
	if cfg.Mesh.Now == nil {
		cfg.Mesh.Now = func() int64 { return time.Now().UnixNano() }
	}
	var err error // bind the credentials here, because routes are signed before the mesh exists
	if cfg.Mesh.Auth, err = cfg.Mesh.Auth.For(cfg.Mesh.Cluster, cfg.Mesh.Node, cfg.Mesh.Role); err != nil {
		return nil, err
	}
	p := &Peer{cfg: cfg, began: time.Now(), traces: cfg.Traces}
	p.reachable.log = event.Of(p.cfg.Logger, event.Peer)
	if p.traces == nil {
		p.traces = new(status.Traces)
	}
	p.names = p.nodeName
	p.uploadLoans.peer, p.downloadLoans.peer = p, p
	p.ctx, p.stop = context.WithCancel(context.Background())
	if err := p.wire(); err != nil {
		p.stop()
		return nil, err
	}
	if self := cfg.Mesh.Node; !self.IsZero() {
		p.ops.PeerUp(self)
	}
	p.Members.Start(p.mesh)
	p.tasks.Go(func() { p.renewal.Run(p.ctx, p.mesh.Peers) })
	p.started.Store(true)
	return p, nil
}

// TakeOverIf calls [renewal.Renewal.TakeOverIf].
func (p *Peer) TakeOverIf(check renewal.TakeoverCheck) { p.renewal.TakeOverIf(check) }

// wire creates the components of the peer and connects them.
func (p *Peer) wire() (err error) {
	p.paths = pathfinder.New(pathfinder.Config{Self: p.cfg.Mesh.Node, Membership: p, Host: pathsHost{p}, Unlisted: p.isUnlisted})
	p.ops = oprunner.New(oprunner.Config{
		Paths: p.paths, Layouts: planner{p}, Traces: p.traces, Now: p.Now,
		Stall: p.cfg.Stall, Resends: p.cfg.Resends, MaxOps: p.cfg.MaxOps, MaxHeld: p.cfg.MaxHeld, Linger: p.cfg.Linger,
		Forward: p.forwarding(), Self: p.cfg.Mesh.Node, ExtraWindow: p.extraWindow,
	})
	p.renewal = renewal.New(p.cfg.Mesh.Auth.Certificates(), event.Of(p.cfg.Logger, event.Certificate))
	members := p.cfg.membership()
	members.Links, members.Paths, members.Renewal, members.Host = p.paths, p.paths, p.renewal, membersHost{p}
	if p.Members, err = membership.New(members); err != nil {
		return err
	}
	mc, err := p.meshConfig()
	if err != nil {
		return err
	}
	p.mesh, err = mesh.New(mc)
	return err
}

// meshConfig returns the configuration of the mesh, including its observer and the handlers.
func (p *Peer) meshConfig() (mc mesh.Config, err error) {
	mc = p.cfg.Mesh
	mc.Observer, mc.Logger = meshObserver{p}, event.Of(p.cfg.Logger, event.Mesh)
	own := p.cfg.Tables
	if len(own) == 0 {
		own = foci.TablesInOrder(route.TablesOf(p.cfg.Addresses)...)
	}
	rankTables(&mc.Classes, own)
	if mc.Role == foci.RoleTransport {
		if mc.Timing.BackoffMax == 0 {
			mc.Timing.BackoffMax = redialPause
		}
		return mc, nil
	}
	if mc.Handler == nil {
		mc.Handler, err = p.handlers()
	}
	return mc, err
}

// prefer makes every class use the given tables in order, after the tables
// configured for that class.
func (p *Peer) prefer(tables []foci.Table) {
	classes := p.cfg.Mesh.Classes
	rankTables(&classes, foci.TablesInOrder(tables...))
	var ranked corepath.Classes
	for class := range classes {
		ranked[class] = classes[class].Tables
	}
	p.mesh.Prefer(ranked)
}

// Close waits a limited time for the replica requests of finished operations,
// then ends all operations and closes all channels. It may be called twice.
func (p *Peer) Close() error {
	if p.ctx.Err() == nil {
		p.ops.Linger()
		p.renewal.Settle(p.mesh.Peers)
		if p.cfg.Mesh.Role == foci.RoleClient {
			p.Members.Leave()
		}
	}
	p.Members.Stop()
	p.stop()
	p.ops.Close()
	err := p.mesh.Close()
	p.Members.Wait()
	p.tasks.Wait()
	return err
}

// Done returns a channel that is closed when the peer is closed.
func (p *Peer) Done() <-chan struct{} { return p.ctx.Done() }

// Now returns the time since the process started. Deadlines are measured on this clock.
func (p *Peer) Now() time.Duration { return time.Since(p.began) }

// Holder returns the holder of the current layout.
func (p *Peer) Holder() *layout.Holder { return p.cfg.Layout }

// Paths returns the path finder, which also owns the set of links.
func (p *Peer) Paths() *pathfinder.Paths { return p.paths }

// onPeer notifies the peer's components that a link came up or was lost. The mesh never calls it
// concurrently.
func (p *Peer) onPeer(e mesh.PeerEvent) {
	p.reachable.observe(&e, cmp.Or(p.nodeName(e.Peer.Node), e.Peer.Node.String()))
	if e.Up {
		p.paths.Up(e.Peer.Node)
		p.renewal.Check()
		p.Members.LinkUp(e.Peer)
		p.ops.PeerUp(e.Peer.Node)
		p.cfg.Host.PeerUp(e.Peer.Node)
		return
	}
	p.paths.Down(e.Peer.Node)
	p.Members.LinkDown(e.Peer.Node)
	p.ops.PeerDown(e.Peer.Node)
}
