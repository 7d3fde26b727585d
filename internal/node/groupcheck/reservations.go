package groupcheck

import (
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
)

// CheckReservations refuses a request after which a node would delete the files of a backend without a complete drain.
// A node deletes the old backend of a [layout.Reservation] as soon as that backend is not in the layout, so two rules apply:
//
//  1. A new reservation names a backend of its own node, which the same request removes.
//  2. While the reservation exists, no request may give up that backend, because the backend may hold the only copy of
//     some objects.
func CheckReservations(l *layout.Snapshot, next *layout.Layout, q *status.ChangeRequest) error {
	for _, r := range next.Reservations() {
		old := l.Backend(r.Old)
		isNew := l.Backend(r.ID) == nil
		if isNew && (old == nil || old.Node != r.Node || !slices.Contains(q.Remove, r.Old) || old.Dir != "" && old.Dir != r.DataDir) {
			return &foci.Error{
				Kind: foci.Invalid, Where: "directory " + foci.Clip(r.Dir), Msg: "this directory name and group are reserved for foci layout spread, and the request does not drain the backend that they name",
				Fix: "choose another directory or group, or move the node with foci layout spread",
			}
		}
		if q.GiveUp == r.Old || q.AcceptLoss && takesOverFrom(next.Moves, q.Refill, r.Old) {
			return &foci.Error{
				Kind: foci.PreconditionFailed, Where: "backend " + r.Old.Short(),
				Msg: "foci layout spread is moving the backend's disk, so after this change its node would delete the objects that have not been copied",
				Fix: "remove the disk's reservation with foci backend remove " + r.ID.Short() + ", and repeat the command",
			}
		}
	}
	return nil
}

// takesOverFrom reports whether a move transfers token ranges between two different backends.
func takesOverFrom(moves layout.Moves, to, from foci.BackendID) bool {
	return to != from && slices.ContainsFunc(moves, func(m layout.Move) bool {
		return m.To == to && slices.ContainsFunc(m.TokenRanges, func(r layout.TokenRange) bool { return r.Owner == from })
	})
}
