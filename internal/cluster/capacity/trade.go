package capacity

import (
	"cmp"
	"errors"
	"slices"

	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
)

// Trade is a higher tolerance that healing leaves to the operator, because it costs too much space.
type Trade struct {
	Benefit       string // Benefit is a phrase such as "keep the data if a machine is lost".
	Before, After int64  // Before and After are the usable space of the buckets that lose the most.
	Fits          bool   // Fits reports that the planner would find room for the present data.
}

// Trade returns the higher tolerance that healing could reach if the baselines did not forbid it, or nil if there is
// none.
func (c *Cluster) Trade() *Trade {
	l := c.Layout
	present := l.TargetOf("")
	groups, err := l.DefaultGroupsFor(l.Automatic.Replicas)
	if len(l.Automatic.Baselines) == 0 || err != nil {
		return nil
	}
	isSilent := func(b layout.Backend) bool { _, reports := c.Disks[b.ID]; return b.IsMain() && !reports }
	if c.Disks != nil && slices.ContainsFunc(l.Backends, isSilent) { // A disk without a report would seem to have a device of its own.
		return nil
	}
	defaults := layout.Placement{Groups: groups}
	m, err := c.model(defaults)
	if err != nil {
		return nil
	}
	if errors.Is(m.AdmitDefaults(l.Layout, defaults), layout.ErrCostsSpace) {
		if t := c.tradeFor(m, defaults); t != nil {
			return t
		}
	}
	return c.tradeFor(m, present)
}

// tradeFor returns the trade that includes a change to the given default groups, or nil.
func (c *Cluster) tradeFor(m *layout.Model, defaults layout.Placement) *Trade {
	l, present := c.Layout, c.Layout.TargetOf("")
	before := distinct(append(l.Placements(), c.newBuckets())...)
	after := slices.Clone(before)
	after[slices.IndexFunc(after, present.Equal)] = defaults
	final, err := withoutBaselines(m).Outcome(distinct(after...)...)
	if err != nil || isBelow(c.tolerance(final, defaults, defaults), c.tolerance(m, present, present)) { // Four replicas can be weaker than three.
		return nil
	}
	if m, err = m.Outcome(before...); err != nil { // The baselines may already allow part of the increase in tolerance.
		return nil
	}
	t, loss := new(Trade), 1.0
	for i, p := range before {
		if p.Equal(present) && l.DefaultErasure != nil { // A higher tolerance of the default groups would protect no objects.
			continue
		}
		t.Benefit = cmp.Or(t.Benefit, benefitOf(c.tolerance(m, p, present), c.tolerance(final, after[i], defaults), 0))
		if was, is := c.usable(m, p), c.usable(final, after[i]); was/is > loss {
			t.Before, t.After, loss = int64(was), int64(is), was/is
		}
	}
	if len(defaults.Groups) > len(present.Groups) { // More replicas are a benefit even if they share a device and raise no tolerance.
		t.Benefit = cmp.Or(t.Benefit, "keep "+display.Plural(len(defaults.Groups), "replica"))
	}
	if t.Benefit == "" || loss == 1 {
		return nil
	}
	t.Fits = c.HasRoomToSpread(t.After)
	return t
}
