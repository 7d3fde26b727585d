package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/record"
)

// Delete removes an object if it meets the condition, as [Session.RemoveIf] does. In a versioned
// bucket it adds a delete marker, whose ID is in Result.VersionID.
func (s *Session) Delete(ctx context.Context, n foci.Name, c Condition) (Result, error) {
	if c.IfAbsent {
		return Result{}, annotate("remove", n, foci.Errorf(foci.Invalid, "the condition IfAbsent cannot be used with a remove"))
	}
	return s.write(ctx, &change{op: record.OpRemove, name: n, condition: c.toInternal()})
}

// inOrder calls the edit function after the session's earlier writes to the key have finished. Later writes to the key
// wait until edit returns.
func (s *Session) inOrder(ctx context.Context, verb string, n foci.Name, edit func(*Session) (ObjectVersion, error)) (v ObjectVersion, err error) {
	if err := n.Validate(); err != nil {
		return v, err
	}
	if err := s.awaitKey(ctx, n); err != nil {
		return v, annotate(verb, n, err)
	}
	defer s.queues.release(n)
	v, err = edit(s.unqueued())
	return v, annotate(verb, n, err)
}

// editVersions runs a machine that changes versions. If necessary, it first copies unversioned content.
func editVersions[T any](ctx context.Context, s *Session, n foci.Name, build func(quorum.Config) *versioning.Machine[T]) (result T, err error) {
	for range maxTries {
		result, needsCopy, err := runVersioning(ctx, s, n, s.opts.Ack, build)
		if !needsCopy {
			return result, err
		}
		if err := s.convert(ctx, n); err != nil {
			return result, err
		}
	}
	return result, errContention
}

// DeleteVersion deletes one version or delete marker for good, and returns its description. If that
// version is current, the newest remaining version becomes current. In an unversioned bucket,
// deleting [NullVersion] removes the object.
//
// DeleteVersion requires the rights to read and to write. It fails with NotFound if there is no
// such version, and otherwise as [Session.Put] does. After OutcomeUnknown, call it again: success
// and NotFound then both mean that the version is deleted. If object lock protects the version, the
// error matches [foci.ErrLocked], and the call has no effect even after the protection has ended.
func (s *Session) DeleteVersion(ctx context.Context, n foci.Name, id VersionID) (ObjectVersion, error) {
	if _, err := ParseVersionID(string(id)); err != nil {
		return ObjectVersion{}, err
	}
	sel, _ := id.selector() // the ID is valid
	return s.inOrder(ctx, "delete a version of", n, func(s *Session) (ObjectVersion, error) { return s.deleteVersion(ctx, n, sel) })
}

// ExpireVersion is like [Session.DeleteVersion], but does not change the object's current content. It fails with
// PreconditionFailed if the version holds the current content, or if it is the current delete marker and older versions
// exist. Lifecycle rules use it.
//
// ExpireVersion never deletes a version that a concurrent [Session.Undelete] or [Session.DeleteVersion] has made
// current. To ensure that, it stores the record of the current version again, but copies no chunk.
func (s *Session) ExpireVersion(ctx context.Context, n foci.Name, id VersionID) error {
	if _, err := ParseVersionID(string(id)); err != nil {
		return err
	}
	sel, _ := id.selector() // the ID is valid
	_, err := s.inOrder(ctx, "expire a version of", n, func(s *Session) (ObjectVersion, error) {
		_, _, err := runVersioning(ctx, s, n, s.opts.Ack, func(cfg quorum.Config) *versioning.Machine[versioning.Version] {
			return versioning.NewExpire(cfg, n, sel)
		})
		return ObjectVersion{}, err
	})
	return err
}

// safeMetaLen is a length of metadata that always leaves room for a version's header.
const safeMetaLen = foci.MaxMetaLen - 512

func (s *Session) deleteVersion(ctx context.Context, n foci.Name, sel versioning.Selector) (ObjectVersion, error) {
	for range maxTries {
		c, err := s.current(ctx, n)
		if err != nil {
			return ObjectVersion{}, err
		}
		if !c.State.BaseOp.IsVersioned() {
			if _, err := s.findVersion(ctx, n, &c, sel); err != nil {
				return ObjectVersion{}, err
			}
		}
		if c.State.BaseOp.IsVersioned() || s.isVersioned(n) {
			v, needsCopy, err := runVersioning(ctx, s, n, s.opts.Ack, func(cfg quorum.Config) *versioning.Machine[versioning.Version] {
				return versioning.NewDeleteAfter(cfg, n, sel, c)
			})
			if needsCopy {
				var deleted bool
				if deleted, err = s.discard(ctx, n, c.ID); deleted {
					return objectVersionOf(n.Key, &c.Version, true), nil
				}
				if err == nil {
					continue
				}
			}
			if foci.KindOf(err) == foci.TooLarge && !c.State.BaseOp.IsVersioned() && len(c.Meta) > safeMetaLen {
				// The content must become a version before it is deleted, but its metadata does not fit.
				if err = s.forDelete().convertContent(ctx, n, false); err == nil {
					continue
				}
			}
			if err != nil {
				return ObjectVersion{}, err
			}
			return objectVersionOf(n.Key, &v, v.ID == c.ID), nil
		}
		o, unchanged, err := s.openUnchanged(ctx, n)
		if err != nil {
			return ObjectVersion{}, err
		}
		_ = o.Close() // never fails
		if o.info.Version != c.ID {
			continue
		}
		if _, err = s.commit(ctx, record.Record{Entry: record.Entry{Op: record.OpRemove}, Name: n}, unchanged, nil); !changedFirst(err) {
			return objectVersionOf(n.Key, &c.Version, true), err
		}
	}
	return ObjectVersion{}, errContention
}

