package layout

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/regroup"
)

// GroupEditor changes the default groups or the groups of one bucket.
type GroupEditor struct {
	base   *Layout
	failed []foci.BackendID // failed is the argument of [GroupEditor.WithFailed].
}

// EditGroups returns the [GroupEditor] whose edits start from l.
func (l *Layout) EditGroups() GroupEditor { return GroupEditor{base: l} }

// WithFailed returns an editor that treats a group as absent (down) only in the token ranges of the given backends. It
// has no effect in a cluster that has never been automatic.
func (ed GroupEditor) WithFailed(backends []foci.BackendID) GroupEditor {
	ed.failed = backends
	return ed
}

// ChangeGroups begins to move a bucket to the target groups. An empty bucket name stands for the default groups. The
// absent groups are those that are down, and the change does not wait for them. If the same change is already running,
// ChangeGroups only replaces its absent groups. A bucket with erasure coding cannot move, and stays where it is when
// the default groups change.
func (ed GroupEditor) ChangeGroups(bucket string, target, absent []foci.Group) (*Layout, error) {
	if r := ed.base.Regroup; r != nil && r.Bucket == bucket && SameGroups(r.Target, target) {
		return newDraft(ed.base).redirect(target, outage{absent, ed.failed})
	}
	if err := cmp.Or(ed.base.checkNewGroups(bucket, target, absent), ed.base.checkShardsStay(bucket)); err != nil {
		return nil, err
	}
	next := newDraft(ed.base)
	if bucket == "" {
		if err := next.wantReplicas(len(target)); err != nil {
			return nil, err
		}
	}
	return next.startRegroup(ed.base, bucket, target, outage{absent, ed.failed})
}

// CancelRegroup makes the running change return to its original groups. See [regroup.Change.Cancel].
func (ed GroupEditor) CancelRegroup(absent []foci.Group) (*Layout, error) {
	if ed.base.Regroup == nil {
		return nil, refuse(foci.NotFound, "layout", "no change of groups is running",
			"to reverse a finished change, change the groups again; to reverse a conversion, use foci bucket set --erasure")
	}
	next, r := newDraft(ed.base), ed.base.Regroup
	if ed.base.SchemeOf(r.Bucket).HasTwoCodes() { // The code needs all of its groups, so absent groups must return too.
		return next.redirect(r.From, outage{absent, ed.failed})
	}
	if r.Bucket == "" { // Healing would otherwise start the change again.
		if err := next.wantReplicas(len(r.From)); err != nil {
			return nil, err
		}
		for i := range next.Backends {
			b := &next.Backends[i]
			b.MayLower = b.MayLower && len(r.Target) >= len(r.From)
		}
	} else if r.FlippedFixed {
		if err := next.fixReplicas(r.Bucket, !next.Buckets[r.Bucket].FixedReplicas); err != nil {
			return nil, err
		}
	}
	return next.withStage(r.Cancel(absent, next.neighbors, next.recordOutage(outage{absent, ed.failed})...))
}

// FinishRegroupWork records that a backend has done the work of the current stage. If that completes the
// stage, the next stage begins.
func (ed GroupEditor) FinishRegroupWork(id foci.BackendID) (*Layout, error) {
	b, err := ed.base.backend(id)
	if err != nil {
		return nil, err
	}
	if !ed.base.HasRegroupWork(b) {
		return nil, refuse(foci.Invalid, ed.base.name(id), "the backend has no work in a change of groups", "")
	}
	next := newDraft(ed.base)
	next.Regroup.Done = append(next.Regroup.Done, id)
	return next.validated()
}

// RecordGeneration records the disk generation of a backend whose group is about to get its first data. Without the
// record, a new directory stays out of quorum until every node has confirmed that the directory does not replace an
// earlier one. A lost node would never confirm that. Skipping that confirmation is safe, because no quorum depends on
// the group yet.
func (ed GroupEditor) RecordGeneration(id foci.BackendID, generation foci.Birth) (*Layout, error) {
	next := newDraft(ed.base)
	b, err := next.backend(id)
	if err != nil {
		return nil, err
	}
	if !next.NeedsGeneration(b) || generation.IsZero() {
		return nil, refuse(foci.Invalid, ed.base.name(id), "the backend is not a new member of a change of groups", "")
	}
	b.Birth = generation
	return next.validated()
}

// startRegroup begins a change of groups that has passed [Layout.checkNewGroups]. The draft was made from base.
func (next draft) startRegroup(base *Layout, bucket string, target []foci.Group, o outage) (*Layout, error) {
	from := next.GroupsOf(bucket)
	next.cancelBalancing()
	if bucket != "" {
		next.beginChange(bucket)
	}
	next.Regroup, next.Regrouped = &Regroup{Bucket: bucket}, next.Epoch
	if bucket == DefaultBucket && base.IsDefaultOutdated() {
		next.Regroup.FormerDefault = new(base.NewPlacement())
	}
	if bucket != "" || next.hasStayingBuckets() {
		next.Renumbered = next.Epoch
	}
	return next.withStage(regroup.Start(from, target, o.absent, next.neighbors, next.recordOutage(o)...))
}

// cancelBalancing ends the balancing moves, over which a change of groups takes precedence.
func (next draft) cancelBalancing() {
	if slices.ContainsFunc(next.Moves, next.yieldsToRegroup) {
		next.Moves = slices.DeleteFunc(next.Moves, next.yieldsToRegroup)
		next.dropUnusedBackends()
	}
}

// redirect changes the target groups of the running change of groups, and records which groups are absent.
func (next draft) redirect(target []foci.Group, o outage) (*Layout, error) {
	gaps := next.recordOutage(o)
	return next.withStage(next.Regroup.Redirect(target, o.absent, next.neighbors, gaps...))
}

// withStage makes the change of groups enter a new stage, unless err is set.
func (next draft) withStage(c regroup.Change, err error) (*Layout, error) {
	if err != nil {
		return nil, err
	}
	next.enterStage(c)
	return next.validated()
}

// advanceRegroup leaves the current stage if it is complete. It runs for every new layout, because a stage
// can also become complete when a backend leaves the layout.
func (next draft) advanceRegroup() {
	if r := next.Regroup; r != nil {
		// A backend that gains token ranges or has lost its data must repeat the work after its move.
		r.Done = slices.DeleteFunc(r.Done, next.hasMoveTo)
	}
	for next.Regroup != nil && next.isStageComplete() {
		next.enterStage(next.Regroup.Advance(next.neighbors))
	}
}

func (next draft) enterStage(c regroup.Change) {
	r := next.Regroup
	if !slices.Equal(c.Groups, r.Groups) || !slices.Equal(c.Previous, r.Previous) || c.Stage == regroup.Finished {
		next.switchWholeRing()
	}
	r.Change, r.Since, r.Done = c, next.Epoch, nil
	if c.Stage == regroup.Finished {
		if r.Bucket != "" || slices.Contains(next.findSets().all, setNumber(c.Groups)) { // A bucket that was already on these groups gets set number 0.
			next.Renumbered = next.Epoch
		}
		next.dropRegroup(c.Groups)
		next.restoreDefault(r)
		next.Regrouped = next.Epoch
	}
}
