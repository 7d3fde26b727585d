package node

import (
	"context"
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/node/groupcheck"
	"github.com/foci-store/foci/internal/protocol/report"
)

var errGroupsUnchanged = errors.New("the layout already has the requested groups")

// changeGroups serves a request to start, repeat or cancel a change of groups.
func (ls *layoutService) changeGroups(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	if !reflect.DeepEqual(*q, status.ChangeRequest{Groups: q.Groups, Why: q.Why}) {
		return nil, foci.Errorf(foci.Invalid, "a change of groups cannot be combined with other changes")
	}
	var plan *report.GroupPlan
	_, err := ls.changeLayout(ctx, commit, q.Why, func(l *layout.Snapshot) (next *layout.Layout, err error) {
		ls.awaitOpenBackends(ctx, l, q.Groups.Target)
		switch next, plan, err = groupcheck.Plan(ctx, resizingSurveyor{surveyor{ls}, q.Groups.ErasureMinSize}, l, q.Groups); {
		case err != nil:
			return nil, err
		case next == nil:
			return nil, errGroupsUnchanged
		}
		// Other changes of groups may use the reserved room, because they can be needed to remove hardware.
		if name := q.Groups.Bucket; l.SchemeOf(name) == nil && next.SchemeOf(name) != nil {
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

// awaitOpenBackends gives the nodes of the given groups a moment to open the backends that have just been added.
// It does not wait for nodes that are down or for backends that have failed. The plan reports those.
func (ls *layoutService) awaitOpenBackends(ctx context.Context, l *layout.Snapshot, groups []foci.Group) {
	const limit, pollEvery = 8 * time.Second, 50 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	isOpening := func(b *layout.Backend) bool {
		var survey status.Survey
		if b.Node == ls.self {
			survey = ls.surveyBackends("")
		} else if len(ls.silentNodes(ctx, []foci.NodeID{b.Node})) > 0 || ls.peer.Load().Ask(ctx, b.Node, status.AskSurvey, &survey) != nil {
			return false
		}
		_, known := survey[b.ID]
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
