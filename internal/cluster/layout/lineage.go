package layout

import (
	"fmt"
	"io"
	"slices"

	"github.com/foci-store/foci"
)

// Span is the number of epochs reserved for each lineage. After n recoveries,
// the new lineage starts at epoch n × Span + 1. That is higher than every
// earlier epoch, so code that compares epochs can ignore lineages.
const Span = 1_000_000_000

// MaxEnded is the number of recoveries that a cluster can have.
const MaxEnded = 1000

// Ended identifies a lineage (a sequence of layouts) that was replaced when the keepers were
// recovered.
type Ended struct {
	Lineage foci.Birth `json:"lineage"`
	Epoch   foci.Epoch `json:"epoch"` // the last epoch known to the recovery
}

// StartsLineage reports whether the layout is the first of a new cluster, or the first after a
// recovery of the keepers. Such a layout was not committed through Raft.
func (l *Layout) StartsLineage() bool { return l.Epoch%Span == 1 }

// Ends returns the last epoch of a lineage that a recovery has ended, or 0 if
// the lineage has not ended.
func (l *Layout) Ends(lineage foci.Birth) foci.Epoch {
	for _, e := range l.Ended {
		if e.Lineage == lineage {
			return e.Epoch
		}
	}
	return 0
}

// Follows checks that a node may replace its current layout with l, which is a different
// layout with an equal or higher epoch. Follows returns an error if l would undo changes that
// the node has seen. The error has kind Denied if the layouts are unrelated, and NotReady
// otherwise.
func (l *Layout) Follows(current *Layout) error {
	end := l.Ends(current.Lineage)
	branched := foci.Epoch(0)
	if l.Lineage == current.Lineage && l.Epoch > current.Epoch {
		branched = divergedAt(l, current)
	}
	switch {
	case branched > 0:
		return divergedError(fmt.Sprintf("the layout of epoch %d does not descend from this node's layout of epoch %d: there are two layouts of epoch %d, because the keepers were restored from an older copy", l.Epoch, current.Epoch, branched))
	case l.Lineage == current.Lineage && l.Epoch > current.Epoch, l.Lineage != current.Lineage && current.Epoch <= end:
		return nil
	case l.Lineage == current.Lineage && (!l.Lineage.IsZero() || l.hasNodeOf(current)):
		return divergedError(fmt.Sprintf("there are two different layouts of epoch %d: the keepers were restored from an older copy", l.Epoch))
	case end > 0:
		return divergedError(fmt.Sprintf("the keepers were recovered from the layout of epoch %d, but this node has the layout of epoch %d", end, current.Epoch))
	case slices.ContainsFunc(l.Ended, func(e Ended) bool { return current.Ends(e.Lineage) > 0 }):
		return divergedError("the keepers were recovered twice, each time without some of the nodes")
	}
	return refuse(foci.Denied, "layout", fmt.Sprintf("the layout of epoch %d belongs to another cluster with the same name", l.Epoch),
		"foci init was run twice: give all nodes the same layout")
}

// hasNodeOf reports whether two layouts share a node. It distinguishes clusters
// of the same name whose layouts have no lineage.
func (l *Layout) hasNodeOf(other *Layout) bool {
	known := make(map[foci.NodeID]bool, len(l.Nodes))
	for i := range l.Nodes {
		known[l.Nodes[i].ID] = true
	}
	return slices.ContainsFunc(other.Nodes, func(n Node) bool { return known[n.ID] })
}

// CheckNotDiscarded returns an error if a recovery of the keepers has discarded the layout of epoch e,
// which happens when the recovery starts from an older layout. A directory that has used epoch
// e must not continue with l in that case, because the discarded layout may have moved objects
// to backends on which l does not expect them.
func (l *Layout) CheckNotDiscarded(e foci.Epoch) error {
	last := l.lastBefore(e).Epoch
	if e/Span >= l.Epoch/Span || e <= last {
		return nil
	}
	return divergedError(fmt.Sprintf("the keepers were recovered from the layout of epoch %d, but a backend on this node has used the layout of epoch %d", last, e))
}

// lastBefore returns the ended lineage that used the same block of [Span] epochs as e. If
// several did, it returns the lineage that reached the highest epoch.
func (l *Layout) lastBefore(e foci.Epoch) (last Ended) {
	for _, old := range l.Ended {
		if old.Epoch/Span == e/Span && old.Epoch > last.Epoch {
			last = old
		}
	}
	return last
}

