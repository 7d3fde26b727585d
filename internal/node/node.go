package node

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/cluster/keeper"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node/antientropy"
	"github.com/foci-store/foci/internal/node/bucketsetup"
	"github.com/foci-store/foci/internal/node/chunkgc"
	"github.com/foci-store/foci/internal/node/diskwatch"
	"github.com/foci-store/foci/internal/node/identity"
	"github.com/foci-store/foci/internal/node/rebalance"
	"github.com/foci-store/foci/internal/node/rollback"
	"github.com/foci-store/foci/internal/node/watchlist"
	"github.com/foci-store/foci/internal/protocol/version"
	"github.com/foci-store/foci/internal/storage/store"
	"github.com/foci-store/foci/internal/transport/beacon"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// Node is a running server.
type Node struct {
	cfg          Config
	log          *slog.Logger
	lock         io.Closer
	id           identity.Identity
	binds        []route.Bind
	layout       layout.Holder
	peer         atomic.Pointer[peer.Peer] // nil until the node starts serving
	beacon       *beacon.Beacon            // nil: no multicast
	reads        *slots                    // one slot per request that [Node.apart] serves
	reports      *slots                    // reports has separate slots for status requests, so blocked reads cannot starve them.
	runningApart apartRequests
	home         *diskwatch.Disk // the disk of the node's own directory
	writeBacks   *slots          // one slot per read repair done for a reader
	tasks        sync.WaitGroup  // goroutines of requests and of the node
	traces       status.Traces
	hinted       chan struct{} // signals that there may be hints to deliver
	repairer     *antientropy.Repairer
	collector    *chunkgc.Collector
	lives        *rollback.Detector
	awaiting     *watchlist.Room // requests of clients that wait for an object to change
	filler       *rebalance.Filler
	settler      *bucketsetup.Settler
	keeper       atomic.Pointer[keeper.Keeper] // nil until the node starts serving
	running      context.Context               // canceled by Close
	stop         context.CancelFunc

	inquiries inquiries
	skew      atomic.Pointer[version.ClockSkew] // non-nil while the clock is skewed
	diverged  atomic.Pointer[diverged]          // non-nil while the layout may have diverged from the cluster's

	recovering atomic.Bool   // true during a keeper recovery
	adopting   atomic.Uint64 // epoch that the backends have adopted or are adopting

	served served
	rates  struct{ scrub, fill, compact atomic.Int64 } // current limits; see SetRates

	closing sync.Once
	closed  error
}

