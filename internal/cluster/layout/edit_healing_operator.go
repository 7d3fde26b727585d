package layout

import (
	"maps"
	"slices"

	"github.com/foci-store/foci"
)

// yieldHealing prepares the draft for an operator's change, which takes precedence over healing. It returns the change
// without the parts that concern vacant backends.
//
//  1. If the change only removes backends from a group, and healing is already moving all of their ranges, those moves
//     continue as the operator's moves.
//  2. In the other groups that the change affects, the copying moves of healing end. Healing plans again afterwards.
//  3. A removed backend loses its vacancy, so that healing never takes the backend back.
func (mc *memberChange) yieldHealing(c *Change) *Change {
	if len(mc.Vacancies) == 0 {
		return c
	}
	isRemoved := func(id foci.BackendID, node foci.NodeID) bool {
		return slices.Contains(c.Remove, id) || slices.Contains(c.RemoveNodes, node)
	}
	replanned := make(map[foci.Group]bool)
	for _, b := range c.AddBackends {
		replanned[b.Group] = true
	}
	for i := range mc.Backends {
		b := &mc.Backends[i]
		_, isReweighted := c.Weights[b.ID]
		switch {
		case isReweighted, slices.Contains(c.Redraw, b.ID):
			replanned[b.Group] = true
		case !isRemoved(b.ID, b.Node):
		case mc.isIn(b.ID, Draining) && mc.IsGivingUpAll(b):
			mc.adopted[b.Group] = true
		default:
			replanned[b.Group] = true
		}
	}
	maps.DeleteFunc(mc.adopted, func(g foci.Group, _ bool) bool { return replanned[g] })
	mc.Moves = slices.DeleteFunc(mc.Moves, func(m Move) bool { return replanned[m.Group] && m.isHealingCopy() })
	for i := range mc.Moves {
		m := &mc.Moves[i]
		if mc.adopted[m.Group] && slices.ContainsFunc(m.TokenRanges, func(a TokenRange) bool {
			owner, err := mc.backend(a.Owner)
			return err == nil && isRemoved(owner.ID, owner.Node)
		}) {
			m.Healing, m.Held = false, false
		}
	}
	mc.dropUnusedBackends()
	mc.advanceHealing()
	rest := mc.changeVacant(c)
	mc.Vacancies = slices.DeleteFunc(mc.Vacancies, func(v Vacancy) bool { return isRemoved(v.ID, v.Node) })
	return rest
}

// changeVacant sets the weights of vacant backends. It returns the change without those weights, and without the
// removals of vacant backends.
func (mc *memberChange) changeVacant(c *Change) *Change {
	rest := *c
	rest.Remove = slices.DeleteFunc(slices.Clone(c.Remove), mc.IsVacant)
	rest.Weights = maps.Clone(c.Weights)
	for id, weight := range c.Weights {
		if weight != 0 && mc.IsVacant(id) {
			mc.VacancyOf(id).Weight = weight
			delete(rest.Weights, id)
		}
	}
	return &rest
}
