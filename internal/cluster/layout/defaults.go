package layout

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// An ordinary bucket has no entry. Its groups and its erasure coding are those of one shared entry, [DefaultBucket], which
// is converted like any other bucket. The buckets that use this entry are its followers. A bucket with settings is a follower
// too if its entry has [Bucket.FollowsDefault]. If the layout lacks the shared entry, a bucket without an entry is
// replicated on the default groups, like the users and the settings.
//
// These invariants keep every record where its readers look for it:
//
//  1. A follower's reference records and lock records are on the follower's groups, and are never coded.
//  2. A bucket with data becomes a follower, or stops being one, only if its placement stays exactly the same.
//  3. A bucket becomes or stops being a follower only while the shared entry is not changing, because the backends
//     report their work for the entry as a whole.
//  4. The shared entry gets another placement without a conversion only while it has no follower with data; see defaults_renewal.go.
//  5. An entry for an existing bucket gets no new [Bucket.Since], which would make backends drop the bucket's objects.

// DefaultBucket is the name of the entry that holds the groups and the erasure coding of all followers.
const DefaultBucket = rights.Reserved + "default"

// HasDefaultBucket reports whether the layout has the entry [DefaultBucket].
func (bs Buckets) HasDefaultBucket() bool {
	_, isListed := bs[DefaultBucket]
	return isListed
}

// SubjectOf returns the name of the entry that holds a bucket's groups and erasure coding. That is [DefaultBucket] for a
// follower, and otherwise the bucket's own name.
func (bs Buckets) SubjectOf(bucket string) string {
	if bucket == "" || rights.IsReserved(bucket) || !bs.HasDefaultBucket() {
		return bucket
	}
	if b, isListed := bs[bucket]; isListed && !b.FollowsDefault {
		return bucket
	}
	return DefaultBucket
}

// IsFollower reports whether a bucket uses the placement of the entry [DefaultBucket].
func (bs Buckets) IsFollower(bucket string) bool { return bs.SubjectOf(bucket) != bucket }

// ErasureOf returns the erasure coding that applies to a bucket, or nil if the bucket is replicated.
func (bs Buckets) ErasureOf(bucket string) *Erasure { return bs[bs.SubjectOf(bucket)].Erasure }

// IsCreated reports whether a bucket exists through its entry, even without objects.
func (bs Buckets) IsCreated(bucket string) bool {
	b, isListed := bs[bucket]
	return isListed && bucket != DefaultBucket && (b.hasOwnSettings() || b.Creating != nil)
}

// hasOwnSettings is false for an entry that only says where the bucket's records are.
func (b *Bucket) hasOwnSettings() bool { return !b.Removed && !b.Implicit }

// CompressionOf returns the compression of new writes to a bucket.
func (cat *Catalog) CompressionOf(bucket string) Compression {
	if b, isListed := cat.Buckets[bucket]; isListed && b.hasOwnSettings() || rights.IsReserved(bucket) {
		return b.Compression
	}
	return cat.DefaultCompression
}

// NewPlacement returns the placement that a new bucket should get.
func (cat *Catalog) NewPlacement() Placement {
	if !cat.IsDefaultOutdated() {
		return cat.TargetOf(DefaultBucket)
	}
	return *cmp.Or(cat.DefaultErasure, new(cat.TargetOf("")))
}

// InheritsPlacement reports whether an earlier bucket of this name has left an entry whose placement differs from the
// placement for new buckets.
func (cat *Catalog) InheritsPlacement(bucket string) bool {
	b, isListed := cat.Buckets[bucket]
	return isListed && !b.hasOwnSettings() && !cat.TargetOf(bucket).Equal(cat.NewPlacement())
}

// DefaultGroupsSeeFollowers reports whether every quorum of the default groups has a record of each acknowledged write to a follower.
func (cat *Catalog) DefaultGroupsSeeFollowers() bool {
	defaults, shared := cat.GroupsOf(""), cat.GroupsOf(DefaultBucket)
	overlaps := isSubset(defaults, shared) && foci.Quorum.Need(len(defaults))+foci.Quorum.Need(len(shared)) > len(shared)
	return !cat.HasDefaultBucket() || cat.Regroup == nil && overlaps
}

// WouldMoveWith is like [Catalog.MovesWith] for a change that may not have begun. It takes into account two effects of
// starting the change. If the subject is a follower, that bucket stops following [DefaultBucket]. If the subject is
// DefaultBucket, all buckets with the same placement become followers.
func (cat *Catalog) WouldMoveWith(bucket, subject string) bool {
	switch owner := cat.ownerOf(bucket); subject {
	case "":
		return cat.MovesWith(bucket, "")
	case DefaultBucket:
		b, isListed := cat.Buckets[owner]
		return owner == DefaultBucket || !rights.IsReserved(owner) && (!isListed || b.FollowsDefault || cat.mayJoinDefault(owner))
	default:
		return owner == subject
	}
}

