package container

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/operate/topology"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/server/kubeapi"
)

const (
	// holdAPITimeout limits each request to the Kubernetes API while a pod decides whether it may stop.
	holdAPITimeout = 3 * time.Second
	// deletionSpread is the longest time between the first and the last deletion of one command that deletes all pods.
	deletionSpread = 5 * time.Second
	// outageWait is how long the quorum must stay lost before a pod that the cluster needs gives up waiting and stops.
	// A node that misses a status request, or that restarts, also counts as down.
	outageWait = 30 * time.Second
)

// hold keeps a stopping pod running while the cluster cannot spare the pod. A rollout and kubectl delete ignore the
// disruption budget, so only the pod itself can prevent the outage.
type hold struct {
	*Pod
	// verdicts returns the verdict for stopping the pod alone, and for stopping it together with the named pods.
	verdicts func(ctx context.Context, others []string) (alone, together *topology.StopVerdict, err error)
	// deniedUntil is the time after which a denial by the Kubernetes API counts as an uninstall.
	deniedUntil time.Time
	// listed reports whether this pod has already listed the release's pods. Only the first list shows whether all pods
	// were deleted together.
	listed bool
	// outageSince is when the current series of checks first found the quorum lost, or zero.
	outageSince time.Time
}

// await returns when the pod may stop, or at the deadline.
func (h *hold) await(ctx context.Context, deadline time.Time) {
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	err := retry(limited, h.log, "the pod keeps running, because the cluster cannot spare it", func() error { return h.check(limited) })
	if err != nil && ctx.Err() == nil {
		h.log.Error("the pod stops although the cluster may need it, because holdSeconds have passed", "holdSeconds", h.spec.HoldSeconds)
	}
}

// check returns nil if the pod may stop.
func (h *hold) check(ctx context.Context) error {
	first, releaseStops := h.readRelease(ctx)
	if releaseStops {
		return nil
	}
	alone, together, err := h.verdicts(ctx, first)
	if err != nil {
		return err
	}
	if alone.Needed || !alone.NeededLater {
		h.outageSince = time.Time{}
	} else if h.outageSince.IsZero() {
		h.outageSince = time.Now()
	}
	switch {
	case alone.Needed, alone.NeededLater && time.Since(h.outageSince) < outageWait:
		return waiting(alone.Why())
	case alone.CanStop && !together.CanStop:
		return waiting("pod " + first[0] + " is stopping too, and goes first")
	case !alone.CanStop:
		h.log.Warn("the pod stops, because waiting would not keep the cluster available", "why", alone.Why())
	}
	return nil
}

// readRelease reports whether the whole release is stopping. If the release is not stopping, it returns the terminating
// pods that stop before this pod. Without the Kubernetes API, it assumes that only this pod stops.
func (h *hold) readRelease(ctx context.Context) (first []string, releaseStops bool) {
	ctx, cancel := context.WithTimeout(ctx, holdAPITimeout)
	defer cancel()
	replicas, err := h.replicas(ctx)
	switch {
	case foci.KindOf(err) == foci.Denied:
		return nil, !time.Now().Before(h.deniedUntil)
	case err != nil:
		return nil, false
	case replicas == 0:
		return nil, true
	}
	h.deniedUntil = time.Now().Add(apiWait)
	pods, err := h.api.Pods(ctx, "app="+h.spec.Release)
	if err != nil {
		return nil, false
	}
	pods = slices.DeleteFunc(pods, func(p kubeapi.Pod) bool { return h.spec.ordinal(p.Name) < 0 })
	if !h.listed && allDeleted(pods, h.config.Name) {
		return nil, true
	}
	h.listed = true
	for _, p := range pods {
		// Two pods that wait for the same refill must not stop together. A surplus pod stays until its data has moved.
		if i := h.spec.ordinal(p.Name); p.IsTerminating() && h.ordinal < i && i < replicas {
			first = append(first, p.Name)
		}
	}
	return first, false
}

// allDeleted reports whether all pods were deleted together with the named pod. Some may have been replaced already.
func allDeleted(pods []kubeapi.Pod, own string) bool {
	at := slices.IndexFunc(pods, func(p kubeapi.Pod) bool { return p.Name == own })
	if at < 0 || !pods[at].IsTerminating() {
		return false
	}
	since := pods[at].Deleted().Add(-deletionSpread)
	return !slices.ContainsFunc(pods, func(p kubeapi.Pod) bool { return !p.IsTerminating() && p.Created.Before(since) })
}

// stopVerdicts implements [hold.verdicts] with the reports of the running cluster.
func (n *Node) stopVerdicts(ctx context.Context, others []string) (alone, together *topology.StopVerdict, err error) {
	var state topology.ClusterState
	if state.Nodes, err = peer.Nodes(ctx, client.Hosted(n.served.Peer())); err != nil {
		return nil, nil, err
	}
	own, err := n.ownReport()
	if err != nil {
		return nil, nil, err
	}
	state.Nodes = slices.DeleteFunc(state.Nodes, func(s peer.NodeStatus) bool { return s.ID == own.ID })
	state.Nodes = append(state.Nodes, peer.NodeStatus{ID: own.ID, Up: true, Node: own})
	for _, k := range n.served.Keepers(ctx) {
		state.Keepers = append(state.Keepers, topology.KeeperStatus{ID: k.Node, Up: k.Up, Joined: k.Joined})
	}
	state.Layout = n.served.Layout()
	stopping := []foci.NodeID{own.ID}
	if alone, err = state.CheckStop(stopping); err != nil || len(others) == 0 {
		return alone, alone, err
	}
	for _, name := range others {
		if other := state.Layout.NodeNamed(name); other != nil {
			stopping = append(stopping, other.ID)
		}
	}
	together, err = state.CheckStop(stopping)
	return alone, together, err
}

// ownReport returns the node's report as a client would receive it. A node has no link to itself.
func (n *Node) ownReport() (*report.NodeReport, error) {
	text, err := json.Marshal(n.served.Status())
	if err != nil {
		return nil, err
	}
	own := new(report.NodeReport)
	return own, json.Unmarshal(text, own)
}
