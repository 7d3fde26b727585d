package layout

import (
	"maps"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
)

// StartCoding begins to convert a bucket to an erasure code on the target groups. The absent groups are as for
// [Layout.ChangeGroups]. If the same conversion is already running, StartCoding only replaces its absent groups.
//
// A bucket that is expanding its shards can return to the code and groups that it had.
func (l *Layout) StartCoding(bucket string, c record.Code, target, absent []foci.Group) (*Layout, error) {
	if err := l.checkCodable(bucket); err != nil {
		return nil, err
	}
	from := l.GroupsOf(bucket)
	scheme, err := erasure.Start(c, from, target)
	if err != nil {
		return nil, err
	}
	old, r := l.SchemeOf(bucket), l.RegroupOf(bucket)
	isSame := old != nil && old.Code == c && slices.Equal(old.Groups, scheme.Groups)
	switch {
	case isSame && old.State == erasure.Growing && sameGroups(r.Target, target):
		return l.next().withStage(r.Redirect(target, absent, l.neighbors))
	case r != nil:
		return nil, r.refusal(RegroupSubject(bucket))
	case isSame && old.IsCoding():
		return nil, refuse(foci.Invalid, RegroupSubject(bucket), "the bucket already has erasure code "+c.String(), "no action is needed")
	case old != nil && (!isSame || !scheme.IsCoding()):
		return nil, l.refuseRecoding(bucket)
	}
	if !scheme.IsCoding() {
		if err := l.checkNewGroups(bucket, target, absent); err != nil {
			return nil, err
		}
	}
	next := l.next()
	next.setScheme(bucket, scheme)
	if scheme.IsCoding() {
		return next.validated()
	}
	return next.startRegroup(bucket, target, absent)
}

// StopCoding begins to turn a bucket's erasure coding off. The groups in keep expand their shards to full copies, and
// the other groups leave afterwards; see [Layout.BeginLeaving].
//
// If the bucket is still moving to the groups of its code, keep must list the original groups, and StopCoding cancels that move.
func (l *Layout) StopCoding(bucket string, keep, absent []foci.Group) (*Layout, error) {
	if err := l.checkCodable(bucket); err != nil {
		return nil, err
	}
	old, r, where := l.SchemeOf(bucket), l.RegroupOf(bucket), RegroupSubject(bucket)
	switch {
	case old == nil:
		return nil, refuse(foci.Invalid, where, "the bucket has no erasure coding", "no action is needed")
	case r != nil && sameGroups(keep, r.Target) && !(old.State == erasure.Growing && sameGroups(keep, old.Groups)):
		return l.next().withStage(r.Redirect(keep, absent, l.neighbors))
	case r != nil && sameGroups(keep, r.From):
		return l.CancelRegroup(absent)
	case r != nil:
		return nil, r.refusal(where)
	case len(keep) == 0 || !isSubset(keep, l.GroupsOf(bucket)) || len(slices.Compact(sortedGroups(keep))) != len(keep):
		return nil, refuse(foci.Invalid, where, "full copies can be restored only on different groups among "+GroupList(l.GroupsOf(bucket))+", which hold the shards",
			"turn erasure coding off on some of these groups, and change the groups afterwards")
	}
	next := l.next()
	next.setScheme(bucket, old.Stop(keep))
	return next.validated()
}

// MayLeave reports whether a node should call [Layout.BeginLeaving]: the bucket has expanded its shards, and no move or other change blocks the step.
func (l *Layout) MayLeave(bucket string) bool {
	s := l.SchemeOf(bucket)
	return s != nil && s.State == erasure.Expanding && l.nextScheme(bucket) != s && l.checkNewGroups(bucket, s.Keep, without(s.Groups, s.Keep)) == nil
}

// BeginLeaving begins to move a bucket to the groups that have expanded their shards. Unlike the other changes of state,
// this change is not automatic, because only a node knows the absent groups and can apply the rules of compliance retention.
func (l *Layout) BeginLeaving(bucket string, absent []foci.Group) (*Layout, error) {
	if !l.MayLeave(bucket) {
		return nil, refuse(foci.Invalid, RegroupSubject(bucket), "the bucket is not ready to leave any group", "run foci layout groups to see the progress")
	}
	scheme := l.nextScheme(bucket)
	if err := l.checkNewGroups(bucket, scheme.Keep, absent); err != nil {
		return nil, err
	}
	next := l.next()
	next.setScheme(bucket, scheme)
	return next.startRegroup(bucket, scheme.Keep, absent)
}

