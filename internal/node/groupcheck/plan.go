package groupcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/base/display"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/report"
)

const replaceOrCancel = "start or replace the nodes that are down, or cancel the change with foci layout groups --cancel"

// Plan returns the layout that a request leads to, and describes the change. The layout is nil if the request
// changes nothing. Before it commits the layout, the caller must call [Admit].
func Plan(ctx context.Context, c Cluster, l *layout.Snapshot, q *status.GroupsRequest) (*layout.Layout, *report.GroupPlan, error) {
	next, p, err := planMove(ctx, c, l, q)
	if err != nil {
		return nil, p, err
	}
	replicas := q.Replicas
	if replicas == 0 && q.Bucket != "" && next != nil && !p.Running { // Choosing groups or a code ends a fixed replica count.
		replicas = layout.DefaultReplicas
	}
	if replicas != 0 {
		if next, err = l.EditGroups().RecordReplicas(next, q.Bucket, replicas); err != nil {
			return nil, nil, err
		}
	}
	if q.BestTolerance {
		if next, err = l.EditGroups().AcceptBestTolerance(next, healthOf(c.Inventory(ctx, l, "")).Disks); err != nil {
			return nil, nil, err
		}
	}
	result := cmp.Or(next, l.Layout)
	p.Epoch, p.Automatic = result.Epoch, !result.IsPinned(p.Bucket)
	return next, p, nil
}

// planMove is like [Plan], but ignores [status.GroupsRequest.Replicas].
func planMove(ctx context.Context, c Cluster, l *layout.Snapshot, q *status.GroupsRequest) (*layout.Layout, *report.GroupPlan, error) {
	want, err := requested(l, q)
	if err := cmp.Or(validate(l, q), err, l.CheckMinSize(q.Bucket, q.ErasureMinSize, want, l.Buckets[q.Bucket].FileSystem)); err != nil {
		return nil, nil, err
	}
	r := l.Regroup
	p := &report.GroupPlan{Bucket: q.Bucket, Target: want.Groups, Copies: []report.GroupCopy{}, Fits: true}
	if q.Cancel && r != nil {
		p.Bucket = r.Bucket
	}
	inventory := c.Inventory(ctx, l, p.Bucket)
	health, planned := healthOf(inventory), l.TargetOf(p.Bucket)
	p.From = sorted(l.GroupsOf(p.Bucket))
	p.ObjectsBefore, p.Before = tolerancesOf(l, p.Bucket, l.BucketTolerance(p.Bucket, health, nil), health)
	if q.Erasure != "" {
		p.Erasure = want.Erasure()
	}
	isResized := q.ErasureMinSize != 0 && q.ErasureMinSize != int64(l.SchemeOf(p.Bucket).Threshold())
	if !isResized && !l.IsChanging(p.Bucket) && slices.Equal(p.From, p.Target) && (q.Erasure == "" || want.Equal(planned)) {
		p.Unchanged, p.ObjectsAfter, p.After = true, p.ObjectsBefore, p.Before
		return nil, p, nil
	}
	next, err := apply(l, q, want, p, inventory)
	if err != nil {
		return nil, nil, err
	}
	want = next.TargetOf(p.Bucket)
	if p.Target = sorted(want.Groups); l.SchemeOf(p.Bucket) != nil {
		p.Erasure = want.Erasure()
	}
	p.ObjectsAfter, p.After = tolerancesOf(l, p.Bucket, toleranceOf(l, want, health), health)
	p.Space, p.Awaited = spaceOf(l, next, p.Bucket, inventory), awaitedGroups(next, p.Bucket, inventory)
	if p.Bucket == "" {
		p.Staying = len(slices.DeleteFunc(l.CodedOnDefaultGroups(), func(name string) bool { return !l.IsCreated(name) && name != layout.DefaultBucket }))
	}
	p.Running = l.IsChanging(p.Bucket) && want.Equal(planned)
	if own := l.RegroupOf(p.Bucket); p.Running && (own != nil && hasSameOutage(own, next.Regroup, p) || own == nil && !l.MayLeave(p.Bucket)) {
		return nil, p, nil // A new layout would restart the current stage.
	}
	if !p.Running && (next.SchemeOf(p.Bucket).HasTwoCodes() || l.SchemeOf(p.Bucket).HasTwoCodes()) {
		addRecoding(l, next, p, inventory)
	} else if !p.Running {
		addCopies(l, next, p, inventory)
	}
	return next, p, checkRedundancy(ctx, c, l, next, q, p, health)
}

// hasSameOutage reports whether a repeated request has found the same failures that the running change has already
// recorded.
func hasSameOutage(running, repeated *layout.Regroup, p *report.GroupPlan) bool {
	return slices.Equal(running.Absent, p.Absent) && (len(running.Down) == 0 || repeated != nil && slices.Equal(running.Down, repeated.Down))
}

