package peer

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/mesh"
	"github.com/foci-store/foci/internal/transport/network"
)

// TestSecondDial: a client whose first connection is stuck, as when its packets were lost,
// reaches the node by a second one, long before the first has failed.
func TestSecondDial(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		node, err := mesh.New(mesh.Config{
			Cluster: "c", Node: foci.NodeID{1}, Role: foci.RoleData, Listen: []mesh.Listener{{Addr: "127.0.0.1:0"}},
			Network: bubble.Net(t),
			Handler: mesh.HandlerFunc(func(in *mesh.Incoming) { in.Reply(nil, nil) }),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer node.Close()
		stuck, other := net.Pipe() // nothing is read at the other end
		defer other.Close()
		var dials atomic.Int32
		seed, err := route.ParseRemote(node.Addrs()[0].String() + ":2")
		if err != nil {
			t.Fatal(err)
		}
		p, err := New(Config{Layout: new(layout.Holder), Seeds: []route.Remote{seed}, Mesh: mesh.Config{
			Role:   foci.RoleTransport,
			Timing: mesh.Timing{Handshake: time.Hour}, // the first dial does not fail during the test
			Network: network.DialFunc(func(ctx context.Context, network, addr string) (net.Conn, error) {
				if dials.Add(1) == 1 {
					return stuck, nil
				}
				return bubble.Net(t).Dial(ctx, network, addr)
			}),
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		testwait.Until(t, time.Minute, "a link", func() error {
			if l := p.mesh.Peer(foci.NodeID{1}); l == nil || !l.Up() {
				return foci.Unreachable
			}
			return nil
		})
	})
}
