package console

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/console/txnview"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// monitor polls the cluster on behalf of all pages.
type monitor struct {
	client  *client.Client
	viewer  *viewer
	peer    *peer.Peer      // peer is the mesh peer of client. It holds the layout, which every credential may read.
	ctx     context.Context // ctx ends when the console closes.
	cancel  context.CancelFunc
	running sync.WaitGroup
	urgent  signal // urgent is notified when a node goes down or comes back.

	nodes   *source[[]peer.NodeStatus]
	guests  *source[[]peer.NodeStatus]
	layout  *source[*topology.LayoutStatus]
	events  *source[[]peer.ProcessStatus[[]report.Event]]
	network *source[*networkProbe]
	records *source[doctor.Records]
	figures *source[doctor.Figures]
	history history
	// judged holds the most recent result of [monitor.judge].
	judged atomic.Pointer[verdict]
}

func newMonitor(c *client.Client, v *viewer) *monitor {
	m := &monitor{client: c, viewer: v, peer: peer.Of(c)}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.nodes = &source[[]peer.NodeStatus]{interval: 2 * watchInterval, wake: make(chan struct{}, 1)}
	m.guests = newSource(m, 2*time.Second, partial(func(ctx context.Context) ([]peer.NodeStatus, error) { return peer.Guests(ctx, c) }))
	m.layout = newSource(m, 2*time.Second, func(ctx context.Context) (*topology.LayoutStatus, error) { return topology.Layout(ctx, c) })
	m.events = newSource(m, 3*time.Second, partial(func(ctx context.Context) ([]peer.ProcessStatus[[]report.Event], error) {
		return peer.Events(ctx, c, nil)
	}))
	m.records, m.figures = newSource(m, detailsInterval, m.pollRecords), newSource(m, detailsInterval, m.pollFigures)
	var p prober
	m.network = newSource(m, probeCheck, func(context.Context) (*networkProbe, error) { return p.poll(m) })
	m.running.Go(m.watchNodes)
	return m
}

// partial adapts a call that asks every node. If a node does not respond in time, such a call returns the reports of
// the other nodes together with the context's error. partial keeps those reports.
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

// reportsFunc requests a report from several processes.
type reportsFunc[T any] func(context.Context, peer.Owner) ([]peer.ProcessStatus[T], error)

// pollMembers requests a report from the nodes and from the node clients at the same time. It also
// returns what the monitor knows about each node. A member that does not respond in time has a
// report with an error. A node that was added to the layout a moment ago is left out.
func pollMembers[T any](ctx context.Context, m *monitor, c *client.Client, ofNodes, ofGuests reportsFunc[T]) ([]peer.ProcessStatus[T], map[foci.NodeID]peer.NodeStatus, error) {
	var guests []peer.ProcessStatus[T]
	var asked sync.WaitGroup
	asked.Go(func() { guests, _ = ofGuests(ctx, c) }) // The only error is the end of ctx.
	asked.Go(func() { m.guests.get(ctx) })
	asked.Go(func() { m.nodes.get(ctx) })
	nodes, err := ofNodes(ctx, c)
	asked.Wait()
	if err != nil && len(nodes) == 0 {
		return nil, nil, err
	}
	if updated := m.nodes.updated.wait(); m.nodes.peek().Loading() {
		pause(m.ctx, pollTimeout, updated)
	}
	known := map[foci.NodeID]peer.NodeStatus{}
	for _, n := range m.nodes.peek().Value {
		known[n.ID] = n
	}
	var all []peer.ProcessStatus[T]
	for _, r := range nodes {
		if _, found := known[r.ID]; found || r.Self {
			all = append(all, r)
		}
	}
	names := m.memberNames()
	for _, r := range guests {
		r.Name = names.Of(r.ID)
		all = append(all, r)
	}
	return all, known, nil
}

// memberNames returns the names of the layout's nodes, and of the node clients that the monitor knows.
func (m *monitor) memberNames() txnview.Names {
	names := txnview.Names{}
	for _, g := range m.guests.peek().Value {
		names[g.ID] = g.Name
	}
	for _, n := range m.peer.Layout().Nodes {
		names[n.ID] = n.Name
	}
	return names
}
