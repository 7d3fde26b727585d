package groupcheck

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/layout"
	"github.com/foci-store/foci/internal/cluster/status"
	"github.com/foci-store/foci/internal/core/erasure"
)

// Resolve returns a request in which the groups of an automatic cluster are filled in. If it has chosen groups, it also
// returns their placement, which the caller must pass to [layout.Layout.WithGroups] before it calls [Plan].
func Resolve(l *layout.Snapshot, q status.GroupsRequest) (_ *status.GroupsRequest, chosen layout.Placement, err error) {
	code, err := layout.ParseErasure(q.Erasure)
	if err := cmp.Or(validate(l, &q), err, l.CheckReplicas(q.Replicas, q.Target, code)); err != nil || len(q.Target) > 0 {
		return &q, chosen, err
	}
	// Keep the present groups. Healing adds missing replicas later, unless that lowers a tolerance. Fewer replicas need the usual checks.
	if q.BestTolerance && q.Replicas >= l.Automatic.Replicas {
		q.Target = l.TargetOf("").Groups
		return &q, chosen, nil
	}
	if code != nil {
		chosen.Code = *code
	} else if q.Replicas != 0 && l.SchemeOf(q.Bucket) != nil {
		q.Erasure = layout.ErasureOff
	}
	chosen.Groups, err = l.ChooseTarget(q.Bucket, q.Replicas, code)
	q.Target = chosen.Groups
	return &q, chosen, err
}

// requested returns the placement that a request asks for. The groups of a cancellation are empty.
func requested(l *layout.Snapshot, q *status.GroupsRequest) (layout.Placement, error) {
	code, err := layout.ParseErasure(q.Erasure)
	if err != nil || code == nil {
		return layout.Placement{Groups: sorted(q.Target)}, err
	}
	p, planned := layout.Placement{Code: *code, Groups: q.Target}, l.TargetOf(q.Bucket)
	switch s, preset := l.SchemeOf(q.Bucket), l.DefaultErasure; {
	case len(p.Groups) > 0:
	case s != nil && p.IsCoded() && (!s.IsSteady() || code.Shards() <= len(s.Groups)):
		p.Groups = s.Groups
	case s != nil && !s.IsCoding():
		p.Groups = s.Keep
		if !planned.IsCoded() {
			p.Groups = planned.Groups
		}
	case p.IsCoded() && len(planned.Groups) != code.Shards() && preset != nil && len(preset.Groups) == code.Shards():
		p.Groups = preset.Groups
	case p.IsCoded():
		p.Groups = l.GroupsForCode(p.Code, planned.Groups)
	default:
		p.Groups = planned.Groups
	}
	p.Groups = sorted(p.Groups)
	return p, nil
}

// convert builds the next layout for a request that names a bucket or the default groups.
func convert(l *layout.Snapshot, q *status.GroupsRequest, want layout.Placement, absent []foci.Group, failed []foci.BackendID) (*layout.Layout, error) {
	coding := l.EditErasure().WithFailed(failed)
	switch s := l.SchemeOf(q.Bucket); {
	case want.IsCoded():
		return coding.WithMinSize(q.ErasureMinSize).StartCoding(q.Bucket, want.Code, want.Groups, absent)
	case q.Erasure == "" || s == nil:
		return l.EditGroups().WithFailed(failed).ChangeGroups(q.Bucket, want.Groups, absent)
	case l.MayLeave(q.Bucket) && len(s.Keep) > 0 && slices.Equal(s.Keep, want.Groups):
		return coding.BeginLeaving(q.Bucket, absent)
	}
	return coding.StopCoding(q.Bucket, want.Groups, absent)
}

// awaitedGroups returns the failed groups without which a bucket's conversion cannot end. The conversion needs such a
// group even if the change of groups does not wait for it. Afterwards, the group has either to shrink its copies or to
// confirm that it has only full copies. A canceled conversion needs that confirmation too, because the group may have
// pulled stubs from a group that has joined.
func awaitedGroups(next *layout.Layout, bucket string, inventory status.Inventory) []foci.Group {
	s, target := next.SchemeOf(bucket), sorted(next.TargetOf(bucket).Groups)
	if s == nil || s.State == erasure.Leaving && slices.Equal(target, s.Keep) {
		return nil
	}
	return slices.DeleteFunc(target, func(g foci.Group) bool { return len(failedIn(next, g, inventory)) == 0 })
}

// originOf returns the placement from which the running change of groups started.
func originOf(l *layout.Snapshot) layout.Placement {
	r := l.Regroup
	switch s := l.SchemeOf(r.Bucket); {
	case s == nil:
	case slices.Equal(s.Groups, r.From):
		return layout.Placement{Code: s.Code, Groups: r.From}
	case s.HasTwoCodes():
		return layout.Placement(*s.Other)
	}
	return layout.Placement{Groups: r.From}
}

// AdmitCode refuses a code with a single parity shard unless the administrator has confirmed it.
func AdmitCode(where, text string, confirmed bool) error {
	code, err := layout.ParseErasure(text)
	if err != nil || code == nil || layout.RiskOf(*code) == "" || confirmed {
		return err
	}
	return &foci.Error{
		Kind: foci.PreconditionFailed, Where: where, Msg: layout.RiskOf(*code),
		Fix: "use a code with two parity shards, or confirm the risk with --yes, or with AcceptLowerRedundancy in Go",
	}
}
