package groupcheck

import (
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/core/rangetransfer"
	"github.com/foci-store/foci/internal/core/ring"
	"github.com/foci-store/foci/internal/protocol/record"
)

// An administrator must not be able to gather locked versions in one place, and then declare that place lost.
// Two rules apply to a bucket under compliance retention:
//
//  1. No change may lower the number of failures that the bucket survives with the backends that work.
//  2. No change may gather the replicas on one node or disk, even if the other replicas have failed. A node
//     that was stopped on purpose looks lost, so rule 1 alone would allow dropping one group after another.
//
// No intermediate step may leave the replicas on fewer nodes or disks. An intermediate set may lose its quorum after
// fewer failures, because a move between the disks of the same nodes cannot avoid that.

const (
	fewerFailures  = "the bucket would survive fewer node or disk failures"
	onePlace       = "the bucket would depend on a single node or disk"
	keepRedundancy = "keep the replicas on as many nodes and disks, for example by replacing a group instead of dropping it"
)

// effect is a bucket's tolerance before and after a change.
type effect struct{ before, after layout.Tolerance }

func compare(l *layout.Snapshot, from, target layout.Placement, h layout.Health) effect {
	return effect{toleranceOf(l, from, h), toleranceOf(l, target, h)}
}

func toleranceOf(l *layout.Snapshot, p layout.Placement, h layout.Health) layout.Tolerance {
	return l.CodedTolerance(p.Groups, p.Code, h)
}

// lowers reports whether the change lowers the tolerance. It ignores machines and zones, because an administrator can
// rename them.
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

// nominalHealth assumes that all backends work, and that nodes share no disks. A node that is down does not report
// its disks, so in a cluster on one machine it would otherwise seem to have the only separate disk.
func nominalHealth(l *layout.Layout, h layout.Health) layout.Health {
	disks := make(map[foci.BackendID]uint64)
	for _, b := range l.Backends {
		if id := h.Disks[b.ID]; id != 0 {
			disks[b.ID] = id ^ binary.BigEndian.Uint64(b.Node[8:])
		}
	}
	return layout.Health{Disks: disks}
}

// harmOnTheWay describes the first set of groups whose data survives fewer node or disk failures than the floor
// argument requires, or returns "".
func harmOnTheWay(l *layout.Snapshot, floor layout.Tolerance, h layout.Health, sets ...[]foci.Group) string {
	for _, groups := range sets {
		if t := l.Tolerance(groups, h); t.DataNodes < floor.DataNodes || t.DataDisks < floor.DataDisks {
			return "the bucket would pass through groups " + layout.GroupList(groups) + ", which have fewer working nodes or disks"
		}
	}
	return ""
}

// CheckStep applies the compliance rules to a layout that continues a range move or a change of groups. Versions
// may have been locked, and backends may have failed, since the start.
func CheckStep(ctx context.Context, c Cluster, l *layout.Snapshot, next *layout.Layout) error {
	if err := checkSwitch(ctx, c, l, next, lazyHealth(ctx, c, l, next)); err != nil {
		return err
	}
	return checkRemoval(ctx, c, l, next)
}

// CheckHealing applies the compliance rules to a layout of automatic healing. Healing keeps the tolerances by itself, but
// its layout can also complete a stage of a change of groups, for example by dropping the last unfinished backend.
// The removal of a disk may lower a tolerance, and versions may have been locked since the operator confirmed that.
func CheckHealing(ctx context.Context, c Cluster, l *layout.Snapshot, next *layout.Layout) error {
	const keepDisk = "add a disk, or keep the leaving disk with foci backend cancel"
	if r := next.Regroup; l.Regroup == nil && r != nil && len(r.Target) < len(r.From) && l.HasObjectLock() {
		health, from, target := healthOf(c.Inventory(ctx, l, "")), l.TargetOf(r.Bucket), next.TargetOf(r.Bucket)
		if harm := harmOf(compare(l, from, target, health), compare(l, from, target, nominalHealth(l.Layout, health))); harm != "" {
			return refuseUnderCompliance(ctx, c, l, lockedBuckets(l, r.Bucket), harm, keepDisk)
		}
	}
	mayLower := func(a layout.TokenRange) bool {
		owner := l.Backend(a.Owner)
		return owner != nil && l.Backend(owner.DiskID()).MayLower
	}
	if slices.ContainsFunc(next.Moves, func(m layout.Move) bool { return m.Began == next.Epoch && slices.ContainsFunc(m.TokenRanges, mayLower) }) {
		return checkMoves(ctx, c, l, next, keepDisk)
	}
	return checkRemoval(ctx, c, l, next)
}

// checkRemoval applies the compliance rules when a running change removes a group, or lets the replicas shrink
// their copies to shards. A return to the original groups is exempt, because it is the remedy for a refused step.
func checkRemoval(ctx context.Context, c Cluster, l *layout.Snapshot, next *layout.Layout) error {
	r := l.Regroup
	if r == nil {
		return nil
	}
	shrinksCopies := next.SchemeOf(r.Bucket).IsCoding() && next.Regroup == nil
	if len(without(r.Groups, next.GroupsOf(r.Bucket))) == 0 && !shrinksCopies {
		return nil
	}
	locked := lockedBuckets(l, r.Bucket)
	if len(locked) == 0 || slices.Equal(r.From, r.Target) {
		return nil
	}
	health, lost := healthOf(c.Inventory(ctx, l, r.Bucket)), without(r.Absent, r.Target)
	from, target := originOf(l), l.TargetOf(r.Bucket)
	ofStep := harmOnTheWay(l, toleranceOf(l, from, health).Min(l.Tolerance(r.Groups, health)), health, next.GroupsOf(r.Bucket))
	for _, b := range l.Backends {
		health.Failed[b.ID] = slices.Contains(lost, b.Group) && r.IsAbsent(b.Group, b.ID) || health.Failed[b.ID] && !slices.Contains(r.Target, b.Group)
	}
	ofTarget := harmOf(compare(l, from, target, health), compare(l, from, target, nominalHealth(l.Layout, health)))
	if harm := cmp.Or(ofTarget, ofStep); harm != "" {
		return refuseUnderCompliance(ctx, c, l, locked, harm, "cancel the change with foci layout groups --cancel")
	}
	return nil
}

// lockedBuckets returns the buckets that have object lock and that would move if the subject's groups changed.
func lockedBuckets(l *layout.Snapshot, subject string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.Buckets)), func(name string) bool { return !l.IsLocked(name) || !l.WouldMoveWith(name, subject) })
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
			refusal.Msg, refusal.Fix = harm+", and too few groups confirm that no version has compliance retention", "run foci node ls to see which nodes are down"
			return refusal
		}
	}
	return nil
}

// holdEveryWrite reports whether the backends together hold every acknowledged write of a bucket.
func holdEveryWrite(l *layout.Snapshot, bucket string, backends []foci.BackendID) bool {
	sources := l.SourcesOf(bucket)
	return l.Quorum(sources, rangetransfer.Needed(len(sources))).Reached(func(b foci.BackendID) ring.Coverage {
		if slices.Contains(backends, b) {
			return ring.Partial
		}
		return ring.Absent
	})
}