// New opens the node's directory and backends, and starts serving.
//
// It fails with Denied for a directory of another cluster or node, with Busy when another process
// has the directory open, and with Invalid for a configuration that cannot work.
func New(cfg Config) (*Node, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	n := &Node{
		cfg: cfg, log: cfg.Logger, hinted: make(chan struct{}, 1),
		reads:      readSlots(maxReads),
		reports:    readSlots(maxReports),
		awaiting:   watchlist.New(watchlist.MostWaiting),
		writeBacks: newSlots(maxWriteBacks, "too many read repairs are running on this node", 20*time.Millisecond),
	}
	n.log = layout.NamingLogger(n.log, n.layout.Load)
	n.running, n.stop = context.WithCancel(context.Background())
	n.inquiries.init()
	n.home = n.newDisk(cfg.Dir)
	n.SetRates(cfg.ScrubRate, cfg.FillRate, cfg.CompactRate)
	n.filler = rebalance.New(rebalance.Config{Host: rebalanceHost{n}, Log: n.log})
	n.settler = bucketsetup.New(bucketsetup.Config{Host: bucketHost{replicaHost{n}}, Log: n.log})
	n.repairer = antientropy.New(antientropy.Config{Host: repairHost{replicaHost{n}}, Log: event.Of(n.log, event.Repair), Every: cfg.CompareEvery})
	n.collector = chunkgc.New(chunkgc.Config{Host: gcHost{replicaHost{n}}, Log: n.log, Age: cfg.UploadAge, Now: cfg.Now})
	if err := n.start(); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// maxHeld limits the bytes of content that the pending writes of the node's S3 gateway hold in memory.
// The limit is higher than the gateway's own admission limit, because a write keeps its content while
// it waits for a lagging replica.
const maxHeld = 1 << 30

// serve joins the mesh and starts the background goroutines.
func (n *Node) serve() error {
	pc := peer.Config{
		Mesh: mesh.Config{
			Cluster: n.cfg.Cluster, Node: n.id.Node, Incarnation: n.id.Incarnation, Role: n.cfg.Role,
			Auth: n.cfg.Auth, Insecure: n.cfg.Insecure,
			Links: n.cfg.Links, Eager: n.cfg.Eager, Classes: n.cfg.Classes,
			Channels: n.cfg.Channels, Timing: mesh.Timing{Grace: n.cfg.Grace, Return: n.cfg.Return},
			Now: n.cfg.Now,
		},
		Seeds: n.cfg.Seeds, Remembered: n.remembered(), Remember: n.remember, Layout: &n.layout, Logger: n.log,
		Stall: n.cfg.Stall, Resends: n.cfg.Resends, MaxHeld: maxHeld,
		Handlers: n.handlers(), Host: peerHost{n}, Traces: &n.traces, Adopted: n.adopt,
	}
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
	n.startKeeper()
	ctx := n.running
	n.tasks.Go(func() { n.filler.Run(ctx) })
	n.tasks.Go(func() { n.settler.Run(ctx) })
	n.tasks.Go(func() { n.dropNodes(ctx) })
	n.tasks.Go(func() { n.deliverHints(ctx) })
	n.tasks.Go(func() { n.lives.Run(ctx) })
	n.tasks.Go(func() { n.repairer.Run(ctx) })
	n.tasks.Go(func() { n.collector.Run(ctx) })
	n.tasks.Go(func() { n.investigate(ctx) })
	n.tasks.Go(func() { n.watchClock(ctx) })
	return nil
}

// adopt persists a newer layout before the node serves requests under it. It saves the layout in the
// node's directory, and makes each backend reject the writes that were planned before their token
// range last changed owners.
func (n *Node) adopt(s *layout.Snapshot) error {
	if err := n.refuseLayout(s.Layout); err != nil {
		return err
	}
	if err := identity.SaveLayout(n.home.FS(), n.cfg.Dir, identity.LayoutFile, s.Layout); err != nil {
		return err
	}
	n.adopting.Store(uint64(s.Epoch))
	n.openNew(s)
	var forgotten error // a backend that was just opened may have used an epoch that is missing from the history of s
	was := n.layout.Load()
	for _, b := range n.served.list() {
		b.disk.Apply(func() { n.moveOn(b.Backend, was, s) })
		forgotten = cmp.Or(forgotten, s.CheckNotDiscarded(b.Epoch()))
	}
	if forgotten == nil && n.diverged.Swap(nil) != nil {
		_ = n.home.FS().Remove(filepath.Join(n.cfg.Dir, identity.RefusedFile)) // the file may not exist
	}
	return nil
}

// moveOn takes a backend from one layout to the next. If the backend's disk is hung, moveOn runs
// when the disk recovers. By then the node may have adopted a later layout.
func (n *Node) moveOn(b *store.Backend, was, next *layout.Snapshot) {
	sealed := b.Epoch()
	n.adoptLayout(b, next)
	if now := n.layout.Load(); now == nil || now.MoveTo(b.ID()) == nil { // otherwise the backend may hold newer objects
		bucketsetup.ForgetFormer(n.running, n.log, b, was, next, sealed)
	}
}

// diverged records why this node's layout may have diverged from the cluster's. Such a node is out of
// quorum.
type diverged struct {
	err   error
	other foci.Epoch // epoch of the rejected layout
}

// divergence returns why this node's layout may have diverged from the cluster's, or nil.
func (n *Node) divergence() error {
	if p := n.diverged.Load(); p != nil {
		return p.err
	}
	return nil
}

// refuseLayout returns an error if the node must not adopt l. If either l or the current layout may
// have lost committed changes, the node stays out of quorum until the keepers are recovered, even
// across restarts.
func (n *Node) refuseLayout(l *layout.Layout) error {
	now := n.layout.Load()
	if now == nil {
		return nil
	}
	if err := n.divergence(); err != nil && l.Lineage == now.Lineage {
		return err
	}
	err := l.Follows(now.Layout)
	for _, b := range n.served.list() {
		err = cmp.Or(err, l.CheckNotDiscarded(b.Epoch()))
	}
	switch {
	case err == nil:
	case n.cfg.Role != foci.RoleData && foci.KindOf(err) == foci.NotReady && l.Epoch > now.Epoch:
		return nil // this node stores nothing under either layout
	case foci.KindOf(err) != foci.NotReady || n.cfg.Role != foci.RoleData:
		n.log.Warn("another node's layout is refused", "epoch", now.Epoch, "other", l.Epoch, "err", err)
	case n.markDiverged(err, l.Epoch):
		if err := identity.SaveLayout(n.home.FS(), n.cfg.Dir, identity.RefusedFile, l); err != nil {
			n.log.Warn("cannot save the layout conflict: after a restart this node counts toward quorums until it sees the other layout again", "err", err)
		}
	}
	return err
}

// markDiverged takes the node out of quorum because its layout may have diverged. It returns false if a
// divergence was already recorded.
func (n *Node) markDiverged(err error, other foci.Epoch) bool {
	if !n.diverged.CompareAndSwap(nil, &diverged{err, other}) {
		return false
	}
	event.Of(n.log, event.Role).Error("this node is out of quorum: its layout may differ from the cluster's", "epoch", n.layout.Epoch(), "other", other, "err", err)
	return true
}

// refuseAgain rechecks the rejected layout that kept the node out of quorum before its restart.
func (n *Node) refuseAgain() {
	l, err := identity.LoadLayout(n.home.FS(), n.cfg.Dir, identity.RefusedFile)
	now := n.layout.Load()
	switch {
	case err != nil:
		n.log.Warn("this node counts toward quorums until it sees a conflicting layout", "err", err)
	case l != nil && now != nil && l.Epoch >= now.Epoch && !identity.SameLayout(l, now.Layout):
		_ = n.refuseLayout(l) // refuseLayout logs the reason
	}
}

// ID returns the node's ID.
func (n *Node) ID() foci.NodeID { return n.id.Node }

// Close stops serving, waits for writes in progress, and closes the backends. It is idempotent.
func (n *Node) Close() error {
	n.closing.Do(func() {
		var errs []error
		n.stop()
		if k := n.keeper.Load(); k != nil {
			errs = append(errs, k.Close())
		}
		n.awaiting.Close()
		n.inquiries.close() // investigate never ran if the start failed
		if n.beacon != nil {
			errs = append(errs, n.beacon.Close())
		}
		if p := n.peer.Load(); p != nil {
			errs = append(errs, p.Close())
		}
		n.tasks.Wait()
		for _, b := range n.served.list() {
			b.disk.Close()
			errs = append(errs, b.Close())
		}
		n.home.Close()
		if n.lock != nil {
			errs = append(errs, n.lock.Close())
		}
		n.closed = errors.Join(errs...)
	})
	return n.closed
}
