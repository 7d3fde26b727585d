package container

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/doctor"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/server/settings"
)

// placesWait is how long a joining pod waits for the other pods' machines and zones before it chooses its group without
// them.
const placesWait = 20 * time.Second

// Placing holds the settings that come from the environment at each start, and that the generated configuration file omits.
type Placing struct {
	layout.Place
	// GroupFixedBy names the variable that prevents a restart in another group, or is empty.
	GroupFixedBy string
}

// findPlace sets the pod's machine and zone. The chart's value "settings" takes precedence.
func (p *Pod) findPlace(ctx context.Context, zone string) error {
	if err := cmp.Or(settings.CheckPlace(envPodNode, p.kubeNode), settings.CheckPlace(envPodZone, zone)); err != nil {
		return err
	}
	if len(p.spec.Zones) > 0 && p.config.Zone == "" {
		var err error
		if zone, err = p.readZone(ctx); err != nil {
			return err
		}
	}
	p.Placing.Place = layout.Place{Machine: cmp.Or(p.config.Machine, p.kubeNode), Zone: cmp.Or(p.config.Zone, zone)}
	return nil
}

// readZone reads the pod's zone from the Kubernetes API. The planner counts a node without a zone as a separate zone, and
// could then put two replicas into the real zone. A new pod therefore waits for the API. A pod with data must start
// without the API, and keeps the zone that its layout records.
func (p *Pod) readZone(ctx context.Context) (zone string, err error) {
	l, err := p.vol.layout()
	if err != nil {
		return "", err
	}
	read := func() (err error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		zone, err = p.api.NodeLabel(ctx, p.kubeNode, p.spec.ZoneLabel)
		return cmp.Or(err, settings.CheckPlace(p.spec.ZoneLabel, zone))
	}
	if l == nil {
		err = retry(ctx, p.log, "waiting for the pod's zone", read)
		return zone, err
	}
	if err := read(); err != nil {
		zone = ""
		if i := slices.IndexFunc(l.Nodes, func(n layout.Node) bool { return n.Name == p.config.Name }); i >= 0 {
			zone = l.Nodes[i].Place.Zone
		}
		p.log.Warn("the pod reports its recorded zone until it restarts, because it cannot read the label of its Kubernetes node", "zone", zone, "err", err)
	}
	return zone, nil
}

// groupByPlace returns the group in which the pod joins a manual cluster. Each pod makes its request conditional on the
// layout from which it chose the group. If two pods join at the same moment, the later pod therefore has to choose
// again, and sees the earlier pod's group.
//
// The pod waits for a while if the place of a node is unknown. If a group is still empty, it also waits for the other
// new pods, because a pod on a machine of its own should become the first member of that group.
func (p *Pod) groupByPlace(ctx context.Context, l *layout.Layout, preferred foci.Group) (foci.Group, error) {
	if p.joiningSince.IsZero() {
		p.joiningSince = time.Now()
	}
	peer, self, members := p.served.Peer(), p.served.ID(), l.NodeIDs()
	var joining []foci.NodeID
	for _, r := range peer.Known() {
		if r.Role == foci.RoleData && r.Node != self && !slices.Contains(members, r.Node) {
			joining = append(joining, r.Node)
		}
	}
	places := peer.Places(ctx, slices.Concat(members, joining, []foci.NodeID{self}))
	isUnknown := func(n foci.NodeID) bool { return places[n].Machine == "" }
	joining = slices.DeleteFunc(joining, isUnknown)
	if time.Since(p.joiningSince) < placesWait {
		if slices.ContainsFunc(members, isUnknown) {
			return 0, foci.Errorf(foci.NotReady, "a node has not reported its machine, on which the pod's group depends")
		}
		if topology.HasEmptyGroup(l, p.groups) {
			if replicas, err := p.api.Replicas(ctx, p.spec.Release); err != nil || len(members)+len(joining)+1 < replicas {
				return 0, cmp.Or(err, foci.Errorf(foci.NotReady, "the other new pods have not reported their machines, on which the pod's group depends"))
			}
		}
	}
	return topology.GroupByPlace(l, p.groups, places, self, joining, preferred), nil
}

// lightestGroup returns the group in which a container joins a manual cluster.
func (n *Node) lightestGroup(ctx context.Context, l *layout.Layout) foci.Group {
	self := n.served.ID()
	places := n.served.Peer().Places(ctx, append(l.NodeIDs(), self))
	return topology.GroupByPlace(l, n.groups, places, self, nil, topology.LightestGroup(l, n.groups))
}

// checkMachines returns an error if the loss of the pod's machine or of another machine would stop a bucket. Only the pods of the
// keepers check, because the check sends a request to every node.
func (p *Pod) checkMachines(ctx context.Context, l *layout.Snapshot) error {
	if !slices.Contains(l.KeeperIDs(), p.served.ID()) {
		return nil
	}
	found := doctor.Places(l, p.served.Peer().Places(ctx, l.NodeIDs()))
	if l.IsAutomatic() {
		ctx, cancel := context.WithTimeout(ctx, changeTimeout)
		defer cancel()
		h, err := topology.Healing(ctx, client.Hosted(p.served.Peer()))
		found = append(found, doctor.Planned(l, nil, err == nil && h.Placement != nil && h.Placement.Final)...)
	}
	var errs []error
	for _, f := range found {
		f.ApplyAcceptance(l.Layout)
		if !f.IsNote() {
			errs = append(errs, fmt.Errorf("%s; %s", f.Line(), f.Remedy))
		}
	}
	return errors.Join(errs...)
}

// plannedGroup returns the group of a node's first disk after any running move to another group, or 0 if the node has no disk.
func plannedGroup(l *layout.Snapshot, node foci.NodeID) foci.Group {
	reservations := l.Reservations()
	for _, b := range l.BackendsOf(node) {
		if g := layout.PlannedGroup(b, reservations); g != 0 {
			return g
		}
	}
	return 0
}
