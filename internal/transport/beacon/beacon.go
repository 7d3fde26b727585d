package beacon

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// Host is the mesh member that a Beacon announces.
type Host interface {
	// Self returns this node's current route entry.
	Self() wire.Route
	// Alone reports whether no link is up. A node without links announces itself more often.
	Alone() bool
	// Hint receives each new announcement of another node. It must return quickly.
	Hint(wire.Route)
}

// Config configures a Beacon.
type Config struct {
	Group netip.AddrPort // multicast address and port
	// Keys returns the beacon keys, which are derived from the current cluster keys with [KeyLabel].
	// The first key signs outgoing packets, and any key validates incoming ones.
	Keys    func() [][32]byte
	Cluster string
	Node    foci.NodeID

	Host Host

	Logger *slog.Logger // nil = silent
}

// initialSchedule is the schedule of the first announcements. There are several because
// packets can be lost.
var initialSchedule = []time.Duration{0, 100 * time.Millisecond, 300 * time.Millisecond, time.Second}

const (
	intervalAlone  = 10 * time.Second
	intervalLinked = time.Minute
)

// Beacon announces a node by multicast and listens for other nodes.
type Beacon struct {
	cfg    Config
	log    *slog.Logger
	socket socket
	ctx    context.Context
	stop   context.CancelFunc
	tasks  sync.WaitGroup

	mu    sync.Mutex
	guard guard // guarded by mu
}

// ParseGroup reads a multicast address and port, like 239.1.2.3:1026 or
// [ff05::1:3]:1026.
func ParseGroup(s string) (netip.AddrPort, error) {
	g, err := netip.ParseAddrPort(s)
	if err == nil && (!g.Addr().IsMulticast() || g.Port() == 0 || g.Addr().Is4In6()) {
		err = errors.New("not a multicast address, or the port is missing")
	}
	if err != nil {
		return g, &foci.Error{Kind: foci.Invalid, Where: "multicast " + foci.Clip(s), Err: err, Msg: "cannot be used", Fix: "want IP:port, like 239.17.19.23:1026 or [ff05::f0c1]:1026"}
	}
	return g, nil
}

// New joins the multicast group on all interfaces and starts announcing this node. It fails with
// Invalid if it cannot join the group on any interface.
func New(cfg Config) (*Beacon, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	b := &Beacon{cfg: cfg, log: cfg.Logger}
	b.guard = guard{cfg: &b.cfg}
	b.ctx, b.stop = context.WithCancel(context.Background())
	var err error
	if b.socket, err = listen(b.ctx, cfg.Group); err == nil {
		if err = b.socket.join(); err != nil {
			_ = b.socket.Close() // nothing was received on it
		}
	}
	if err != nil {
		b.stop()
		return nil, &foci.Error{
			Kind: foci.Invalid, Op: "multicast", Where: cfg.Group.String(), Msg: "the multicast group cannot be joined", Err: err,
			Fix: "check that an interface supports multicast and that the port is free",
		}
	}
	b.tasks.Go(b.receive)
	b.tasks.Go(b.announce)
	return b, nil
}

// Close ends the announcements.
func (b *Beacon) Close() error {
	b.stop()
	err := b.socket.Close()
	b.tasks.Wait()
	return err
}

// Counters returns the packet counters.
func (b *Beacon) Counters() Counters {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.guard.count
}

// announce sends the announcements until Close.
func (b *Beacon) announce() {
	began := time.Now()
	for n := 0; ; n++ {
		var wait time.Duration
		switch {
		case n < len(initialSchedule):
			wait = time.Until(began.Add(initialSchedule[n]))
		case b.cfg.Host.Alone():
			wait = intervalAlone/2 + rand.N(intervalAlone)
		default:
			wait = intervalLinked/2 + rand.N(intervalLinked)
		}
		select {
		case <-b.ctx.Done():
			return
		case <-time.After(wait):
		}
		p := seal(&b.cfg.Keys()[0], &wire.Beacon{Time: time.Now().UnixNano(), Nonce: rand.Uint64(), Cluster: b.cfg.Cluster, Route: b.cfg.Host.Self()})
		if err := b.socket.send(p); err != nil && b.ctx.Err() == nil {
			b.log.Warn("cannot send a multicast beacon", "group", b.cfg.Group, "err", err)
			continue
		}
		b.mu.Lock()
		b.guard.count.Sent++
		b.mu.Unlock()
	}
}

// receive handles incoming packets until Close.
func (b *Beacon) receive() {
	var buf [wire.MaxBeacon + 1]byte
	for {
		n, from, err := b.socket.receive(buf[:])
		switch {
		case errors.Is(err, net.ErrClosed) || b.ctx.Err() != nil:
			return
		case err != nil:
			b.log.Warn("cannot receive beacons", "group", b.cfg.Group, "err", err)
			select {
			case <-b.ctx.Done():
			case <-time.After(time.Second):
			}
			continue
		}
		b.mu.Lock()
		r := b.guard.validate(buf[:n], from, time.Now())
		b.mu.Unlock()
		if r != nil {
			b.cfg.Host.Hint(*r)
		}
	}
}
