package layout

import (
	"slices"

	"github.com/foci-store/foci"
)

// IsVacated reports whether healing has moved the ranges of all of a node's backends to other nodes. Such a node is
// probably dead and stores nothing, so a task that needs every storage node need not wait for the node.
func (l *Layout) IsVacated(node foci.NodeID) bool {
	return slices.ContainsFunc(l.Vacancies, func(v Vacancy) bool { return v.Node == node }) &&
		!slices.ContainsFunc(l.Backends, func(b Backend) bool { return b.Node == node })
}

// VacantBackends returns the vacant backends as they would be listed in [Members.Backends], but without points.
func (h *Healing) VacantBackends() (all []Backend) {
	for _, v := range h.Vacancies {
		if v.State == Vacant {
			all = append(all, Backend{ID: v.ID, Node: v.Node, Group: v.Group, Weight: v.Weight, Dir: v.Dir, DiskFields: v.DiskFields})
		}
	}
	return all
}

// DisksOf returns a node's backends, followed by its vacant backends.
func (l *Layout) DisksOf(node foci.NodeID) []Backend {
	return slices.DeleteFunc(slices.Concat(l.Backends, l.VacantBackends()), func(b Backend) bool { return b.Node != node })
}
