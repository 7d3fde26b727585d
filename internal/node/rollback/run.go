package rollback

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/backoff"
	"github.com/foci-store/foci/internal/protocol/wire"
	"github.com/foci-store/foci/internal/transport/mesh"
)

const (
	reportEvery   = time.Minute
	watchEvery    = time.Second // watchEvery is the interval between checks for a changed sync point.
	reportTimeout = 5 * time.Second
	// promptObservers is the number of nodes that get each changed sync point. Without a limit, the messages of a busy
	// cluster would grow with the square of its size.
	promptObservers = 8
)

// reportBackoff sets the delay between the attempts of a report that fails.
var reportBackoff = backoff.Policy{First: 20 * time.Millisecond, Max: 5 * time.Second}

// Run reports to the other nodes and acts on their responses until ctx ends.
func (r *Detector) Run(ctx context.Context) {
	defer r.tasks.Wait()
	r.tasks.Go(func() { r.saveLoop(ctx) })
	r.tasks.Go(func() { r.watch(ctx) })
	ticker := time.NewTicker(reportEvery)
	defer ticker.Stop()
	for {
		if l := r.cfg.Host.Layout(); l != nil && len(*r.local.Load()) > 0 {
			for _, n := range othersOf(l, r.cfg.Self) {
				r.startReporting(ctx, n)
			}
		}
		for _, o := range *r.local.Load() {
			r.apply(ctx, o)
		}
		if ctx.Err() != nil {
			return
		}
		select {
		case <-ctx.Done(): // loop once more to persist the current verdicts
		case <-r.verdictsChanged:
		case <-ticker.C: // A full disk may have space again.
		}
	}
}

// Met triggers an immediate report to a node whose link has come up. It does not block.
func (r *Detector) Met(n foci.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if up := r.peers[n]; up != nil {
		wait.Signal(up)
	}
}

// startReporting starts the goroutine that reports to a node, unless it is already running.
func (r *Detector) startReporting(ctx context.Context, n foci.NodeID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.peers[n] == nil {
		up := make(chan struct{}, 1)
		r.peers[n] = up
		r.tasks.Go(func() { r.reportLoop(ctx, n, up) })
	}
}

// reportLoop reports to a node whenever its link comes up, and periodically. Repeats are needed
// because logs grow, and because a node ignores backends that are not in its layout yet.
func (r *Detector) reportLoop(ctx context.Context, n foci.NodeID, up <-chan struct{}) {
	failures := 0
	for {
		next := reportEvery
		if err := r.report(ctx, n); err != nil {
			r.cfg.Log.Debug("cannot report this node's backends to another node yet", "node", n.Short(), "err", err)
			next = reportBackoff.Delay(failures)
			failures++
		} else {
			failures = 0
		}
		select {
		case <-ctx.Done():
			return
		case <-up:
			failures = 0
		case <-time.After(next):
		}
	}
}

// watch records each changed sync point, and reports it to a few nodes. A sync point with a new segment or generation goes
// to all nodes, so that they can detect a copy that predates this start. watch also passes a new layout to Run. It touches
// no disk.
func (r *Detector) watch(ctx context.Context) {
	ticker := time.NewTicker(watchEvery)
	defer ticker.Stop()
	var last []wire.Generation
	var seen *layout.Snapshot
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if l := r.cfg.Host.Layout(); l != seen {
			seen = l
			wait.Signal(r.verdictsChanged)
		}
		last = r.publish(last)
	}
}

// publish returns the present reports, and passes them to the observers if they differ from the last reports.
func (r *Detector) publish(last []wire.Generation) []wire.Generation {
	r.mu.Lock()
	defer r.mu.Unlock()
	reports := r.reports()
	if slices.Equal(reports, last) {
		return reports
	}
	r.observeOwn()
	hasOnlyGrown := func(a, b wire.Generation) bool {
		return a.Opening == b.Opening && a.Birth == b.Birth && a.New == b.New && a.End.Segment == b.End.Segment
	}
	if !slices.EqualFunc(reports, last, hasOnlyGrown) {
		r.reportToAll()
		return reports
	}
	others := r.placeOf(r.cfg.Host.Layout(), (*r.local.Load())[reports[0].Backend]).Others
	for _, n := range others[:min(len(others), promptObservers)] {
		wait.Signal(r.peers[n]) // A node without a channel gets a report when its goroutine starts.
	}
	return reports
}

// reportToAll triggers an immediate report to all nodes. The caller holds mu.
func (r *Detector) reportToAll() {
	for _, up := range r.peers {
		wait.Signal(up)
	}
}

// reports returns the present report on each backend, in a fixed order. The caller holds mu.
func (r *Detector) reports() []wire.Generation {
	l := r.cfg.Host.Layout()
	if l == nil {
		return nil
	}
	all := make([]wire.Generation, 0, len(*r.local.Load()))
	for id, o := range *r.local.Load() {
		run, end := o.Directory().SyncPoint()
		all = append(all, r.validator.Report(id, r.verdictOf(l, o), run, end))
	}
	slices.SortFunc(all, func(a, b wire.Generation) int { return bytes.Compare(a.Backend[:], b.Backend[:]) })
	return all
}

// report reports the local backends to a node and processes its response. If the node has sync points from an earlier
// time that the backends were open, a second report confirms that the logs contain those sync points.
func (r *Detector) report(ctx context.Context, n foci.NodeID) error {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	r.mu.Lock()
	covered, reports := r.local.Load(), r.reports()
	r.mu.Unlock()
	reply, err := r.send(ctx, n, reports)
	if err != nil {
		return err
	}
	_, err = r.send(ctx, n, r.handleReply(n, reply, covered))
	return err
}

// send sends reports to a node, and merges the responses.
func (r *Detector) send(ctx context.Context, n foci.NodeID, reports []wire.Generation) (*wire.GenerationsReply, error) {
	merged := new(wire.GenerationsReply)
	for part := range slices.Chunk(reports, wire.MaxGenerations) {
		reply, err := r.cfg.Host.Report(ctx, n, &wire.Generations{Founding: r.founding, Generations: part})
		var refused *mesh.PeerError
		switch {
		case errors.As(err, &refused) && foci.KindOf(err) == foci.Protocol: // a node that does not support this method has no reports to compare
		case err != nil:
			return nil, err
		default:
			merged.Founding, merged.Epoch = reply.Founding, reply.Epoch
			merged.Known = append(merged.Known, reply.Known...)
		}
	}
	return merged, nil
}
