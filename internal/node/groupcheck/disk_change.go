package groupcheck

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/healplan"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/placement"
	"github.com/foci-store/foci/internal/protocol/report"
)

// DiskChange is a request that automatic placement carries out. Its layout starts no moves, so the checks apply to the
// placement at which the planner will arrive.
type DiskChange struct {
	Request *status.ChangeRequest
	Base    *layout.Snapshot
	// Next is the result of the request without AcceptLower. [DiskChange.Check] completes Next.
	Next *layout.Layout
	// Seen describes the disks now. The Expected field also has the new disks, and the sizes under the new limits.
	Seen, Expected *healplan.Observation

	before, after *projection
	// unchanged is the placement that the planner would reach without the request, or nil. Earlier changes and failures
	// may already lower a tolerance.
	unchanged *projection
}

// IsPlanned reports whether the request changes the input of the planner.
func (dc *DiskChange) IsPlanned() bool {
	q := dc.Request
	return dc.Next.IsAutomatic() && (q.Automatic != nil || dc.Shrinks() ||
		slices.ContainsFunc(q.AddBackends, func(b layout.Backend) bool { return b.Group == 0 }) ||
		dc.Base.Backend(q.Cancel) != nil && dc.Base.Backend(q.Cancel).Leaving)
}

// Shrinks reports whether the request may take space away. [DiskChange.Check] refuses no other request.
func (dc *DiskChange) Shrinks() bool {
	return len(dc.Request.Limits) > 0 || slices.ContainsFunc(dc.Base.Backends, dc.removes)
}

func (dc *DiskChange) removes(b layout.Backend) bool {
	return b.IsMain() && (slices.Contains(dc.Request.Remove, b.ID) || slices.Contains(dc.Request.RemoveNodes, b.Node))
}

// Check returns the impact of the change. It fails if the removed disks cannot be emptied, or if the change breaks the compliance rules.
func (dc *DiskChange) Check(ctx context.Context, c Cluster) (*report.LayoutImpact, error) {
	if err := dc.project(); err != nil {
		return nil, err
	}
	isRemoval := slices.ContainsFunc(dc.Next.Backends, dc.removes)
	mustLower := isRemoval && dc.after.isStuck()
	if mustLower {
		dc.Next.AcceptLower()
		if err := dc.project(); err != nil {
			return nil, err
		}
		if dc.after.isStuck() {
			return nil, dc.after.refuseRemoval()
		}
	}
	dc.recordLimitedSizes()
	impact := dc.describe()
	impact.LowersRedundancy = impact.LowersRedundancy || mustLower
	if !dc.Shrinks() {
		return impact, nil
	}
	return impact, checkLockedSets(ctx, c, dc.Base, "first add disks that can take over the data", func(p layout.Placement) (string, error) {
		switch {
		case !slices.ContainsFunc(dc.before.Placements, p.Equal): // A running change is leaving this placement.
			return "", nil
		case !impact.Fits && len(dc.Request.Limits) > 0:
			return "a disk would be full, so new versions would get fewer replicas or shards", nil
		}
		return harmOf(dc.effectOn(p, false), dc.effectOn(p, true)), nil
	})
}

// recordLimitedSizes stores the disk sizes that result from the new limits. A report from before the change would
// otherwise match the layout, and healing would declare the placement final.
func (dc *DiskChange) recordLimitedSizes() {
	for i := range dc.Next.Backends {
		b := &dc.Next.Backends[i]
		if _, isChanged := dc.Request.Limits[b.ID]; isChanged && dc.Expected.Disks[b.ID].Total > 0 {
			b.Size = int64(dc.after.Disks[dc.after.DiskOf(b.ID)].Size)
		}
	}
}

func (dc *DiskChange) project() error {
	next, err := layout.NewSnapshot(dc.Next.Clone())
	if err != nil {
		return err
	}
	if dc.after, err = project(next, dc.Expected); err != nil || dc.before != nil {
		return err
	}
	base := dc.Base
	if dc.Request.Automatic != nil { // Switching to automatic placement moves nothing by itself, and only planned disks have sizes.
		base = next
	}
	if dc.before, err = newProjection(base, dc.Seen, base.TargetOf("").Groups); err != nil {
		return err
	}
	if slices.ContainsFunc(dc.before.Disks, func(d placement.Disk) bool { return d.IsLeaving }) {
		dc.unchanged, err = project(base, dc.Seen)
	}
	return err
}

func (dc *DiskChange) effectOn(p layout.Placement, isNominal bool) effect {
	e := effect{dc.before.tolerance(p, isNominal), dc.after.tolerance(p, isNominal)}
	if dc.unchanged != nil {
		e.before = e.before.Min(dc.unchanged.tolerance(p, isNominal))
	}
	return e
}

