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
	if err := validate(l, q); err != nil {
		return nil, nil, err
	}
	r := l.Regroup
	p := &report.GroupPlan{Epoch: l.Epoch, Bucket: q.Bucket, Target: sorted(q.Target), Copies: []report.GroupCopy{}, Fits: true}
	if q.Cancel && r != nil {
		p.Bucket = r.Bucket
	}
	survey := c.Survey(ctx, l, p.Bucket)
	health := healthOf(survey)
	p.From = sorted(l.GroupsOf(p.Bucket))
	p.Before = report.Tolerance(l.Tolerance(p.From, health))
	if l.RegroupOf(p.Bucket) == nil && slices.Equal(p.From, p.Target) {
		p.Unchanged, p.After = true, p.Before
		return nil, p, nil
	}
	next, err := apply(l, q, p, survey)
	if err != nil {
		return nil, nil, err
	}
	p.After = report.Tolerance(l.Tolerance(p.Target, health))
	p.Running = r != nil && slices.Equal(r.Target, p.Target)
	if p.Running && slices.Equal(r.Absent, p.Absent) {
		return nil, p, nil // A new layout would restart the current stage.
	}
	p.Epoch = next.Epoch
	intact := nominalHealth(l.Layout, health)
	actual, nominal, replicas := compare(l, p.From, p.Target, health), compare(l, p.From, p.Target, intact), len(p.From)
	if r != nil { // Do not count the extra group that a replacement adds temporarily.
		actual.before = actual.before.Min(l.Tolerance(r.Target, layout.Health{Disks: health.Disks}))
		nominal.before = nominal.before.Min(l.Tolerance(r.Target, intact))
		replicas = min(replicas, len(r.Target))
	}
	if !p.Running {
		p.LowersRedundancy = actual.lowers() || nominal.lowers() || len(p.Target) < replicas
		addCopies(l, p, survey)
	}
	harm, fix := harmOf(actual, nominal), keepRedundancy
	switch {
	case q.Cancel:
		fix = "let the change finish; if it waits for a lost node, replace the node: see foci help node remove"
	case p.Running:
		fix = replaceOrCancel
	case harm == "":
		harm, fix = harmOnTheWay(l, actual.before, health, next.RemainingSets()...), "replace one group at a time"
	}
	if harm != "" {
		err = refuseUnderCompliance(ctx, c, l, lockedBuckets(l, p.Bucket), harm, fix)
	} else if p.Running && !q.Cancel { // A stage ends at once if all of its workers are absent.
		err = checkRemoval(ctx, c, l, next)
	}
	return next, p, err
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
	if p.LowersRedundancy && !q.AcceptLower {
		return &foci.Error{
			Kind: foci.PreconditionFailed, Where: where, Fix: "confirm the change with --yes, or with AcceptLowerRedundancy in Go",
			Msg: "the change from groups " + layout.GroupList(p.From) + " to " + layout.GroupList(p.Target) + " lowers the redundancy",
		}
	}
	return nil
}

func validate(l *layout.Snapshot, q *status.GroupsRequest) error {
	switch {
	case q.MinEpoch > l.Epoch:
		return foci.Errorf(foci.NotReady, "the request is for the layout of epoch %d, but this node has only epoch %d", q.MinEpoch, l.Epoch)
	case q.Cancel && (q.Bucket != "" || len(q.Target) > 0):
		return foci.Errorf(foci.Invalid, "a request to cancel a change of groups cannot name a bucket or groups")
	case q.Bucket != "":
		return foci.ValidateBucket(q.Bucket)
	}
	return nil
}

// apply builds the next layout. It sets the plan's absent groups, and the target of a cancellation.
func apply(l *layout.Snapshot, q *status.GroupsRequest, p *report.GroupPlan, survey status.Survey) (*layout.Layout, error) {
	mayBeAbsent := without(p.From, p.Target)
	if l.Regroup != nil {
		mayBeAbsent = l.Regroup.Involved
	}
	for _, g := range mayBeAbsent {
		if slices.ContainsFunc(l.Backends, func(b layout.Backend) bool { return b.Group == g && survey[b.ID].Failure != "" }) {
			p.Absent = append(p.Absent, g)
		}
	}
	if q.Cancel {
		next, err := l.CancelRegroup(p.Absent)
		if err != nil {
			return nil, err
		}
		if p.Target = sorted(next.GroupsOf(p.Bucket)); next.Regroup != nil {
			p.Target = next.Regroup.Target
		}
		return next, nil
	}
	next, err := l.ChangeGroups(p.Bucket, q.Target, p.Absent)
	var blocked *foci.Error
	if l.Regroup != nil && errors.As(err, &blocked) && blocked.Kind == foci.NoQuorum {
		blocked.Fix = replaceOrCancel // A running change cannot get other groups.
	}
	if err == nil && l.Regroup == nil {
		err = requireWorking(l, p, survey)
	}
	return next, err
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
	h := layout.Health{Failed: make(map[foci.BackendID]bool), Disks: make(map[foci.BackendID]uint64)}
	for id, b := range survey {
		h.Failed[id], h.Disks[id] = b.Failure != "", b.Disk.ID
	}
	return h
}

func sorted(groups []foci.Group) []foci.Group { return slices.Sorted(slices.Values(groups)) }

// without returns the groups of a that are not in b.
func without(a, b []foci.Group) []foci.Group {
	return slices.DeleteFunc(slices.Clone(a), func(g foci.Group) bool { return slices.Contains(b, g) })
}
