// Package network is the interface through which Foci opens TCP connections and listeners. Programs use the
// operating system's network, and tests in simulated time use an in-memory network.
//
// The package has no state and starts no goroutine.
package network

import (
	"context"
	"net"
	"time"
)

// Network opens connections and listeners. The arguments and errors are those of [net.Dial] and [net.Listen].
type Network interface {
	Dial(ctx context.Context, network, addr string) (net.Conn, error)
	Listen(ctx context.Context, network, addr string) (net.Listener, error)
}

// OS is the operating system's network.
type OS struct{}

// keepAlive keeps idle connections alive in stateful firewalls, and detects dead hosts within a minute.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 30 * time.Second, Interval: 10 * time.Second, Count: 3}

// Dial implements [Network].
func (OS) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	d := net.Dialer{KeepAliveConfig: keepAlive}
	return d.DialContext(ctx, network, addr)
}

// Listen implements [Network].
func (OS) Listen(ctx context.Context, network, addr string) (net.Listener, error) {
	c := net.ListenConfig{KeepAliveConfig: keepAlive}
	return c.Listen(ctx, network, addr)
}

// OrOS returns n, or [OS] if n is nil.
func OrOS(n Network) Network {
	if n == nil {
		return OS{}
	}
	return n
}

// Listen opens a TCP listener on n, or on [OS] if n is nil.
func Listen(n Network, addr string) (net.Listener, error) {
	return OrOS(n).Listen(context.Background(), "tcp", addr)
}

// DialFunc is a [Network] that dials with a function, and listens on the operating system's network.
type DialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

// Dial implements [Network].
func (f DialFunc) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return f(ctx, network, addr)
}

// Listen implements [Network].
func (DialFunc) Listen(ctx context.Context, network, addr string) (net.Listener, error) {
	return OS{}.Listen(ctx, network, addr)
}

// DialWithin returns a function that dials on n, or on [OS] if n is nil, and gives up after timeout.
func DialWithin(n Network, timeout time.Duration) DialFunc {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return OrOS(n).Dial(ctx, network, addr)
	}
}
