package client

import (
	"cmp"
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// VersionID identifies one version of an object. It is the same as the S3 version ID: the text of a
// [foci.Version], or [NullVersion].
type VersionID string

// NullVersion is the ID of content that was written while versioning was off or suspended.
const NullVersion VersionID = "null"

// ParseVersionID validates a version ID. It fails with Invalid.
func ParseVersionID(s string) (VersionID, error) {
	if VersionID(s) == NullVersion {
		return NullVersion, nil
	}
	v, err := foci.ParseVersion(s)
	if err != nil || v.IsZero() {
		return "", foci.Errorf(foci.Invalid, "%q is not a version ID: want 26 characters as foci history prints them, or null", foci.Clip(s))
	}
	return VersionID(v.String()), nil
}

// selector converts the ID. An empty ID gives the zero selector.
func (id VersionID) selector() (s versioning.Selector, err error) {
	if id == "" || id == NullVersion {
		return versioning.Selector{Null: id == NullVersion}, nil
	}
	if _, err = ParseVersionID(string(id)); err == nil {
		s.ID, err = foci.ParseVersion(string(id))
	}
	return s, err
}

// versionIDOf returns the ID that a header describes, or "" if the header has no version.
func versionIDOf(h *record.VersionHeader) VersionID {
	switch {
	case h.ID.IsZero():
		return ""
	case h.Null:
		return NullVersion
	}
	return VersionID(h.ID.String())
}

// DeleteMarker is the cause of a NotFound error if the selected version is a delete marker. Use
// [errors.As] to get it.
type DeleteMarker struct {
	ID      VersionID
	Written foci.Version
}

func (m DeleteMarker) Error() string { return "version " + string(m.ID) + " is a delete marker" }

func markerError(h *record.VersionHeader) error {
	m := DeleteMarker{ID: versionIDOf(h), Written: h.Written}
	return &foci.Error{Kind: foci.NotFound, Msg: "there is no such object: " + m.Error(), Err: foci.Cause(m)}
}

var (
	errNoObject  = foci.Errorf(foci.NotFound, "there is no such object")
	errNoVersion = foci.Errorf(foci.NotFound, "the object has no such version")
)

// ObjectVersion describes one version of an object, or a common prefix in a listing of versions.
type ObjectVersion struct {
	Key          string
	Prefix       bool // Prefix reports that Key is a common prefix. All fields below are then zero.
	ID           VersionID
	Latest       bool // Latest reports that this is the current version.
	DeleteMarker bool
	Size         int64        // bytes of content
	Written      foci.Version // Written is when the content last changed. It is zero if no group has the version's content.
	Created      time.Time    // Created is when the version was added.
	Meta         []byte
	// Cursor orders the versions of an object. Its text is a [VersionID] that selects exactly this
	// version, so it distinguishes a null version from a later null version.
	Cursor foci.Version
	// Encryption says how the version is encrypted at rest.
	Encryption Encryption
	// Writer identifies who made the last change to the content, or added the delete marker. It is set only with
	// SessionOptions.Writers.
	Writer foci.Writer `json:",omitzero"`
}

func objectVersionOf(key string, v *versioning.Version, latest bool) ObjectVersion {
	return ObjectVersion{
		Key: key, ID: cmp.Or(versionIDOf(&v.Header), VersionID(v.ID.String())), Latest: latest, DeleteMarker: v.Entry.Op == record.OpMarker,
		Size: int64(v.Entry.Size), Written: v.Header.Written, Created: time.Unix(0, v.ID.Time), Meta: v.Meta, Cursor: v.ID,
		Encryption: encryptionOf(v.Entry.Encryption),
	}
}

// nullVersionOf describes unversioned content as a version. The metadata and the writer are those of the base.
func nullVersionOf(state *record.ReplicaState, meta []byte, writer record.WriterTag, label record.Encryption) versioning.Version {
	id := newest(state)
	return versioning.Version{
		ID: id, Meta: meta, Writer: writer, Entry: record.Entry{Op: record.OpPut, Version: id, Size: state.Size, Encryption: label},
		Header: record.VersionHeader{ID: id, Written: state.Written(), Null: true, NullID: id},
	}
}

// runVersioning runs a machine of package versioning. It also reports whether the machine failed
// because the object's unversioned content must be copied first.
func runVersioning[T any](ctx context.Context, s *Session, n foci.Name, level foci.Level, build func(quorum.Config) *versioning.Machine[T]) (result T, needsCopy bool, err error) {
	id := foci.ObjectID(n)
	cfg, err := s.config(ctx, n, id, level)
	if err != nil {
		return result, false, err
	}
	m := build(cfg)
	s.run(ctx, m, s.op(id, wire.ObjectScope(n), n.Bucket, foci.Reg, cfg.Deadline))
	result, err = m.Result()
	return result, m.NeedsCopy(), orCanceled(ctx, err)
}

// isVersioned reports whether the client's layout says that an object's bucket keeps versions. The
// layout is up to date after any request for the object.
func (s *Session) isVersioned(n foci.Name) bool {
	cfg, err := s.configWithDeadline(n, foci.ObjectID(n), foci.Quorum, noDeadline)
	return err == nil && cfg.Plan.Versioning != record.VersioningOff
}

// current reads the current version of an object. Unversioned content is described as the null
// version. The ID of the result is zero if the object has no version.
func (s *Session) current(ctx context.Context, n foci.Name) (versioning.Current, error) {
	for range maxTries {
		c, err := s.currentState(ctx, n)
		if err == nil {
			err = s.client.layout.Load().RefuseExport(n.Bucket)
		}
		if err != nil || c.State.BaseOp.IsVersioned() || !c.State.Exists() {
			return c, err
		}
		if c.State.Base.IsZero() {
			c.Version = nullVersionOf(&c.State, nil, nil, "")
			return c, s.findAppender(ctx, n, &c)
		}
		page, _, err := s.fetch(ctx, n, resolved(n, &quorum.Found{ReplicaState: c.State}).Record(c.State.Base, 0), nil)
		if err == nil {
			base := &page.Entries[0]
			c.Version = nullVersionOf(&c.State, record.ContentMeta(base.Op, base.Meta), record.WriterOf(base.Op, base.Meta), base.Encryption)
			err = s.findAppender(ctx, n, &c)
		}
		if err == nil || foci.KindOf(err) != foci.Gone {
			return c, err
		}
	}
	return versioning.Current{}, errContention
}

// currentState is like [Session.current], but returns only the state of unversioned content.
func (s *Session) currentState(ctx context.Context, n foci.Name) (versioning.Current, error) {
	if s.mayAskWitness(n) { // A record with a witness is never versioned.
		found, err := s.findWithWitness(ctx, n, readNoContent)
		if hasState(err) {
			err = nil
		}
		return versioning.Current{State: found.ReplicaState}, err
	}
	c, _, err := runVersioning(ctx, s, n, s.opts.Read, func(cfg quorum.Config) *versioning.Machine[versioning.Current] { return versioning.NewCurrent(cfg, n) })
	return c, err
}

// maxTries limits how often an operation starts again because other clients changed the object.
const maxTries = 64

var errContention = &foci.Error{Kind: foci.Busy, Msg: "too much contention: other clients keep changing the object", Fix: "try again", RetryAfter: 50 * time.Millisecond}

// scanVersions reads one page of an object's noncurrent versions.
func (s *Session) scanVersions(ctx context.Context, n foci.Name, r versioning.Range) (versioning.Page, error) {
	page, _, err := runVersioning(ctx, s, n, s.opts.Read, func(cfg quorum.Config) *versioning.Machine[versioning.Page] { return versioning.NewScan(cfg, n, r) })
	return page, err
}

// findVersion returns the selected version of an object whose current version is c. The zero
// selector selects the current version.
func (s *Session) findVersion(ctx context.Context, n foci.Name, c *versioning.Current, sel versioning.Selector) (*versioning.Version, error) {
	id := sel.ID
	switch {
	case sel.Null:
		id = c.Header.NullID
	case id.IsZero() && c.ID.IsZero():
		return nil, errNoObject
	case id.IsZero():
		id = c.ID
	}
	switch {
	case !id.IsZero() && id == c.ID:
		return &c.Version, nil
	case id.IsZero() || !c.Header.Older || c.Hides(id):
		return nil, errNoVersion
	}
	page, err := s.scanVersions(ctx, n, versioning.Range{Only: id})
	if err == nil && page.Live() == nil {
		err = errNoVersion
	}
	return page.Live(), err
}

// StatVersion describes one version of an object, which may be a delete marker. An empty id selects
// the current version. Unversioned content is the version [NullVersion]. StatVersion fails as
// [Session.Get] does.
func (s *Session) StatVersion(ctx context.Context, n foci.Name, id VersionID) (ObjectVersion, error) {
	sel, err := id.selector()
	if err = cmp.Or(n.Validate(), err); err != nil {
		return ObjectVersion{}, err
	}
	c, err := s.current(ctx, n)
	if err != nil {
		return ObjectVersion{}, annotate("stat", n, err)
	}
	v, err := s.findVersion(ctx, n, &c, sel)
	if err != nil {
		return ObjectVersion{}, annotate("stat", n, err)
	}
	version := s.describeVersion(n.Key, v, v.ID == c.ID)
	if state := &c.State; !state.BaseOp.IsVersioned() && (state.Base.IsZero() || state.BaseOp.IsTombstone()) {
		version.Encryption, err = s.appendsEncryption(ctx, n, &quorum.Found{ReplicaState: c.State}, false)
	}
	return version, annotate("stat", n, err)
}
