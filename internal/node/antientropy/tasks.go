package antientropy

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/core/route"
	"github.com/foci-store/foci/internal/storage/store"
)

// pair is a local backend and a backend of another group.
type pair struct{ own, other ring.Member }

// task describes the work of comparing one pair of backends.
type task struct {
	pair
	store  *store.Backend // store is nil while the local backend is being opened.
	epoch  foci.Epoch
	ranges []ring.TokenRange // token ranges that both backends own
	sets   []uint32          // group sets that contain both groups; see [layout.Snapshot.SharedSets]
	node   string
}

// isNew reports whether the pair's shared token ranges differ from those last compared.
func (c *Repairer) isNew(t *task) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !slices.Equal(c.known[t.pair], t.ranges)
}

// failure returns the error kind of the pair's last comparison, or Internal if it did not fail.
func (c *Repairer) failure(t *task) foci.Kind {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failed[t.pair]
}

// tasks returns the pairs that this node compares under the current layout. It leaves out the backends
// whose index still has the set numbers from before a change of groups.
func (c *Repairer) tasks() []task {
	l := c.cfg.Host.Layout()
	if l == nil {
		return nil
	}
	stores := map[foci.BackendID]*store.Backend{} // A backend can join or be reopened under the same layout.
	for _, lb := range c.cfg.Host.Opening() {
		stores[lb.ID] = nil
	}
	c.cfg.Host.Own(func(lb *layout.Backend, b *store.Backend) { stores[lb.ID] = b })
	c.mu.Lock()
	defer c.mu.Unlock()
	if l != c.layout || !maps.Equal(stores, c.stores) {
		c.layout, c.stores, c.all = l, stores, nil
		for i := range l.Backends {
			if b, isOwn := stores[l.Backends[i].ID]; isOwn {
				c.all = append(c.all, tasksOf(l, &l.Backends[i], b)...)
			}
		}
		slices.SortStableFunc(c.all, func(a, b task) int { return cmp.Compare(a.other.Group, b.other.Group) })
		c.watchPairs()
		c.forgetFormerPairs()
	}
	return slices.DeleteFunc(slices.Clone(c.all), func(t task) bool {
		sweeping := t.store != nil && t.store.Ranges().SweptAt() < l.Regrouped
		if sweeping { // The sweep is the last part of a change of groups; see watchPairs.
			c.resetSyncTime(t.pair)
		}
		return sweeping
	})
}

// forgetFormerPairs drops the results for backends that have left the layout. The caller holds c.mu.
func (c *Repairer) forgetFormerPairs() {
	for p := range c.reports {
		if c.layout.Backend(p.own.Backend) == nil || c.layout.Backend(p.other.Backend) == nil {
			delete(c.reports, p)
			delete(c.failed, p)
			delete(c.known, p)
		}
	}
}

// resetSyncTime sets a watched pair's time of last synchronization to the present. The caller holds c.mu.
func (c *Repairer) resetSyncTime(p pair) {
	if _, watched := c.synced[p]; watched {
		c.synced[p] = time.Now()
	}
}

// watchPairs gives c.synced an entry for each pair that the periodic rounds should keep in sync. A move, a change of
// groups or the opening of a backend can prevent comparisons for hours, even though nothing is wrong. For such a pair,
// the time without synchronization is therefore counted only from the end of that work. The caller holds c.mu.
func (c *Repairer) watchPairs() {
	l, before, now := c.layout, c.synced, time.Now()
	c.synced = map[pair]time.Time{}
	if c.cfg.Every < 0 || l.Regroup != nil {
		return
	}
	for i := range c.all {
		t := &c.all[i]
		if t.store != nil && l.MoveTo(t.own.Backend) == nil && l.MoveTo(t.other.Backend) == nil && shareTable(l, t.pair) {
			c.synced[t.pair] = cmp.Or(before[t.pair], now)
		}
	}
}

// shareTable reports whether the nodes of a pair have a route table in common. Comparisons do not use relays, so nodes
// without a common table are synchronized only through a third replica.
func shareTable(l *layout.Snapshot, p pair) bool {
	own, other := l.Node(l.Backend(p.own.Backend).Node), l.Node(l.Backend(p.other.Backend).Node)
	return slices.ContainsFunc(own.Addrs, func(a route.Address) bool {
		return slices.ContainsFunc(other.Addrs, func(b route.Address) bool { return a.Table == b.Table })
	})
}

func tasksOf(l *layout.Snapshot, lb *layout.Backend, b *store.Backend) (all []task) {
	own := ring.Member{Group: lb.Group, Backend: lb.ID}
	for i := range l.Backends {
		o := &l.Backends[i]
		sets := l.SharedSets(lb.Group, o.Group)
		if o.Group <= lb.Group || len(sets) == 0 {
			continue
		}
		other := ring.Member{Group: o.Group, Backend: o.ID}
		if ranges := l.Ring.Shared(own, other); len(ranges) > 0 {
			all = append(all, task{pair: pair{own, other}, store: b, epoch: l.Epoch, ranges: ranges, sets: sets, node: l.NodeName(o.Node)})
		}
	}
	return all
}
