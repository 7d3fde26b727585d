package client_test

import (
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/node"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testports"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/network"
)

// twoNetworks is a cluster of three nodes that use table 0 among themselves. Clients use table 1,
// where they reach each node through a tap.
type twoNetworks struct {
	*cluster
	taps       [3]tap
	armed      atomic.Bool // armed is true until one tap has stopped.
	credential string
}

// tap is a TCP proxy that counts the bytes on their way to a node, and can interrupt them.
type tap struct {
	received atomic.Int64
	holdAt   atomic.Int64 // holdAt is the value of received at which the tap stops passing bytes
	holding  chan *tap    // holding receives the tap when it stops.
	armed    *atomic.Bool // armed is shared by all taps, so that only one of them stops.
	node     int

	mu      sync.Mutex
	resumed chan struct{} // resumed is not nil while the tap holds all bytes back.
	refuses bool
	conns   []net.Conn
}

func newTwoNetworks(t *testing.T, change func(i int, cfg *node.Config)) *twoNetworks {
	c, holding := &twoNetworks{}, make(chan *tap, 1)
	var listen [3]netip.AddrPort
	c.cluster = newClusterIn(t, [][]foci.Table{{0, 1}, {0, 1}, {0, 1}}, 3, func(i int, cfg *node.Config) {
		addrs := cfg.Layout.Nodes[i].Addrs
		if !listen[i].IsValid() {
			listen[i] = netip.MustParseAddrPort(testports.Addr(t))
			c.taps[i].node, c.taps[i].holding, c.taps[i].armed = i, holding, &c.armed
			c.taps[i].serve(t, addrs[1].HostPort(), listen[i].String())
		}
		cfg.Addresses = []route.Bind{{Addr: addrs[0]}, {Addr: addrs[1], Listen: listen[i]}}
		cfg.CompareEvery = -1 // Anti-entropy must not supply a copy that forwarding has lost.
		if change != nil {
			change(i, cfg)
		}
	})
	return c
}

// connect returns a client on table 1, after all links between the client and the nodes are up.
func (c *twoNetworks) connect(t *testing.T, cfg client.Config) *client.Client {
	t.Helper()
	for _, n := range c.Nodes {
		for _, other := range c.Nodes {
			soon(t, "the nodes are linked", func() bool { return n == other || linkUp(n, other.ID()) })
		}
	}
	cfg.Remotes, cfg.Timeout = c.remotesIn(1), time.Minute
	if cfg.Credential == "" {
		cfg.Credential = c.credential
	}
	if cfg.Stall == 0 {
		cfg.Stall = time.Minute // A slow machine must not cause resends.
	}
	conn := (&cluster{c.Cluster, t}).dialWith(cfg)
	checked(peer.Nodes(t.Context(), conn))(t)
	soon(t, "the client is linked", func() bool { return linksUp(conn) == len(c.Nodes) })
	c.awaitSameLayout(t)
	return conn
}

// awaitSameLayout waits until all nodes have the same layout. A node refuses a request from a newer
// layout, and the client would then send the content again.
func (c *twoNetworks) awaitSameLayout(t *testing.T) {
	t.Helper()
	soon(t, "all nodes have the same layout", func() bool {
		epoch := c.Nodes[0].Layout().Epoch
		return c.Nodes[1].Layout().Epoch == epoch && c.Nodes[2].Layout().Epoch == epoch
	})
}

// sentDuring returns how many bytes the nodes receive on table 1 while f runs.
func (c *twoNetworks) sentDuring(f func()) (n int64) {
	for i := range c.taps {
		n -= c.taps[i].received.Load()
	}
	f()
	for i := range c.taps {
		n += c.taps[i].received.Load()
	}
	return n
}

// records returns the number of records in each group.
func (c *twoNetworks) records() (byGroup [3]uint64) {
	for _, n := range c.Nodes {
		for _, b := range n.Status().Backends {
			byGroup[b.Group-1] += b.Records
		}
	}
	return byGroup
}

// awaitRecords waits until each group has exactly added more records than it had before.
func (c *twoNetworks) awaitRecords(t *testing.T, before [3]uint64, added uint64) {
	t.Helper()
	want := [3]uint64{before[0] + added, before[1] + added, before[2] + added}
	testwait.Until(t, time.Minute, "each group has each record once", func() error {
		if got := c.records(); got != want {
			return foci.Errorf(foci.Internal, "the groups have %v records, want %v", got, want)
		}
		return nil
	})
}

// holdForwarder starts a write, and returns the first tap that receives the given number of bytes.
// That tap passes nothing more until resume is called.
func (c *twoNetworks) holdForwarder(t *testing.T, bytes int64, start func()) *tap {
	t.Helper()
	for i := range c.taps {
		c.taps[i].holdAt.Store(c.taps[i].received.Load() + bytes)
	}
	c.armed.Store(true)
	start()
	select {
	case held := <-c.taps[0].holding:
		t.Cleanup(held.resume)
		return held
	case <-time.After(time.Minute):
		t.Fatal("no node has received the content")
		return nil
	}
}

func (p *tap) serve(t *testing.T, at, to string) {
	ln := checked(network.Listen(bubble.Net(t), at))(t)
	var all sync.WaitGroup
	all.Go(func() {
		for {
			in, err := ln.Accept()
			if err != nil {
				return
			}
			out, err := bubble.Net(t).Dial(t.Context(), "tcp", to)
			if err != nil {
				_ = in.Close()
				continue
			}
			p.mu.Lock()
			p.conns = append(p.conns, in, out)
			refuses := p.refuses
			p.mu.Unlock()
			if refuses {
				p.disconnect()
			}
			all.Go(func() { p.carry(in, out, true) })
			all.Go(func() { p.carry(out, in, false) })
		}
	})
	t.Cleanup(func() {
		_ = ln.Close()
		p.resume()
		p.disconnect()
		all.Wait()
	})
}

func (p *tap) carry(from io.ReadCloser, to io.WriteCloser, toNode bool) {
	defer from.Close()
	defer to.Close()
	for buf := make([]byte, 64<<10); ; {
		n, err := from.Read(buf)
		p.mu.Lock()
		if toNode {
			if total := p.received.Add(int64(n)); p.armed.Load() && total >= p.holdAt.Load() && p.armed.CompareAndSwap(true, false) {
				p.resumed = make(chan struct{})
				p.holding <- p
			}
		}
		resumed := p.resumed
		p.mu.Unlock()
		if resumed != nil {
			<-resumed
		}
		if _, writeErr := to.Write(buf[:n]); err != nil || writeErr != nil {
			return
		}
	}
}

// disconnect closes the tap's connections, and refuses new connections until resume is called.
func (p *tap) disconnect() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, conn := range p.conns {
		_ = conn.Close()
	}
	p.conns, p.refuses = nil, true
}

// resume lets the tap work again. The bytes that it held back arrive late.
func (p *tap) resume() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.resumed != nil {
		close(p.resumed)
	}
	p.resumed, p.refuses = nil, false
}