// Unknown returns the [Ended] entry for a lost layout of which only the epoch e is known. It
// infers the lineage from the epoch. Pass the result to [Layout.Recover].
func (l *Layout) Unknown(e foci.Epoch) Ended {
	if e/Span == l.Epoch/Span {
		return Ended{Lineage: l.Lineage, Epoch: e}
	}
	return Ended{Lineage: l.lastBefore(e).Lineage, Epoch: e}
}

func divergedError(msg string) error {
	return refuse(foci.NotReady, "layout", msg, "run foci layout recover to see which nodes have which layout and to choose one")
}

// Recover returns a copy of l that starts a new lineage, with keepers chosen
// from the nodes that are up. The otherLayouts argument identifies the layouts that other nodes use.
// Those nodes will accept the new layout even if they have seen later changes.
func (l *Layout) Recover(isUp func(foci.NodeID) bool, otherLayouts []Ended, random io.Reader) (*Layout, error) {
	next := l.Clone()
	if next.Keepers = l.liveKeepers(isUp); len(next.Keepers) == 0 {
		return nil, refuse(foci.Unreachable, "layout", "no node that can be a keeper is up", "start a node that is not leaving the cluster")
	}
	lineage, err := foci.NewUUID(random)
	if err != nil {
		return nil, err
	}
	next.Lineage = lineage
	for _, e := range append([]Ended{{l.Lineage, l.Epoch}}, otherLayouts...) {
		next.Epoch = max(next.Epoch, e.Epoch)
		if i := slices.IndexFunc(next.Ended, func(old Ended) bool { return old.Lineage == e.Lineage }); i >= 0 {
			next.Ended[i].Epoch = max(next.Ended[i].Epoch, e.Epoch)
		} else {
			next.Ended = append(next.Ended, e)
		}
	}
	next.Epoch = (next.Epoch/Span+1)*Span + 1
	// Make all requests with earlier epochs stale, because they may be based on a layout that this node
	// has never seen.
	next.Since, next.Recent = next.Epoch, nil
	return next.validated()
}

// MoreKeepers returns a layout with three keepers, if l has fewer and three
// nodes are up. A recovery may have left just one keeper.
func (l *Layout) MoreKeepers(isUp func(foci.NodeID) bool) (*Layout, error) {
	next := l.next()
	next.Keepers = l.liveKeepers(isUp)
	if len(next.Keepers) <= len(l.KeeperIDs()) {
		return nil, refuse(foci.Invalid, "layout", "no more nodes can be keepers now", "start or add nodes")
	}
	return next.validated()
}

// AvoidDeadKeepers chooses other keepers if a removal has appointed a node that is down, or has left such a node as the
// only keeper. The former keepers could not hand over to that node. The layout must not be in use yet.
func (l *Layout) AvoidDeadKeepers(former []foci.NodeID, isUp func(foci.NodeID) bool) {
	keepers := l.KeeperIDs()
	blocks := func(id foci.NodeID) bool {
		return !isUp(id) && (len(keepers) < len(former) || !slices.Contains(former, id))
	}
	if live := l.liveKeepers(isUp); len(live) > 0 && slices.ContainsFunc(keepers, blocks) {
		l.Keepers = live
	}
}

// liveKeepers returns three keeper candidates that are up, or at most one if fewer
// than three are up.
func (l *Layout) liveKeepers(isUp func(foci.NodeID) bool) []foci.NodeID {
	all := slices.DeleteFunc(l.candidates(len(l.Nodes)), func(n foci.NodeID) bool { return !isUp(n) })
	if len(all) < 3 {
		return all[:min(len(all), 1)]
	}
	return all[:3]
}

func (l *Layout) checkEnded() error {
	if len(l.Ended) > MaxEnded {
		return foci.Errorf(foci.TooLarge, "%d ended lineages, want at most %d", len(l.Ended), MaxEnded)
	}
	for _, e := range l.Ended {
		if e.Epoch == 0 || e.Epoch >= l.Epoch || e.Lineage == l.Lineage {
			return foci.Errorf(foci.Invalid, "invalid entry in the list of keeper recoveries: lineage %v ends at epoch %d, and the layout has epoch %d", e.Lineage, e.Epoch, l.Epoch)
		}
	}
	return nil
}
