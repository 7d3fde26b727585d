package healplan

import (
	"testing"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
)

// TestRefusalsAreCached checks which changes make the planner repeat a plan that has failed.
func TestRefusalsAreCached(t *testing.T) {
	pass := func(d time.Duration) func(*world) { return func(w *world) { w.now += d } }
	for name, c := range map[string]struct {
		reason     healing.Reason
		change     func(*world)
		isRepeated bool
	}{
		"no room, after a second":   {healing.NoRoom, pass(time.Second), false},
		"no room, after a minute":   {healing.NoRoom, pass(time.Minute), true},
		"no quorum, after a minute": {healing.NoQuorum, pass(time.Minute), false},
		"no quorum, after a delay":  {healing.NoQuorum, pass(10 * time.Minute), true},
		"free space":                {healing.NoQuorum, func(w *world) { w.disks[w.named["b0"]].foreign++ }, false},
		"state":                     {healing.NoSources, func(w *world) { w.disks[w.named["b0"]].state = healing.Recovering }, true},
		"shards":                    {healing.NoSources, func(w *world) { w.disks[w.named["b0"]].lacksShards = true }, true},
		"device":                    {healing.LessTolerance, func(w *world) { w.disks[w.named["b0"]].device = 7 }, true},
		"place":                     {healing.LessTolerance, func(w *world) { w.places[w.l.NodeNamed("b").ID] = layout.Place{Zone: "z"} }, true},
		"layout":                    {healing.NoTarget, func(w *world) { _ = w.commit(w.l.EditHealing().EndMaintenance(foci.NodeID{})) }, true},
	} {
		w, plans := newWorld(t, []string{"a=1", "b=2", "c=3"}), 0
		plan := func() {
			p := newPlanner(w.l, w.observe())
			p.refusals = &w.decider.refusals
			p.refusals.expire(w.now, p)
			a := &healing.Action{Kind: healing.Rebuild, Backends: []foci.BackendID{w.named["a0"]}}
			_, o := p.unlessRefused(a, func(*healing.Action) (*layout.Layout, *healing.Obstacle) {
				plans++
				return nil, &healing.Obstacle{Reason: c.reason}
			})
			if o == nil || o.Reason != c.reason {
				t.Errorf("%s: the obstacle is %+v", name, o)
			}
		}
		plan()
		c.change(w)
		plan()
		if isRepeated := plans == 2; isRepeated != c.isRepeated {
			t.Errorf("%s: %d plans, but isRepeated is %t", name, plans, c.isRepeated)
		}
	}
}
