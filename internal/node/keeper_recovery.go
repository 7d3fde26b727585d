package node

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/event"
	"github.com/foci-store/foci/internal/cluster/keeper"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
)

const (
	lostAfter    = 2 * time.Second        // how long the keepers must fail before a recovery proceeds
	outlookPause = 100 * time.Millisecond // delay between two queries of the nodes
	maxShown     = 8                      // nodes listed in one error message
)

// recoverKeepers replaces the keepers when a majority of them does not respond. It starts a new
// lineage (a new history of layouts) from this node's layout. If commit is false, recoverKeepers only
// reports the plan.
func (ls *layoutService) recoverKeepers(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	refuse := func(kind foci.Kind, msg, fix string) error {
		return &foci.Error{Kind: kind, Op: "recover", Where: "the keepers", Msg: msg, Fix: fix}
	}
	if commit { // concurrent recoveries would start two lineages
		if !ls.recovering.CompareAndSwap(false, true) {
			return nil, refuse(foci.Busy, "another request is already recovering the keepers", "run foci layout history to see the result")
		}
		defer ls.recovering.Store(false)
	}
	o, err := settledOutlook(ctx, ls.keeper.Load().Outlook)
	if err != nil {
		return nil, err
	}
	l := ls.layout.Load()
	if o.Works {
		return nil, refuse(foci.Denied, "a majority of the keepers responds: there is nothing to recover", "if changes fail, see why with foci layout show")
	}
	for _, a := range o.Diverged {
		if !a.Lost && a.Lineage == l.Lineage && a.Epoch > l.Epoch && ls.guard.diverged.Load() == nil {
			ls.fetchLayout()
			return nil, refuse(foci.Busy, "node "+ls.nameOf(a.Node)+" has a newer layout, which this node is fetching", "try again")
		}
	}
	others, known := ls.otherLayouts(l, o)
	if slices.ContainsFunc(o.Diverged, func(d keeper.Diverged) bool { return d.Lost }) && !q.Recover.Chosen {
		return nil, refuse(foci.Invalid, known, "bring the lost layout back as foci doctor describes; --from NODE continues without it, "+
			"and loses the objects that were moved, coded or encrypted under the lost layouts, so copy the disks first")
	}
	if len(others) > 0 && !q.Recover.Chosen {
		return nil, refuse(foci.Invalid, known, "use --from NODE to choose the layout to keep: pick the one under which most objects were last written")
	}
	base, err := ls.withAllKeys(ctx, l.Layout, o)
	if err != nil {
		return nil, err
	}
	next, err := base.EditKeepers().Recover(func(id foci.NodeID) bool { return slices.Contains(o.Up, id) }, others, rand.Reader)
	if err != nil {
		return nil, err
	}
	next.Record(time.Now(), q.Why)
	if commit {
		event.Of(ls.log, event.Layout).Warn("the keepers are recovered: a new layout history (lineage) starts from this node's layout", "base", l.Epoch, "epoch", next.Epoch, "silent", len(o.Unreachable))
		if err := ls.peer.Load().Adopt(next); err != nil {
			return nil, err
		}
	}
	done := describeChange(next)
	done.Recovery = &status.Recovery{From: ls.self, Base: l.Epoch, Keepers: next.Keepers, Silent: o.Unreachable}
	return done, nil
}

// otherLayouts identifies the layouts of the diverged nodes, and describes them together with l.
func (ls *layoutService) otherLayouts(l *layout.Snapshot, o *keeper.Outlook) (others []layout.Ended, known string) {
	known = fmt.Sprintf("node %s uses the layout of epoch %d", ls.nameOf(ls.self), l.Epoch)
	for i, a := range o.Diverged {
		others = append(others, a.Ended)
		switch {
		case i >= maxShown:
		case a.Lost:
			known += fmt.Sprintf(", a backend of node %s has used a layout of epoch %d that the node has lost", ls.nameOf(a.Node), a.Epoch)
		default:
			known += fmt.Sprintf(", node %s uses a different layout of epoch %d", ls.nameOf(a.Node), a.Epoch)
		}
	}
	return others, known
}

// settledOutlook queries the nodes until the keepers work or lostAfter has passed. One query is not enough, because the
// keepers may be in the middle of a change. Also, just after a restart, a running node may have no link yet, and a recovery
// without that node would permanently discard its layout. For the same reason, settledOutlook fails with Busy if a node
// responds to an earlier query but not to the last one.
func settledOutlook(ctx context.Context, query func(context.Context) (*keeper.Outlook, error)) (*keeper.Outlook, error) {
	responded := map[foci.NodeID]bool{}
	for end := time.Now().Add(lostAfter); ; {
		last := !time.Now().Before(end)
		o, err := query(ctx)
		if err == nil && ctx.Err() != nil { // A canceled query reports every other node as unreachable.
			return nil, foci.Errorf(foci.Unreachable, "the nodes could not be queried, so nothing was changed: %w", ctx.Err())
		}
		if err != nil || o.Works {
			return o, err
		}
		if last {
			if slices.ContainsFunc(o.Unreachable, func(id foci.NodeID) bool { return responded[id] }) {
				return nil, &foci.Error{Kind: foci.Busy, Msg: "a node stopped responding during the check, so nothing was changed", Fix: "try again"}
			}
			return o, nil
		}
		for _, id := range o.Up {
			responded[id] = true
		}
		time.Sleep(outlookPause)
	}
}
