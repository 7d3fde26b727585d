package objlock

import (
	"bytes"
	"net/http"

	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/cluster/peer"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// lockedVersion returns the ID of the version whose lock the request reads or changes. An empty
// versionId selects the current version, because the versitygw suite requires that.
func (l *Locks) lockedVersion() (client.VersionID, error) {
	info, _, err := l.Finder.Stat(l.Req.Query.Get("versionId"))
	if err != nil {
		return "", err
	}
	return info.VersionID, l.Catalog.RequireLock(l.Req.Context(), l.Req.Bucket, s3err.NoBucketLock)
}

func (l *Locks) readLock() (client.ObjectLock, error) {
	id, err := l.lockedVersion()
	if err != nil {
		return client.ObjectLock{}, err
	}
	lock, err := l.Session.ObjectLock(l.Req.Context(), l.Req.Name(), id)
	return lock, l.Finder.Missing(l.Req.Query.Get("versionId"), err)
}

// GetRetention handles GetObjectRetention.
func (l *Locks) GetRetention() error {
	lock, err := l.readLock()
	if err != nil {
		return err
	}
	if lock.Mode == "" {
		return s3err.NoVersionLock
	}
	return l.Req.SendXML(http.StatusOK, &s3xml.Retention{Mode: objmeta.ModeName(lock.Mode), RetainUntilDate: objmeta.RetainUntil(lock)})
}

// GetLegalHold handles GetObjectLegalHold.
func (l *Locks) GetLegalHold() error {
	lock, err := l.readLock()
	if err != nil {
		return err
	}
	status := objmeta.HoldStatus(lock)
	if status == "" {
		return s3err.NoVersionLock
	}
	return l.Req.SendXML(http.StatusOK, &s3xml.LegalHold{Status: status})
}

// PutRetention handles PutObjectRetention.
func (l *Locks) PutRetention() error {
	text, err := l.receiveDocument()
	if err != nil {
		return err
	}
	mode, until, err := s3xml.ReadRetention(bytes.NewReader(text))
	if err == nil && mode != "" {
		err = objmeta.CheckRetainUntil(until, l.Req.Now())
	}
	if err != nil {
		return err
	}
	lock, change := client.ObjectLock{Mode: objmeta.ModeOf(mode), RetainUntil: until}, &lockChange{Mode: mode, RetainUntil: until}
	return l.changeLock(lock, change, func() error {
		s, bypass, err := l.bypassSession(l.Req.Key, l.Req.Query.Get("versionId"))
		if change.Bypass = bypass; err != nil {
			return err
		}
		return l.setRetention(s, change.Version, lock)
	})
}

// setRetention changes the retention of a version. If an administrator has set a retention beyond the maximum, a client
// may still repeat that retention or shorten it.
func (l *Locks) setRetention(s *client.Session, id client.VersionID, lock client.ObjectLock) error {
	ctx, n := l.Req.Context(), l.Req.Name()
	refusal := l.CheckMaximum(lock)
	if refusal == nil {
		return s.SetRetention(ctx, n, id, lock.Mode, lock.RetainUntil)
	}
	old, err := s.ObjectLock(ctx, n, id)
	if err != nil {
		return err
	}
	if lock.Mode != old.Mode || lock.RetainUntil.After(old.RetainUntil) {
		return refusal
	}
	return s.SetRetentionIf(ctx, n, id, lock.Mode, lock.RetainUntil, old)
}

// PutLegalHold handles PutObjectLegalHold.
func (l *Locks) PutLegalHold() error {
	text, err := l.receiveDocument()
	if err != nil {
		return err
	}
	status, err := s3xml.ReadLegalHold(bytes.NewReader(text))
	if err != nil {
		return err
	}
	lock, change := objmeta.HoldOf(status), &lockChange{LegalHold: status}
	return l.changeLock(lock, change, func() error {
		s := l.Session
		if !lock.LegalHold { // Any writer may set the hold to off if it is already off.
			s = peer.With(s, peer.Options{HoldRefusal: l.Access.MayWeaken("PutObjectLegalHold", access.LiftsHold)})
		}
		return s.SetLegalHold(l.Req.Context(), l.Req.Name(), change.Version, lock.LegalHold)
	})
}

// changeLock authorizes the requested lock, sets change.Version, and calls the apply function.
func (l *Locks) changeLock(lock client.ObjectLock, change *lockChange, apply func() error) (err error) {
	l.Req.AuditDetail = change
	if err := l.Access.AuthorizeLock(lock); err != nil {
		return err
	}
	if change.Version, err = l.lockedVersion(); err != nil {
		return err
	}
	if err := apply(); err != nil {
		return l.Finder.Missing(l.Req.Query.Get("versionId"), err)
	}
	l.Req.W.WriteHeader(http.StatusOK)
	return nil
}

// receiveDocument reads the request's body, for a bucket that must exist.
func (l *Locks) receiveDocument() ([]byte, error) {
	if err := l.Catalog.RequireBucket(l.Req.Context(), l.Req.Bucket); err != nil {
		return nil, err
	}
	return l.Req.ReadDocument()
}
