package container

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/operate/topology"
)

// Drain returns when the pod may stop. A pod may stop at once, except in two cases. One is that the cluster cannot
// spare the pod (see [hold]). The other is that the pod is surplus, which means that a lower "replicas" value has
// scaled it away.
//
// A surplus pod removes the surplus nodes from the layout, and keeps serving until its data has moved to the remaining
// pods. If the cluster refuses the removal, for example because it would lose a replica, the pod keeps serving until
// the "replicas" value is raised again or an administrator has acted. Drain works for every way of scaling, because it
// needs no Helm hook.
//
// If the kubelet kills the pod first, the pod's volumes still hold its data.
//
// Drain ends the background tasks, and must not run at the same time as [Node.Started].
func (p *Pod) Drain(ctx context.Context) {
	p.stop()
	if p.served == nil || p.served.Layout() == nil {
		return
	}
	began := time.Now()
	replicas := p.awaitReplicas(ctx, func() bool { return p.remainingPodIsUp(1) })
	if p.isSurplus(replicas) {
		p.drainSurplus(ctx, replicas)
		began = time.Now()
	}
	if p.spec.HoldSeconds == 0 || p.served.Layout().Node(p.served.ID()) == nil {
		return
	}
	h := &hold{Pod: p, verdicts: p.stopVerdicts}
	if p.ordinal == 0 || replicas > 0 { // Otherwise awaitReplicas has already waited for the API.
		h.deniedUntil = time.Now().Add(apiWait)
	}
	h.await(ctx, began.Add(time.Duration(p.spec.HoldSeconds)*time.Second))
}

// drainSurplus returns when the node has left the layout, or the pod is not surplus any more.
func (p *Pod) drainSurplus(ctx context.Context, replicas int) {
	p.log.Info("replicas was lowered, so the node leaves the layout before the pod stops", "replicas", replicas)
	warned := false
	_ = retry(ctx, p.log, "the pod keeps running", func() error { // The only error is the end of ctx.
		switch now, err := p.replicas(ctx); {
		case err == nil:
			replicas, warned = now, false
		case foci.KindOf(err) == foci.Denied && !p.remainingPodIsUp(replicas):
			replicas = 0
		case !warned:
			p.log.Warn("the pod cannot read replicas, and assumes that the value is unchanged", "replicas", replicas, "err", err)
			warned = true
		}
		return p.leave(ctx, replicas)
	})
}

// awaitReplicas returns the desired number of pods. It returns 0 for the first pod, and also if it gives up on the API.
// A result of 0 skips the drain.
//
// It waits during an outage of the Kubernetes API, because a surplus pod that stops takes its data away. It gives up when the
// outage has lasted for apiOutage, because a network policy may block the pod for good.
//
// A denial can mean an uninstall, which deletes the service account, or an API server that is starting. The pod therefore
// stops after being denied for apiWait, or as soon as the first pod has stopped.
func (p *Pod) awaitReplicas(ctx context.Context, firstPodIsUp func() bool) (replicas int) {
	if p.ordinal == 0 { // The first pod is never surplus.
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, max(apiWait, time.Until(p.reachedAPI.Add(apiOutage))))
	defer cancel()
	notDenied := time.Now()
	_ = retry(ctx, p.log, "the pod keeps running, because it cannot tell why it is asked to stop", func() (err error) { // The only error is the end of ctx.
		if replicas, err = p.replicas(ctx); foci.KindOf(err) != foci.Denied {
			notDenied = time.Now()
		} else if time.Since(notDenied) > apiWait || !firstPodIsUp() {
			return nil
		}
		return err
	})
	return replicas
}

// remainingPodIsUp reports whether the node reaches a pod that is not surplus.
//
// The Kubernetes API denies access after an uninstall, but also while the API server starts, and when the token of a
// terminating pod has expired. Only an uninstall also stops the remaining pods.
func (p *Pod) remainingPodIsUp(replicas int) bool {
	return slices.ContainsFunc(p.served.Layout().Nodes, func(n layout.Node) bool {
		ordinal := p.spec.ordinal(n.Name)
		return ordinal >= 0 && ordinal < replicas && p.served.Peer().Paths().IsUp(n.ID)
	})
}

// replicas returns the desired number of pods. That number is 0 if the StatefulSet has been deleted.
func (p *Pod) replicas(ctx context.Context) (int, error) {
	n, err := p.api.Replicas(ctx, p.spec.Release)
	if foci.KindOf(err) == foci.NotFound {
		return 0, nil
	}
	return n, err
}

// isSurplus reports whether the pod has been scaled away. If the StatefulSet is scaled to zero, the whole cluster stops
// and keeps its layout.
func (p *Pod) isSurplus(replicas int) bool { return replicas > 0 && p.ordinal >= replicas }

// surplus returns the nodes of the pods that have been scaled away, except those that are already leaving.
func (s *podSpec) surplus(l *layout.Layout, replicas int) (nodes []layout.Node) {
	for _, n := range l.Nodes {
		if s.ordinal(n.Name) >= replicas && !n.Leaving {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// leave takes the next step of the node's removal. It returns nil once the pod may stop.
func (p *Pod) leave(ctx context.Context, replicas int) error {
	l := p.served.Layout()
	own := l.Node(p.served.ID())
	if own == nil || own.Leaving {
		if err := p.vol.update(func(s *volumeState) { s.Member, s.Disks, s.Widen = false, 0, false }); err != nil {
			p.log.Warn("the node will not add itself again with this volume", "err", err)
		}
	}
	switch {
	case own == nil:
		p.log.Info("the node has left the layout; its volume claims can be deleted")
		return nil
	case !p.isSurplus(replicas):
		return nil
	case own.Leaving && l.IsAutomatic():
		return waiting("healing has yet to move the node's data to the remaining pods; foci layout placement reports the progress and any obstacle")
	case own.Leaving:
		return waiting("the node's data is moving to the remaining pods; foci layout show reports the progress")
	}
	// One change removes all surplus nodes, so that no data moves to a node that is about to leave.
	change := &topology.LayoutChange{IfEpoch: l.Epoch, Why: fmt.Sprintf("replicas was lowered to %d", replicas)}
	command := "foci node remove"
	for _, n := range p.spec.surplus(l.Layout, replicas) {
		change.RemoveNodes = append(change.RemoveNodes, n.ID)
		command += " " + n.Name
	}
	err := p.shrink(ctx, change, command)
	switch kind := foci.KindOf(err); {
	case err == nil:
		return foci.Errorf(foci.NotReady, "the node has not received the new layout")
	case kind == foci.Invalid || kind == foci.Denied:
		return waiting(fmt.Sprintf("the cluster refuses to shrink to %d pods, so raise replicas again, or follow this advice: %v", replicas, err))
	}
	return err
}
