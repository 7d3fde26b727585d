package client

import (
	"context"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/core/quorum"
	"github.com/foci-store/foci/internal/core/versioning"
	"github.com/foci-store/foci/internal/protocol/record"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// RetentionMode says who can end the retention of a version early.
type RetentionMode string

// The retention modes. The empty mode means no retention.
const (
	Governance RetentionMode = "governance" // an administrator can, with SessionOptions.BypassGovernance
	Compliance RetentionMode = "compliance" // no credential can
)

// ObjectLock protects one version in a bucket with object lock. The replicas refuse to delete the
// version before RetainUntil, and while it has a legal hold. The zero value protects nothing.
type ObjectLock struct {
	// Mode and RetainUntil are either both set or both zero. RetainUntil is rounded up to a microsecond.
	Mode        RetentionMode `json:"mode,omitempty"`
	RetainUntil time.Time     `json:"retain_until,omitzero"`
	LegalHold   bool          `json:"legal_hold,omitempty"`
	// HoldReleased reports that the legal hold was explicitly turned off, rather than never set.
	HoldReleased bool `json:"hold_released,omitempty"`
}

// BucketLock is the object lock setting of a bucket. Its fields are the default retention, which applies
// to each new version that has no retention of its own. The zero value has no default retention.
// Otherwise Mode and exactly one of Days and Years are set, for at most 100 years.
type BucketLock struct {
	Mode  RetentionMode `json:"mode,omitempty"`
	Days  int           `json:"days,omitempty"`
	Years int           `json:"years,omitempty"`
}

func (b *BucketLock) toInternal() (*record.BucketLock, error) {
	l := &record.BucketLock{Enabled: true, Days: b.Days, Years: b.Years}
	if err := l.Mode.UnmarshalText([]byte(b.Mode)); err != nil {
		return nil, err
	}
	return l, l.Check()
}

// maxRetentionYear is the last year that RFC 3339 can represent.
const maxRetentionYear = 9999

func (o *ObjectLock) toInternal() (l record.Lock, err error) {
	switch err := l.Mode.UnmarshalText([]byte(o.Mode)); {
	case err != nil:
		return l, err
	case (l.Mode == 0) != o.RetainUntil.IsZero():
		return l, foci.Errorf(foci.Invalid, "a retention needs both a mode and a date")
	case l.Mode != 0 && (o.RetainUntil.Unix() <= 0 || o.RetainUntil.UTC().Year() > maxRetentionYear):
		return l, foci.Errorf(foci.Invalid, "the retention date must be between the years 1970 and %d", maxRetentionYear)
	case o.LegalHold && o.HoldReleased:
		return l, foci.Errorf(foci.Invalid, "a legal hold cannot be both set and released")
	case l.Mode != 0:
		l.Until = min(o.RetainUntil.Add(time.Microsecond-1).UnixMicro(), record.MaxUntil)
	}
	switch {
	case o.LegalHold:
		l.Hold = record.HoldOn
	case o.HoldReleased:
		l.Hold = record.HoldOff
	}
	return l, nil
}

// withLock returns a view of the session whose new versions get the given lock.
func (s *Session) withLock(o *ObjectLock) (*Session, error) {
	if *o == (ObjectLock{}) {
		return s, nil
	}
	next := *s
	var err error
	next.lock, err = o.toInternal()
	return &next, err
}

// ObjectLock returns the retention and the legal hold of a version. An empty id selects the current
// version. A retention is still reported after its date has passed.
//
// ObjectLock fails with Invalid if the bucket does not have object lock or the version is a delete
// marker, and otherwise as [Session.StatVersion] does.
func (s *Session) ObjectLock(ctx context.Context, n foci.Name, id VersionID) (ObjectLock, error) {
	v, err := s.lockable(ctx, n, id)
	var reply *wire.ObjectLockReply
	if err == nil {
		reply, err = s.callLock(ctx, wire.ObjectLock{Name: n, Version: v.Cursor})
	}
	if err != nil {
		return ObjectLock{}, annotate("read the lock of", n, err)
	}
	return objectLockOf(reply.Lock), nil
}

func objectLockOf(l record.Lock) ObjectLock {
	l.Until = min(l.Until, record.MaxUntil)
	return ObjectLock{Mode: RetentionMode(l.Mode.String()), RetainUntil: l.Date(), LegalHold: l.Hold == record.HoldOn, HoldReleased: l.Hold == record.HoldOff}
}

func (o *ObjectLock) sameRetention(other ObjectLock) bool {
	return o.Mode == other.Mode && o.RetainUntil.Equal(other.RetainUntil)
}

// SetRetention replaces the retention of a version. An empty id selects the current version. An empty
// mode with a zero time removes the retention. The date may be in the past.
//
// Until a retention has ended, SetRetention can only extend it in the same mode. A session with
// BypassGovernance can make any change to a governance retention. Other changes fail with the kind
// Denied and the cause [foci.ErrLocked]. A date beyond a tenant's maximum retention fails with Denied too.
//
// SetRetention requires the rights to read and to write. If a version was written before the bucket had
// object lock, its first lock needs every group to be up. SetRetention fails with NotFound if a deletion of
// the version has begun, and otherwise as [Session.ObjectLock] does. After OutcomeUnknown, call it again.
func (s *Session) SetRetention(ctx context.Context, n foci.Name, id VersionID, mode RetentionMode, until time.Time) error {
	return s.setRetention(ctx, n, id, mode, until, nil)
}

// SetRetentionIf is like [Session.SetRetention], but fails with PreconditionFailed unless the version still has the
// retention in the old argument, which must come from [Session.ObjectLock]. The check and the change are atomic. Use
// SetRetentionIf with BypassGovernance, so that the bypass cannot undo another client's extension. The call also
// succeeds if the version already has the new retention.
func (s *Session) SetRetentionIf(ctx context.Context, n foci.Name, id VersionID, mode RetentionMode, until time.Time, old ObjectLock) error {
	return s.setRetention(ctx, n, id, mode, until, &old)
}

func (s *Session) setRetention(ctx context.Context, n foci.Name, id VersionID, mode RetentionMode, until time.Time, old *ObjectLock) error {
	l, err := (&ObjectLock{Mode: mode, RetainUntil: until}).toInternal()
	if err == nil {
		err = s.changeLock(ctx, id, wire.ObjectLock{Name: n, Action: wire.SetRetention, Lock: l, Bypass: s.opts.BypassGovernance}, old)
	}
	return annotate("set the retention of", n, err)
}

// SetLegalHold places or lifts the legal hold of a version. Lifting a hold requires administrator
// rights. Otherwise SetLegalHold works as [Session.SetRetention] does.
func (s *Session) SetLegalHold(ctx context.Context, n foci.Name, id VersionID, on bool) error {
	q := wire.ObjectLock{Name: n, Action: wire.SetLegalHold, Lock: record.Lock{Hold: record.HoldOff}}
	if on {
		q.Lock.Hold = record.HoldOn
	}
	return annotate("set the legal hold of", n, s.changeLock(ctx, id, q, nil))
}

// lockable describes a version that can have a lock.
func (s *Session) lockable(ctx context.Context, n foci.Name, id VersionID) (ObjectVersion, error) {
	v, err := s.StatVersion(ctx, n, id) // The read also refreshes the layout.
	switch {
	case (err == nil || foci.KindOf(err) == foci.NotFound) && !s.client.layout.Load().IsLocked(n.Bucket):
		return v, wire.NoObjectLockError(n.Bucket)
	case err == nil && v.DeleteMarker:
		return v, foci.Errorf(foci.Invalid, "version %v is a delete marker, which cannot be locked", v.ID)
	}
	return v, err
}

// changeLock sends a change that is based on the lock's latest revision. If the old argument is not nil, that revision
// must have either the retention in old or the requested retention.
func (s *Session) changeLock(ctx context.Context, id VersionID, q wire.ObjectLock, old *ObjectLock) error {
	v, err := s.lockable(ctx, q.Name, id)
	if err == nil && v.ID == NullVersion { // Unversioned content may have to be copied before it can become a version.
		v, err = s.inOrder(ctx, "", q.Name, func(s *Session) (ObjectVersion, error) {
			_, err := editVersions(ctx, s, q.Name, func(cfg quorum.Config) *versioning.Machine[versioning.Current] {
				return versioning.NewConvert(cfg, q.Name, foci.Version{})
			})
			if err != nil {
				return ObjectVersion{}, err
			}
			return s.lockable(ctx, q.Name, NullVersion)
		})
	}
	if err != nil {
		return err
	}
	q.Version = v.Cursor
	for range maxTries {
		read, err := s.callLock(ctx, wire.ObjectLock{Name: q.Name, Version: q.Version})
		if err != nil {
			return err
		}
		if has := objectLockOf(read.Lock); old != nil && !has.sameRetention(*old) && !has.sameRetention(objectLockOf(q.Lock)) {
			return &foci.Error{Kind: foci.PreconditionFailed, Msg: "another request has changed the retention", Fix: "read the lock again"}
		}
		if refusal := peer.OptionsOf(s).HoldRefusal; refusal != nil && read.Lock.Hold == record.HoldOn && q.Lock.Hold == record.HoldOff {
			return refusal
		}
		q.Revision = read.Revision
		if _, err = s.callLock(ctx, q); err == nil || foci.KindOf(err) != foci.PreconditionFailed {
			return err
		}
	}
	return errContention
}

// callLock sends a request about a lock to the object's replicas; see [quorum.LockCall].
func (s *Session) callLock(ctx context.Context, q wire.ObjectLock) (*wire.ObjectLockReply, error) {
	id := q.About()
	cfg, err := s.config(ctx, q.Name, id, foci.Quorum)
	if err != nil {
		return nil, err
	}
	call := quorum.NewLockCall(cfg, q)
	s.run(ctx, call, s.op(id, wire.ObjectScope(q.Name), q.Name.Bucket, foci.Reg, cfg.Deadline))
	reply, err := call.Result()
	return reply, orCanceled(ctx, err)
}
