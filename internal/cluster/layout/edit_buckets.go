package layout

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/core/mutant"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// BucketEditor creates and removes buckets, and changes their settings.
type BucketEditor struct {
	base *Layout
	// isCoded reports that [BucketEditor.Create] gives the new bucket an erasure code.
	isCoded bool
	// isFixed reports that [BucketEditor.Create] gives the new bucket a fixed number of replicas.
	isFixed bool
	// follows reports that [BucketEditor.Create] leaves the new bucket on the placement of [DefaultBucket].
	follows bool
	// compression is the state in which [BucketEditor.Create] starts the new bucket.
	compression Compression
	// export is the definition that [BucketEditor.CreateExport] gives the new bucket.
	export *Export
}

// EditBuckets returns the [BucketEditor] whose edits start from l.
func (l *Layout) EditBuckets() BucketEditor { return BucketEditor{base: l} }

// Create returns a layout in which a bucket has everything that n describes, or is in the state Creating with all of it
// pending. No layout lets the bucket accept a write with only a part of n.
func (ed BucketEditor) Create(n *NewBucket) (*Layout, error) {
	if err := cmp.Or(n.Compression.Check(), ed.base.CheckMinSize(n.Name, n.ErasureMinSize, ed.base.PlacementFor(n), n.FileSystem)); err != nil {
		return nil, err
	}
	place := ed.place
	if n.KeepPlacement {
		place = ed.keepPlacement
	}
	created, err := place(n)
	if err != nil || n.Settings == nil {
		return created, err
	}
	if n.Settings.Name != n.Name {
		return nil, foci.Errorf(foci.Invalid, "bucket %s: the settings belong to another bucket", foci.Clip(n.Name))
	}
	pending, ready := created.Buckets[n.Name].Creating, created
	if pending != nil { // Apply the settings to a trial, because invalid settings would block the decision.
		if ready, err = created.EditBuckets().DecideBucket(n.Name, true); err != nil {
			return nil, err
		}
	}
	if err := (draft{ready}).changeBucket(n.Settings); err != nil {
		return nil, err
	}
	if ready, err = (draft{ready}).validated(); err != nil || pending == nil {
		return ready, err
	}
	b := ready.Buckets[n.Name]
	pending.Settings = PendingSettings{b.Versioning, b.ObjectLock, b.Encryption, b.Unencrypted, b.Quota, b.ProtectedBy}
	return created, nil
}

// keepPlacement gives a new bucket an entry that has nothing of the name's former entry but the placement and
// [Bucket.Since]. A new Since would make backends drop the name's tombstones.
func (ed BucketEditor) keepPlacement(n *NewBucket) (*Layout, error) {
	if err := ed.checkNewName(n.Name); err != nil {
		return nil, err
	}
	next, scheme := newDraft(ed.base), ed.base.SchemeOf(n.Name)
	old, isResized := next.entryOf(n.Name), false
	if scheme.IsCoding() && (n.ErasureMinSize != 0 || n.FileSystem || !old.FollowsDefault) {
		resized := scheme.WithMinSize(cmp.Or(uint32(n.ErasureMinSize), erasure.DefaultMinSize(scheme.Code, n.FileSystem)))
		scheme, isResized = resized, resized.Threshold() != scheme.Threshold()
	}
	if n.FileSystem || n.Replicas > 0 || isResized {
		if err := ed.base.checkSubject(n.Name); err != nil {
			return nil, err
		}
		old = next.ownEntryOf(n.Name)
	}
	// Without a former limit of zero, the new limit would keep the removed bucket's deleted objects readable as history.
	var past *PastHistoryLimit
	if n.HistoryLimit != nil && n.Now != 0 {
		past = &PastHistoryLimit{Former: formerList{{Ended: n.Now}}}
	}
	next.setBucket(n.Name, Bucket{
		Groups: old.Groups, FollowsDefault: old.FollowsDefault, Erasure: old.Erasure, Since: old.Since, PastHistoryLimit: past,
		FixedReplicas: n.Replicas > 0, HistoryLimit: n.HistoryLimit, FileSystem: n.FileSystem, Compression: ed.base.CompressionFor(n.Compression),
	})
	if (next.RegroupOf(n.Name) == nil) != (ed.base.RegroupOf(n.Name) == nil) { // The bucket would join or leave the change halfway.
		return nil, next.Regroup.refusal("bucket " + n.Name)
	}
	if isResized {
		next.setScheme(n.Name, scheme)
	}
	next.switchSettings()
	return next.validated()
}

