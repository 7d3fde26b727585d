package node

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/healplan"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/node/groupcheck"
	"github.com/foci-store/foci/internal/node/healer"
	"github.com/foci-store/foci/internal/protocol/report"
)

var errGroupsUnchanged = errors.New("the layout already has the requested groups")

// changeGroups serves a request to start, repeat or cancel a change of groups.
func (ls *layoutService) changeGroups(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	var plan *report.GroupPlan
	_, err := ls.changeWhenSettled(ctx, commit, q.Why, func(l *layout.Snapshot) (next *layout.Layout, err error) {
		ls.awaitOpenBackends(ctx, l, q.Groups.Target)
		request, chosen, err := groupcheck.Resolve(l, *q.Groups)
		if err != nil {
			return nil, err
		}
		if l, err = ls.withGroups(ctx, l, chosen); err != nil {
			return nil, err
		}
		switch next, plan, err = groupcheck.Plan(ctx, resizingInventoryTaker{inventoryTaker{ls}, q.Groups.ErasureMinSize}, l, request); {
		case err != nil:
			return nil, err
		case next == nil:
			return nil, errGroupsUnchanged
		}
		// Other changes of groups may use the reserved room in the layout, because they can be needed to remove
		// hardware.
		if name := q.Groups.Bucket; l.SchemeOf(name) == nil && next.SchemeOf(name) != nil || plan.Unchanged {
			if err := l.CheckRoom(next, name); err != nil {
				return nil, err
			}
		}
		if commit {
			return next, groupcheck.Admit(q.Groups, plan)
		}
		return next, nil
	})
	if err != nil && !errors.Is(err, errGroupsUnchanged) {
		return nil, err
	}
	text, err := json.Marshal(plan)
	return &status.Change{Epoch: plan.Epoch, Groups: text}, err
}

// settleWait is how long a request waits for the moves and changes that an automatic cluster starts by itself.
const settleWait = changeTimeout / 2

// changeWhenSettled is like [layoutService.changeLayout]. In an automatic cluster, if a running change blocks the
// request, it retries with each new layout until settleWait has passed.
func (ls *layoutService) changeWhenSettled(ctx context.Context, commit bool, why string, change func(*layout.Snapshot) (*layout.Layout, error)) (*layout.Layout, error) {
	p := ls.peer.Load()
	for deadline := p.Now() + settleWait; ; {
		l := ls.layout.Load()
		next, err := ls.changeLayout(ctx, commit, why, change)
		mayWait := errors.Is(err, layout.ErrChanging) && l != nil && l.IsAutomatic() && p.Now() < deadline
		if !mayWait || p.AwaitLayout(ctx, l.Epoch+1, deadline) != nil {
			return next, err
		}
	}
}

// withGroups returns a layout of the same epoch that has the groups of a placement; see [healplan.WithGroups].
func (ls *layoutService) withGroups(ctx context.Context, l *layout.Snapshot, p layout.Placement) (*layout.Snapshot, error) {
	if l.HasGroups(p.Groups) {
		return l, nil
	}
	seen := healer.Observe(ctx, ls.observer, l, nil)
	for _, b := range l.Backends {
		if !seen.Up[b.Node] { // A new backend stays out of quorum until every node has confirmed that its directory does not replace an earlier one.
			return nil, &foci.Error{
				Kind: foci.NoQuorum, Where: "node " + l.NodeName(b.Node), Fix: "start or remove the node, or wait until healing has rebuilt its data",
				Msg: "the node is down, and the first use of " + layout.DescribeRedundancy(p.Erasure(), len(p.Groups)) + " needs all nodes",
			}
		}
	}
	return healplan.WithGroups(l, seen, p)
}

// awaitOpenBackends gives the nodes of the given groups a moment to open the backends that have just been added. It
// does not wait for nodes that are down or for backends that have failed. The plan reports those nodes and backends.
func (ls *layoutService) awaitOpenBackends(ctx context.Context, l *layout.Snapshot, groups []foci.Group) {
	const limit, pollEvery = 8 * time.Second, 50 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	isOpening := func(b *layout.Backend) bool {
		var inventory status.Inventory
		if b.Node == ls.self {
			inventory = ls.describeBackends("")
		} else if len(ls.silentNodes(ctx, []foci.NodeID{b.Node})) > 0 || ls.peer.Load().Ask(ctx, b.Node, status.AskInventory, &inventory) != nil {
			return false
		}
		_, known := inventory[b.ID]
		return !known
	}
	var waiting sync.WaitGroup
	unused := l.UnusedGroups() // In other groups, a new backend has a move, which prevents the change.
	for i := range l.Backends {
		if b := &l.Backends[i]; slices.Contains(groups, b.Group) && slices.Contains(unused, b.Group) {
			waiting.Go(func() {
				for ctx.Err() == nil && isOpening(b) {
					time.Sleep(pollEvery)
				}
			})
		}
	}
	waiting.Wait()
}
