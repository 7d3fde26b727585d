package client

import (
	"cmp"
	"context"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/record"
)

// ChangeOutcome describes what has become of a [Change].
type ChangeOutcome struct {
	// Applied reports whether the change took effect. It is false if the change was only a side effect of another
	// change. It is true if the cluster no longer has the information to decide. In an unversioned bucket it is also
	// true if a later change took effect.
	Applied bool
	// Versioned reports that the bucket's versioning is enabled or suspended.
	Versioned bool
	// Exists reports that the affected version is still stored. In an unversioned bucket, the affected version
	// is the object's current content.
	Exists bool
	// Version describes the affected version. Unless Exists is set, only its Key and ID are known.
	Version ObjectVersion
	// Newest is the newest write of the object that took effect, or zero if the cluster has no record of the object.
	// Unlike [Info.Version], it stays the same when a compare-and-set stores the object's existing state again without
	// changing it.
	Newest foci.Version
	// Earlier lists up to 16 writes that preceded Newest, oldest first. In an unversioned bucket, it is empty if Newest
	// was an unconditional put or remove.
	Earlier []foci.Version
	// Writer identifies who wrote the affected version. If an unversioned object was removed, it identifies who removed
	// the object. It is set only with SessionOptions.Writers.
	Writer foci.Writer
}

// StatChange reads from a quorum whether a change that a [ChangeFeed] reported took effect. Unlike
// [Session.StatVersion], it distinguishes a write that failed from a version that was written and later deleted. It
// needs the right to read the bucket.
func (s *Session) StatChange(ctx context.Context, bucket string, change Change) (ChangeOutcome, error) {
	n := foci.Name{Bucket: bucket, Key: change.Key}
	sel, err := change.VersionID.selector()
	if err = cmp.Or(n.Validate(), err); err != nil {
		return ChangeOutcome{}, err
	}
	c, lineage, err := s.currentWithLineage(ctx, n)
	if err != nil {
		return ChangeOutcome{}, annotate("stat", n, err)
	}
	o := ChangeOutcome{Versioned: s.isVersioned(n), Version: ObjectVersion{Key: n.Key, ID: NullVersion}, Newest: newest(&c.State), Earlier: lineage.Done}
	if !lineage.Of.Newest.IsZero() && o.Newest == c.State.Base {
		o.Newest = lineage.Of.Newest // The record only confirms that write.
	}
	switch {
	case !o.Versioned || !c.State.BaseOp.IsVersioned() && sel.ID.IsZero():
		destroyed := o.Newest.IsZero() && change.Kind == ChangeRemove && c.MayBeDestroyed(change.Version)
		o.Applied = change.Kind != ChangeVersionDelete && !o.Newest.Less(change.Version) || destroyed
		if !c.ID.IsZero() {
			o.Exists, o.Version = true, s.describeVersion(n.Key, &c.Version, true)
		}
	case sel.ID.IsZero():
		err = s.nullOutcome(ctx, n, &c, &change, &o)
	default:
		err = s.versionOutcome(ctx, n, &c, &lineage, &change, sel.ID, &o)
	}
	o.Writer = o.Version.Writer
	if err == nil && !o.Versioned && c.State.BaseOp.IsTombstone() && !o.Exists && s.reportsWriters() {
		var remover record.WriterTag
		remover, err = s.fetchWriter(ctx, n, o.Newest, nil)
		o.Writer = remover.Writer()
	}
	return o, annotate("stat", n, err)
}

// currentWithLineage is like [Session.current], and also returns the lineage of the object's base, if it has one.
func (s *Session) currentWithLineage(ctx context.Context, n foci.Name) (versioning.Current, record.Lineage, error) {
	for range maxTries {
		c, err := s.current(ctx, n)
		if err != nil {
			return c, record.Lineage{}, err
		}
		if c.State.BaseOp.IsVersioned() || !c.State.BaseOp.IsBallot() {
			l, err := c.Lineage()
			return c, l, err
		}
		page, _, err := s.fetch(ctx, n, resolved(n, &quorum.Found{ReplicaState: c.State}).Record(c.State.Base, 0), nil)
		if err == nil {
			l, err := record.LineageOf(page.Entries[0].Meta)
			return c, l, err
		}
		if foci.KindOf(err) != foci.Gone {
			return c, record.Lineage{}, err
		}
	}
	return versioning.Current{}, record.Lineage{}, errContention
}

// nullOutcome fills in the outcome of a change that has no version ID although its object is versioned. Such a change
// either happened before versioning was enabled, or left the object without versions.
func (s *Session) nullOutcome(ctx context.Context, n foci.Name, c *versioning.Current, change *Change, o *ChangeOutcome) error {
	if change.Kind == ChangeRemove {
		// A record without a predecessor has deleted unversioned content. Any other deletion is reported by the erasure
		// of the deleted version.
		o.Applied = o.Newest == change.Version && c.Header.Prev.IsZero()
		return nil
	}
	v, err := s.findVersion(ctx, n, c, versioning.Selector{Null: true})
	if err == nil && !v.ID.Less(change.Version) {
		o.Applied, o.Exists, o.Version = true, true, s.describeVersion(n.Key, v, v.ID == c.ID)
	}
	return foci.Except(err, foci.NotFound)
}

// versionOutcome fills in the outcome of a change to the version with the given ID.
func (s *Session) versionOutcome(ctx context.Context, n foci.Name, c *versioning.Current, l *record.Lineage, change *Change, id foci.Version, o *ChangeOutcome) error {
	if !change.Null && id != c.Header.NullID {
		o.Version.ID = change.VersionID
	}
	v := &c.Version
	if id != c.ID || change.Kind == ChangeVersionDelete {
		page, err := s.scanVersions(ctx, n, versioning.Range{Only: id})
		if err != nil {
			return err
		}
		if change.Kind == ChangeVersionDelete {
			o.Applied = (page.IsErased(id) || c.MayBeDestroyed(id)) && !c.Implies(id)
			return nil
		}
		if v = page.Live(); v == nil || c.Header.Replaces.Covers(id) {
			o.Applied = c.WasDeleted(id, &page, l)
			return nil
		}
	}
	o.Applied, o.Exists, o.Version = true, true, s.describeVersion(n.Key, v, id == c.ID)
	return nil
}
