package container

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/startup"
	"github.com/foci-store/foci/internal/operate/topology"
)

const (
	// peersWait is how long a node whose disks have a usable copy of the layout waits for the other machines, which may
	// have lost their directories too.
	peersWait = 10 * time.Second
	// partnerWait is how long foci survive dials the other machine. The started node then checks again, on all known paths.
	partnerWait = 2 * time.Second
)

// ask performs [startup.Ask].
func (s *starter) ask(ctx context.Context, p *startup.Plan) (a *startup.Response, err error) {
	var remotes []string
	r, giveUp := &s.facts.Request, time.Now()
	msg := "waiting for the layout of the cluster that " + r.Terms.Join + " names"
	if l := layoutOf(p.Layout); l != nil {
		msg = "waiting for the other machines; if their addresses have changed, give one with " + r.Terms.Join
		for _, other := range l.Nodes {
			for _, address := range other.Addrs {
				if other.ID != p.Node {
					remotes = append(remotes, address.Remote().String())
				}
			}
		}
	}
	timeout := dialTimeout
	switch {
	case r.Kind == startup.Pod:
		msg = "the pod's volume is empty, so the pod waits for a running node of its cluster; if all volumes were deleted on purpose, delete Secret " +
			r.Terms.Key + " and the pods to create a new cluster"
	case r.Survives:
		timeout = partnerWait
	default:
		giveUp = giveUp.Add(peersWait)
	}
	err = retry(ctx, s.log, msg, func() (err error) {
		a, err = s.askOnce(ctx, p, timeout, remotes)
		if err != nil && ctx.Err() == nil && p.MayGiveUp && time.Now().After(giveUp) {
			a, err = new(startup.Response), nil
		}
		return err
	})
	return a, err
}

func (s *starter) askOnce(ctx context.Context, p *startup.Plan, timeout time.Duration, remotes []string) (*startup.Response, error) {
	dialing, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cl, err := s.dial(dialing, remotes...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	ctx, cancel = context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	status, err := topology.Layout(ctx, cl)
	if err != nil {
		return nil, err
	}
	l, err := layout.Parse(status.Text)
	if err != nil {
		return nil, err
	}
	a := &startup.Response{Layout: summarize(l)}
	// NodeStates waits for nodes that are down, so call it only if this node could take a member's ID.
	if slices.ContainsFunc(status.Nodes, func(n topology.LayoutNode) bool { return n.Name == p.Name || s.hasCopyOf(n.ID) }) {
		for n := range peer.NodeStates(ctx, cl) {
			if n.Up {
				a.Running = append(a.Running, n.ID)
			}
		}
	}
	return a, nil
}

func (s *starter) hasCopyOf(node foci.NodeID) bool {
	return slices.ContainsFunc(s.facts.Dirs, func(d *startup.Dir) bool { return d.Copy != nil && d.Copy.Node == node })
}
