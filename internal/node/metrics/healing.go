package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
)

var (
	healingEnabled     = gauge("healing_enabled", "1 if automatic healing is on.")
	healingLeader      = gauge("healing_leader", "1 if this node is the keepers' leader, which makes the decisions of healing.")
	healingMaintenance = gauge("healing_maintenance", "Maintenance periods that are in effect, for single nodes or for the cluster.")
	healingBackends    = gauge("healing_backends", "Backends of the cluster that healing is working on. The state is draining, vacant or returning.", "state")
	healingWaits       = gauge("healing_waits", "Problems on which healing does not act at the moment, by reason. The value is 0 on every node but the keepers' leader.", "reason")
	healingActions     = counter("healing_actions_total", "Layout changes that healing has made on this node, by kind of action.", "action")
)

func (c collector) healing(out chan<- prometheus.Metric) {
	n := c.source.Healing()
	healingEnabled.emit(out, number(n.IsEnabled))
	healingLeader.emit(out, number(n.IsLeader))
	healingMaintenance.emit(out, float64(n.Maintenance))
	for _, state := range []layout.VacancyState{layout.Draining, layout.Vacant, layout.Returning} {
		healingBackends.emit(out, float64(n.Vacancies[state]), string(state))
	}
	for _, reason := range healing.Reasons() {
		healingWaits.emit(out, float64(n.Waits[reason]), string(reason))
	}
	for _, kind := range healing.Kinds() {
		healingActions.emit(out, float64(n.Actions[kind]), string(kind))
	}
}
