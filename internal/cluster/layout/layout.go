package layout

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/regroup"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// Layout describes the placement of objects in a cluster. It is immutable: an edit produces a new Layout with a
// higher epoch. Each embedded part owns its fields and has the queries that need only those fields.
type Layout struct {
	Cluster string
	Timeline
	Members
	Moves
	Switches
	Catalog
	DataKeys
	Gateways Gateways
	Recovery *Recovery // Recovery is nil until the cluster has a recovery key.
	Healing
	AcceptedRisks
	Revocations Revocations
	Automatic   *Automatic // Automatic is nil in a manual cluster. The struct that it points to is immutable.
	// Unmigrated is the format of a layout that an earlier release has written, and is nil in the current [Format]. The
	// value must not be modified.
	Unmigrated *StoredFormat
}

// Clone returns a copy from which to build the next layout. The copy shares only immutable values with l.
func (l *Layout) Clone() *Layout {
	return &Layout{
		Cluster:  l.Cluster,
		Timeline: l.Timeline.clone(),
		Members:  l.Members.clone(),
		Moves:    l.Moves.clone(),
		Switches: l.Switches.clone(),
		Catalog:  l.Catalog.clone(),
		DataKeys: slices.Clone(l.DataKeys),
		Gateways: l.Gateways,
		Recovery: l.Recovery,
		Healing:  l.Healing.clone(),

		AcceptedRisks: l.AcceptedRisks,
		Revocations:   l.Revocations,
		Automatic:     l.Automatic,
		Unmigrated:    l.Unmigrated,
	}
}

// PlannedBy returns the epoch that the requests of an operation on a bucket must carry. Normally this is the layout's
// epoch, and the result named created is true.
//
// While the bucket is being created or dropped, PlannedBy returns the epoch from before that change
// began, and created is false. Replicas reject requests with that epoch as stale, which makes
// the operation wait for a newer layout.
func (l *Layout) PlannedBy(bucket string) (e foci.Epoch, created bool) {
	if c := l.Buckets[bucket].Creating; c != nil {
		return c.Epoch - 1, false
	}
	if slices.Contains(l.Dropping, bucket) || l.isPausedByRenewal(bucket) {
		return l.Epoch - 1, false
	}
	return l.Epoch, true
}

// UnusedGroups returns the groups that no bucket and no running change uses, in ascending order. A removed bucket
// still uses its groups, because it may hold objects that were written after its removal.
func (l *Layout) UnusedGroups() []foci.Group {
	unused := l.groups()
	use := func(groups []foci.Group) {
		for _, g := range groups {
			delete(unused, g)
		}
	}
	use(l.DefaultGroups)
	if l.DefaultErasure != nil {
		use(l.DefaultErasure.Groups)
	}
	if l.Regroup != nil {
		use(l.Regroup.Involved)
	}
	for _, b := range l.Buckets {
		use(b.Groups)
		if b.Creating != nil {
			use(b.Creating.Groups)
		}
	}
	return slices.Sorted(maps.Keys(unused))
}

// HasObjectLock reports whether any bucket has object lock.
func (l *Layout) HasObjectLock() bool {
	for _, b := range l.Buckets {
		if b.ObjectLock.Enabled {
			return true
		}
	}
	return false
}

// IsLocked reports whether a bucket has object lock.
func (l *Layout) IsLocked(bucket string) bool {
	return l.Buckets[bucket].ObjectLock.Enabled
}

// IsNodeOwned reports whether only storage nodes may write to a bucket. That is true for all lock records,
// and for the reference records of a bucket with object lock.
func (l *Layout) IsNodeOwned(bucket string) bool {
	return rights.IsLocks(bucket) || rights.IsReferences(bucket) && l.IsLocked(l.ownerOf(bucket))
}

// PlacementFor fills in the groups and the code of a new bucket. If a removed bucket with the same name has a code, its
// groups and its code are the defaults. Otherwise the defaults come from [Catalog.DefaultErasure]. The default does not
// apply if the request names other groups or another number of shards. Empty groups in the result stand for the
// bucket's current groups.
func (l *Layout) PlacementFor(n *NewBucket) Placement {
	preset, present := l.DefaultErasure, l.configuredGroups(n.Name)
	if l.IsFollower(n.Name) {
		present = l.DefaultGroups
	} else if l.SchemeOf(n.Name).IsCoding() {
		preset = new(l.TargetOf(n.Name))
	}
	p := Placement{Groups: n.Groups}
	switch {
	case n.Erasure != nil:
		p.Code = *n.Erasure
	case preset != nil && (len(n.Groups) == 0 || SameGroups(n.Groups, preset.Groups)):
		p.Code = preset.Code
	}
	switch {
	case len(p.Groups) > 0 || !p.IsCoded():
	case preset != nil && len(preset.Groups) == p.Code.Shards():
		p.Groups = preset.Groups
	default:
		p.Groups = l.GroupsForCode(p.Code, present)
	}
	return p
}

