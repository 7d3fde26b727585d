package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/report"
)

// silentNodes returns those of the given nodes that do not respond within lostAfter. It sends a request
// to each node to which it has no link, because a running node may be reachable only through a relay, or
// may have just started.
func (ls *layoutService) silentNodes(ctx context.Context, nodes []foci.NodeID) (silent []foci.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, lostAfter)
	defer cancel()
	p, responds := ls.peer.Load(), make([]bool, len(nodes))
	var asking sync.WaitGroup
	for i, id := range nodes {
		asking.Go(func() {
			for ctx.Err() == nil {
				if ls.isUp(id) || p.Ask(ctx, id, status.AskNode, new(report.NodeReport)) == nil {
					responds[i] = true
					return
				}
				time.Sleep(outlookPause)
			}
		})
	}
	asking.Wait()
	for i, id := range nodes {
		if !responds[i] {
			silent = append(silent, id)
		}
	}
	return silent
}

// checkLostNodes refuses to discard the data of a node that still responds.
func (ls *layoutService) checkLostNodes(ctx context.Context, nodes []foci.NodeID) error {
	if len(nodes) > foci.MaxNodes {
		return foci.Errorf(foci.TooLarge, "%d lost nodes, want at most %d", len(nodes), foci.MaxNodes)
	}
	silent := ls.silentNodes(ctx, nodes)
	for _, id := range nodes {
		if !slices.Contains(silent, id) {
			return &foci.Error{Kind: foci.Invalid, Where: "node " + ls.nameOf(id), Msg: "the node still responds, so it is not lost", Fix: "remove the node without --accept-loss"}
		}
	}
	return nil
}

// ReplaceLost reassigns the slots of a lost node to the remaining disks at once. If no node is lost, it reassigns the
// slots of [Config.LostDisks]. It accepts the loss of the data that only the lost hardware held.
//
// A request could not make this change under compliance retention, because the copies end up on one machine. The caller runs
// this node, and thus controls its disks anyway.
func (n *Node) ReplaceLost(ctx context.Context, node foci.NodeID, why string) error {
	ls := n.layouts
	_, err := ls.changeLayout(ctx, true, why, func(l *layout.Snapshot) (*layout.Layout, error) {
		if node.IsZero() {
			return l.EditMembers().RemoveLostDisks(n.cfg.LostDisks, ls.downDisks(ctx, l)...)
		}
		if err := ls.checkLostNodes(ctx, []foci.NodeID{node}); err != nil {
			return nil, err
		}
		return l.EditMembers().RemoveLostPartner(node, ls.downDisks(ctx, l)...)
	})
	n.cfg.Audit.Change(audit.Entry{Interface: audit.Process, Action: "node.survive", Detail: map[string]any{"node": node, "disks": n.cfg.LostDisks}}, err)
	return err
}

// checkTakeoverCanFinish refuses to give up a backend if too few of the other groups respond. If the backend were given
// up in that state, the moves from it could neither finish nor be canceled.
func (ls *layoutService) checkTakeoverCanFinish(ctx context.Context, id foci.BackendID) error {
	now := ls.layout.Load()
	if id.IsZero() || now == nil {
		return nil
	}
	next, err := now.EditMembers().GiveUp(id)
	if err != nil {
		return err
	}
	l, err := layout.NewSnapshot(next)
	if err != nil {
		return err
	}
	var others []foci.NodeID
	for _, b := range l.Backends {
		if (b.Group != now.Backend(id).Group || l.IsPlanned(&b)) && !slices.Contains(others, b.Node) {
			others = append(others, b.Node)
		}
	}
	silent := ls.silentNodes(ctx, others)
	responds := func(source foci.BackendID, _ []ring.TokenRange) bool {
		return !slices.Contains(silent, l.Backend(source).Node)
	}
	for i := range l.Moves {
		if m := &l.Moves[i]; m.Began == l.Epoch && !m.Accepted && !l.HasEnoughSources(m, responds) {
			return &foci.Error{
				Kind: foci.Invalid, Where: "backend " + id.Short(), Msg: "the takeover could not finish, because too few of the other groups respond",
				Fix: "start the nodes that are down; if they are permanently lost, use foci node remove --accept-loss",
			}
		}
	}
	return nil
}
