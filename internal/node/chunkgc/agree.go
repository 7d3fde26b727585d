package chunkgc

import (
	"cmp"
	"context"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/protocol/codec"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// item is an upload or a tombstone, on which all groups of an object must agree.
type item interface {
	object() foci.ID
	bucket() string
}

// isLeadGroup reports whether g is the bucket's lowest-numbered group, which collects garbage on
// behalf of all the bucket's groups.
func isLeadGroup(l *layout.Snapshot, g foci.Group, bucket string) bool {
	return slices.Min(l.GroupsOf(bucket)) == g
}

// agreed returns the items that all owners confirm. An item's owners are the backends that own its object. It asks the
// owners one at a time, the lowest-numbered group last.
func agreed[T item](ctx context.Context, c *Collector, l *layout.Snapshot, all []T, request func(wire.Target, []T) codec.Message) []T {
	for _, t := range owners(l, all) {
		var items []T
		var at []int
		for i, it := range all {
			if b, _, _ := l.Owner(t.Group, it.object()); b == t.Backend && slices.Contains(l.GroupsOf(it.bucket()), t.Group) {
				items, at = append(items, it), append(at, i)
			}
		}
		if len(items) == 0 {
			continue // other owners have already rejected all of this owner's items
		}
		yes, err := c.verdicts(ctx, t, items[0].object(), request(t, items))
		if err == nil && len(yes) != len(items) {
			err = foci.Errorf(foci.Protocol, "the response has %d results for %d queries", len(yes), len(items))
		}
		if err != nil {
			c.failures.Add(1)
			c.cfg.Log.Debug("cannot determine which chunks may be freed", "group", t.Group, "backend", t.Backend.Short(), "err", err)
		}
		for k, i := range slices.Backward(at) {
			if err != nil || !yes[k] {
				all = slices.Delete(all, i, i+1)
			}
		}
	}
	return all
}

// owners returns the backends that own the items' objects, in descending group order.
func owners[T item](l *layout.Snapshot, all []T) (targets []wire.Target) {
	for _, it := range all {
		for _, g := range l.GroupsOf(it.bucket()) {
			b, _, _ := l.Owner(g, it.object())
			if t := (wire.Target{Epoch: l.Epoch, Group: g, Backend: b}); !slices.Contains(targets, t) {
				targets = append(targets, t)
			}
		}
	}
	slices.SortStableFunc(targets, func(a, b wire.Target) int { return cmp.Compare(b.Group, a.Group) })
	return targets
}

// verdicts asks one owner which of the items it confirms. It fails immediately if the owner is
// unreachable.
func (c *Collector) verdicts(ctx context.Context, t wire.Target, id foci.ID, request codec.Message) ([]bool, error) {
	if !c.cfg.Host.Reachable(t.Group, id) {
		return nil, foci.Errorf(foci.Unreachable, "the backend that owns the object is unreachable")
	}
	m, err := c.cfg.Host.Call(ctx, request, timeout)
	if err != nil {
		return nil, err
	}
	if reply, ok := m.(*wire.Verdicts); ok {
		return reply.Yes, nil
	}
	return nil, foci.Errorf(foci.Protocol, "unexpected response type %T", m)
}
