package node

import (
	"context"
	"errors"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/feature"
)

var errLevelReached = errors.New("the layout already has the feature level")

// finalize serves an operator's request to raise the feature level.
func (ls *layoutService) finalize(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	leave, err := ls.takeTurn(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	next, err := ls.changeLayout(ctx, commit, q.Why, func(l *layout.Snapshot) (*layout.Layout, error) {
		if l.Allows(q.Finalize.Level) {
			return l.Layout, errLevelReached
		}
		if err := ls.peer.Load().CheckFinalize(ctx, l, q.Finalize); err != nil {
			return nil, err
		}
		return l.EditLevel().Raise(q.Finalize.Level)
	})
	if err != nil && !errors.Is(err, errLevelReached) {
		return nil, err
	}
	return &status.Change{Epoch: next.Epoch}, nil
}

// checkAddedNodes fails if a new node is known to lack the cluster's feature level or its master keys.
func (ls *layoutService) checkAddedNodes(l *layout.Snapshot, added []layout.Node) error {
	for _, n := range added {
		if link := ls.peer.Load().Paths().Link(n.ID); link != nil && feature.OfPeer(link.Peer().Protocol) < l.Level() {
			err := l.Level().RefuseNode()
			err.Where = "node " + foci.Clip(n.Name)
			return err
		}
	}
	return ls.checkAddedKeys(l, added)
}

// allows reports whether the node has a layout with at least the given feature level.
func (e *env) allows(level feature.Level) bool {
	l := e.layout.Load()
	return l != nil && l.Allows(level)
}
