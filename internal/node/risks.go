package node

import (
	"context"
	"reflect"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
)

// changeRisks serves an administrator's request to accept risks, or to revoke their acceptance.
func (ls *layoutService) changeRisks(ctx context.Context, q *status.ChangeRequest, commit bool) (*status.Change, error) {
	if !reflect.DeepEqual(*q, status.ChangeRequest{Risks: q.Risks, Why: q.Why}) {
		return nil, foci.Errorf(foci.Invalid, "a change of the accepted risks cannot be combined with other changes")
	}
	next, err := ls.changeSetting(ctx, commit, q.Why, func(l *layout.Snapshot) (*layout.Layout, error) { return q.Risks.Apply(l.Layout) })
	if err != nil {
		return nil, err
	}
	return &status.Change{Epoch: next.Epoch}, nil
}
