package layout

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/regroup"
	"github.com/foci-store/foci/internal/protocol/feature"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Regroup is a running change of groups. A layout has at most one. Until the change ends, the fields
// [Layout.DefaultGroups] and [Bucket.Groups] keep their values, and only [Layout.GroupsOf] is current.
type Regroup struct {
	// Bucket names the bucket that moves. If it is empty, all buckets on the default groups move.
	Bucket string `json:"bucket,omitempty"`
	regroup.Change
	// Since is the epoch at which the current stage began.
	Since foci.Epoch `json:"since"`
	// Done lists the backends that have done the work of the current stage.
	Done []foci.BackendID `json:"done,omitempty"`
}

// ChangeGroups begins to move a bucket to the target groups. An empty bucket name stands for the default
// groups. The change does not wait for the absent groups. If the same change is already running,
// ChangeGroups only replaces its absent groups. A bucket with erasure coding cannot move.
func (l *Layout) ChangeGroups(bucket string, target, absent []foci.Group) (*Layout, error) {
	if r := l.Regroup; r != nil && r.Bucket == bucket && sameGroups(r.Target, target) {
		return l.next().withStage(r.Redirect(target, absent, l.neighbors))
	}
	if err := cmp.Or(l.checkNewGroups(bucket, target, absent), l.refuseMovingShards(bucket)); err != nil {
		return nil, err
	}
	return l.next().startRegroup(bucket, target, absent)
}

// startRegroup begins a change of groups that has passed [Layout.checkNewGroups]. The layout must not be in use yet.
func (l *Layout) startRegroup(bucket string, target, absent []foci.Group) (*Layout, error) {
	from := l.GroupsOf(bucket)
	if _, known := l.Buckets[bucket]; !known && bucket != "" {
		l.setBucket(bucket, Bucket{Groups: slices.Clone(from)})
	}
	l.Regroup, l.Regrouped = &Regroup{Bucket: bucket}, l.Epoch
	if bucket != "" {
		l.Renumbered = l.Epoch
	}
	return l.withStage(regroup.Start(from, target, absent, l.neighbors))
}

// checkNewGroups returns the reason why a change of groups cannot begin.
func (l *Layout) checkNewGroups(bucket string, target, absent []foci.Group) error {
	where, from := RegroupSubject(bucket), l.GroupsOf(bucket)
	known := make(map[foci.Group]bool)
	for i := range l.Backends {
		known[l.Backends[i].Group] = true
	}
	moving := slices.IndexFunc(l.Moves, func(m Move) bool {
		return slices.Contains(target, m.Group) || slices.Contains(from, m.Group) && !slices.Contains(absent, m.Group)
	})
	switch err := checkGroups(where, target, known); {
	case err != nil:
		return err
	case !l.Allows(feature.Recovery):
		return feature.Recovery.Refuse("changing groups")
	case rights.IsReserved(bucket):
		return refuse(foci.Invalid, where, "the cluster's own buckets cannot move separately", "change the default groups with foci layout groups")
	case l.Regroup != nil:
		return l.Regroup.refusal(where)
	case l.Buckets[bucket].Creating != nil, bucket == "" && len(l.CreatingBuckets()) > 0:
		return refuse(foci.Invalid, where, "a bucket is still being created", "try again when foci bucket ls shows all buckets as ready")
	case sameGroups(from, target):
		return refuse(foci.Invalid, where, "the groups are already "+GroupList(from), "no action is needed")
	case moving >= 0:
		return refuse(foci.Invalid, where, "data is still moving to "+l.name(l.Moves[moving].To), "wait until foci layout show lists no moves")
	}
	return nil
}

// refusal returns the error for a request that conflicts with the running change.
func (r *Regroup) refusal(where string) error {
	return refuse(foci.Invalid, where, "the change of "+RegroupSubject(r.Bucket)+" to groups "+GroupList(r.Target)+" is still running",
		"wait for it with foci layout groups --wait, or cancel it with foci layout groups --cancel")
}

// RegroupSubject describes, for messages, what a change of groups applies to.
func RegroupSubject(bucket string) string {
	if bucket == "" {
		return "the default groups"
	}
	return "bucket " + foci.Clip(bucket)
}

// CancelRegroup makes the running change return to its original groups. See [regroup.Change.Cancel].
func (l *Layout) CancelRegroup(absent []foci.Group) (*Layout, error) {
	if l.Regroup == nil {
		return nil, refuse(foci.NotFound, "layout", "no change of groups is running",
			"to reverse a finished change, change the groups again; to reverse a conversion, use foci bucket set --erasure")
	}
	return l.next().withStage(l.Regroup.Cancel(absent, l.neighbors))
}

// HasRegroupWork reports whether a backend still has to do the work of the current stage.
func (l *Layout) HasRegroupWork(b *Backend) bool {
	r := l.Regroup
	return r != nil && b != nil && slices.Contains(r.Workers(), b.Group) && !slices.Contains(r.Done, b.ID)
}

