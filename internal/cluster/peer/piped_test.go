package peer_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/frame"
	"github.com/foci-store/foci/internal/transport/handshake"
	"github.com/foci-store/foci/internal/transport/mesh"
	"github.com/foci-store/foci/internal/transport/stream"
)

// newPipedReplicas is like newReplicas, but connects through pipes, for tests that run in
// bubble.Test. These replicas cannot be stopped or restarted.
func newPipedReplicas(t *testing.T, n int, serve func(r int, in *mesh.Incoming) bool) *replicas {
	t.Helper()
	rs := planReplicas(t, n, 1025, serve)
	var host pipeHost
	t.Cleanup(host.tasks.Wait) // a channel ends when the peer closes its end of the pipe
	var accept []func(net.Conn)
	for i, node := range rs.layout.Load().Nodes {
		accept = append(accept, host.acceptor(node.ID, func(in *mesh.Incoming) { rs.handle(i, in) }))
	}
	var dials atomic.Int32
	rs.dial = func(_ context.Context, _, addr string) (net.Conn, error) {
		i := slices.Index(rs.addrs, addr)
		if i < 0 {
			return nil, fmt.Errorf("no replica has the address %s", addr)
		}
		near, far := net.Pipe()
		from := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: int(dials.Add(1))}
		host.Go(func() { accept[i](addressedConn{far, from}) })
		return near, nil
	}
	return rs
}

// addressedConn gives a pipe a remote address, so that a replica can distinguish its channels.
type addressedConn struct {
	net.Conn
	remote net.Addr
}

func (c addressedConn) RemoteAddr() net.Addr { return c.remote }

// pipeHost runs the channels of piped replicas. It implements [stream.Host].
type pipeHost struct{ tasks sync.WaitGroup }

func (*pipeHost) Now() int64                         { return time.Now().UnixNano() }
func (h *pipeHost) Go(task func())                   { h.tasks.Go(task) }
func (*pipeHost) ServerClosed(*stream.Server, error) {}

// acceptor returns a function that serves one connection as the given node, until the connection ends.
func (h *pipeHost) acceptor(node foci.NodeID, handler mesh.HandlerFunc) func(net.Conn) {
	const ample = 512 << 20
	handshakes := handshake.New(handshake.Config{
		Cluster: "test", Node: node, Incarnation: 1, Role: foci.RoleData, Protocol: wire.Protocol,
		Window: frame.DefWindow, Streams: 4096, Now: h.Now,
	})
	cfg := &stream.Config{
		Node: node, Host: h, Handler: handler, Window: frame.DefWindow,
		Shares:     stream.NewShares(&stream.Limits{Conns: 1024, Requests: 65536, Bytes: ample, ReplyBytes: ample}),
		QueueBytes: 1 << 20, ChannelBytes: ample, WriteTimeout: time.Hour, Progress: time.Hour,
	}
	return func(conn net.Conn) {
		defer conn.Close()
		a, err := handshakes.Accept(conn, 0)
		if err != nil {
			return // the peer has abandoned the dial
		}
		ch, err := stream.NewServer(cfg, &a.Opened)
		if err != nil {
			_ = a.Refuse(err)
			return
		}
		if err := a.Welcome(); err != nil {
			ch.Close(err)
			return
		}
		ch.Run()
	}
}