// Vacate gives a name the entry of a removed bucket, with the placement that the name already has. A conversion of that
// entry moves the name's tombstones without making the bucket exist.
func (ed BucketEditor) Vacate(name string) (*Layout, error) {
	if err := ed.checkNewName(name); err != nil {
		return nil, err
	}
	next := newDraft(ed.base)
	b := next.entryOf(name)
	b.clearSettings()
	b.Removed, b.Implicit = true, false
	next.setBucket(name, b)
	return next.validated()
}

// place is like [BucketEditor.CreateBucket] or [BucketEditor.CreateFileSystem], and also gives the bucket its erasure coding
// and its compression.
func (ed BucketEditor) place(n *NewBucket) (created *Layout, err error) {
	p, old := ed.base.PlacementFor(n), ed.base.SchemeOf(n.Name)
	ed.isCoded, ed.isFixed, ed.follows = p.IsCoded(), n.Replicas > 0, ed.base.staysFollower(n, p)
	ed.compression = ed.base.CompressionFor(n.Compression)
	if n.FileSystem {
		created, err = ed.CreateFileSystem(n.Name, p.Groups)
	} else {
		created, err = ed.CreateBucket(n.Name, p.Groups, n.HistoryLimit)
	}
	if err != nil || ed.follows || !p.IsCoded() && old == nil {
		return created, err
	}
	next := draft{created}
	var scheme *erasure.Scheme
	if p.IsCoded() {
		if scheme, err = newScheme(p); err != nil {
			return nil, err
		}
		scheme = scheme.WithMinSize(cmp.Or(uint32(n.ErasureMinSize), erasure.DefaultMinSize(p.Code, n.FileSystem)))
	}
	// Only the state Creating verifies that the bucket is empty. In the other cases, existing shards must stay readable.
	switch b := next.Buckets[n.Name]; {
	case b.Creating != nil:
		b.Creating.Erasure = p.Code
		if scheme != nil {
			b.Creating.ErasureMinSize = scheme.MinSize
		}
	case old == nil:
		next.setScheme(n.Name, scheme)
	case old.HasTwoCodes() && !p.Equal(ed.base.TargetOf(n.Name)):
		return nil, ed.base.refuseDuringRecoding(n.Name)
	case scheme == nil && old.IsCoding() && len(n.Groups) == 0 && !ed.base.IsPinned(n.Name):
		next.setScheme(n.Name, old.Stop(ed.base.groupsToKeep(n.Name, len(ed.base.TargetOf("").Groups))))
	case scheme == nil && old.IsCoding():
		next.setScheme(n.Name, old.Stop(b.Groups))
	case scheme != nil && (!old.IsCoding() || old.Code != p.Code):
		return nil, ed.base.refuseRecoding(n.Name)
	case scheme != nil && scheme.MinSize != old.MinSize:
		next.setScheme(n.Name, old.WithMinSize(scheme.MinSize))
	}
	return next.validated()
}