// FinishRegroupWork records that a backend has done the work of the current stage. If that completes the
// stage, the next stage begins.
func (l *Layout) FinishRegroupWork(id foci.BackendID) (*Layout, error) {
	b, err := l.backend(id)
	if err != nil {
		return nil, err
	}
	if !l.HasRegroupWork(b) {
		return nil, refuse(foci.Invalid, l.name(id), "the backend has no work in a change of groups", "")
	}
	next := l.next()
	next.Regroup.Done = append(next.Regroup.Done, id)
	return next.validated()
}

// withStage enters a new stage, unless err is set. The layout must not be in use yet.
func (l *Layout) withStage(c regroup.Change, err error) (*Layout, error) {
	if err != nil {
		return nil, err
	}
	l.enterStage(c)
	return l.validated()
}

// advanceRegroup leaves the current stage if it is complete. It runs for every new layout, because a stage
// can also become complete when a backend leaves the layout.
func (l *Layout) advanceRegroup() {
	done := func(g foci.Group) bool {
		return !slices.ContainsFunc(l.Backends, func(b Backend) bool { return b.Group == g && !slices.Contains(l.Regroup.Done, b.ID) })
	}
	if r := l.Regroup; r != nil {
		// A backend that gains token ranges or has lost its data must repeat the work after its move.
		r.Done = slices.DeleteFunc(r.Done, func(id foci.BackendID) bool {
			return slices.ContainsFunc(l.Moves, func(m Move) bool { return m.To == id })
		})
	}
	for l.Regroup != nil && l.Regroup.Ready(done) {
		l.enterStage(l.Regroup.Advance(l.neighbors))
	}
}

func (l *Layout) enterStage(c regroup.Change) {
	r := l.Regroup
	if !slices.Equal(c.Groups, r.Groups) || !slices.Equal(c.Previous, r.Previous) || c.Stage == regroup.Finished {
		l.switchWholeRing()
	}
	r.Change, r.Since, r.Done = c, l.Epoch, nil
	if c.Stage == regroup.Finished {
		if r.Bucket != "" || slices.Contains(l.findSets().all, setNumber(c.Groups)) { // A bucket that was already on these groups gets number 0.
			l.Renumbered = l.Epoch
		}
		l.dropRegroup(c.Groups)
		l.Regrouped = l.Epoch
	}
}

// dropRegroup removes the running change from the layout, and gives its buckets the given groups.
func (l *Layout) dropRegroup(groups []foci.Group) {
	for name, b := range l.Buckets {
		if l.RegroupOf(name) == nil {
			continue
		}
		if b.Creating != nil && sameGroups(b.Creating.Groups, b.Groups) {
			b.Creating.Groups = slices.Clone(groups)
		}
		b.Groups = slices.Clone(groups)
		l.Buckets[name] = b
	}
	if l.Regroup.Bucket == "" {
		l.DefaultGroups = slices.Clone(groups)
	}
	l.Regroup = nil
}

// neighbors implements [regroup.Neighbors].
func (l *Layout) neighbors(a, b foci.Group) bool {
	nodes := make(map[foci.NodeID]bool)
	for i := range l.Backends {
		if l.Backends[i].Group == a {
			nodes[l.Backends[i].Node] = true
		}
	}
	return slices.ContainsFunc(l.Backends, func(other Backend) bool { return other.Group == b && nodes[other.Node] })
}

// checkRegroup validates the running change, and checks that the layout will be valid when the change ends.
func (l *Layout) checkRegroup(groups map[foci.Group]bool) error {
	r := l.Regroup
	if l.Regrouped > l.Epoch || l.Renumbered > l.Regrouped || l.Regrouped != 0 && !l.Allows(feature.Recovery) {
		return foci.Errorf(foci.Invalid, "the last change of groups is newer than the layout, or needs a higher feature level")
	}
	if r == nil {
		return nil
	}
	for _, list := range [][]foci.Group{r.From, r.Target, r.Groups, r.Previous} {
		if err := checkGroups("change of groups", list, groups); err != nil && len(list) > 0 {
			return err
		}
	}
	_, known := l.Buckets[r.Bucket]
	if len(r.Target) == 0 || len(r.Groups) == 0 || l.Regrouped == 0 || r.Since < l.Regrouped || r.Since > l.Epoch ||
		r.Bucket != "" && !known || !sameGroups(r.From, l.configuredGroups(r.Bucket)) {
		return foci.Errorf(foci.Invalid, "the change of %s does not fit the layout's buckets or epoch", RegroupSubject(r.Bucket))
	}
	final := l.Clone()
	final.dropRegroup(r.Target)
	return cmp.Or(r.Check(), final.checkSets())
}
