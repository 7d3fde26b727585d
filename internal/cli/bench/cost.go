package bench

import (
	"context"
	"runtime"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/base/usage"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/protocol/report"
)

// Cost is the resource use of a load. CPU time is user plus system time over all threads, in
// microseconds per successful operation; 0 means unknown.
type Cost struct {
	Client   float64 `json:"cpu_client_us"`       // CPU time of this process during the load
	Nodes    float64 `json:"cpu_nodes_us"`        // CPU time of all nodes, until they are idle again
	Resident uint64  `json:"node_resident_bytes"` // largest resident memory of any node after the load
}

// nodeReports holds the report of each node that responded.
type nodeReports map[foci.NodeID]*report.NodeReport

// resident returns the largest resident memory of any node.
func (all nodeReports) resident() (largest uint64) {
	for _, r := range all {
		largest = max(largest, r.Resident)
	}
	return largest
}

// meter measures the cost of a load. It belongs to one goroutine.
type meter struct {
	client *client.Client
	nodes  int // number of nodes that responded to the last poll
	before nodeReports
	own    time.Duration
}

func (m *meter) start(ctx context.Context) (err error) {
	if m.before, err = m.reports(ctx); err != nil {
		return err
	}
	runtime.GC() // keep garbage from earlier measurements out of this one
	m.own = usage.Processor()
	return nil
}

// stop returns the cost of the load since the call of start.
func (m *meter) stop(ctx context.Context, results []Result) (c Cost, err error) {
	own := usage.Processor() - m.own
	loaded, err := m.reports(ctx)
	if err != nil {
		return c, err
	}
	after, err := m.awaitIdle(ctx)
	if err != nil {
		return c, err
	}
	n := int64(0)
	for i := range results {
		n += results[i].Count
	}
	each := func(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1e3 / float64(max(n, 1)) }
	c.Resident = loaded.resident()
	c.Client = each(own)
	if used, known := cpuTimeBetween(m.before, after); known {
		c.Nodes = each(used)
	}
	return c, nil
}

// cpuTimeBetween returns the CPU time that all nodes used between two sets of reports. The time
// is unknown if a node started or stopped in between, or does not report it.
func cpuTimeBetween(before, after nodeReports) (total time.Duration, known bool) {
	if len(before) != len(after) {
		return 0, false
	}
	for id, a := range after {
		b := before[id]
		if b == nil || b.Incarnation != a.Incarnation || a.Processor == 0 {
			return 0, false
		}
		total += a.Processor - b.Processor
	}
	return total, true
}

// The nodes count as idle when together they use less than this fraction of one CPU between two
// polls. The wait ends after idleTimeout, because the nodes may have other clients.
const (
	idleCPUFraction  = 0.1
	idlePollInterval = 100 * time.Millisecond
	idleTimeout      = 2 * time.Second
)

// awaitIdle waits for the background work of a load (last replica writes, flushes and compactions),
// which would otherwise distort the next measurement. It returns the latest node reports.
func (m *meter) awaitIdle(ctx context.Context) (nodeReports, error) {
	look := time.NewTicker(idlePollInterval)
	defer look.Stop()
	began := time.Now()
	last, err := m.reports(ctx)
	for at := began; err == nil; {
		select {
		case <-look.C:
		case <-ctx.Done():
			return nil, foci.Errorf(foci.Canceled, "the command was stopped: %w", context.Cause(ctx))
		}
		var now nodeReports
		if now, err = m.reports(ctx); err != nil {
			break
		}
		used, known := cpuTimeBetween(last, now)
		if known && used.Seconds() < idleCPUFraction*time.Since(at).Seconds() || time.Since(began) > idleTimeout {
			return now, nil
		}
		last, at = now, time.Now()
	}
	return nil, err
}

// reports fetches a report from every node. It retries a few times if fewer nodes respond than
// earlier, because loaded nodes may be slow.
func (m *meter) reports(ctx context.Context) (nodeReports, error) {
	const times = 5
	out := nodeReports{}
	for range times {
		nodes, err := peer.Nodes(ctx, m.client)
		if err != nil {
			return nil, err
		}
		clear(out)
		for i := range nodes {
			if nodes[i].Node != nil {
				out[nodes[i].ID] = nodes[i].Node
			}
		}
		if len(out) >= m.nodes {
			break
		}
	}
	m.nodes = len(out)
	return out, nil
}