// CheckHistoryLimitChange fails if a bucket's history limit cannot be changed.
func (l *Layout) CheckHistoryLimitChange(name string) error {
	if l.Buckets[name].FileSystem {
		return refuse(foci.Invalid, "bucket "+name, "a file system keeps no history, so it has no history limit", "use snapshots instead")
	}
	return cmp.Or(foci.ValidateBucket(name), l.RefuseExport(name))
}

// checkNewGroups returns the reason why a change of groups cannot begin.
func (l *Layout) checkNewGroups(bucket string, target, absent []foci.Group) error {
	where, from := RegroupSubject(bucket), l.GroupsOf(bucket)
	moving := slices.IndexFunc(l.Moves, func(m Move) bool {
		return (slices.Contains(target, m.Group) || slices.Contains(from, m.Group) && !slices.Contains(absent, m.Group)) && !l.yieldsToRegroup(m)
	})
	switch err := checkGroups(where, target, l.groups()); {
	case err != nil:
		return err
	case rights.IsReserved(bucket) && bucket != DefaultBucket:
		return refuse(foci.Invalid, where, "the cluster's own buckets cannot move separately", "change the default groups", "foci layout groups")
	case l.Buckets[bucket].Export != nil:
		return l.RefuseExport(bucket)
	case l.Regroup != nil:
		return l.Regroup.refusal(where)
	case l.Buckets[bucket].Creating != nil, bucket == "" && len(l.CreatingBuckets()) > 0:
		return refuseForNow(where, "a bucket is still being created", "try again when foci bucket ls shows all buckets as ready")
	case SameGroups(from, target):
		return refuse(foci.Invalid, where, "the groups are already "+GroupList(from), "no action is needed")
	case moving >= 0:
		return refuseForNow(where, "data is still moving to "+l.name(l.Moves[moving].To), "wait until foci layout show lists no moves")
	}
	return l.checkSubject(bucket)
}

// checkShardsStay fails if a change of the subject's groups would move a bucket that has erasure coding.
func (l *Layout) checkShardsStay(subject string) error {
	if l.SchemeOf(subject) != nil {
		return l.refuseRecoding(subject)
	}
	return nil
}

// NeedsGeneration reports whether a backend should call [GroupEditor.RecordGeneration]. That is the case if it is about
// to copy data for a change of groups, has no recorded disk generation, and no quorum depends on its group yet.
func (l *Layout) NeedsGeneration(b *Backend) bool {
	if !l.HasRegroupWork(b) || l.Regroup.Stage != regroup.Copy || !b.Birth.IsZero() || l.hasMoveTo(b.ID) {
		return false
	}
	for _, bucket := range l.Buckets {
		if slices.Contains(bucket.Groups, b.Group) || bucket.Creating != nil && slices.Contains(bucket.Creating.Groups, b.Group) {
			return false
		}
	}
	return !slices.Contains(slices.Concat(l.DefaultGroups, l.Regroup.Groups, l.Regroup.Previous), b.Group)
}

// MustConvert reports whether a bucket waits for a backend to expand or recode its shards. A backend that gains token ranges
// must do so after its move.
func (l *Layout) MustConvert(bucket string, b *Backend) bool {
	e := l.Buckets[bucket].Erasure
	return e != nil && b != nil && e.Awaits(b.Group) && !slices.Contains(e.Done, b.ID) && !l.hasMoveTo(b.ID) && !b.isIdle()
}

// MayLeave reports whether a node should call [ErasureEditor.BeginLeaving]: the bucket has converted its shards, and no move or
// other change blocks the step.
func (l *Layout) MayLeave(bucket string) bool {
	s := l.SchemeOf(bucket)
	if s == nil || l.IsFollower(bucket) || s.State != erasure.Expanding && !s.IsRecoding() {
		return false
	}
	target := l.TargetOf(bucket).Groups
	return l.nextScheme(bucket) != s && l.checkNewGroups(bucket, target, without(s.Groups, target)) == nil
}

// nextScheme calls [erasure.Scheme.Advance] for a bucket that has erasure coding.
func (l *Layout) nextScheme(bucket string) *erasure.Scheme {
	e := l.Buckets[bucket].Erasure
	mustWait := l.RegroupOf(bucket) != nil || l.isStaying(bucket)
	return e.Advance(l.GroupsOf(bucket), mustWait, func(g foci.Group) bool { return l.coversGroup(e.Done, g) })
}

func refuse(k foci.Kind, where, msg, fix string, commands ...string) error {
	return &foci.Error{Kind: k, Where: where, Msg: msg, Fix: fix, Command: strings.Join(commands, " or ")}
}
