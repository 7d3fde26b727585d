package doctor

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
)

// Observation holds the facts about a cluster at one time.
type Observation struct {
	Time time.Time
	// Snapshot is the layout. It must not be older than the reports in Nodes; see [topology.ClusterState].
	Snapshot *layout.Snapshot
	Nodes    []peer.NodeStatus
	// Layout adds the state of the keepers and of the moves. If Layout is nil, LayoutErr says why.
	Layout    *topology.LayoutStatus
	LayoutErr error
	// Network is nil unless the network was probed.
	Network *Network
	Records Records
	Figures Figures
}

// Options selects the optional parts of an observation.
type Options struct {
	// Wait limits each of the two rounds of requests. Zero leaves the limit to the context and to each request.
	Wait time.Duration
	// Probe makes every node dial every other node.
	Probe bool
	// Figures reads the sizes and rates that only [Observation.Summarize] uses.
	Figures bool
}

// Observe asks the cluster in two rounds: first the nodes for their reports, and then for the stored records. It fails
// only if ctx ends before the nodes have responded.
func Observe(ctx context.Context, cl *client.Client, opt Options) (*Observation, error) {
	o := &Observation{}
	first, cancel := within(ctx, opt.Wait)
	defer cancel()
	var asking sync.WaitGroup
	var reports []Report
	var probeErr error
	if opt.Probe {
		asking.Go(func() { reports, probeErr = peer.ProbePaths(ctx, cl) })
	}
	if opt.Figures {
		asking.Go(func() { o.Figures = ReadFigures(first, cl, anyBucket(peer.Of(cl).Layout())) })
	}
	asking.Go(func() { o.Layout, o.LayoutErr = readLayout(first, cl) })
	o.Nodes, _ = peer.Nodes(first, cl) // A node that responds too late has an error of its own.
	asking.Wait()

	second, cancel := within(ctx, opt.Wait)
	defer cancel()
	o.settleLayout(second, cl)
	if ctx.Err() != nil {
		return nil, foci.Errorf(foci.Canceled, "the nodes did not respond in time: %w", context.Cause(ctx))
	}
	if probeErr != nil {
		return nil, probeErr
	}
	if opt.Probe && o.Layout != nil {
		o.Network = NetworkOf(cl, o.Layout, reports)
	}
	o.Time = time.Now()
	if opt.Figures {
		asking.Go(func() { o.Figures.Rates = MeasureRates(second, cl, o.Nodes) })
	}
	o.Records = ReadRecords(second, cl, o.Snapshot, o.Nodes)
	asking.Wait()
	return o, nil
}

// within adds a timeout to a context, unless the timeout is zero.
func within(ctx context.Context, wait time.Duration) (context.Context, context.CancelFunc) {
	if wait == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, wait)
}

// readLayout returns the layout's status. It fails if ctx has ended meanwhile, because all moves in that status would
// seem to be stuck.
func readLayout(ctx context.Context, cl *client.Client) (*topology.LayoutStatus, error) {
	l, err := topology.Layout(ctx, cl)
	if err == nil && ctx.Err() != nil {
		return nil, foci.Errorf(foci.Canceled, "some nodes did not respond in time")
	}
	return l, err
}

// settleLayout chooses the newest layout. If that layout has changed while the nodes were responding, it asks the nodes
// again, so that no node seems to be outdated or down.
func (o *Observation) settleLayout(ctx context.Context, cl *client.Client) {
	p := peer.Of(cl)
	newest := p.Layout().Epoch
	if o.Layout != nil {
		newest = max(newest, o.Layout.Epoch)
	}
	behind := false
	for i := range o.Nodes {
		if n := o.Nodes[i].Node; n != nil {
			behind = behind || o.Layout != nil && n.Epoch < o.Layout.Epoch
			newest = max(newest, n.Epoch)
		}
	}
	_ = p.AwaitLayout(ctx, newest, p.Now()+time.Second) // After an error, the reports still show the newer moves.
	if behind || !slices.EqualFunc(o.Nodes, p.Layout().Nodes, func(a peer.NodeStatus, b layout.Node) bool { return a.ID == b.ID }) {
		if again, err := peer.Nodes(ctx, cl); err == nil {
			o.Nodes = again
		}
	}
	o.Snapshot = p.Layout()
	if o.Layout != nil && o.Layout.Epoch > o.Snapshot.Epoch {
		if s, err := topology.Snapshot(o.Layout); err == nil {
			o.Snapshot = s
		}
	}
}

// Network is the result of probing all network paths.
type Network struct {
	Reports  []Report
	Findings []Finding
}

// NetworkOf examines the result of [peer.ProbePaths].
func NetworkOf(cl *client.Client, l *topology.LayoutStatus, reports []Report) *Network {
	return &Network{reports, Examine(NodesOf(peer.Routes(cl), l), reports)}
}

// AllUp reports whether every node has responded.
func (o *Observation) AllUp() bool {
	return !slices.ContainsFunc(o.Nodes, func(n peer.NodeStatus) bool { return n.Node == nil })
}
