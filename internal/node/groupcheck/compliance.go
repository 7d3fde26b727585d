package groupcheck

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/protocol/record"
)

// An administrator must not be able to gather locked versions in one place, and then declare that place lost.
// Two rules apply to a bucket under compliance retention:
//
//  1. No change may lower the number of failures that the bucket survives with the backends that work.
//  2. No change may gather the replicas on one node or backend, even if the other replicas have failed. A node
//     that was stopped on purpose looks lost, so rule 1 alone would allow dropping one group after another.

const (
	fewerFailures  = "the bucket would survive fewer node or disk failures"
	onePlace       = "the bucket would depend on a single node or disk"
	keepRedundancy = "keep the replicas on as many nodes and disks, for example by replacing a group instead of dropping it"
)

// effect is a bucket's tolerance before and after a change.
type effect struct{ before, after layout.Tolerance }

func compare(l *layout.Snapshot, from, target []foci.Group, h layout.Health) effect {
	return effect{l.Tolerance(from, h), l.Tolerance(target, h)}
}

func (e effect) lowers() bool { return e.after.Below(e.before) }

// harmOf describes the rule that a change breaks, or returns "". The nominal effect assumes that all backends work.
func harmOf(actual, nominal effect) string {
	switch before, after := nominal.before, nominal.after; {
	case actual.lowers():
		return fewerFailures
	case after.DataNodes == 0 && before.DataNodes > 0, after.DataDisks == 0 && before.DataDisks > 0:
		return onePlace
	}
	return ""
}

// CheckStep keeps a change that lowers the redundancy from removing another group, if one of its buckets has come
// under compliance retention since the start.
func CheckStep(ctx context.Context, c Cluster, l *layout.Snapshot, next *layout.Layout) error {
	r := l.Regroup
	if r == nil || len(without(r.Groups, next.GroupsOf(r.Bucket))) == 0 {
		return nil
	}
	locked := lockedBuckets(l, r.Bucket)
	if len(locked) == 0 || slices.Equal(r.From, r.Target) {
		return nil
	}
	health, lost := healthOf(c.Survey(ctx, l, r.Bucket)), without(r.Absent, r.Target)
	for _, b := range l.Backends {
		health.Failed[b.ID] = slices.Contains(lost, b.Group) || health.Failed[b.ID] && !slices.Contains(r.Target, b.Group)
	}
	if harm := harmOf(compare(l, r.From, r.Target, health), compare(l, r.From, r.Target, layout.Health{})); harm != "" {
		return refuseUnderCompliance(ctx, c, l, locked, harm, "cancel the change with foci layout groups --cancel")
	}
	return nil
}

// CheckBackends applies the compliance rules to a change of nodes, backends or weights. Such a change can put
// several groups on one node.
func CheckBackends(ctx context.Context, c Cluster, l *layout.Snapshot, next *layout.Layout) error {
	harms := make(map[string]string) // The key is a list of groups.
	for _, name := range slices.Sorted(maps.Keys(l.Buckets)) {
		if !l.IsLocked(name) {
			continue
		}
		sets := [][]foci.Group{l.GroupsOf(name)}
		if r := l.RegroupOf(name); r != nil {
			sets = append(sets, r.Target)
		}
		for _, groups := range sets {
			var err error
			key := layout.GroupList(groups)
			if _, known := harms[key]; !known {
				harms[key], err = harmOfMoves(ctx, c, l, next, groups)
			}
			if harms[key] != "" {
				err = refuseUnderCompliance(ctx, c, l, []string{name}, harms[key], "keep the backends of the bucket's groups on separate nodes")
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func harmOfMoves(ctx context.Context, c Cluster, l *layout.Snapshot, next *layout.Layout, groups []foci.Group) (string, error) {
	measure := func(h layout.Health) (effect, error) {
		planned, errPlanned := l.ToleranceAfterMoves(groups, h)
		after, err := next.ToleranceAfterMoves(groups, h)
		return effect{planned.Min(l.Tolerance(groups, h)), after}, cmp.Or(errPlanned, err)
	}
	nominal, err := measure(layout.Health{})
	if err != nil || !nominal.lowers() {
		return "", err
	}
	actual, err := measure(healthOf(c.Survey(ctx, l, "")))
	if err != nil {
		return "", err
	}
	return harmOf(actual, nominal), nil
}

// lockedBuckets returns the buckets with object lock that a change of the subject's groups moves.
func lockedBuckets(l *layout.Snapshot, subject string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.Buckets)), func(name string) bool { return !l.IsLocked(name) || !l.MovesWith(name, subject) })
}

// refuseUnderCompliance fails unless it can prove that none of the buckets is under compliance retention.
func refuseUnderCompliance(ctx context.Context, c Cluster, l *layout.Snapshot, buckets []string, harm, fix string) error {
	for _, name := range buckets {
		refusal := &foci.Error{Kind: foci.Denied, Where: "bucket " + name, Err: foci.Cause(foci.ErrLocked), Msg: "compliance retention forbids the change: " + harm, Fix: fix}
		if l.Buckets[name].ObjectLock.Mode == record.Compliance {
			return refusal
		}
		switch result := c.Compliance(ctx, l, name); {
		case result.Found:
			return refusal
		case holdEveryWrite(l, name, result.Clear):
		case result.Searching:
			return &foci.Error{Kind: foci.Busy, Where: refusal.Where, Msg: "the nodes are still searching the bucket for compliance retention", Fix: "repeat the command in a few minutes"}
		default:
			refusal.Msg, refusal.Fix = harm+", and too few groups confirm that no version has compliance retention", "run foci nodes to see which nodes are down or run an older release"
			return refusal
		}
	}
	return nil
}

// holdEveryWrite reports whether the backends together hold every acknowledged write of a bucket.
func holdEveryWrite(l *layout.Snapshot, bucket string, backends []foci.BackendID) bool {
	sources, complete := l.SourcesOf(bucket), 0
	for _, g := range sources {
		if !slices.ContainsFunc(l.Backends, func(b layout.Backend) bool {
			m := l.MoveTo(b.ID)
			return b.Group == g && (!slices.Contains(backends, b.ID) || m != nil && m.Switched != 0)
		}) {
			complete++
		}
	}
	return complete >= rangetransfer.Needed(len(sources))
}
