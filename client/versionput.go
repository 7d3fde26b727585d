package client

import (
	"cmp"
	"context"
	"io"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// PutVersionOptions describe a version that comes from another store.
type PutVersionOptions struct {
	// ID is the version's ID, which holds its time and orders it among the object's versions; see
	// [ObjectVersion.Cursor]. Both its time and its nonce must be positive.
	ID foci.Version
	// Written is when the content last changed. Zero means ID.
	Written foci.Version
	// Null makes the version the [NullVersion]. If the object has another null version, that version remains the null
	// version, and the new version is listed under its ID.
	Null bool
	// DeleteMarker stores a delete marker, which has no content, metadata or lock.
	DeleteMarker bool
	// Meta and Encryption are as in [PutOptions]. PutVersion may skip the call of Meta if the object already has the version.
	Meta       func() ([]byte, error)
	Encryption Encryption
	// Lock is set after the version is stored, even if the object already had the version. It never
	// shortens a retention or lifts a hold. The bucket's default retention does not apply.
	Lock ObjectLock
	// Undelete indicates that this bucket might have held the object before. If Undelete is set and the object has no
	// records, PutVersion refuses every ID that could be covered by a tombstone that the cluster has since destroyed.
	// This keeps PutVersion from reusing the IDs of a deleted object. Store the versions of such an object with
	// increasing IDs.
	Undelete bool
	// NoWait makes PutVersion fail at once if the version needs every group, and the client knows that a group is down.
	// Otherwise PutVersion waits for that group until its timeout.
	NoWait bool
}

// PutVersion stores a version with a given ID in a versioned bucket, for an import or a mirror. It reads size bytes
// from r. The version becomes current if no version has a higher ID, and otherwise takes its place among the noncurrent
// versions. Versions may arrive in any order, but storing the oldest first needs the fewest requests.
//
// PutVersion needs administrator rights.
//
// PutVersion deletes nothing and is idempotent. If the object has the version, PutVersion reports false and may leave r
// unread. However, if the stored version has an older Written, PutVersion replaces its content.
//
// PutVersion fails with:
//   - Gone if the ID was deleted permanently. When [Session.DeleteVersion] deletes an object's oldest version, all
//     lower IDs count as deleted. An ID also counts as deleted if both of these hold: it precedes the object's first
//     ordinary write, and it precedes a removal whose tombstone the cluster has destroyed.
//   - ClockAhead if the version is more than [foci.MaxClockAhead] in the future.
//   - Invalid if the bucket is not versioned, or if o has a lock and the bucket has no object lock.
//   - the errors of [Session.Put] and [Session.SetRetention]. Setting the version's first lock needs every group to
//     respond. PutVersion also needs every group in three cases: the ID is more than 12 hours old, it is older than the
//     object's tombstone, or it is older than a destroyed tombstone of any key. PutVersion might also need every group
//     if the object has a higher ID or a deleted version.
//
// After any error, the version may be stored without its lock. Call PutVersion again.
func (s *Session) PutVersion(ctx context.Context, n foci.Name, r io.Reader, size int64, o PutVersionOptions) (stored bool, err error) {
	o.Written = cmp.Or(o.Written, o.ID)
	s = s.encrypting(cmp.Or(o.Encryption, s.opts.Encryption))
	_, err = s.inOrder(ctx, "put a version of", n, func(s *Session) (_ ObjectVersion, err error) {
		if err := o.check(size, time.Now().UnixNano()); err != nil {
			return ObjectVersion{}, err
		}
		stored, err = s.putVersion(ctx, &change{op: record.OpPut, name: n, content: r, size: size}, &o)
		return ObjectVersion{}, err
	})
	if err != nil || o.Lock == (ObjectLock{}) {
		return stored, err
	}
	return stored, s.extendLock(ctx, n, VersionID(o.ID.String()), &o.Lock)
}

func (o *PutVersionOptions) check(size, now int64) error {
	switch {
	case o.ID.Time <= 0 || o.ID.Nonce == 0 || o.Written.Time < o.ID.Time:
		return foci.Errorf(foci.Invalid, "a version needs an ID with a nonce and a time after 1970, and the time in Written must not be earlier than the ID's time")
	case o.Written.Time > now+int64(foci.MaxClockAhead):
		return &foci.Error{
			Kind: foci.ClockAhead, Msg: "the version's time " + time.Unix(0, o.Written.Time).UTC().Format(time.RFC3339) + " is in the future",
			Fix: "synchronize the clocks of both stores, or try again after that time",
		}
	case size < 0 || o.DeleteMarker && (size != 0 || o.Lock != ObjectLock{}):
		return foci.Errorf(foci.Invalid, "a version needs a size, and a delete marker can have neither content nor a lock")
	case size > foci.MaxChunks*foci.MaxPayload:
		return foci.Errorf(foci.TooLarge, "the content has %d bytes, the limit is %d", size, foci.MaxChunks*foci.MaxPayload)
	}
	_, err := o.Lock.toInternal()
	return err
}

// putVersion stores the content of c as the version o. The caller must be at the front of the key's queue.
func (s *Session) putVersion(ctx context.Context, c *change, o *PutVersionOptions) (sent bool, err error) {
	n, chunked := c.name, c.size > foci.MaxPayload || s.putsChunk(c, c.size)
	v := versioning.Import{ID: o.ID, Written: o.Written, Null: o.Null, Undelete: o.Undelete}
	v.Record.Size = uint64(c.size)
	if locks := o.Lock != (ObjectLock{}); chunked || locks && !s.client.layout.Load().IsLocked(n.Bucket) {
		present, _, err := s.insert(ctx, n, &v, o.NoWait) // The request also refreshes the layout.
		if err == nil && locks && !s.client.layout.Load().IsLocked(n.Bucket) {
			err = wire.NoObjectLockError(n.Bucket)
		}
		if err != nil || present {
			return false, err
		}
	}
	var manifests record.ManifestList
	if v.Record, manifests, err = s.versionRecord(ctx, c, o, chunked); err == nil {
		_, sent, err = s.insert(ctx, n, &v, o.NoWait)
	}
	if !sent && len(manifests) > 0 {
		_ = s.free(ctx, n, manifests) // If this call fails, garbage collection frees the chunks later.
	}
	return sent && err == nil, err
}

// insert runs an insertion. It reports whether the object has the version, and whether the record was sent.
func (s *Session) insert(ctx context.Context, n foci.Name, v *versioning.Import, noWait bool) (present, sent bool, err error) {
	var last *versioning.Machine[bool]
	present, err = editVersions(ctx, s, n, func(cfg quorum.Config) *versioning.Machine[bool] {
		sent = sent || last != nil && last.Sent()
		v.Degraded = noWait && len(s.client.peer.Down(n.Bucket, foci.ObjectID(n))) > 0
		last = versioning.NewInsert(cfg, n, *v)
		return last
	})
	return present, sent || last != nil && last.Sent(), err
}

// versionRecord reads the content of a version into a record. Chunked content is stored, and the returned manifests
// list the chunks, also after a failure.
func (s *Session) versionRecord(ctx context.Context, c *change, o *PutVersionOptions, chunked bool) (rec record.Record, manifests record.ManifestList, err error) {
	switch {
	case o.DeleteMarker:
		rec = record.Record{Entry: record.Entry{Op: record.OpRemove}, Name: c.name}
	case chunked:
		var p Part
		err = s.storePart(ctx, c.name, &p, c.content, c.size)
		manifests = record.ManifestList{p.manifest}
		rec = manifestRecord(c.name, manifests, nil)
	default:
		rec = record.Record{Entry: record.Entry{Op: record.OpPut, Size: uint64(c.size)}, Name: c.name, Payload: make([]byte, c.size)}
		if _, err = io.ReadFull(c.content, rec.Payload); err != nil {
			err = shortRead(err, c.size)
		}
	}
	if err == nil && !o.DeleteMarker {
		rec.Meta, err = metadata(o.Meta)
	}
	if err != nil {
		return rec, manifests, err
	}
	s.addWriter(ctx, &rec)
	s.compressRecord(&rec)
	rec.Seal()
	return rec, manifests, s.labelContent(ctx, &rec)
}

// extendLock gives a version at least the protection of the want argument.
func (s *Session) extendLock(ctx context.Context, n foci.Name, id VersionID, want *ObjectLock) error {
	has, err := s.ObjectLock(ctx, n, id)
	if err == nil && (want.LegalHold && !has.LegalHold || want.HoldReleased && !has.LegalHold && !has.HoldReleased) {
		err = s.SetLegalHold(ctx, n, id, want.LegalHold)
	}
	if err == nil && (want.RetainUntil.After(has.RetainUntil) || want.Mode == Compliance && has.Mode == Governance && want.RetainUntil.Equal(has.RetainUntil)) {
		err = s.SetRetention(ctx, n, id, want.Mode, want.RetainUntil)
	}
	return err
}

// RetractVersion is like [Session.DeleteVersion], but deletes only that ID, so that [Session.PutVersion] can
// still store every other ID. Each retracted version leaves a record of about 200 bytes.
func (s *Session) RetractVersion(ctx context.Context, n foci.Name, id VersionID) (ObjectVersion, error) {
	next := *s
	next.noFloor = true
	return next.DeleteVersion(ctx, n, id)
}
