package node

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/base/keyring"
	"github.com/foci-store/foci/internal/base/memory"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/pathfinder"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/serve"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node/antientropy"
	"github.com/foci-store/foci/internal/node/bucketsetup"
	"github.com/foci-store/foci/internal/node/chunkgc"
	"github.com/foci-store/foci/internal/node/coder"
	"github.com/foci-store/foci/internal/node/healer"
	"github.com/foci-store/foci/internal/node/rebalance"
	"github.com/foci-store/foci/internal/node/watchlist"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/beacon"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Node is a running server. It creates its parts, connects them, and starts and stops them.
type Node struct {
	env

	backends *backendSet
	disks    *diskWatcher
	indexes  *indexWatcher
	guard    *quorumGuard
	slow     *slowRequests
	replicas *replicaService
	evidence *evidenceFinder
	hints    *hintDelivery
	layouts  *layoutService
	admin    *adminService
	keyFile  *keyFile

	readiness *readiness

	repairer  *antientropy.Repairer
	collector *chunkgc.Collector
	filler    *rebalance.Filler
	coder     *coder.Coder
	settler   *bucketsetup.Settler
	healer    *healer.Healer

	linkSigner atomic.Pointer[LinkSigner] // linkSigner is nil unless the node serves S3.

	lock   io.Closer // lock keeps other processes out of the node's directory.
	binds  []route.Bind
	beacon *beacon.Beacon     // nil: no multicast
	stop   context.CancelFunc // cancels running

	closing wait.Once
	closed  error
}

