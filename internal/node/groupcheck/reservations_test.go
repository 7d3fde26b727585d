package groupcheck_test

import (
	"testing"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/node/groupcheck"
)

func TestReservationsDeleteOnlyDrainedBackends(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "1 2 3 1", "123")
	old, heir := c.l.Backends[0], c.l.Backends[3]
	reserve := func(b layout.Backend, dir, refusal string, remove ...foci.BackendID) *layout.Layout {
		t.Helper()
		r, err := layout.Reserve(&b, dir, 2)
		c.want(err, "")
		q := &status.ChangeRequest{Change: layout.Change{AddBackends: []layout.Backend{r}, Remove: remove}}
		next, err := c.l.EditMembers().Change(&q.Change, c.random)
		c.want(err, "")
		c.want(groupcheck.CheckReservations(c.l, next, q), refusal)
		return next
	}
	const noDrain, wouldDelete = "does not drain the backend", "would delete the objects"
	reserve(layout.Backend{ID: foci.BackendID{1}, Node: old.Node}, "/another/cluster", noDrain)
	reserve(layout.Backend{ID: old.ID, Node: heir.Node}, old.Dir, noDrain, old.ID)
	reserve(old, "../backup", noDrain, old.ID)
	reserve(old, old.Dir, noDrain)
	c.adopt(reserve(old, old.Dir, "", old.ID), nil)

	next, err := c.l.EditMoves().AcceptLoss(heir.ID)
	c.want(err, "")
	c.want(groupcheck.CheckReservations(c.l, next, &status.ChangeRequest{Refill: heir.ID, AcceptLoss: true}), wouldDelete)
	next, err = c.l.EditMoves().GiveUp(old.ID)
	c.want(err, "")
	c.want(groupcheck.CheckReservations(c.l, next, &status.ChangeRequest{GiveUp: old.ID}), wouldDelete)
}
