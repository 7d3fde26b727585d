package mesh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/transport/network"
)

// pipeNet connects nodes through pipes, for tests that run in bubble.Test.
type pipeNet struct {
	// buffered lets both sides write at the same time, as they do at the end of a TLS handshake.
	buffered bool

	mu        sync.Mutex
	listeners map[string]func(net.Conn) bool // listeners holds the accept function for each address.
}

// start starts a node that dials through the pipes and has a listener in route table 0.
func (p *pipeNet) start(t *testing.T, n byte, change ...func(*Config)) *node {
	t.Helper()
	nd := startNode(t, n, append([]func(*Config){p.attach}, change...)...)
	nd.addr = p.listen(nd, 0)
	return nd
}

// attach makes a process dial through the pipes. It also sets the incarnation to 1, because the default
// is derived from the real clock and would be far ahead of the fake clock.
func (p *pipeNet) attach(c *Config) {
	c.Listen, c.Network, c.Incarnation = nil, network.DialFunc(p.dial), 1
}

// listen gives a node a listener in a route table, and returns the listener's address.
func (p *pipeNet) listen(nd *node, table foci.Table) string {
	addr := fmt.Sprintf("127.0.%d.%d:1025", table, nd.id[0])
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listeners == nil {
		p.listeners = map[string]func(net.Conn) bool{}
	}
	p.listeners[addr] = func(conn net.Conn) bool {
		return nd.startTask(func() { nd.accept(conn, table, nd.handshakes.Enter(conn)) })
	}
	return addr
}

// unlisten refuses further connections to an address.
func (p *pipeNet) unlisten(addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.listeners, addr)
}

func (p *pipeNet) dial(_ context.Context, _, addr string) (net.Conn, error) {
	p.mu.Lock()
	serve := p.listeners[addr]
	p.mu.Unlock()
	near, far := net.Pipe()
	if serve == nil || !serve(far) {
		return nil, errors.New("connection refused")
	}
	if p.buffered {
		return withBuffers(near), nil
	}
	return delayedConn{near}, nil
}

// withBuffers puts a buffer for one write in each direction in front of conn.
func withBuffers(conn net.Conn) net.Conn {
	outer, inner := net.Pipe()
	pass := func(dst, src net.Conn) {
		_, _ = io.Copy(dst, src)
		_ = dst.Close()
	}
	go pass(conn, inner)
	go pass(inner, conn)
	return outer
}

// delayedConn delays each write a little, so that a round trip takes time on the fake clock.
type delayedConn struct{ net.Conn }

func (c delayedConn) Write(p []byte) (int, error) {
	time.Sleep(100 * time.Microsecond)
	return c.Conn.Write(p)
}
