package mesh

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/testing/testmain"
	"github.com/foci-store/foci/internal/transport/network"
)

// breaker dials, and breaks what leads to one address.
type breaker struct {
	mu     sync.Mutex
	broken string // address; "": none
	conns  map[string][]net.Conn
}

func (b *breaker) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if addr == b.broken {
		return nil, errors.New("the network is broken")
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err == nil {
		b.conns[addr] = append(b.conns[addr], conn)
	}
	return conn, err
}

// breaks resets all connections to an address, and lets none be opened.
func (b *breaker) breaks(addr string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.broken = addr
	for _, conn := range b.conns[addr] {
		_ = conn.(*net.TCPConn).SetLinger(0)
		_ = conn.Close()
	}
}

// TestTablesOfAClass breaks the route table that a class prefers, under load. The class
// takes the next one and returns later, its old channels close, and no request fails.
func TestTablesOfAClass(t *testing.T) {
	server := startNode(t, 1, func(c *Config) {
		c.Listen = []Listener{{Addr: "127.0.0.1:0", Table: 0}, {Addr: "127.0.0.1:0", Table: 1}}
	})
	net := &breaker{conns: map[string][]net.Conn{}}
	client := startClient(t, func(c *Config) {
		c.Network, c.Timing.PingEvery, c.Timing.Return = network.DialFunc(net.dial), 100*time.Millisecond, 300*time.Millisecond
		c.Classes[foci.Reg].Tables = foci.TablesInOrder(1, 0)
	})
	slow, fast := addrOf(server.Addrs()[0].String()), addrOf(server.Addrs()[1].String())
	fast.Table = 1
	l, err := client.AddPeer(Peer{Node: server.id, Addrs: at(slow.HostPort()), Eager: true})
	if err != nil {
		t.Fatal(err)
	}
	waitFor(t, "a channel", l.Up)
	if _, err = client.AddPeer(Peer{Node: server.id, Addrs: append(at(slow.HostPort()), fast)}); err != nil {
		t.Fatal(err)
	}
	only := func(table foci.Table) func() bool {
		return func() bool {
			n := 0
			for _, ch := range l.Stats().Channels {
				if ch.Class == foci.Reg && ch.Age > 0 {
					if n++; ch.Peer.Table != table {
						return false
					}
				}
			}
			return n > 0
		}
	}
	load := newResetLoad(t, l)
	waitFor(t, "table 1 to be used", only(1))
	for range testmain.Size(2, 3) {
		net.breaks(fast.HostPort())
		waitFor(t, "table 0 to be used", only(0))
		net.breaks("")
		waitFor(t, "table 1 to be used again", only(1))
	}
	load.end()
}

// TestDialByAnotherTable dials a peer whose only known table is broken by an address in
// another one. When the first table works again, both are pinged.
func TestDialByAnotherTable(t *testing.T) {
	server := startNode(t, 1, func(c *Config) {
		c.Listen = []Listener{{Addr: "127.0.0.1:0", Table: 0}, {Addr: "127.0.0.1:0", Table: 1}}
	})
	first, second := addrOf(server.Addrs()[0].String()), addrOf(server.Addrs()[1].String())
	net := &breaker{conns: map[string][]net.Conn{}, broken: first.HostPort()}
	client := startClient(t, func(c *Config) { c.Network = network.DialFunc(net.dial) })
	l, err := client.AddPeer(Peer{Node: server.id, Addrs: at(first.HostPort()), Eager: true})
	if err != nil {
		t.Fatal(err)
	}
	second.Table = 1
	if _, err := client.Dial(t.Context(), second, true); err != nil {
		t.Fatal(err)
	}
	net.breaks("")
	waitFor(t, "pings by both tables", func() bool {
		pinged := map[foci.Table]bool{}
		for _, ch := range l.Stats().Channels {
			if ch.Class == foci.Ping && ch.Age > 0 {
				pinged[ch.Peer.Table] = true
			}
		}
		return len(pinged) == 2
	})
}
