package layout

import (
	"cmp"
	"slices"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/erasure"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/rights"
)

// ErasureEditor converts buckets to an erasure code and back, and sets the default code.
type ErasureEditor struct {
	base    *Layout
	minSize int64            // minSize is the argument of [ErasureEditor.WithMinSize].
	failed  []foci.BackendID // failed is the argument of [ErasureEditor.WithFailed].
}

// EditErasure returns the [ErasureEditor] whose edits start from l.
func (l *Layout) EditErasure() ErasureEditor { return ErasureEditor{base: l} }

// WithMinSize returns an editor whose [ErasureEditor.StartCoding] also sets the size above which objects are stored as shards.
// StartCoding then accepts the code and the groups that a bucket already has. Zero keeps the bucket's size.
func (ed ErasureEditor) WithMinSize(size int64) ErasureEditor {
	ed.minSize = size
	return ed
}

// WithFailed is like [GroupEditor.WithFailed].
func (ed ErasureEditor) WithFailed(backends []foci.BackendID) ErasureEditor {
	ed.failed = backends
	return ed
}

// StartCoding begins to convert a bucket to an erasure code on the target groups. The absent groups are as for
// [GroupEditor.ChangeGroups]. If the same conversion is already running, StartCoding only replaces its absent groups.
//
// A bucket that is expanding its shards, or is changing its code, can return to the code and groups that it had.
func (ed ErasureEditor) StartCoding(bucket string, c record.Code, target, absent []foci.Group) (*Layout, error) {
	if err := cmp.Or(ed.base.RefuseExport(bucket), ed.checkCodable(bucket)); err != nil {
		return nil, err
	}
	if err := ed.base.CheckMinSize(bucket, ed.minSize, Placement{Code: c}, ed.base.Buckets[bucket].FileSystem); err != nil {
		return nil, err
	}
	from := ed.base.GroupsOf(bucket)
	scheme, err := erasure.Start(c, from, target)
	if err != nil {
		return nil, err
	}
	old, r := ed.base.SchemeOf(bucket), ed.base.RegroupOf(bucket)
	if old.HasTwoCodes() {
		return ed.steerRecoding(bucket, Placement{c, scheme.Groups}, absent)
	}
	if old.IsSteady() && old.Code != c {
		return ed.startRecoding(bucket, Placement{c, scheme.Groups}, absent)
	}
	isSame := old != nil && old.Code == c && slices.Equal(old.Groups, scheme.Groups)
	minSize := old.Threshold()
	if old == nil {
		minSize = erasure.DefaultMinSize(c, ed.base.Buckets[bucket].FileSystem)
	}
	scheme = scheme.WithMinSize(cmp.Or(uint32(ed.minSize), minSize))
	isResized := scheme.Threshold() != old.Threshold()
	switch {
	case isSame && old.State == erasure.Growing && SameGroups(r.Target, target) && !isResized:
		return newDraft(ed.base).redirect(target, outage{absent, ed.failed})
	case r != nil:
		return nil, r.refusal(RegroupSubject(bucket))
	case isSame && old.IsCoding() && !isResized:
		return nil, refuse(foci.Invalid, RegroupSubject(bucket), "the bucket already has erasure code "+c.String(), "no action is needed")
	case old != nil && (!isSame || !scheme.IsCoding()):
		return nil, ed.base.refuseRecoding(bucket)
	}
	if !scheme.IsCoding() {
		if err := ed.base.checkNewGroups(bucket, target, absent); err != nil {
			return nil, err
		}
	}
	next := newDraft(ed.base)
	next.setScheme(bucket, scheme)
	if scheme.IsCoding() {
		return next.validated()
	}
	return next.startRegroup(ed.base, bucket, target, outage{absent, ed.failed})
}

// StopCoding begins to turn a bucket's erasure coding off. The groups in the keep argument expand their shards to full
// copies, and the other groups leave afterwards; see [ErasureEditor.BeginLeaving].
//
// If the bucket is still moving to the groups of its code, keep must list the groups from before that move, and
// StopCoding cancels that move.
func (ed ErasureEditor) StopCoding(bucket string, keep, absent []foci.Group) (*Layout, error) {
	if err := ed.checkCodable(bucket); err != nil {
		return nil, err
	}
	old, r, where := ed.base.SchemeOf(bucket), ed.base.RegroupOf(bucket), RegroupSubject(bucket)
	switch {
	case old == nil:
		return nil, refuse(foci.Invalid, where, "the bucket has no erasure coding", "no action is needed")
	case old.HasTwoCodes():
		return nil, ed.base.refuseDuringRecoding(bucket)
	case r != nil && SameGroups(keep, r.Target) && !(old.State == erasure.Growing && SameGroups(keep, old.Groups)):
		return newDraft(ed.base).redirect(keep, outage{absent, ed.failed})
	case r != nil && SameGroups(keep, r.From):
		return ed.base.EditGroups().WithFailed(ed.failed).CancelRegroup(absent)
	case r != nil:
		return nil, r.refusal(where)
	case len(keep) == 0 || !isSubset(keep, ed.base.GroupsOf(bucket)) || len(slices.Compact(sortedGroups(keep))) != len(keep):
		return nil, refuse(foci.Invalid, where, "each restored full copy needs its own location: name different groups among "+GroupList(ed.base.GroupsOf(bucket))+", which hold the shards",
			"turn erasure coding off on some of these groups, and change the groups afterwards")
	}
	next := newDraft(ed.base)
	next.setScheme(bucket, old.Stop(keep))
	return next.validated()
}