// CreateBucket returns a layout in which the creation of a bucket has begun. If groups is empty, the bucket keeps its
// current groups. The bucket is created immediately if its groups and its history limit stay the same, and it need not
// be taken out of a running change of groups.
//
// Otherwise the bucket enters the Creating state. Every request with an older
// epoch becomes stale, for any bucket, so that no owner with this layout stores
// or reads an object of the bucket. [BucketEditor.DecideBucket] ends that state.
func (ed BucketEditor) CreateBucket(name string, groups []foci.Group, r *HistoryLimit) (*Layout, error) {
	next := newDraft(ed.base)
	existing, where := next.Buckets[name], "bucket "+foci.Clip(name)
	if err := ed.checkNewName(name); err != nil {
		return nil, err
	}
	have, isFollower := next.configuredGroups(name), ed.base.IsFollower(name)
	if isFollower && len(groups) == 0 {
		groups = ed.base.TargetOf("").Groups
	}
	willStay := (ed.isCoded || ed.isFixed) && ed.base.areFormerDefaults(groups)
	switch r := ed.base.Regroup; {
	case r == nil || willStay || ed.follows:
	case r.Bucket == name || ed.base.areFormerDefaults(groups): // The bucket would follow the change and leave the requested groups.
		return nil, r.refusal(where)
	case ed.base.isStaying(name) && !isFollower: // Without its erasure coding, the bucket would join the change halfway.
		return nil, r.refusal(where)
	}
	leavesChange := willStay && ed.base.RegroupOf(name) != nil
	isFixed := ed.isFixed || len(groups) == 0 && existing.FixedReplicas
	if len(groups) == 0 {
		groups = have
	}
	groups = slices.Sorted(slices.Values(groups))
	b := Bucket{Groups: slices.Clone(have), HistoryLimit: existing.HistoryLimit, PastHistoryLimit: existing.PastHistoryLimit, Since: existing.Since, Erasure: existing.Erasure}
	b.FixedReplicas = isFixed
	// A follower may have objects, so it remains a follower until the creation has found it empty.
	needsCheck := !SameGroups(groups, have) || !sameHistoryLimit(r, existing.HistoryLimit) || leavesChange || ed.export != nil
	if isFollower {
		b.FollowsDefault, b.Groups, needsCheck = true, nil, !ed.follows
	}
	if needsCheck {
		if len(next.CreatingBuckets()) >= MaxCreating {
			return nil, refuse(foci.Busy, where, strconv.Itoa(MaxCreating)+" other buckets are being created", "try again when they have been created")
		}
		b.Removed, b.Implicit, b.FixedReplicas = existing.Removed, existing.Implicit, existing.FixedReplicas
		b.Creating = &Creating{Epoch: next.Epoch, Groups: groups, HistoryLimit: r, Export: ed.export, FixedReplicas: isFixed, Compression: ed.compression}
		next.switchSettings()
	} else if ed.compression != ed.base.CompressionOf(name) {
		next.switchSettings()
	}
	if !needsCheck {
		b.Compression = ed.compression
	}
	next.setBucket(name, b)
	return next.validated()
}

// checkNewName fails if the layout cannot get a new bucket of this name.
func (ed BucketEditor) checkNewName(name string) error {
	existing, known := ed.base.Buckets[name]
	where := "bucket " + foci.Clip(name)
	switch {
	case rights.IsReserved(name):
		return refuse(foci.Invalid, where, "names with this prefix are reserved for the cluster's own use", "use another name")
	case existing.Creating != nil:
		return refuse(foci.Busy, where, "the bucket is already being created", "run foci bucket stat to see what the creation is waiting for, or foci bucket rm to cancel the creation")
	case existing.Export != nil:
		return refuse(foci.Invalid, where, "the bucket already exists, as an export of file system "+existing.Export.FileSystem, "use another name, or first remove the export", "foci fs export rm")
	case known && existing.hasOwnSettings() && !ed.base.IsPinned(name):
		return refuse(foci.Invalid, where, "the bucket already exists", "use another name, or change the bucket", "foci bucket set")
	case known && existing.hasOwnSettings():
		return refuse(foci.Invalid, where, "the bucket already exists, on groups "+GroupList(ed.base.configuredGroups(name)), "use another name, or first remove the bucket", "foci bucket rm")
	case !known && len(ed.base.Buckets) >= MaxBuckets:
		return refuse(foci.TooLarge, where, "the layout has "+strconv.Itoa(MaxBuckets)+" buckets including removed ones, which is the limit", "do not create the bucket explicitly: storing its first object creates it")
	}
	return nil
}