// mayJoinDefault reports whether a bucket with its own placement should take part in the next conversion of the
// default. A file system never takes part, because a wide code must not lower its minimum size for erasure coding.
func (cat *Catalog) mayJoinDefault(bucket string) bool {
	b := cat.Buckets[bucket]
	if rights.IsReserved(bucket) || b.FollowsDefault || b.FixedReplicas || b.FileSystem || b.Export != nil || b.Creating != nil {
		return false
	}
	return !cat.IsChanging(DefaultBucket) && (cat.isPlacedLikeDefault(bucket) || mutant.On(mutant.UnlikeJoins))
}

// isPlacedLikeDefault reports whether a bucket's records would be on exactly the same groups, and in the same form, if
// the bucket had no entry.
func (cat *Catalog) isPlacedLikeDefault(bucket string) bool {
	b := cat.Buckets[bucket]
	switch {
	case b.FollowsDefault:
		return true
	case !cat.HasDefaultBucket():
		return b.Erasure == nil && !cat.isStaying(bucket) && SameGroups(b.Groups, cat.DefaultGroups) && (cat.Regroup == nil || cat.Regroup.Bucket != bucket)
	case cat.IsChanging(bucket) || cat.IsChanging(DefaultBucket) || !SameGroups(b.Groups, cat.Buckets[DefaultBucket].Groups):
		return false
	}
	own, shared := cat.SchemeOf(bucket), cat.SchemeOf(DefaultBucket)
	if own == nil || shared == nil {
		return own == shared
	}
	return own.Code == shared.Code && slices.Equal(own.Groups, shared.Groups) && own.Threshold() == shared.Threshold()
}

// staysFollower reports whether the request for a new bucket asks for nothing but the placement of [DefaultBucket]. The
// argument p is the result of [Layout.PlacementFor].
func (l *Layout) staysFollower(n *NewBucket, p Placement) bool {
	shared := l.TargetOf(DefaultBucket)
	switch {
	case !l.IsFollower(n.Name) || n.FileSystem || n.Replicas > 0 || !sameHistoryLimit(n.HistoryLimit, l.Buckets[n.Name].HistoryLimit):
		return false
	case len(p.Groups) == 0:
		return !shared.IsCoded() && !l.IsDefaultOutdated()
	}
	return p.Equal(shared) && (n.ErasureMinSize == 0 || n.ErasureMinSize == int64(l.SchemeOf(DefaultBucket).Threshold()))
}

// checkSubject fails if a bucket cannot begin a change of its groups or its code because of invariant 3.
func (l *Layout) checkSubject(bucket string) error {
	switch {
	case bucket == DefaultBucket && !l.IsChanging(bucket) && len(l.CreatingBuckets()) > 0 && !mutant.On(mutant.CreationLeftBehind):
		// If the creation were undone, the bucket would become a follower without having been converted.
		return refuseForNow(RegroupSubject(bucket), "a bucket is still being created", "try again when foci bucket ls shows all buckets as ready")
	case l.IsFollower(bucket) && l.IsChanging(DefaultBucket) && !mutant.On(mutant.FollowerLeavesHalfway):
		return refuseForNow(RegroupSubject(bucket), "the bucket is being converted together with all buckets that have the default redundancy",
			"wait for the conversion", "foci layout groups --wait")
	}
	return nil
}

// entryOf returns a bucket's entry. For a bucket without one, it returns an entry that changes nothing about the bucket.
func (next draft) entryOf(bucket string) Bucket {
	b, isListed := next.Buckets[bucket]
	if isListed {
		return b
	}
	b.Compression = next.CompressionOf(bucket)
	if next.IsFollower(bucket) {
		b.FollowsDefault = true
	} else {
		b.Groups = slices.Clone(next.DefaultGroups)
	}
	return b
}

// ownEntryOf is like [draft.entryOf], but the entry has its own copy of a follower's placement.
func (next draft) ownEntryOf(bucket string) Bucket {
	b := next.entryOf(bucket)
	if b.FollowsDefault {
		shared := next.Buckets[DefaultBucket]
		b.FollowsDefault, b.Groups, b.Erasure = false, slices.Clone(shared.Groups), shared.Erasure
	}
	return b
}

