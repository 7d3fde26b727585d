package peer_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/transport/mesh"
	"github.com/foci-store/foci/internal/transport/network"
)

// throttledConn writes at most 100 KiB/s while throttled returns true.
type throttledConn struct {
	net.Conn
	throttled func() bool
}

func (c throttledConn) Write(p []byte) (n int, err error) {
	for n < len(p) && err == nil && c.throttled() {
		var k int
		k, err = c.Conn.Write(p[n:min(len(p), n+1<<10)])
		n += k
		time.Sleep(10 * time.Millisecond)
	}
	if n == len(p) || err != nil {
		return n, err
	}
	k, err := c.Conn.Write(p[n:])
	return n + k, err
}

// The link to the forwarder becomes too slow for the deadline, after its channels have carried other
// payloads. The write must reach the other replicas directly.
func TestSlowLinkToTheForwarder(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var throttling atomic.Bool
		var slowAddr atomic.Value
		var rs *replicas
		rs = newReplicas(t, 3, func(r int, in *mesh.Incoming) bool {
			switch {
			case in.Method == wire.MethodCopy && throttling.Load(): // the body never arrives completely
			case in.Method == wire.MethodCopy, in.Method == wire.MethodDistribute:
				if throttling.Load() {
					slowAddr.Store(rs.addrs[r])
				}
				in.Collect(func(error) { in.Reply((&wire.StoreReply{Epoch: 1}).Append(nil), nil) })
			default:
				return false
			}
			return true
		})
		p := rs.connect(func(c *peer.Config) {
			c.Stall, c.Linger, c.Forward = time.Second, time.Millisecond, foci.ForwardAlways
			c.Mesh.Network = network.DialFunc(func(ctx context.Context, network, addr string) (net.Conn, error) {
				conn, err := rs.dial(ctx, network, addr)
				return throttledConn{conn, func() bool { return slowAddr.Load() == addr }}, err
			})
		})
		defer slowAddr.Store("")
		awaitThreeLinks(t, p)
		content := make([]byte, 4<<20)
		for i := range 9 {
			throttling.Store(i == 8)
			if err := write(t, p, "k", content, 30*time.Second, nil).result(t); err != nil {
				t.Fatalf("write %d: %v", i, err)
			}
		}
	})
}