// changedFirst reports whether a conditional write failed because another client changed the object.
func changedFirst(err error) bool {
	return err != nil && foci.KindOf(err) == foci.PreconditionFailed && errors.As(err, new(foci.Found))
}

// Undelete deletes the delete markers above the newest version with content, and returns that
// version. It changes nothing if the current version has content. It fails with NotFound if no
// version has content, and otherwise as [Session.DeleteVersion] does. It is safe to repeat.
func (s *Session) Undelete(ctx context.Context, n foci.Name) (ObjectVersion, error) {
	return s.inOrder(ctx, "undelete", n, func(s *Session) (content ObjectVersion, err error) {
		c, err := s.current(ctx, n)
		if err != nil {
			return content, err
		}
		all := keyVersions{name: n, current: c}
		_, err = all.each(ctx, s, func(v ObjectVersion) bool {
			content = v
			return v.DeleteMarker
		})
		switch {
		case err != nil || content.Latest && !content.DeleteMarker:
			return content, err
		case content.Key == "" || content.DeleteMarker:
			return ObjectVersion{}, foci.Errorf(foci.NotFound, "the object has no version with content")
		}
		var failed error
		remove := func(id foci.Version) bool {
			if _, err := s.deleteVersion(ctx, n, versioning.Selector{ID: id}); err != nil && foci.KindOf(err) != foci.NotFound {
				failed = err
			}
			return failed == nil
		}
		// Delete the current marker last, so that the object reappears in one step.
		_, err = all.each(ctx, s, func(v ObjectVersion) bool {
			return v.Latest || v.DeleteMarker && content.Cursor.Less(v.Cursor) && remove(v.Cursor)
		})
		if err != nil || failed != nil || !remove(c.ID) {
			return ObjectVersion{}, cmp.Or(failed, err)
		}
		// The version may have expired in the meantime, or another write may have followed.
		return s.StatVersion(ctx, n, VersionID(content.Cursor.String()))
	})
}

// SetMeta replaces the metadata of one version with the result of the change callback, and returns the changed version.
// An empty id selects the current version. SetMeta adds no version, keeps the writer and copies no chunk. In an
// unversioned bucket it writes the object again, so Written changes. That rewrite copies the content if the content has
// appends, or if it is unencrypted and the bucket has a default encryption. An encrypted version keeps its encryption.
//
// The callback may be called several times, must be quick and must not call the client. If it
// fails, SetMeta returns an error that wraps the callback's error. SetMeta fails with Invalid if id
// names a delete marker, and otherwise as [Session.DeleteVersion] does. In a bucket with object lock, it
// fails with [foci.ErrLocked] unless only the S3 tags or ACL change.
func (s *Session) SetMeta(ctx context.Context, n foci.Name, id VersionID, change func(old []byte) ([]byte, error)) (ObjectVersion, error) {
	sel, err := id.selector()
	if err != nil {
		return ObjectVersion{}, err
	}
	var meta []byte
	apply := func(old []byte) (_ []byte, err error) {
		if meta, err = change(bytes.Clone(old)); err == nil {
			meta, err = metadata(Meta(meta))
		}
		return meta, err
	}
	return s.inOrder(ctx, "set the metadata of", n, func(s *Session) (ObjectVersion, error) {
		for range maxTries {
			v, err := s.setMeta(ctx, n, sel, apply)
			if v.Meta = meta; !changedFirst(err) {
				return v, err
			}
		}
		return ObjectVersion{}, errContention
	})
}

func (s *Session) setMeta(ctx context.Context, n foci.Name, sel versioning.Selector, change func([]byte) ([]byte, error)) (ObjectVersion, error) {
	c, err := s.current(ctx, n)
	if err != nil {
		return ObjectVersion{}, err
	}
	if sel == (versioning.Selector{}) {
		switch {
		case c.ID.IsZero():
			return ObjectVersion{}, errNoObject
		case c.Entry.Op == record.OpMarker:
			return ObjectVersion{}, markerError(&c.Header)
		}
		sel = versioning.Selector{ID: c.ID, Null: c.Header.Null}
	}
	if c.State.BaseOp.IsVersioned() || s.isVersioned(n) {
		v, err := editVersions(ctx, s, n, func(cfg quorum.Config) *versioning.Machine[versioning.Version] {
			return versioning.NewDescribe(cfg, n, sel, change)
		})
		if foci.KindOf(err) == foci.TooLarge && !c.State.BaseOp.IsVersioned() && len(c.Meta) > safeMetaLen && s.client.Bucket(n.Bucket).ObjectLock == nil {
			return s.convertWithMeta(ctx, n, sel, change)
		}
		return objectVersionOf(n.Key, &v, v.ID == c.ID), err
	}
	o, _, err := s.openUnchanged(ctx, n)
	if err != nil {
		return ObjectVersion{}, err
	}
	defer o.Close()
	if !sel.Null && sel.ID != o.info.Version {
		return ObjectVersion{}, errNoVersion
	}
	meta, err := change(o.info.Meta)
	if err != nil {
		return ObjectVersion{}, err
	}
	res, err := o.RedescribeIfUnchanged(ctx, meta)
	return ObjectVersion{Key: n.Key, ID: NullVersion, Latest: true, Size: res.Size, Written: res.Version, Created: time.Unix(0, res.Version.Time), Cursor: res.Version, Encryption: res.Encryption}, err
}
