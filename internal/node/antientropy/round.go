package antientropy

import (
	"context"
	"slices"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/wait"
	"github.com/foci-store/foci/internal/protocol/report"
)

// retryFailed retries the comparisons that failed for a transient reason. An operator who requests a
// repair just after a node has returned expects that node to be included.
func (c *Repairer) retryFailed(ctx context.Context) {
	begun := time.Now()
	soon := func(t *task) bool { return time.Since(begun) < retryPeriod(c.failure(t)) }
	for slices.ContainsFunc(c.tasks(), func(t task) bool { return soon(&t) }) && wait.For(ctx, retryInterval) {
		c.round(ctx, soon)
	}
}

// retryPeriod returns how long a requested comparison is retried after an error of kind k.
func retryPeriod(k foci.Kind) time.Duration {
	switch k {
	case foci.Busy: // pending hints must be delivered first
		return timeout
	case foci.Unreachable, foci.NotReady: // the node may have just started
		return settleTime
	}
	return 0
}

// round compares the pairs that are due, and repairs the objects that differ in two consecutive
// comparisons. It returns true if it repaired something and more differences remain.
func (c *Repairer) round(ctx context.Context, due func(*task) bool) (again bool) {
	found, remaining := map[pair][]foci.ID{}, maxRound
	for _, t := range c.tasks() {
		if remaining == 0 {
			again = true
			break
		}
		if !due(&t) {
			continue
		}
		d := c.compare(ctx, &t, min(remaining, maxFound))
		if len(d.ids) > 0 {
			found[t.pair] = d.ids
			remaining -= len(d.ids)
			continue
		}
		c.recordResult(&t, d, 0)
	}
	if len(found) == 0 || !wait.For(ctx, settleTime) {
		return false
	}
	all := 0
	for _, t := range c.tasks() { // the layout may have changed
		before := found[t.pair]
		if len(before) == 0 {
			continue
		}
		d := c.compare(ctx, &t, maxFound)
		d.ids = common(before, d.ids)
		repaired := c.repairAll(ctx, &t, &d)
		if ctx.Err() != nil {
			return false
		}
		c.recordResult(&t, d, repaired)
		again, all = again || d.more, all+repaired
	}
	return again && all > 0
}

// recordResult records the result of a comparison in the pair's report.
func (c *Repairer) recordResult(t *task, d difference, repaired int) {
	l := c.cfg.Host.Layout()
	interrupted := t.epoch < l.Regrouped || l.Regroup != nil && t.epoch < l.Regroup.Since
	c.report(t, func(r *report.ComparisonReport) {
		r.Ended, r.Error = time.Now(), ""
		delete(c.failed, t.pair)
		r.Repaired += uint64(repaired)
		if d.err != nil && interrupted { // A change of groups is not a fault. Compare the pair again soon.
			c.failed[t.pair] = foci.Busy
			delete(c.known, t.pair)
			return
		}
		if d.err != nil {
			r.Error, c.failed[t.pair] = d.err.Error(), foci.KindOf(d.err)
			return
		}
		c.known[t.pair] = t.ranges
		// An object that changes all the time can differ in every round, so repaired differences count as synchronized.
		if !d.more {
			c.resetSyncTime(t.pair)
		}
		if r.Differ, r.More = len(d.ids), d.more; len(d.ids) == 0 && !d.more {
			r.Equal = r.Ended
		}
	})
}

// common returns the ids that are in both lists.
func common(a, b []foci.ID) []foci.ID {
	in := make(map[foci.ID]bool, len(b))
	for _, id := range b {
		in[id] = true
	}
	return slices.DeleteFunc(a, func(id foci.ID) bool { return !in[id] })
}
