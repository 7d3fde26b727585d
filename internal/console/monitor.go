package console

import (
	"context"
	"sync"
	"time"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
)

// monitor polls the cluster on behalf of all pages.
type monitor struct {
	client  *client.Client
	peer    *peer.Peer      // peer is the mesh peer of client. It holds the layout, which every credential may read.
	ctx     context.Context // ctx ends when the console closes.
	cancel  context.CancelFunc
	running sync.WaitGroup
	urgent  signal // urgent is notified when a node goes down or comes back.

	nodes   *source[[]client.NodeStatus]
	guests  *source[[]client.NodeStatus]
	layout  *source[*client.LayoutStatus]
	events  *source[[]client.ProcessStatus[[]client.Event]]
	network *source[*networkProbe]
	history history
}

func newMonitor(c *client.Client) *monitor {
	m := &monitor{client: c, peer: peer.Of(c)}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.nodes = &source[[]client.NodeStatus]{interval: 2 * watchInterval, wake: make(chan struct{}, 1)}
	m.guests = newSource(m, 2*time.Second, partial(c.Guests))
	m.layout = newSource(m, 2*time.Second, c.Layout)
	m.events = newSource(m, 3*time.Second, partial(func(ctx context.Context) ([]client.ProcessStatus[[]client.Event], error) {
		return c.Events(ctx, nil)
	}))
	var p prober
	m.network = newSource(m, probeCheck, func(context.Context) (*networkProbe, error) { return p.poll(m) })
	m.running.Go(m.watchNodes)
	return m
}

// partial adapts a call that asks every node. If a node does not respond in time, such a call returns
// the reports of the other nodes together with the context's error. The reports are kept.
func partial[T any](fetch func(context.Context) ([]T, error)) func(context.Context) ([]T, error) {
	return func(ctx context.Context) ([]T, error) {
		all, err := fetch(ctx)
		if len(all) > 0 {
			return all, nil
		}
		return all, err
	}
}

func (m *monitor) close() {
	m.cancel()
	m.running.Wait()
}

// health summarizes the state of the nodes.
type health struct{ Up, Nodes int }

func (m *monitor) health() health { return healthOf(m.nodes.peek().Value) }

func healthOf(nodes []client.NodeStatus) (h health) {
	for _, n := range nodes {
		if h.Nodes++; n.Up {
			h.Up++
		}
	}
	return h
}
