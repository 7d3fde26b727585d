package groupcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/protocol/report"
)

const replaceOrCancel = "start or replace the nodes that are down, or cancel the change with foci layout groups --cancel"

// Plan returns the layout that a request leads to, and describes the change. The layout is nil if the request
// changes nothing. Before it commits the layout, the caller must call [Admit].
func Plan(ctx context.Context, c Cluster, l *layout.Snapshot, q *status.GroupsRequest) (*layout.Layout, *report.GroupPlan, error) {
	want, err := requested(l, q)
	if err := cmp.Or(validate(l, q), err, l.CheckMinSize(q.Bucket, q.ErasureMinSize, want, l.Buckets[q.Bucket].FileSystem)); err != nil {
		return nil, nil, err
	}
	r := l.Regroup
	p := &report.GroupPlan{Epoch: l.Epoch, Bucket: q.Bucket, Target: want.Groups, Copies: []report.GroupCopy{}, Fits: true}
	if q.Cancel && r != nil {
		p.Bucket = r.Bucket
	}
	survey := c.Survey(ctx, l, p.Bucket)
	health, planned := healthOf(survey), l.TargetOf(p.Bucket)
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
	next, err := apply(l, q, want, p, survey)
	if err != nil {
		return nil, nil, err
	}
	want = next.TargetOf(p.Bucket)
	if p.Target = sorted(want.Groups); l.SchemeOf(p.Bucket) != nil {
		p.Erasure = want.Erasure()
	}
	p.ObjectsAfter, p.After = tolerancesOf(l, p.Bucket, toleranceOf(l, want, health), health)
	p.Space, p.Awaited = spaceOf(l, next, p.Bucket, survey), awaitedGroups(next, p.Bucket, survey)
	if p.Bucket == "" {
		p.Staying = len(slices.DeleteFunc(l.CodedOnDefaultGroups(), func(name string) bool { return l.Buckets[name].Removed }))
	}
	p.Running = l.IsChanging(p.Bucket) && want.Equal(planned)
	if own := l.RegroupOf(p.Bucket); p.Running && (own != nil && slices.Equal(own.Absent, p.Absent) || own == nil && !l.MayLeave(p.Bucket)) {
		return nil, p, nil // A new layout would restart the current stage.
	}
	p.Epoch = next.Epoch
	if !p.Running {
		addCopies(l, next, p, survey)
	}
	return next, p, checkRedundancy(ctx, c, l, next, q, p, health)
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
	if p.Running && !q.Cancel { // A stage ends at once if all of its workers are absent.
		return checkRemoval(ctx, c, l, next)
	}
	return nil
}

// Admit refuses a plan that does not fit on the disks, or that lowers the redundancy without confirmation.
func Admit(q *status.GroupsRequest, p *report.GroupPlan) error {
	where := layout.RegroupSubject(p.Bucket)
	for _, c := range p.Copies {
		if !c.Fits {
			return &foci.Error{
				Kind: foci.TooLarge, Where: where, Fix: fmt.Sprintf("free some space, or add a backend to group %d", c.Group),
				Msg: fmt.Sprintf("too little space: the disk of backend %s on node %s would receive about %d bytes, and has %d bytes free", c.Backend.Short(), c.Node, c.DiskBytes, c.Free),
			}
		}
	}
	if !p.LowersRedundancy || q.AcceptLower {
		return nil
	}
	change := "the change from groups " + layout.GroupList(p.From) + " to " + layout.GroupList(p.Target)
	if p.Erasure != "" {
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
	case q.Cancel && (q.Bucket != "" || len(q.Target) > 0 || q.Erasure != ""):
		return foci.Errorf(foci.Invalid, "a request to cancel a change of groups cannot name a bucket, groups or an erasure code")
	case q.Erasure != "" && q.Bucket == "":
		return &foci.Error{Kind: foci.Invalid, Msg: "erasure coding is set per bucket", Fix: "name a bucket, or set the default for new buckets with foci layout erasure"}
	case q.Bucket != "":
		return foci.ValidateBucket(q.Bucket)
	}
	return nil
}

// apply builds the next layout, and sets the plan's absent groups.
func apply(l *layout.Snapshot, q *status.GroupsRequest, want layout.Placement, p *report.GroupPlan, survey status.Survey) (*layout.Layout, error) {
	mayBeAbsent, r := without(p.From, p.Target), l.RegroupOf(p.Bucket)
	if r != nil {
		mayBeAbsent = r.Involved
	}
	for _, g := range mayBeAbsent {
		if hasFailed(l.Layout, g, survey) {
			p.Absent = append(p.Absent, g)
		}
	}
	if q.Cancel {
		return l.EditGroups().CancelRegroup(p.Absent)
	}
	next, err := convert(l, q, want, p.Absent)
	var blocked *foci.Error
	if r != nil && errors.As(err, &blocked) && blocked.Kind == foci.NoQuorum {
		blocked.Fix = replaceOrCancel // A running change cannot get other groups.
	}
	isRepeated := want.Equal(l.TargetOf(p.Bucket)) && !l.MayLeave(p.Bucket)
	if err == nil && r == nil && !isRepeated && !next.SchemeOf(p.Bucket).IsCoding() { // A conversion that only shrinks copies can start while backends are down.
		err = requireWorking(l, p, survey)
	}
	return next, err
}

// hasFailed reports whether a backend of a group has failed.
func hasFailed(l *layout.Layout, g foci.Group, survey status.Survey) bool {
	return slices.ContainsFunc(l.Backends, func(b layout.Backend) bool { return b.Group == g && survey[b.ID].Failure != "" })
}

// requireWorking fails unless every backend of the target groups accepts writes.
func requireWorking(l *layout.Snapshot, p *report.GroupPlan, survey status.Survey) error {
	for _, b := range l.Backends {
		if why := cmp.Or(survey[b.ID].Failure, survey[b.ID].ReadOnly); why != "" && slices.Contains(p.Target, b.Group) {
			return &foci.Error{
				Kind: foci.Invalid, Where: layout.RegroupSubject(p.Bucket),
				Msg: fmt.Sprintf("the change needs backend %s of group %d on node %s: %s", b.ID.Short(), b.Group, l.NodeName(b.Node), why),
				Fix: fmt.Sprintf("start the node or repair the backend, or leave group %d out", b.Group),
			}
		}
	}
	return nil
}

func healthOf(survey status.Survey) layout.Health {
	h := layout.Health{Failed: make(map[foci.BackendID]bool), Disks: make(map[foci.BackendID]uint64), Places: layout.Places{}}
	for id, b := range survey {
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
