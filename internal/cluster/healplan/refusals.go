package healplan

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
)

// retriesPerDelay is how often a refused action is planned again within one disk delay, if only the free space has changed.
const retriesPerDelay = 20

// refusals caches the obstacles of recent plans. A plan copies the layout and builds several rings, and an obstacle can last for days.
type refusals struct {
	epoch     foci.Epoch
	states    []diskState
	until     time.Duration
	obstacles map[attempt]*healing.Obstacle
}

// diskState is the part of a disk's report whose change empties the cache at once.
type diskState struct {
	state                  healing.State
	isFailing, lacksShards bool
}

// attempt identifies an action.
type attempt struct {
	kind              healing.Kind
	first             foci.BackendID
	backends, targets int
}

// expire empties the cache if it is old, or if the layout or the state of a disk has changed.
func (r *refusals) expire(now time.Duration, epoch foci.Epoch, c *healing.Cluster) {
	states := make([]diskState, len(c.Backends))
	for i, b := range c.Backends {
		states[i] = diskState{b.Disk.State, b.Disk.IsFailing, b.Disk.LacksShards}
	}
	if now >= r.until || epoch != r.epoch || !slices.Equal(states, r.states) {
		until := now + min(c.Policy.DiskDelay/retriesPerDelay, time.Minute)
		*r = refusals{epoch: epoch, states: states, until: until, obstacles: make(map[attempt]*healing.Obstacle)}
	}
}

// unlessRefused calls plan, unless the same action has recently met an obstacle.
func (p *planner) unlessRefused(a *healing.Action, plan func(*healing.Action) (*layout.Layout, *healing.Obstacle)) (*layout.Layout, *healing.Obstacle) {
	key := attempt{a.Kind, a.Backends[0], len(a.Backends), len(a.Targets)}
	if o := p.refusals.obstacles[key]; o != nil {
		return nil, o
	}
	next, o := plan(a)
	p.refusals.obstacles[key] = o
	return next, o
}
