package doctor

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/buckets/bucketlayout"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/operate/topology"
)

// Figures holds the sizes and rates of an observation. The zero value means that they are unknown.
type Figures struct {
	// Inventory has the size and the identity of each backend's disk. It needs the right to read all buckets.
	Inventory status.Inventory
	// Space is the capacity of the default groups, or nil.
	Space *client.Space
	// Buckets has the sizes of the buckets of an automatic cluster. It is nil if they are unknown.
	Buckets map[string]bucketlayout.Redundancy
	Rates   Rates
}

// ReadFigures reads the sizes of the disks. It measures the space through the given bucket, which must use the default
// groups, and need not exist.
func ReadFigures(ctx context.Context, cl *client.Client, bucket string) (f Figures) {
	var asking sync.WaitGroup
	asking.Go(func() {
		if space, err := cl.Session(client.SessionOptions{}).FreeSpace(ctx, bucket); err == nil {
			f.Space = &space
		}
	})
	p := peer.Of(cl)
	if p.Layout().IsAutomatic() {
		asking.Go(func() { f.Buckets, _ = bucketlayout.Redundancies(ctx, cl.Session(client.SessionOptions{})) }) // The findings report the failures.
	}
	f.Inventory = p.Inventory(ctx, p.Layout(), nil)
	asking.Wait()
	return f
}

// anyBucket returns a bucket name that has the default placement, like a bucket without an entry in the layout.
func anyBucket(l *layout.Snapshot) string {
	name := "free-space"
	for l.SetOf(name) != l.SetOf(layout.DefaultBucket) {
		name += "0"
	}
	return name
}

// Rates holds the per-second rates that are measured between two reports. Zero means unknown.
type Rates struct {
	Shards float64 // Shards is the decrease of the missing shards.
	Stage  float64 // Stage is the progress of the slowest backend in a change of groups, from 0 to 1.
}

// rateInterval is the time between the two reports that give a rate.
const rateInterval = time.Second

// MeasureRates returns at once unless the nodes are rebuilding shards or changing groups. In that case it requests two
// reports from the nodes.
func MeasureRates(ctx context.Context, cl *client.Client, nodes []peer.NodeStatus) Rates {
	if _, changing := stageOf(nodes); !changing && topology.MissingShards(nodes) == 0 {
		return Rates{}
	}
	up := slices.DeleteFunc(slices.Clone(nodes), func(n peer.NodeStatus) bool { return n.Node == nil })
	before, began := sample(ctx, cl, up), time.Now()
	if before == nil || !wait.For(ctx, rateInterval) {
		return Rates{}
	}
	after := sample(ctx, cl, up)
	if after == nil {
		return Rates{}
	}
	seconds := time.Since(began).Seconds()
	from, _ := stageOf(before)
	to, _ := stageOf(after)
	return Rates{max(0, float64(topology.MissingShards(before)-topology.MissingShards(after))/seconds), max(0, (to-from)/seconds)}
}

// sample returns new reports of the given nodes, without waiting for the other nodes. It returns nil if any of the
// reports is missing.
func sample(ctx context.Context, cl *client.Client, nodes []peer.NodeStatus) (all []peer.NodeStatus) {
	wanted := map[foci.NodeID]bool{}
	for i := range nodes {
		wanted[nodes[i].ID] = true
	}
	for n := range peer.NodeStates(ctx, cl) {
		if wanted[n.ID] && n.Node != nil {
			all = append(all, n)
		}
		if len(all) == len(nodes) {
			return all
		}
	}
	return nil
}

// stageOf returns the progress of the slowest backend in a change of groups, and reports whether a backend has such work.
func stageOf(nodes []peer.NodeStatus) (fraction float64, changing bool) {
	fraction = 1
	for n := range topology.Responding(nodes) {
		for _, w := range n.Node.GroupWork {
			if !w.Done {
				fraction, changing = min(fraction, w.Fraction), true
			}
		}
	}
	return fraction, changing
}