// tolerancesOf returns the tolerance of the subject's objects, and the tolerance that a plan states for them.
func tolerancesOf(l *layout.Snapshot, subject string, objects layout.Tolerance, h layout.Health) (ofObjects, stated report.Tolerance) {
	if subject == "" {
		return report.Tolerance(objects), report.Tolerance(objects)
	}
	return report.Tolerance(objects), report.Tolerance(l.StatedTolerance(subject, objects, l.Tolerance(l.GroupsOf(""), h)))
}

// checkRedundancy sets the plan's LowersRedundancy, and applies the compliance rules.
func checkRedundancy(ctx context.Context, c Cluster, l *layout.Snapshot, next *layout.Layout, q *status.GroupsRequest, p *report.GroupPlan, health layout.Health) error {
	want, r, intact, replicas := next.TargetOf(p.Bucket), l.RegroupOf(p.Bucket), nominalHealth(l.Layout, health), len(p.From)
	actual := effect{l.BucketTolerance(p.Bucket, health, nil), toleranceOf(l, want, health)}
	nominal := effect{l.BucketTolerance(p.Bucket, intact, nil), toleranceOf(l, want, intact)}
	floor := func(at layout.Placement) {
		actual.before = actual.before.Min(toleranceOf(l, at, layout.Health{Disks: health.Disks}))
		nominal.before = nominal.before.Min(toleranceOf(l, at, intact))
		replicas = min(replicas, len(at.Groups))
	}
	if r != nil { // Do not count the extra group that a replacement adds temporarily.
		floor(l.TargetOf(p.Bucket))
	}
	if r != nil && l.SchemeOf(p.Bucket) != nil { // An unfinished conversion may return to its origin.
		floor(originOf(l))
	}
	if !p.Running {
		p.LowersRedundancy = actual.lowers() || nominal.lowers() || len(p.Target) < replicas && l.SchemeOf(p.Bucket) == nil || layout.RiskOf(want.Code) != ""
		// A lower tolerance of machine or zone failures needs confirmation only for a wide code, or for a conversion
		// between two codes. The manual shows the other requests without a confirmation.
		isNewRequest := want.Code.IsWide() || next.SchemeOf(p.Bucket).HasTwoCodes()
		p.LowersRedundancy = p.LowersRedundancy || isNewRequest && isLower(actual.after, actual.before)
	}
	harm, fix := harmOf(actual, nominal), keepRedundancy
	switch {
	case q.Cancel:
		fix = "let the change finish; if it waits for a lost node, replace the node: see foci help node remove"
	case p.Running && r != nil:
		fix = replaceOrCancel
	case harm != "" && p.Erasure != "":
		fix = "choose a code and groups that survive as many failures, such as more parity shards or more groups"
	case harm == "" && next.RegroupOf(p.Bucket) != nil:
		harm, fix = harmOnTheWay(l, actual.before, health, next.Forecast().RemainingSets()...), "replace one group at a time"
	}
	if harm != "" {
		return refuseUnderCompliance(ctx, c, l, lockedBuckets(l, p.Bucket), harm, fix)
	}
	if p.Running && !q.Cancel { // A stage ends at once if all the backends that would work in it are absent.
		return checkRemoval(ctx, c, l, next)
	}
	return nil
}

// Admit refuses a plan that does not fit on the disks, or that lowers the redundancy without confirmation.
func Admit(q *status.GroupsRequest, p *report.GroupPlan) error {
	where := layout.RegroupSubject(p.Bucket)
	for _, c := range p.Copies {
		if !c.Fits {
			fix := fmt.Sprintf("free some space, or add a backend to group %d", c.Group)
			if p.Automatic {
				fix = "free some space, or add a disk"
			}
			return &foci.Error{
				Kind: foci.TooLarge, Where: where, Fix: fix,
				Msg: fmt.Sprintf("too little space: the disk of backend %s on node %s would receive about %v, and has %v free", c.Backend.Short(), c.Node, display.Size(c.DiskBytes), display.Size(c.Free)),
			}
		}
	}
	if !p.LowersRedundancy || q.AcceptLower {
		return nil
	}
	change := "the change from groups " + layout.GroupList(p.From) + " to " + layout.GroupList(p.Target)
	if p.Automatic {
		change = "the change to " + layout.DescribeRedundancy(p.Erasure, len(p.Target))
	} else if p.Erasure != "" {
		change = "the conversion to " + layout.DescribeErasure(p.Erasure, p.Target)
	}
	return cmp.Or[error](AdmitCode(where, p.Erasure, false), &foci.Error{
		Kind: foci.PreconditionFailed, Where: where, Msg: change + " lowers the redundancy", Fix: "confirm the change with --yes, or with AcceptLowerRedundancy in Go",
	})
}

