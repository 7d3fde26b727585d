package mesh

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/network"
)

// podNet is a network of pipes with IP addresses and DNS. A dial to an unused IP address hangs.
type podNet struct {
	t *testing.T

	mu    sync.Mutex
	names map[string]string // names maps DNS names to IP addresses.
	pods  map[string]pod    // pods maps IP addresses to listeners.
	dials []string          // dials lists the hosts that node 1 has dialled.
}

type pod struct {
	*node
	table foci.Table
}

// podConn is a pipe with a remote IP address. After either end's pod has vanished, writes are lost.
type podConn struct {
	net.Conn
	remote string
	lost   func() bool
}

func (c podConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.remote + ":1025"))
}

func (c podConn) Write(b []byte) (int, error) {
	if c.lost() {
		return len(b), nil
	}
	return delayedConn{c.Conn}.Write(b)
}

var podName = route.Address{Host: "n2.test", Port: 1025, Family: route.IPv4}

// startPods starts node 1, and gives it a link to node 2 by a DNS name. The argument cached is the IP
// address to which the name resolves. If cached is empty, the name does not resolve.
func startPods(t *testing.T, cached string) (*podNet, *node, *Link) {
	p := &podNet{t: t, names: map[string]string{podName.Host: cached}, pods: map[string]pod{}}
	first := p.start(1, 1, "10.0.0.1")
	l, err := first.AddPeer(Peer{Node: nodeID(2), Addrs: []route.Address{podName}, Eager: true})
	if err != nil {
		t.Fatal(err)
	}
	return p, first, l
}

// start starts a node with the default timeouts at an IP address.
func (p *podNet) start(n byte, inc foci.Incarnation, ip string) *node {
	nd := startNode(p.t, n, func(c *Config) {
		c.Listen, c.Incarnation, c.Timing = nil, inc, Timing{}
		c.Network = network.DialFunc(func(ctx context.Context, _, addr string) (net.Conn, error) { return p.dial(ctx, ip, addr) })
	})
	nd.addr = ip + ":1025"
	p.place(ip, pod{node: nd})
	return nd
}

func (p *podNet) place(ip string, at pod) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pods[ip] = at
}

func (p *podNet) at(ip string) pod {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pods[ip]
}

func (p *podNet) dialled(host string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Contains(p.dials, host)
}

func (p *podNet) dial(ctx context.Context, from, addr string) (net.Conn, error) {
	host, _, _ := strings.Cut(addr, ":")
	p.mu.Lock()
	if from == "10.0.0.1" {
		p.dials = append(p.dials, host)
	}
	if ip, isName := p.names[host]; isName {
		host = ip
	}
	p.mu.Unlock()
	if host == "" {
		return nil, errors.New("no such host")
	}
	to := p.at(host)
	lost := func() bool { return p.at(host).node == nil || p.at(from).node == nil }
	near, far := net.Pipe()
	accepted := podConn{far, from, lost}
	if to.node == nil || lost() || !to.startTask(func() { to.accept(accepted, to.table, to.handshakes.Enter(accepted)) }) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return podConn{near, host, lost}, nil
}

// servesWithin fails the test unless a request reaches an incarnation after a delay on the fake clock.
func servesWithin(t *testing.T, l *Link, inc foci.Incarnation, delay time.Duration) {
	t.Helper()
	<-time.After(delay)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := l.Call(ctx, foci.Reg, methodNull, nil, nil); err != nil || l.Peer().Incarnation != inc {
		t.Fatalf("after %v, the link leads to incarnation %d: %v", delay, l.Peer().Incarnation, err)
	}
}

func TestReplacedNodeIsReachedDespiteStaleDNS(t *testing.T) {
	for name, cached := range map[string]string{"black hole": "10.0.0.2", "no record": "", "another node": "10.0.0.3", "this node": "10.0.0.1"} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				p, first, l := startPods(t, cached)
				p.start(3, 1, "10.0.0.3")
				<-time.After(time.Minute) // The backoff reaches its maximum.
				connect(t, p.start(2, 2, "10.0.0.22"), first, true)
				servesWithin(t, l, 2, 500*time.Millisecond)
			})
		})
	}
}

func TestRestartClosesChannelsToAVanishedProcess(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, first, l := startPods(t, "10.0.0.2")
		p.start(2, 1, "10.0.0.2")
		servesWithin(t, l, 1, 30*time.Second)
		p.place("10.0.0.2", pod{})
		connect(t, p.start(2, 2, "10.0.0.22"), first, true)
		servesWithin(t, l, 2, 500*time.Millisecond)
	})
}

// reportLocation gives a node the location of node 2, as node 9 would.
func reportLocation(to *node, table foci.Table, ip string) {
	at := wire.Location{Node: nodeID(2), Incarnation: 1, Table: table, IP: netip.MustParseAddr(ip)}
	to.AddLocation(&Identity{Node: nodeID(9), Addr: "10.0.0.9:1025"}, at)
}

func TestLocationJoinsADialThatHangs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, first, l := startPods(t, "10.0.0.2")
		p.start(2, 1, "10.0.0.22")
		<-time.After(10 * time.Millisecond) // The link does not abandon a dial that is this young.
		reportLocation(first, 0, "10.0.0.22")
		servesWithin(t, l, 1, 500*time.Millisecond)
	})
}

func TestWrongLocationsOpenNoChannel(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, first, l := startPods(t, "")
		p.start(3, 1, "10.0.0.3")
		second := p.start(2, 1, "10.0.0.22")
		p.place("10.1.0.22", pod{second, 1})
		reportLocation(first, 1, "10.0.0.22")
		for _, ip := range []string{"10.0.0.3", "10.1.0.22", "10.0.0.99"} {
			reportLocation(first, 0, ip)
			<-time.After(30 * time.Second)
			if err := l.LastErr(); !p.dialled(ip) || l.Up() || !strings.Contains(err.Error(), "no such host") {
				t.Errorf("%s: dialled %v, link %v, error %v", ip, p.dialled(ip), l.State(), err)
			}
		}
		if p.dialled("10.0.0.22") {
			t.Error("a location of another route table was dialled")
		}
	})
}

func TestWorkingNameNeedsNoLocation(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, first, l := startPods(t, "10.0.0.2")
		p.start(2, 1, "10.0.0.2")
		<-time.After(30 * time.Second)
		reportLocation(first, 0, "10.0.0.99")
		servesWithin(t, l, 1, time.Second)
		if p.dialled("10.0.0.99") {
			t.Error("the location was dialled although the name works")
		}
	})
}

// TestSeedBehindALoadBalancer covers a link whose first address leads to another node on the next dial.
func TestSeedBehindALoadBalancer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		p, first, l := startPods(t, "10.0.0.2")
		p.place("10.96.0.1", pod{node: p.start(2, 1, "10.0.0.22")})
		if _, err := first.Dial(t.Context(), addrOf("10.96.0.1:1025"), true); err != nil {
			t.Fatal(err)
		}
		servesWithin(t, l, 1, time.Second)
		if got := first.Locations(nodeID(2)); len(got) > 0 {
			t.Errorf("the load balancer became a location: %v", got)
		}
		p.place("10.96.0.1", pod{node: p.start(3, 1, "10.0.0.3")})
		reportLocation(first, 0, "10.0.0.22")
		if _, err := l.Call(t.Context(), foci.Bulk, methodNull, nil, nil); err != nil {
			t.Error(err)
		}
	})
}