// beginChange prepares a bucket's entry for a change of its groups or its code. It does nothing if such a change is
// already running.
func (next draft) beginChange(bucket string) {
	if bucket != DefaultBucket {
		next.setBucket(bucket, next.ownEntryOf(bucket))
		return
	}
	for name, b := range next.Buckets {
		switch {
		case !next.mayJoinDefault(name):
		case b.Implicit:
			delete(next.Buckets, name)
		default:
			b.FollowsDefault, b.Groups, b.Erasure = true, nil, nil
			next.setBucket(name, b)
		}
	}
	shared := next.entryOf(DefaultBucket)
	shared.Outdated = shared.Outdated && next.IsChanging(DefaultBucket) // A new conversion chooses the default anew.
	next.setBucket(DefaultBucket, shared)
}

// restoreDefault brings back [Regroup.FormerDefault] if a finished change was canceled. The default is then outdated again. A
// default whose groups have left the layout in the meantime cannot return.
func (next draft) restoreDefault(r *Regroup) {
	// A canceled change ends on its original groups, except for those that were absent.
	isCanceled := SameGroups(r.Groups, r.From) || isSubset(r.Groups, r.From) && !isSubset(r.Involved, r.From)
	former := r.FormerDefault
	if former == nil || !isCanceled || former.IsCoded() && checkDefaultCode(*former, next.groups()) != nil {
		return
	}
	next.DefaultErasure = nil
	if former.IsCoded() {
		next.DefaultErasure = former
	}
	shared := next.Buckets[DefaultBucket]
	shared.Outdated = true
	next.setBucket(DefaultBucket, shared)
}

// advanceDefault makes [Catalog.DefaultErasure] follow a conversion of [DefaultBucket], and deletes that entry once it
// says nothing more than that the buckets are replicated on the default groups. It runs for every new layout, after
// [draft.advanceErasure].
func (next draft) advanceDefault() {
	shared, isListed := next.Buckets[DefaultBucket]
	if !isListed {
		return
	}
	switch target := next.TargetOf(DefaultBucket); {
	case shared.Outdated:
	case !target.IsCoded():
		next.DefaultErasure = nil
	case next.DefaultErasure == nil || !next.DefaultErasure.Equal(target):
		next.DefaultErasure = &Placement{target.Code, sortedGroups(target.Groups)}
	}
	isMoving := next.Regroup != nil && next.Regroup.Bucket == DefaultBucket
	if shared.Erasure == nil && !isMoving && SameGroups(shared.Groups, next.DefaultGroups) {
		next.releaseFollowers()
		delete(next.Buckets, DefaultBucket)
	}
}

// releaseFollowers gives each follower that has an entry its own copy of the placement.
func (next draft) releaseFollowers() {
	for name, b := range next.Buckets {
		if b.FollowsDefault {
			next.setBucket(name, next.ownEntryOf(name))
		}
	}
}

// checkPlacementSource validates the fields that say where a bucket's placement comes from.
func (v *validator) checkPlacementSource(name string, b *Bucket) error {
	var problem string
	switch {
	case name == DefaultBucket && (b.hasSettings() || !b.hasOwnSettings() || b.FollowsDefault || b.FixedReplicas || b.Creating != nil || b.Since != 0):
		problem = "the entry may hold only groups and erasure coding"
	case name != DefaultBucket && b.Outdated:
		problem = "only " + DefaultBucket + " can be outdated"
	case b.Implicit && (b.Removed || b.hasSettings()):
		problem = "an implicit entry cannot be removed or have settings"
	case !b.FollowsDefault:
		return v.checkBucketGroups(name, b.Groups)
	case !v.IsFollower(name) || len(b.Groups) > 0 || b.Erasure != nil || b.FixedReplicas || b.FileSystem || b.Export != nil:
		problem = "a bucket that follows the default needs the entry " + DefaultBucket + ", and cannot have its own placement"
	default:
		return nil
	}
	return foci.Errorf(foci.Invalid, "bucket %s: %s", name, problem)
}

// ReportedBuckets returns the names of the entries in the order in which a report should choose its examples.
// [DefaultBucket] comes last. It is left out if the list has a follower with the same risks, because that follower
// serves as the example.
func (bs Buckets) ReportedBuckets() []string {
	names, isHidden := make([]string, 0, len(bs)), !bs.HasDefaultBucket()
	for name, b := range bs {
		if name != DefaultBucket {
			names = append(names, name)
		}
		isHidden = isHidden || b.FollowsDefault && b.hasOwnSettings() && b.Creating == nil && !b.LowRedundancyAccepted
	}
	slices.Sort(names)
	if isHidden {
		return names
	}
	return append(names, DefaultBucket)
}