func (dc *DiskChange) describe() *report.LayoutImpact {
	l, before, after := dc.Base, dc.before, dc.after
	impact := after.describeMoves()
	impact.Planned.ReplicasBefore = len(l.GroupsOf(""))
	if dc.Request.Automatic != nil {
		impact.Planned.Pinned, impact.Planned.Unpinned = l.PinnedBuckets()
	}
	for _, u := range placementsInUse(l) {
		if !slices.ContainsFunc(u.Groups, func(g foci.Group) bool { return dc.Next.IsPlannedGroup(g) || changedGroups(l, dc.Next)[g] }) {
			continue
		}
		stated := func(p *projection) report.Tolerance {
			return report.Tolerance(l.StatedTolerance(u.bucket, p.tolerance(u.Placement, false), p.tolerance(l.TargetOf(""), false)))
		}
		actual, nominal := dc.effectOn(u.Placement, false), dc.effectOn(u.Placement, true)
		row := report.PlacementImpact{
			Bucket: u.bucket, MoreBuckets: u.more, Groups: sorted(after.final(u.Placement).Groups), Erasure: u.Erasure(),
			Before: stated(before), After: stated(after),
			LowersRedundancy: isLower(actual.after, actual.before) || isLower(nominal.after, nominal.before),
		}
		row.Usable.Before, row.Room.Before = before.space(u.Placement)
		row.Usable.After, row.Room.After = after.space(u.Placement)
		impact.Placements = append(impact.Placements, row)
		impact.LowersRedundancy = impact.LowersRedundancy || row.LowersRedundancy
		if n := len(row.Groups); foci.Quorum.Need(n) == n && slices.ContainsFunc(row.Groups, func(g foci.Group) bool { return after.moved[g] }) {
			impact.Planned.Pauses = true
		}
	}
	return impact
}

// describeMoves returns the parts of an impact that do not depend on the present placement.
func (p *projection) describeMoves() *report.LayoutImpact {
	planned := &report.PlannedImpact{ReplicasAfter: len(p.defaults.Groups)}
	impact := &report.LayoutImpact{Placements: []report.PlacementImpact{}, Copies: []report.GroupCopy{}, Fits: true, Planned: planned}
	pools, free := p.freeSpace()
	for d, id := range p.DiskIDs {
		c := report.GroupCopy{Backend: id, Node: p.l.NodeName(p.l.Backend(id).Node), Bytes: uint64(p.received[d]), Free: -1, Fits: free[pools[d]] >= 0}
		if seen, isSeen := p.seen.Disks[id]; isSeen {
			c.Free = max(0, seen.Free)
		}
		c.DiskBytes = c.Bytes
		if c.Bytes > 0 || !c.Fits {
			impact.Copies, impact.Fits = append(impact.Copies, c), impact.Fits && c.Fits
			planned.Bytes += c.Bytes
		}
	}
	switch {
	case !p.l.HealingPolicy().Enabled:
		planned.Wait = "healing is off; run foci healing on"
	case len(p.l.Maintenance) > 0:
		planned.Wait = "a maintenance suspends healing"
	case p.obstacle != nil:
		planned.Wait = p.obstacle.Error()
	case p.hasOutage():
		planned.Wait = "a disk is down, and must first return or be rebuilt"
	}
	return impact
}

func (p *projection) hasOutage() bool {
	return slices.ContainsFunc(p.Disks, func(d placement.Disk) bool { return d.IsDown && !d.IsLeaving && !d.IsFixed })
}

// refuseRemoval explains why the leaving disks cannot be emptied.
func (p *projection) refuseRemoval() error {
	e := &foci.Error{Kind: foci.Invalid, Msg: "the data cannot move to other disks", Fix: "first add a disk with foci node add or foci backend add"}
	if p.obstacle != nil {
		e.Msg += ": " + p.obstacle.Error()
	}
	widest := slices.MaxFunc(p.Placements, func(a, b layout.Placement) int { return len(a.Groups) - len(b.Groups) })
	buckets := slices.DeleteFunc(p.l.ReportedBuckets(), func(name string) bool {
		return p.followsDefaults(name) || !p.l.TargetOf(name).Equal(widest)
	})
	switch {
	case errors.Is(p.obstacle, placement.ErrNoRoom):
		e.Fix += ", or delete data"
	case len(buckets) > 0 && p.l.Buckets[buckets[0]].Removed:
		e.Fix += ", or free the groups of the removed bucket with " + layout.GroupsCommand(buckets[0], layout.GroupList(p.l.GroupsOf("")))
	case len(buckets) > 0 && p.l.SubjectOf(buckets[0]) == layout.DefaultBucket:
		e.Fix += fmt.Sprintf(", or choose fewer than %d replicas or shards with foci redundancy", len(widest.Groups))
	case len(buckets) > 0:
		e.Fix += fmt.Sprintf(", or give bucket %s fewer than %d replicas or shards with foci bucket set", buckets[0], len(widest.Groups))
	case widest.IsCoded():
		e.Fix += ", or choose a default code with fewer shards with foci layout erasure"
	}
	if p.hasOutage() {
		e.Fix += ", or bring back the disks that are down"
	}
	return e
}