// New opens the node's directory and backends, and starts serving. A backend that is slow to open joins later.
//
// It fails with Denied for a directory of another cluster or node, with Busy when another process
// has the directory open, and with Invalid for a configuration that cannot work.
func New(cfg Config) (*Node, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	n := &Node{env: env{cfg: cfg, log: cfg.Logger, keys: keyring.NewRing(cfg.MasterKeys)}}
	n.log = layout.NamingLogger(n.log, n.layout.Load)
	n.running, n.stop = context.WithCancel(context.Background())
	n.revocationsChanged = make(chan struct{}, 1)
	n.sleep.IsAllowed = n.maySleep
	n.nodeDir = n.newDisk(cfg.Dir, nil)
	n.createParts()
	n.SetRates(cfg.ScrubRate, cfg.FillRate, cfg.CompactRate)
	if err := n.start(); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// createParts creates the node's parts and connects them. It does no I/O and starts no goroutine.
func (n *Node) createParts() {
	e, cfg := &n.env, &n.cfg
	n.filler = rebalance.New(rebalance.Config{Host: rebalanceHost{n}, Log: n.log})
	n.coder = coder.New(coderHost{replicaHost{n}}, event.Of(n.log, event.Repair))
	n.settler = bucketsetup.New(bucketsetup.Config{Host: bucketHost{replicaHost{n}}, Log: n.log})
	n.healer = healer.New(healerHost{n}, event.Of(n.log, event.Layout))
	n.repairer = antientropy.New(antientropy.Config{Host: repairHost{replicaHost{n}}, Log: event.Of(n.log, event.Repair), Every: cfg.CompareEvery})
	n.collector = chunkgc.New(chunkgc.Config{Host: gcHost{replicaHost{n}}, Log: n.log, Age: cfg.UploadAge, Now: cfg.Now})

	awaiting := watchlist.New(cfg.Limits.Scale(watchlist.MaxWaiting))
	n.guard = &quorumGuard{env: e}
	n.slow = newSlowRequests(e)
	n.evidence = newEvidenceFinder(e)
	n.backends = &backendSet{env: e, guard: n.guard, awaiting: awaiting, damaged: n.repairer.Damaged, joined: n.filler.Wake}
	n.disks = &diskWatcher{env: e, backends: n.backends}
	n.indexes = &indexWatcher{env: e, backends: n.backends}
	n.keyFile = &keyFile{env: e, backends: n.backends, turn: make(chan struct{}, 1), resolved: make(map[string]string)}
	n.hints = &hintDelivery{env: e, backends: n.backends, hinted: make(chan struct{}, 1)}
	n.layouts = &layoutService{env: e, backends: n.backends, disks: n.disks, guard: n.guard, slow: n.slow, keyFile: n.keyFile, observer: healerHost{n}}
	n.layouts.copies = &layoutCopies{env: e, backends: n.backends}
	n.readiness = &readiness{env: e, backends: n.backends, layouts: n.layouts}
	n.replicas = &replicaService{
		env: e, backends: n.backends, guard: n.guard, slow: n.slow, hints: n.hints, evidence: n.evidence, collector: n.collector, coder: n.coder,
		awaiting:    awaiting,
		repairer:    n.repairer,
		quotas:      newQuotaGuard(e, n.backends),
		witnesses:   newSlots(maxWitnessWrites, "too many users and bucket settings are being changed on this node", 20*time.Millisecond),
		lockChecks:  newSlots(maxLockChecks, "too many object locks are being checked on this node", 20*time.Millisecond),
		spreads:     newSlots(maxSpreads, "too many chunks are being encoded on this node", busyRetry),
		decodes:     newSlots(maxDecodes, "too many records are being decoded on this node", busyRetry),
		refRepairs:  newSlots(maxReadRepairs, "too many reference records are being repaired on this node", busyRetry),
		readRepairs: newSlots(maxReadRepairs, "too many read repairs are running on this node", 20*time.Millisecond),
	}
	n.admin = &adminService{
		env: e, backends: n.backends, guard: n.guard, layouts: n.layouts, keyFile: n.keyFile,
		repairer: n.repairer, collector: n.collector, filler: n.filler, coder: n.coder, healer: n.healer,
	}
	n.admin.outlook = &outlook{env: e, admin: n.admin}
}

// maxHeld limits the bytes of content that the pending writes of the node's S3 gateway hold in memory.
// The limit is higher than the gateway's own admission limit, because a write keeps its content while
// it waits for a lagging replica.
func maxHeld() int64 { return memory.Size(160<<20, 1<<30) + 2*memory.Surplus() }

// minServedBytes is the minimum memory for requests. One client's share must hold the two chunks that admission control
// lets through, plus the first bytes of the queued chunks. With less memory, the node would refuse admitted chunks.
const minServedBytes = 96 << 20

// serve joins the mesh and starts the background goroutines.
func (n *Node) serve() error {
	pc := peer.Config{
		Mesh: mesh.Config{
			Cluster: n.cfg.Cluster, Node: n.self, Incarnation: n.backends.id.Incarnation, Role: n.cfg.Role,
			Auth: n.cfg.Auth, Insecure: n.cfg.Insecure, Limits: n.cfg.Limits, Network: n.cfg.Network,
			Links: n.cfg.Links, Eager: n.cfg.Eager, Classes: n.cfg.Classes,
			Channels: n.cfg.Channels, Timing: mesh.Timing{Grace: n.cfg.Grace, Return: n.cfg.Return},
			Now: n.cfg.Now, Audit: n.cfg.Audit, Invited: n.admitGuests(), ForeignNode: n.cfg.ForeignNode,
		},
		Seeds: n.cfg.Seeds, Remembered: n.loadPeers(), Remember: n.savePeers, Layout: &n.layout, Logger: n.log,
		Stall: n.cfg.Stall, Resends: n.cfg.Resends, MaxHeld: maxHeld(), Forward: n.cfg.Forward,
		Handlers: n.handlers(), Host: peerHost{n}, Traces: &n.traces, Adopted: n.layouts.adopt, Voucher: n.replicas.vouch,
	}
	pc.Mesh.Limits.ServedBytes = max(memory.Size(minServedBytes, 512<<20), peer.LoanBytes()+minServedBytes)
	pc.Mesh.Limits.ReplyBytes = memory.Size(64<<20, 256<<20)
	pc.Mesh.Limits.RelayBytes = memory.Size(32<<20, 128<<20)
	for _, b := range n.binds {
		pc.Addresses = append(pc.Addresses, b.Addr)
		pc.Mesh.Listen = append(pc.Mesh.Listen, mesh.Listener{Addr: b.ListenOn(), Table: b.Addr.Table})
	}
	p, err := peer.New(pc)
	if err != nil {
		return err
	}
	n.peer.Store(p)
	if err := n.announce(p); err != nil {
		return err
	}
	n.layouts.startKeeper()
	n.runAll(n.layouts.copies.refresh, n.backends.detector.Run, n.evidence.run, n.admin.outlook.run, n.guard.watchClock,
		n.keyFile.run, n.layouts.followClusterKeys, n.readiness.watchQuorum, n.indexes.run, n.disks.watchDisks, n.runDataServices)
	n.backends.mu.Lock()
	n.backends.followOpenings()
	n.backends.mu.Unlock()
	n.layouts.migrateIfSoleKeeper()
	return nil
}

// runDataServices starts the services that change data or the layout, as soon as the layout is migrated.
func (n *Node) runDataServices(ctx context.Context) {
	if !n.layouts.awaitMigration(ctx) {
		return
	}
	quotas := n.replicas.quotas
	dropRemoved := func(ctx context.Context) { n.settler.DropRemoved(ctx, dropInterval(n.cfg.UploadAge)) }
	n.runAll(n.filler.Run, n.coder.Run, n.settler.Run, dropRemoved, n.healer.Run, n.repairer.Run, n.collector.Run, n.hints.deliverHints,
		n.layouts.maintainMembers, n.layouts.spreadKeepers, n.layouts.fulfillReservations, quotas.run, quotas.prefixes.run, quotas.prefixes.poll,
		n.storeDenyFile)
}

// runAll runs each service on its own goroutine, until the node stops.
func (n *Node) runAll(services ...func(context.Context)) {
	for _, run := range services {
		n.tasks.Go(func() { run(n.running) })
	}
}

// ID returns the node's ID.
func (n *Node) ID() foci.NodeID { return n.self }

// Close stops serving, waits for writes in progress, and closes the backends. It is idempotent.
func (n *Node) Close() error {
	n.closing.Do(func() {
		var errs []error
		n.stop()
		if k := n.layouts.keeper.Load(); k != nil {
			errs = append(errs, k.Close())
		}
		n.replicas.awaiting.Close()
		n.evidence.close() // evidenceFinder.run never ran if the start failed
		if n.beacon != nil {
			errs = append(errs, n.beacon.Close())
		}
		if p := n.peer.Load(); p != nil {
			errs = append(errs, p.Close())
		}
		n.tasks.Wait()
		n.backends.closeOpenings()
		for _, b := range n.backends.list() {
			b.disk.Close()
			errs = append(errs, b.close())
		}
		n.nodeDir.Close()
		n.nodeDir.Detach()
		if n.lock != nil {
			errs = append(errs, n.lock.Close())
		}
		n.closed = errors.Join(errs...)
	})
	return n.closed
}

// handlers returns the handlers of the replica methods. Package peer handles the methods that every
// mesh member serves.
func (n *Node) handlers() []serve.Handler {
	rs := n.replicas
	writes := serve.When(n.layouts.admitsWrite,
		serve.On(asyncIfLocal(rs.put)), serve.On(rs.prepare), // put.go
		serve.On(rs.hint), serve.On(rs.unreferenced), serve.On(rs.removed), serve.On(rs.renumber), // repair.go
		serve.On(async(rs.objectLock)), // object_lock.go
		serve.On(rs.referenced),        // manifests.go
	)
	return append(writes,
		serve.On(async(rs.query)), serve.On(rs.fetch), serve.On(rs.list), serve.On(rs.buckets), serve.On(async(rs.await)), // get.go
		serve.On(rs.versionSet),                                    // version_set.go
		serve.On(async(rs.have)),                                   // put.go
		serve.On(rs.sums), serve.On(rs.objects), serve.On(rs.pull), // repair.go
		serve.On(rs.places), serve.On(rs.pullAt), // prefill.go
		serve.On(rs.inspect),                      // coded.go
		serve.On(rs.changes), serve.On(rs.locate), // changes.go
		serve.On(rs.probe),              // probe.go
		serve.On(rs.usage),              // usage.go
		serve.On(rs.backupKey),          // backup_key.go
		serve.On(rs.openSecret),         // open_secret.go
		serve.On(n.layouts.recoveryKey), // recovery_key.go
		serve.On(n.share),               // share.go
		serve.Unwrap(wire.MethodDistribute, pathfinder.UnwrapDistribute), serve.On(n.forwardCopy), // forwarding.go
		serve.On(n.layouts.serveKeeper), serve.On(n.layouts.change), // keeper_calls.go, layouts.go
		serve.On(func(in *mesh.Incoming, m *wire.Generations) { n.backends.detector.Serve(in, m) }),
	)
}

// layoutChanged notifies the components that depend on the layout.
func (n *Node) layoutChanged() {
	for _, b := range n.backends.list() {
		b.TrackSets()
	}
	n.filler.Wake()
	n.coder.Wake()
	n.settler.Wake()
	n.healer.Wake()
	if k := n.layouts.keeper.Load(); k != nil {
		k.Adopted()
	}
}

// ChangeLayout applies c to the current layout, and commits the result if commit is true.
func (n *Node) ChangeLayout(ctx context.Context, c *layout.Change, commit bool) (*layout.Layout, error) {
	return n.layouts.changeLayout(ctx, commit, "a program in Go", func(l *layout.Snapshot) (*layout.Layout, error) { return l.EditMembers().Change(c, rand.Reader) })
}

// Layout returns the node's current layout, or nil if it has none yet.
func (n *Node) Layout() *layout.Snapshot { return n.layout.Load() }

// SetRates changes the ScrubRate, FillRate and CompactRate limits, including for work in progress.
func (n *Node) SetRates(scrub, fill, compact int64) {
	n.backends.rates.scrub.Store(scrub)
	n.backends.rates.fill.Store(fill)
	n.backends.rates.compact.Store(compact)
	for _, b := range n.backends.stores() {
		b.SetRates(scrub, compact)
	}
}
