package console

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/operate/topology"
)

// A network probe makes every node dial every other node, so it runs rarely: once per probeInterval,
// and again when a node has gone down or come back.
const (
	probeInterval = 2 * time.Minute
	probeCheck    = 5 * time.Second // probeCheck is how often the need for a probe is checked.
	probeTimeout  = 20 * time.Second

	// probeRest, multiplied by the number of node pairs, is the pause after a probe. In an overloaded cluster, nodes
	// constantly time out and recover, and a probe for each change would add to the overload.
	probeRest = 100 * time.Millisecond
)

// networkProbe is the result of probing all network paths.
type networkProbe struct {
	*doctor.Network
	at time.Time
	up []foci.NodeID // up lists the nodes that were up when the probe began.
}

func upNodes(nodes []peer.NodeStatus) (up []foci.NodeID) {
	for i := range nodes {
		if nodes[i].Up {
			up = append(up, nodes[i].ID)
		}
	}
	return up
}

// prober decides when to probe. Only the goroutine of the network source uses it.
type prober struct {
	last  *networkProbe
	err   error
	ended time.Time
}

// due reports whether it is time for a probe.
func (p *prober) due(now time.Time, nodes []peer.NodeStatus) bool {
	since := now.Sub(p.ended)
	if since < time.Duration(len(nodes)*len(nodes))*probeRest {
		return false
	}
	return p.last == nil || since >= probeInterval || !slices.Equal(p.last.up, upNodes(nodes))
}

// poll returns a new probe if one is due, and the last result otherwise.
func (p *prober) poll(m *monitor) (*networkProbe, error) {
	if nodes := m.nodes.peek().Value; p.due(time.Now(), nodes) {
		p.last, p.err = m.probeNetwork(upNodes(nodes))
		p.ended = time.Now()
	}
	return p.last, p.err
}

func (m *monitor) probeNetwork(up []foci.NodeID) (*networkProbe, error) {
	ctx, cancel := context.WithTimeout(m.ctx, probeTimeout)
	defer cancel()
	l, err := topology.Layout(ctx, m.client)
	if err != nil {
		return nil, err
	}
	reports, err := peer.ProbePaths(ctx, m.client)
	if err != nil {
		return nil, err
	}
	return &networkProbe{Network: doctor.NetworkOf(m.client, l, reports), at: time.Now(), up: up}, nil
}