// advanceErasure ends the states that are complete. It runs for every new layout, after [Layout.advanceRegroup].
func (l *Layout) advanceErasure() {
	for name, b := range l.Buckets {
		if b.Erasure == nil {
			continue
		}
		// A backend that gains token ranges or has lost its data must repeat the expansion after its move.
		e := *b.Erasure
		e.Done = slices.DeleteFunc(slices.Clone(e.Done), func(id foci.BackendID) bool {
			_, err := l.backend(id)
			return err != nil || slices.ContainsFunc(l.Moves, func(m Move) bool { return m.To == id })
		})
		if len(e.Done) != len(b.Erasure.Done) {
			b.Erasure = &e
			l.Buckets[name] = b
		}
		if next := l.nextScheme(name); next != l.SchemeOf(name) && (next == nil || next.State != erasure.Leaving) {
			l.setScheme(name, next)
		}
	}
}

// nextScheme calls [erasure.Scheme.Advance] for a bucket that has erasure coding.
func (l *Layout) nextScheme(bucket string) *erasure.Scheme {
	e := l.Buckets[bucket].Erasure
	return e.Advance(l.GroupsOf(bucket), l.RegroupOf(bucket) != nil, func(g foci.Group) bool {
		return !slices.ContainsFunc(l.Backends, func(b Backend) bool { return b.Group == g && !slices.Contains(e.Done, b.ID) })
	})
}

// setScheme gives a bucket a new state, and makes every request with an older epoch stale. The layout must not be in use yet.
func (l *Layout) setScheme(bucket string, s *erasure.Scheme) {
	b, known := l.Buckets[bucket]
	if !known {
		b.Groups = slices.Clone(l.DefaultGroups)
	}
	if b.Erasure = nil; s != nil {
		b.Erasure = &Erasure{Scheme: *s, Since: l.Epoch}
	}
	l.setBucket(bucket, b)
	l.switchWholeRing()
}

// refuseRecoding returns the error for a change of the code or the groups of a bucket that has shards.
func (l *Layout) refuseRecoding(bucket string) error {
	s := l.SchemeOf(bucket)
	fix := "first restore full copies with " + ErasureCommand(bucket, "off", "GROUPS") + "; to replace a node or disk, keep its group and use foci node add or foci backend add"
	if !s.IsCoding() {
		fix = "wait for the running conversion with foci layout groups --wait"
	}
	subject := "the bucket"
	if l.Buckets[bucket].Removed {
		subject = "the removed bucket"
	}
	return refuse(foci.Invalid, RegroupSubject(bucket), subject+" stores shards of erasure code "+s.Code.String()+", so it cannot get another code or other groups", fix)
}

// refuseMovingShards fails if a change of the subject's groups would move a bucket that has erasure coding.
func (l *Layout) refuseMovingShards(subject string) error {
	for _, name := range l.CodedBuckets() {
		if l.MovesWith(name, subject) {
			return l.refuseRecoding(name)
		}
	}
	return nil
}

// CodedBuckets lists the buckets that have erasure coding in any state, including removed buckets.
func (l *Layout) CodedBuckets() []string {
	all := slices.DeleteFunc(slices.Collect(maps.Keys(l.Buckets)), func(name string) bool { return l.Buckets[name].Erasure == nil })
	slices.Sort(all)
	return all
}

// ErasureCommand returns the command that converts a bucket. The code may be "off".
func ErasureCommand(bucket, code, groups string) string {
	return "foci bucket set " + bucket + " --erasure " + code + " --groups " + groups + " --wait"
}

func sortedGroups(groups []foci.Group) []foci.Group { return slices.Sorted(slices.Values(groups)) }

// without returns the groups of a that are not in b.
func without(a, b []foci.Group) []foci.Group {
	return slices.DeleteFunc(slices.Clone(a), func(g foci.Group) bool { return slices.Contains(b, g) })
}

func isSubset(a, b []foci.Group) bool { return len(without(a, b)) == 0 }
