package peer_test

import (
	"bytes"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/testing/bubble"
	"github.com/foci-store/foci/internal/testing/testwait"
	"github.com/foci-store/foci/internal/transport/mesh"
)

// awaitThreeLinks waits until the peer has a link to each of its three replicas.
func awaitThreeLinks(t *testing.T, p *peer.Peer) {
	t.Helper()
	testwait.True(t, time.Minute, "all links are up", func() bool {
		nodes := p.Layout().Nodes
		return p.Paths().IsUp(nodes[0].ID) && p.Paths().IsUp(nodes[1].ID) && p.Paths().IsUp(nodes[2].ID)
	})
}

// The last copy fails after the caller has its result, has overwritten its content and has begun to close
// the peer. The peer must still send the original content to that replica.
func TestFallbackOutlivesTheCaller(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var copies atomic.Int32
		lastCopy, stored := make(chan *mesh.Incoming, 1), make(chan []byte, 3)
		acknowledge := func(in *mesh.Incoming) { in.Reply((&wire.StoreReply{Epoch: 1}).Append(nil), nil) }
		rs := newReplicas(t, 3, func(_ int, in *mesh.Incoming) bool {
			switch {
			case in.Method == wire.MethodCopy && copies.Add(1) == 2:
				lastCopy <- in
			case in.Method == wire.MethodCopy, in.Method == wire.MethodDistribute:
				in.Collect(func(error) { acknowledge(in) })
			case in.Method == wire.MethodStore:
				in.Collect(func(error) {
					stored <- bytes.Clone(in.Body)
					acknowledge(in)
				})
			default:
				return false
			}
			return true
		})
		p := rs.connect(func(c *peer.Config) { c.Stall, c.Linger, c.Forward = time.Minute, time.Minute, foci.ForwardAlways })
		awaitThreeLinks(t, p)
		// The operation runner learns of a link after the paths do. A response proves that the runner knows the link.
		for group := range foci.Group(3) {
			q := &wire.Query{Target: wire.Target{Epoch: 1, Group: group + 1}}
			if _, _, err := p.Call(t.Context(), q, foci.Reg, p.Now()+time.Minute); err != nil {
				t.Fatal(err)
			}
		}
		content := bytes.Repeat([]byte{7}, 1<<20)
		writeAndTakeBack(t, p, bytes.Clone(content))
		closed := make(chan struct{})
		go func() {
			_ = p.Close()
			close(closed)
		}()
		select {
		case in := <-lastCopy:
			in.Fail(foci.Errorf(foci.Busy, "the forwarder has dropped the content"))
		case <-closed:
			t.Fatal("Close did not wait for the last copy")
		}
		wait(t, "Close", closed)
		if len(stored) != 1 || !bytes.Equal(<-stored, content) {
			t.Error("the last replica did not receive the content")
		}
	})
}