func validate(l *layout.Snapshot, q *status.GroupsRequest) error {
	switch {
	case q.MinEpoch > l.Epoch:
		return foci.Errorf(foci.NotReady, "the request is for the layout of epoch %d, but this node has only epoch %d", q.MinEpoch, l.Epoch)
	case q.Cancel && (q.Bucket != "" || len(q.Target) > 0 || q.Replicas != 0 || q.Erasure != ""):
		return foci.Errorf(foci.Invalid, "a request to cancel a change of groups cannot name a bucket, groups or an erasure code")
	case q.BestTolerance && (q.Bucket != "" || q.Replicas == 0):
		return foci.Errorf(foci.Invalid, "only a request for the default replicas can ask for the best tolerance")
	case q.Erasure != "" && q.Bucket == "":
		return &foci.Error{Kind: foci.Invalid, Msg: "erasure coding is set per bucket", Fix: "name a bucket, or set the default for new buckets with foci layout erasure"}
	case q.Bucket != "":
		return foci.ValidateBucket(q.Bucket)
	}
	return nil
}

// apply builds the next layout, and sets the plan's absent groups.
func apply(l *layout.Snapshot, q *status.GroupsRequest, want layout.Placement, p *report.GroupPlan, inventory status.Inventory) (*layout.Layout, error) {
	mayBeAbsent, r := without(p.From, p.Target), l.RegroupOf(p.Bucket)
	if r != nil {
		mayBeAbsent = r.Involved
	}
	var failed []foci.BackendID
	for _, g := range mayBeAbsent {
		if ids := failedIn(l.Layout, g, inventory); len(ids) > 0 {
			p.Absent, failed = append(p.Absent, g), append(failed, ids...)
		}
	}
	if q.Cancel {
		return l.EditGroups().WithFailed(failed).CancelRegroup(p.Absent)
	}
	next, err := convert(l, q, want, p.Absent, failed)
	var blocked *foci.Error
	if r != nil && errors.As(err, &blocked) && blocked.Kind == foci.NoQuorum {
		blocked.Fix, blocked.Command = replaceOrCancel, "" // The target groups of a running change cannot be replaced.
	}
	isRepeated := want.Equal(l.TargetOf(p.Bucket)) && !l.MayLeave(p.Bucket)
	// A conversion that only shrinks copies can start while backends are down, and so can the reversal of a change of the code.
	needsNoDisk := err == nil && next.SchemeOf(p.Bucket).IsSteady() || l.SchemeOf(p.Bucket).IsRecoding()
	if err == nil && r == nil && !isRepeated && !needsNoDisk {
		err = requireWorking(l, p, inventory)
	}
	return next, err
}

// failedIn returns the failed backends of a group.
func failedIn(l *layout.Layout, g foci.Group, inventory status.Inventory) (failed []foci.BackendID) {
	for _, b := range l.Backends {
		if b.Group == g && isNeeded(&b) && inventory[b.ID].Failure != "" {
			failed = append(failed, b.ID)
		}
	}
	return failed
}

// isNeeded is false for a backend of a planned disk that owns no token range.
func isNeeded(b *layout.Backend) bool { return len(b.Points) > 0 || b.Disk.IsZero() }

// requireWorking fails unless every backend of the target groups accepts writes.
func requireWorking(l *layout.Snapshot, p *report.GroupPlan, inventory status.Inventory) error {
	for _, b := range l.Backends {
		if why := cmp.Or(inventory[b.ID].Failure, inventory[b.ID].ReadOnly); why != "" && slices.Contains(p.Target, b.Group) && isNeeded(&b) {
			if l.IsPlanned(&b) {
				return &foci.Error{
					Kind: foci.Invalid, Where: layout.RegroupSubject(p.Bucket), Fix: "start the node or repair the disk, or wait until healing has rebuilt its data",
					Msg: fmt.Sprintf("the change needs disk %s of node %s: %s", b.DiskID().Short(), l.NodeName(b.Node), why),
				}
			}
			return &foci.Error{
				Kind: foci.Invalid, Where: layout.RegroupSubject(p.Bucket),
				Msg: fmt.Sprintf("the change needs backend %s of group %d on node %s: %s", b.ID.Short(), b.Group, l.NodeName(b.Node), why),
				Fix: fmt.Sprintf("start the node or repair the backend, or leave group %d out", b.Group),
			}
		}
	}
	return nil
}

func healthOf(inventory status.Inventory) layout.Health {
	h := layout.Health{Failed: make(map[foci.BackendID]bool), Disks: make(map[foci.BackendID]uint64), Places: layout.Places{}}
	for id, b := range inventory {
		h.Failed[id], h.Disks[id] = b.Failure != "", b.Disk.ID
		if b.Place.Machine != "" {
			h.Places[b.Node] = b.Place
		}
	}
	return h
}

func sorted(groups []foci.Group) []foci.Group { return slices.Sorted(slices.Values(groups)) }

// without returns the groups of a that are not in b.
func without(a, b []foci.Group) []foci.Group {
	return slices.DeleteFunc(slices.Clone(a), func(g foci.Group) bool { return slices.Contains(b, g) })
}
