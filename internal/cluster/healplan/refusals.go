package healplan

import (
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/healing"
)

// These constants say when a refused action is planned again, if neither the layout nor the state of a disk has changed.
const (
	// retriesPerDelay is how many times a refused action is planned again within one disk delay. It applies to
	// obstacles that more free space may remove.
	retriesPerDelay = 20
	// longestRefusal is the longest time between two plans. An obstacle that does not depend on free space is cached
	// for one disk delay, up to this limit.
	longestRefusal = 10 * time.Minute
)

// refusals caches the obstacles of recent plans. A plan copies the layout and builds several rings, and an obstacle can last for days.
type refusals struct {
	now      time.Duration
	epoch    foci.Epoch
	states   []diskState
	entries  map[attempt]refusal
	task     cachedTask
	switches map[foci.BackendID]*healing.Obstacle // switches holds the results of [planner.CheckSwitch].
}

// refusal is the result of a plan that has failed.
type refusal struct {
	obstacle *healing.Obstacle
	until    time.Duration
}

// diskState holds the facts about a disk that the cache depends on. A change in any of them empties the cache.
type diskState struct {
	state                  healing.State
	isFailing, lacksShards bool
	device                 uint64
	place                  layout.Place
}

// attempt identifies an action.
type attempt struct {
	kind              healing.Kind
	first             foci.BackendID
	backends, targets int
}

// expire empties the cache if the layout or the state of a disk has changed.
func (r *refusals) expire(now time.Duration, p *planner) {
	states := make([]diskState, len(p.cluster.Backends))
	for i, b := range p.cluster.Backends {
		states[i] = diskState{b.Disk.State, b.Disk.IsFailing, b.Disk.LacksShards, b.Disk.Device, p.places[b.Node.ID]}
	}
	if p.now.Epoch != r.epoch || !slices.Equal(states, r.states) {
		*r = refusals{epoch: p.now.Epoch, states: states, entries: make(map[attempt]refusal), switches: make(map[foci.BackendID]*healing.Obstacle)}
	}
	r.now = now
}

// unlessRefused calls plan, unless the same action has recently met an obstacle.
func (p *planner) unlessRefused(a *healing.Action, plan func(*healing.Action) (*layout.Layout, *healing.Obstacle)) (*layout.Layout, *healing.Obstacle) {
	r, key := p.refusals, attempt{a.Kind, a.Backends[0], len(a.Backends), len(a.Targets)}
	if old, ok := r.entries[key]; ok && r.now < old.until {
		return nil, old.obstacle
	}
	next, o := plan(a)
	if o != nil {
		r.entries[key] = refusal{o, r.now + lifetimeOf(o, p.cluster.Policy.DiskDelay)}
	}
	return next, o
}

// lifetimeOf returns how long an obstacle stays in the cache.
func lifetimeOf(o *healing.Obstacle, diskDelay time.Duration) time.Duration {
	switch o.Reason {
	case healing.NoTarget, healing.NoSources, healing.NoQuorum, healing.LessTolerance: // These obstacles rarely depend on free space.
		return min(diskDelay, longestRefusal)
	default:
		return min(diskDelay/retriesPerDelay, time.Minute)
	}
}