// FinishConversion records that a backend has expanded or recoded its shards of a bucket.
func (ed ErasureEditor) FinishConversion(bucket string, id foci.BackendID) (*Layout, error) {
	b, err := ed.base.backend(id)
	if err != nil {
		return nil, err
	}
	if !ed.base.MustConvert(bucket, b) {
		return nil, refuse(foci.Invalid, ed.base.name(id), "the backend has no shards of bucket "+foci.Clip(bucket)+" to convert", "")
	}
	next := newDraft(ed.base)
	entry := next.Buckets[bucket]
	e := *entry.Erasure
	e.Done = append(slices.Clone(e.Done), id)
	entry.Erasure = &e
	next.setBucket(bucket, entry)
	return next.validated()
}

// BeginLeaving begins to move a bucket to the groups that stay after its conversion. Unlike the other changes of state,
// this change is not automatic, because only a node knows which groups are down and can apply the rules of compliance
// retention.
func (ed ErasureEditor) BeginLeaving(bucket string, absent []foci.Group) (*Layout, error) {
	if !ed.base.MayLeave(bucket) {
		return nil, refuse(foci.Invalid, RegroupSubject(bucket), "the bucket is not ready to leave any group", "see the progress", "foci layout groups")
	}
	scheme := ed.base.nextScheme(bucket)
	if err := ed.base.checkNewGroups(bucket, scheme.Remaining(), absent); err != nil {
		return nil, err
	}
	next := newDraft(ed.base)
	next.setScheme(bucket, scheme)
	return next.startRegroup(ed.base, bucket, scheme.Remaining(), outage{absent, ed.failed})
}

// SetDefaultErasure returns a layout with another default for new buckets. A placement without a code removes the default.
// Existing buckets keep their placement; see [Catalog.IsDefaultOutdated].
// Every request with an older epoch becomes stale, so that all S3 gateways learn of the change. In an automatic
// cluster, the default replicas rise to the number that [ReplicasFor] returns.
func (ed ErasureEditor) SetDefaultErasure(p Placement) (*Layout, error) {
	next := newDraft(ed.base)
	next.DefaultErasure = nil
	switch {
	case p.IsCoded():
		if len(p.Groups) == 0 {
			p.Groups = ed.base.GroupsForCode(p.Code, ed.base.DefaultGroups)
		}
		if _, err := newScheme(p); err != nil {
			return nil, err
		}
		next.DefaultErasure = &Placement{p.Code, sortedGroups(p.Groups)}
		if next.IsAutomatic() {
			if err := next.wantReplicas(max(next.Automatic.Replicas, ReplicasFor(p.Code))); err != nil {
				return nil, err
			}
		}
	case len(p.Groups) > 0:
		return nil, refuse(foci.Invalid, "default erasure code", "groups were given without a code", "change the groups of replicated buckets", "foci layout groups")
	}
	if err := next.markOutdated(); err != nil {
		return nil, err
	}
	if !next.Repeats(ed.base) {
		next.switchSettings()
	}
	return next.validated()
}

// checkCodable returns an error if a bucket's erasure coding cannot change.
func (ed ErasureEditor) checkCodable(bucket string) error {
	switch where := RegroupSubject(bucket); {
	case rights.IsReserved(bucket) && bucket != DefaultBucket:
		return refuse(foci.Invalid, where, "the cluster's own buckets are always replicated", "name another bucket")
	case ed.base.Buckets[bucket].Creating != nil:
		return refuse(foci.Invalid, where, "the bucket is still being created", "try again when foci bucket stat shows the bucket as ready")
	}
	return ed.base.checkSubject(bucket)
}

// advanceErasure moves each bucket out of an erasure-coding state whose work is complete. It runs for every new layout,
// after [draft.advanceRegroup].
func (next draft) advanceErasure() {
	for name, b := range next.Buckets {
		if b.Erasure == nil {
			continue
		}
		// A backend that gains token ranges or has lost its data must repeat the expansion after its move.
		e := *b.Erasure
		e.Done = slices.DeleteFunc(slices.Clone(e.Done), func(id foci.BackendID) bool {
			_, err := next.backend(id)
			return err != nil || next.hasMoveTo(id)
		})
		if len(e.Done) != len(b.Erasure.Done) {
			b.Erasure = &e
			next.Buckets[name] = b
		}
		if s := next.nextScheme(name); s != next.SchemeOf(name) && s.Remaining() == nil {
			next.setScheme(name, s)
		}
	}
}

// setScheme gives a bucket a new state, and makes every request with an older epoch stale.
func (next draft) setScheme(bucket string, s *erasure.Scheme) {
	next.beginChange(bucket)
	b := next.Buckets[bucket]
	b.Erasure = nil
	if s != nil {
		b.Erasure = &Erasure{Scheme: *s, Since: next.Epoch}
	}
	next.setBucket(bucket, b)
	next.switchSettings()
}

// newScheme returns the scheme of a bucket that has a code from its start.
func newScheme(p Placement) (*erasure.Scheme, error) {
	return erasure.Start(p.Code, p.Groups, p.Groups)
}
