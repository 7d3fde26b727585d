package peer_test

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// TestAskABusyNode: a node that is too busy for a question is asked again.
func TestAskABusyNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var asked atomic.Int32
		rs := newReplicas(t, 1, func(_ int, in *mesh.Incoming) bool {
			switch {
			case in.Method != wire.MethodStatus:
				return false
			case asked.Add(1) < 3:
				in.Fail(foci.Errorf(foci.Busy, "too many reads run here"))
			default:
				in.Reply(nil, []byte(`{"name":"n1"}`))
			}
			return true
		})
		p := rs.connect(nil)
		var is struct{ Name string }
		if err := p.Ask(t.Context(), p.Layout().Nodes[0].ID, status.AskNode, &is); err != nil || is.Name != "n1" {
			t.Errorf("%+v, %v after %d questions", is, err, asked.Load())
		}
	})
}

// Neither the client nor the relay has a channel to a node that has just appeared. The client's dial finishes only after
// the request has reached the relay.
func TestAskDuringFirstDial(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		relayed := make(chan struct{})
		finishDial := sync.OnceFunc(func() { close(relayed) })
		rs := newReplicas(t, 2, func(_ int, in *mesh.Incoming) bool {
			switch in.Method {
			case wire.MethodForward:
				in.Fail(foci.Errorf(foci.NoRoute, "the relay has no channel to the node"))
				finishDial()
			case wire.MethodStatus:
				in.Reply(nil, []byte(`{}`))
			default:
				return false
			}
			return true
		})
		rs.dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			if addr == rs.addrs[1] {
				select {
				case <-relayed:
				case <-ctx.Done():
				}
			}
			return bubble.Net(t).Dial(ctx, network, addr)
		}
		p, node := rs.join(nil), rs.layout.Load().Nodes[1].ID
		testwait.Until(t, time.Minute, "the node has a link and a relay", func() error {
			if p.Paths().Link(node) == nil || p.Paths().Relay(node).IsZero() {
				return foci.NoRoute
			}
			return nil
		})
		if err := p.Ask(t.Context(), node, status.AskNode, new(struct{})); err != nil {
			t.Error(err)
		}
	})
}
