package peer

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// releaseReport holds the fields of [report.NodeReport] that this file needs.
type releaseReport struct {
	Epoch     foci.Epoch     `json:"epoch"`
	Protocols wire.Protocols `json:"protocols"`
}

func (p *Peer) reportOf(ctx context.Context, node foci.NodeID) (s releaseReport, err error) {
	if node == p.cfg.Mesh.Node {
		return releaseReport{Epoch: p.cfg.Layout.Epoch(), Protocols: wire.Spoken()}, nil
	}
	err = p.Ask(ctx, node, status.AskNode, &s)
	return s, err
}

// CheckLevel returns nil if l has the given feature level, or if every node reports support for it. It fails
// with Invalid if a node runs an older release, and with Unreachable if a node does not respond. The error
// names these nodes. A level above [feature.MaxAutomatic] is refused unless l already has that level.
func (p *Peer) CheckLevel(ctx context.Context, l *layout.Snapshot, level feature.Level) error {
	switch {
	case l.Allows(level):
		return nil
	case level > feature.MaxAutomatic:
		return level.Refuse("this request")
	}
	return p.checkNodes(ctx, l, level, "only the first use of these features needs all nodes")
}

// CheckFinalize is like [Peer.CheckLevel] for an operator's request, which may name any level.
func (p *Peer) CheckFinalize(ctx context.Context, l *layout.Snapshot, q *status.Finalize) error {
	if q.Level > feature.Newest {
		return &foci.Error{Kind: foci.Invalid, Msg: fmt.Sprintf("this node's release does not support feature level %d", q.Level), Fix: "upgrade all nodes"}
	}
	return p.checkNodes(ctx, l, q.Level, "to finalize without a lost node, name it with --skip", q.Skip...)
}

// Finalize raises the feature level, and returns when all nodes except q.Skip and the vacated nodes have the new layout. It needs
// administrator rights, and may be repeated after any error.
func (p *Peer) Finalize(ctx context.Context, q *status.Finalize, why string) error {
	ctx, cancel := context.WithTimeout(ctx, setBucketTimeout)
	defer cancel()
	if l := p.Layout(); !l.Allows(q.Level) {
		if err := p.CheckFinalize(ctx, l, q); err != nil { // An old node would not understand the request.
			return err
		}
	}
	epoch, err := p.changeIdempotently(ctx, p.senderOf(&status.ChangeRequest{Finalize: q, Why: why}))
	if err != nil {
		return err
	}
	for _, n := range p.Layout().Nodes {
		if !slices.Contains(q.Skip, n.ID) && !p.Layout().IsVacated(n.ID) && !p.pollEpoch(ctx, n.ID, epoch) {
			return &foci.Error{
				Kind: foci.OutcomeUnknown, Msg: "the upgrade is finalized, but node " + n.Name + " has not confirmed the new layout", Err: context.Cause(ctx),
				Fix: "run foci upgrade status to check that the node is up and upgraded",
			}
		}
	}
	return p.AwaitLayout(ctx, epoch, p.Now()+setBucketTimeout)
}

// checkNodes fails unless all nodes support a level. The nodes in mayBeDown and the vacated nodes need not respond.
func (p *Peer) checkNodes(ctx context.Context, l *layout.Snapshot, level feature.Level, note string, mayBeDown ...foci.NodeID) error {
	nodes := l.Nodes
	reports, errs := make([]releaseReport, len(nodes)), make([]error, len(nodes))
	var eg errgroup.Group
	eg.SetLimit(maxAsked)
	for i := range nodes {
		eg.Go(func() error {
			errs[i] = whileUnreachable(ctx, func() (err error) {
				reports[i], err = p.reportOf(ctx, nodes[i].ID)
				return err
			})
			return nil
		})
	}
	_ = eg.Wait() // The goroutines return no errors.
	var old, silent []string
	for i, n := range nodes {
		switch {
		case errs[i] != nil && !slices.Contains(mayBeDown, n.ID) && !l.IsVacated(n.ID):
			silent = append(silent, n.Name)
		case errs[i] == nil && feature.Supported(reports[i].Protocols.Max) < level:
			old = append(old, n.Name)
		}
	}
	need := fmt.Sprintf("every node must support feature level %d (%s), but ", level, level.Info().Adds)
	switch {
	case len(old) > 0:
		return &foci.Error{Kind: foci.Invalid, Msg: need + "these nodes run an older release: " + nameList(old), Fix: "upgrade these nodes to " + level.Info().Release + " or later"}
	case len(silent) > 0:
		return &foci.Error{
			Kind: foci.Unreachable, Msg: need + "these nodes did not report their release: " + nameList(silent), Err: cmp.Or(errs...),
			Fix: "start these nodes or remove them from the layout; " + note,
		}
	}
	return nil
}

// Allows reports whether the process has a layout, and that layout has at least the given feature level.
func (p *Peer) Allows(level feature.Level) bool {
	l := p.Layout()
	return l != nil && l.Allows(level)
}

// Require returns the error that refuses an action, unless [Peer.Allows] reports true for the level.
func (p *Peer) Require(level feature.Level, action string) error {
	if !p.Allows(level) {
		return level.Refuse(action)
	}
	return nil
}
