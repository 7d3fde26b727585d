package layout

import (
	"io"

	"github.com/foci-store/foci"
)

// KeeperEditor chooses new keepers.
type KeeperEditor struct{ base *Layout }

// EditKeepers returns the [KeeperEditor] whose edits start from l.
func (l *Layout) EditKeepers() KeeperEditor { return KeeperEditor{l} }

// Recover returns a layout that starts a new lineage, with keepers chosen
// from the nodes that are up. The otherLayouts argument identifies the layouts that other nodes use.
// Those nodes will accept the new layout even if they have seen later changes.
func (ed KeeperEditor) Recover(isUp func(foci.NodeID) bool, otherLayouts []Ended, random io.Reader) (*Layout, error) {
	next := draft{ed.base.Clone()}
	if next.Keepers = ed.base.liveKeepers(isUp); len(next.Keepers) == 0 {
		return nil, refuse(foci.Unreachable, "layout", "no node that can be a keeper is up", "start a node that is not leaving the cluster")
	}
	lineage, err := foci.NewUUID(random)
	if err != nil {
		return nil, err
	}
	next.Dropping = nil
	next.startLineage(lineage, otherLayouts)
	// Make all requests with earlier epochs stale, because they may be based on a layout that this node
	// has never seen.
	next.Switches = Switches{Since: next.Epoch}
	return next.validated()
}

// MoreKeepers returns a layout with three keepers, if there are fewer and three
// nodes are up. A recovery may have left just one keeper.
func (ed KeeperEditor) MoreKeepers(isUp func(foci.NodeID) bool) (*Layout, error) {
	keepers := ed.base.liveKeepers(isUp)
	if len(keepers) <= len(ed.base.KeeperIDs()) {
		return nil, refuse(foci.Invalid, "layout", "no more nodes can be keepers now", "start or add nodes")
	}
	next := newDraft(ed.base)
	next.Keepers = keepers
	return next.validated()
}