// CreateFileSystem is like [BucketEditor.CreateBucket], and marks the new bucket as a file system. The caller
// must have checked that the bucket has no objects.
//
// Every request with an older epoch becomes stale, so that all clients learn of the flag.
func (ed BucketEditor) CreateFileSystem(name string, groups []foci.Group) (*Layout, error) {
	created, err := ed.CreateBucket(name, groups, nil)
	if err != nil {
		return nil, err
	}
	next := draft{created}
	b := next.Buckets[name]
	if b.Creating != nil {
		b.Creating.FileSystem = true
	} else {
		b.FileSystem = true
		next.switchSettings()
	}
	next.Buckets[name] = b
	return next.validated()
}

// DecideBucket ends the creation of a bucket. If the empty argument is true, enough owners
// have confirmed that the bucket is empty, and the pending settings take
// effect. Otherwise the bucket reverts to its earlier state.
func (ed BucketEditor) DecideBucket(name string, empty bool) (*Layout, error) {
	next := newDraft(ed.base)
	b := next.Buckets[name]
	c := b.Creating
	switch {
	case c == nil:
		return nil, refuse(foci.Invalid, "bucket "+foci.Clip(name), "the bucket is not being created", "list the buckets", "foci bucket ls")
	case empty:
		next.Buckets[name] = Bucket{
			Groups: c.Groups, HistoryLimit: c.HistoryLimit, Since: next.Epoch, FileSystem: c.FileSystem, Export: c.Export,
			FixedReplicas: c.FixedReplicas, Compression: c.Compression,
			Versioning: c.Settings.Versioning, ObjectLock: c.Settings.ObjectLock, Quota: c.Settings.Quota,
			Encryption: c.Settings.Encryption, Unencrypted: c.Settings.Unencrypted, ProtectedBy: c.Settings.ProtectedBy,
		}
		if p := (Placement{c.Erasure, c.Groups}); p.IsCoded() {
			scheme, err := newScheme(p)
			if err != nil {
				return nil, err
			}
			next.setScheme(name, scheme.WithMinSize(c.ErasureMinSize))
		} else if ed.base.SchemeOf(name) != nil {
			next.switchSettings()
		}
		if c.Settings != (PendingSettings{}) {
			next.switchSettings()
		}
	case !b.hasOwnSettings():
		b.Creating = nil
		next.Buckets[name] = b
	default:
		delete(next.Buckets, name)
	}
	return next.validated()
}

// RemoveBucket removes a bucket from the list of created buckets, or cancels
// its creation. The caller has checked that the bucket is empty. An object
// written in the meantime is kept, and the bucket then stays listed. The bucket
// loses its versioning state, its quota, its default encryption, its compression and its file system flag. It keeps its
// placement, because such an object may be stored as shards. The entry is deleted at once if that placement is the default.
func (ed BucketEditor) RemoveBucket(name string) (*Layout, error) {
	next := newDraft(ed.base)
	b, known := next.Buckets[name]
	if b.Versioning != record.VersioningOff || b.FileSystem || b.Encryption != "" || b.Unencrypted || b.Export != nil || ed.base.CompressionOf(name) != next.DefaultCompression {
		next.switchSettings() // clients plan their writes by these settings
	}
	b.clearSettings()
	switch {
	case b.Creating != nil:
		return ed.DecideBucket(name, false)
	case ed.base.Regroup != nil && ed.base.Regroup.Bucket == name:
		return nil, ed.base.Regroup.refusal("bucket " + foci.Clip(name))
	case !known || b.Removed || name == DefaultBucket:
		return nil, refuse(foci.NotFound, "bucket "+foci.Clip(name), "there is no such bucket", "list the buckets", "foci bucket ls")
	case b.Since == 0 && b.HistoryLimit == nil && (ed.base.isPlacedLikeDefault(name) || mutant.On(mutant.UnlikeRemoved)):
		delete(next.Buckets, name) // the bucket has only default settings
	default:
		b.Removed, b.Implicit = true, false
		next.Buckets[name] = b
	}
	return next.validated()
}

// NoSuchBucket returns the error that a client reports when it does not find a bucket.
func NoSuchBucket(name string) error {
	return &foci.Error{Kind: foci.NotFound, Where: "bucket " + name, Msg: "there is no such bucket", Fix: "list the buckets", Command: "foci bucket ls"}
}
