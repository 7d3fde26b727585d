// Package checkup examines a running cluster. It is the one place that collects the facts for foci doctor, foci status,
// the console's first page and the alerts.
//
// [Observe] asks the nodes and returns an [Observation]. The console fills an Observation from its own polls instead.
// [Observation.Diagnose] and [Observation.Summarize] are pure functions of those facts.
//
// A part of the cluster that does not respond never fails the whole checkup. The results name the checks that were
// skipped, so that a caller does not mistake a missing finding for a solved problem.
//
// The package has no goroutines that outlive a call.
package checkup

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/inspect"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/manage"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Observation holds the facts about a cluster at one time.
type Observation struct {
	Time time.Time
	// Snapshot is the layout. It must not be older than the reports in Nodes; see [topology.ClusterState].
	Snapshot *layout.Snapshot
	Nodes    []inspect.NodeStatus
	// Layout adds the state of the keepers and of the moves. If Layout is nil, LayoutErr says why.
	Layout    *manage.LayoutStatus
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
	var reports []doctor.Report
	var probeErr error
	if opt.Probe {
		asking.Go(func() { reports, probeErr = inspect.ProbePaths(ctx, cl) })
	}
	if opt.Figures {
		asking.Go(func() { o.Figures = ReadFigures(first, cl, anyBucket(peer.Of(cl).Layout())) })
	}
	asking.Go(func() { o.Layout, o.LayoutErr = readLayout(first, cl) })
	o.Nodes, _ = inspect.Nodes(first, cl) // A node that responds too late has an error of its own.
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
func readLayout(ctx context.Context, cl *client.Client) (*manage.LayoutStatus, error) {
	l, err := manage.Layout(ctx, cl)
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
	if behind || !slices.EqualFunc(o.Nodes, p.Layout().Nodes, func(a inspect.NodeStatus, b layout.Node) bool { return a.ID == b.ID }) {
		if again, err := inspect.Nodes(ctx, cl); err == nil {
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
	Reports  []doctor.Report
	Findings []doctor.Finding
}

// NetworkOf examines the result of [inspect.ProbePaths].
func NetworkOf(cl *client.Client, l *manage.LayoutStatus, reports []doctor.Report) *Network {
	return &Network{reports, doctor.Examine(doctor.NodesOf(inspect.Routes(cl), l), reports)}
}

// AllUp reports whether every node has responded.
func (o *Observation) AllUp() bool {
	return !slices.ContainsFunc(o.Nodes, func(n inspect.NodeStatus) bool { return n.Node == nil })
}

// backends returns the reports of all backends on the nodes that have responded.
func backends(nodes []inspect.NodeStatus) (all []*report.BackendReport) {
	for i := range nodes {
		if n := nodes[i].Node; n != nil {
			for j := range n.Backends {
				all = append(all, &n.Backends[j])
			}
		}
	}
	return all
}
