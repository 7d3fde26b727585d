package layout

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/protocol/record"
)

// DefaultReplicas stands for the cluster's default where a bucket's number of replicas is expected.
const DefaultReplicas = -1

// CheckReplicas validates a requested number of replicas against the request's groups and code. Zero is always valid.
func (l *Layout) CheckReplicas(n int, groups []foci.Group, code *record.Code) error {
	switch {
	case n == 0:
		return nil
	case n < DefaultReplicas || n > foci.MaxGroups:
		return foci.Errorf(foci.Invalid, "%d replicas, want 1 to %d", n, foci.MaxGroups)
	case len(groups) > 0 || code != nil && *code != record.Code{}:
		return refuse(foci.Invalid, "", "a number of replicas cannot be combined with groups or an erasure code", "give only one of them")
	case !l.IsAutomatic():
		return refuse(foci.Invalid, "", "a number of replicas needs automatic placement",
			"name one group for each replica, or switch", "foci layout placement automatic")
	}
	return nil
}

// ChooseGroups sets the groups of a new bucket for which the request names only replicas or a code. It leaves the request
// as it is if [Layout.PlacementFor] already determines the groups, as in a manual cluster.
func (l *Layout) ChooseGroups(n *NewBucket) error {
	if err := l.CheckReplicas(n.Replicas, n.Groups, n.Erasure); err != nil {
		return err
	}
	if n.Replicas != 0 {
		n.Erasure = new(record.Code)
	}
	var err error
	switch p := l.PlacementFor(n); {
	case n.Replicas > 0:
		n.Groups, err = l.GroupsFor(n.Replicas, nil)
	case n.Replicas == DefaultReplicas && !l.MovesWith(n.Name, ""):
		n.Groups = l.TargetOf("").Groups
	case l.IsAutomatic() && len(n.Groups) == 0 && n.Erasure != nil && p.IsCoded() && !l.hasPreset(n.Name, p.Code):
		n.Groups, err = l.GroupsFor(p.Code.Shards(), nil)
	}
	return err
}

// hasPreset reports whether the bucket's own code, or else the default code, has groups that fit code c.
func (l *Layout) hasPreset(bucket string, c record.Code) bool {
	if l.SchemeOf(bucket).IsCoding() && !l.IsFollower(bucket) {
		return len(l.TargetOf(bucket).Groups) == c.Shards()
	}
	return l.DefaultErasure != nil && len(l.DefaultErasure.Groups) == c.Shards()
}

// ChooseTarget returns the groups for a request that changes a bucket's replicas or code, and names no groups. An
// empty name stands for the default groups. The result is empty if the rules of a manual cluster apply.
func (l *Layout) ChooseTarget(bucket string, replicas int, code *record.Code) ([]foci.Group, error) {
	now, s := l.TargetOf(bucket).Groups, l.SchemeOf(bucket)
	switch {
	case replicas != 0:
		return l.targetForReplicas(bucket, replicas)
	case code != nil && *code != record.Code{} && s.IsCoding():
		return l.groupsForRecoding(bucket, code.Shards())
	case code == nil || bucket == "" || l.IsPinned(bucket):
	case *code == record.Code{}:
		if s.IsCoding() {
			return l.groupsToKeep(bucket, len(l.TargetOf("").Groups)), nil
		}
	case s == nil && len(now) != code.Shards() && !l.hasPreset(bucket, *code):
		return l.GroupsFor(code.Shards(), now)
	}
	return nil, nil
}

func (l *Layout) targetForReplicas(bucket string, n int) ([]foci.Group, error) {
	now, defaults, s, where := l.TargetOf(bucket), l.TargetOf("").Groups, l.SchemeOf(bucket), RegroupSubject(bucket)
	switch {
	case bucket == "" && n == DefaultReplicas:
		return nil, foci.Errorf(foci.Invalid, "the default replicas need a number from 1 to %d", foci.MaxGroups)
	case bucket == "":
		return l.DefaultGroupsFor(n)
	case n == DefaultReplicas && (s == nil || isSubset(defaults, s.Groups)):
		return defaults, nil
	case !now.IsCoded() && len(now.Groups) == n && (n > 1 || !isSubset(now.Groups, defaults)):
		return now.Groups, nil
	case n != DefaultReplicas && l.IsPinned(bucket):
		return nil, refuse(foci.Invalid, where, "an administrator has put the bucket on groups "+GroupList(now.Groups),
			"name its new groups, or first give it the default redundancy", "--groups or --replicas default")
	case s == nil:
		return l.GroupsFor(n, now.Groups)
	case len(s.Keep) == n:
		return s.Keep, nil
	case n < 2 || n > len(s.Groups):
		return nil, refuse(foci.Invalid, where, fmt.Sprintf("erasure code %v can be converted directly only if the number of replicas is from 2 to %d", s.Code, len(s.Groups)),
			"first restore full copies", "foci bucket set "+bucket+" --erasure off --wait")
	}
	return l.groupsToKeep(bucket, n), nil
}

// groupsToKeep returns up to n groups of a coded bucket, and prefers the default groups.
func (cat *Catalog) groupsToKeep(bucket string, n int) []foci.Group {
	own := cat.SchemeOf(bucket).Groups
	others := without(own, cat.TargetOf("").Groups)
	return sortedGroups(slices.Concat(without(own, others), others)[:min(n, len(own))])
}

// RecordReplicas records a requested number of replicas, which for a bucket may be [DefaultReplicas]. If the request
// starts a change of groups, pass the resulting layout as the changed argument, and RecordReplicas modifies it in
// place. The result is nil if changed is nil and the number is already recorded.
func (ed GroupEditor) RecordReplicas(changed *Layout, bucket string, n int) (*Layout, error) {
	l := cmp.Or(changed, ed.base)
	if bucket == "" && l.Automatic.Replicas == n && changed == nil || bucket != "" && l.Buckets[bucket].FixedReplicas == (n > 0) {
		return changed, nil
	}
	next := draft{changed}
	if changed == nil {
		next = newDraft(ed.base)
	}
	var err error
	if bucket == "" {
		err = next.wantReplicas(n)
	} else {
		err = next.fixReplicas(bucket, n > 0)
	}
	if err != nil {
		return nil, err
	}
	return next.validated()
}

func (next draft) fixReplicas(bucket string, isFixed bool) error {
	if err := cmp.Or(next.RefuseExport(bucket), next.EditErasure().checkCodable(bucket)); err != nil {
		return err
	}
	if bucket == DefaultBucket {
		return refuse(foci.Invalid, RegroupSubject(bucket), "these buckets cannot have a fixed number of replicas", "change the default", "foci redundancy")
	}
	b, change := next.ownEntryOf(bucket), next.RegroupOf(bucket)
	b.FixedReplicas = isFixed
	if isFixed && b.Implicit { // Backups omit an implicit entry, and the entry is dropped when its bucket is empty.
		b.Implicit, b.Compression = false, next.CompressionOf(bucket)
	}
	next.setBucket(bucket, b)
	if next.RegroupOf(bucket) != change { // The bucket would join or leave the change halfway.
		return next.Regroup.refusal(RegroupSubject(bucket))
	}
	if change != nil {
		change.FlippedFixed = !change.FlippedFixed
	}
	return nil
}

// DescribeRedundancy describes, for messages, a code or else a number of replicas.
func DescribeRedundancy(code string, replicas int) string {
	switch {
	case code != "" && code != ErasureOff:
		return "erasure code " + code
	case replicas == 1:
		return "1 replica"
	}
	return fmt.Sprintf("%d replicas", replicas)
}
