package node

import (
	"context"
	"encoding/json"
	"errors"
	"reflect"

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
		switch next, plan, err = groupcheck.Plan(ctx, surveyor{ls}, l, q.Groups); {
		case err != nil:
			return nil, err
		case next == nil:
			return nil, errGroupsUnchanged
		case commit:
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

// groupWork describes the progress of this node's backends in a change of groups.
func (ad *adminService) groupWork() (all []report.GroupWork) {
	for _, s := range ad.filler.RegroupStatus() {
		all = append(all, report.GroupWork{Backend: s.Backend, Group: s.Group, Objects: s.Objects, Bytes: s.Bytes, Fraction: s.Fraction, Why: s.Why, Stuck: s.Stuck})
	}
	return all
}
