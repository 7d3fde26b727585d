package server

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/server/settings"
	"github.com/foci-store/foci/internal/transport/interfaces"
	"github.com/foci-store/foci/internal/transport/network"
)

// This file binds the listeners of S3, the console and the metrics to exactly the addresses that the operator has asked for.

const (
	ipv4Loopback = "127.0.0.1"
	// rebindInterval is the time between two attempts to bind an address that the machine lacks.
	rebindInterval = time.Second
)

// exactNetwork opens listeners that stay within the family of their address. Package net would also accept IPv6 at
// 0.0.0.0, which would expose a machine whose NAT covers only IPv4.
type exactNetwork struct {
	network.Network
	// hosts, unless it is empty, replaces the empty host of an address such as :9000.
	hosts []string
}

// hostsOf returns loopback and the hosts at which the node listens for its peers. It returns nil unless
// c.FollowsAddresses is set and one of those hosts is not a loopback address.
func hostsOf(c *settings.Node) (hosts []string) {
	for _, a := range c.Addresses {
		bind, _ := route.ParseBind(a.Addr, a.Listen) // The settings have been validated.
		if host, _, _ := net.SplitHostPort(bind.ListenOn()); settings.IsExposed(bind.ListenOn()) && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	if !c.FollowsAddresses || hosts == nil {
		return nil
	}
	hosts = append(hosts, ipv4Loopback)
	return slices.DeleteFunc(slices.Clone(hosts), func(host string) bool { // A wildcard already binds the port on all addresses of its family.
		wildcard := map[string]string{"tcp4": "0.0.0.0", "tcp6": "::"}[familyOf(host)]
		return host != wildcard && slices.Contains(hosts, wildcard)
	})
}

// isWildcard reports whether a listen address names no particular host.
func isWildcard(listen string) bool {
	host, _, err := net.SplitHostPort(listen)
	return err == nil && (host == "" || net.ParseIP(host).IsUnspecified())
}

// familyOf returns the name of the network that has only the family of a host.
func familyOf(host string) string {
	switch ip, err := netip.ParseAddr(host); {
	case err != nil:
		return "tcp"
	case ip.Unmap().Is4():
		return "tcp4"
	}
	return "tcp6"
}

// hostsFor returns the hosts to which a listener is bound. The empty host stands for all addresses.
func (n exactNetwork) hostsFor(host string) []string {
	if host == "" && n.hosts != nil {
		return n.hosts
	}
	return []string{host}
}

// Listen implements [network.Network].
func (n exactNetwork) Listen(ctx context.Context, _, addr string) (net.Listener, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	hosts := n.hostsFor(host)
	if len(hosts) == 1 {
		return n.bind(ctx, hosts[0], port)
	}
	var bound []net.Listener
	var missing []string
	for _, host := range hosts {
		if slices.ContainsFunc(bound, func(l net.Listener) bool { return l.Addr().String() == net.JoinHostPort(host, port) }) {
			continue // A host name has already bound this address.
		}
		switch l, err := n.bind(ctx, host, port); {
		case err == nil:
			bound = append(bound, l)
			_, port, _ = net.SplitHostPort(l.Addr().String()) // The first listener resolves port 0.
		case interfaces.Lacks(err) && host != ipv4Loopback: // A node with several networks must start even if one of them is down.
			missing = append(missing, host)
		default:
			for _, l := range bound {
				err = errors.Join(err, l.Close())
			}
			return nil, err
		}
	}
	m := newMergedListener(bound[0].Addr())
	for _, l := range bound {
		m.tasks.Go(func() { m.forward(l) })
	}
	for _, host := range missing {
		m.tasks.Go(func() {
			for wait.For(m.open, rebindInterval) {
				if l, err := n.bind(m.open, host, port); err == nil {
					m.forward(l)
				}
			}
		})
	}
	return m, nil
}

func (n exactNetwork) bind(ctx context.Context, host, port string) (net.Listener, error) {
	return n.Network.Listen(ctx, familyOf(host), net.JoinHostPort(host, port))
}

// mergedListener accepts the connections of several listeners, each of which has a goroutine.
type mergedListener struct {
	addr     net.Addr
	open     context.Context // open ends when the listener closes.
	stop     context.CancelFunc
	tasks    sync.WaitGroup
	accepted chan accepted
}

type accepted struct {
	conn net.Conn
	err  error
}

func newMergedListener(addr net.Addr) *mergedListener {
	m := &mergedListener{addr: addr, accepted: make(chan accepted)}
	m.open, m.stop = context.WithCancel(context.Background())
	return m
}

// forward passes on the results of l until m closes, and returns when l has released its port.
func (m *mergedListener) forward(l net.Listener) {
	closed := make(chan struct{})
	context.AfterFunc(m.open, func() {
		_ = l.Close() // Nobody else closes l.
		close(closed)
	})
	for {
		conn, err := l.Accept()
		select {
		case m.accepted <- accepted{conn, err}:
		case <-closed:
			if err == nil {
				_ = conn.Close() // Nothing was sent.
			}
			return
		}
	}
}

// Accept implements [net.Listener].
func (m *mergedListener) Accept() (net.Conn, error) {
	select {
	case a := <-m.accepted:
		return a.conn, a.err
	case <-m.open.Done():
		return nil, net.ErrClosed
	}
}

// Close implements [net.Listener].
func (m *mergedListener) Close() error {
	m.stop()
	m.tasks.Wait()
	return nil
}

// Addr returns the address of the first listener.
func (m *mergedListener) Addr() net.Addr { return m.addr }
