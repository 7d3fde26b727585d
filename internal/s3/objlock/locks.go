// Package objlock implements S3 Object Lock in the gateway. The replicas enforce the locks. This package translates
// the requests, and decides who may see a lock, set a lock, or bypass a governance retention.
package objlock

import (
	"net/http"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/buckets/catalog"
	"github.com/foci-store/foci/internal/buckets/objmeta"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/access"
	"github.com/foci-store/foci/internal/s3/lookup"
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
)

// Locks handles the object lock operations, and the lock headers of other operations, for one request.
type Locks struct {
	Req     *request.Request
	Session *client.Session
	Catalog *catalog.Catalog
	Access  *access.Checker
	Finder  *lookup.Finder
}

// BypassHeader asks to override a governance retention.
const BypassHeader = "X-Amz-Bypass-Governance-Retention"

// IsMisplacedHeader reports whether a header asks for a lock that the operation does not apply.
// Ignoring the header would leave data unprotected.
func IsMisplacedHeader(op *s3op.Operation, name, value string) bool {
	switch op.Name {
	case "PutObject", "PostObject", "CopyObject", "CreateMultipartUpload":
		if objmeta.IsLockHeader(name) {
			return false
		}
	case "CreateBucket":
		if name == BucketHeader {
			return false
		}
	}
	asks := strings.HasPrefix(name, objmeta.LockPrefix) || name == BucketHeader && !strings.EqualFold(value, "false")
	return asks && op.Method != http.MethodGet && op.Method != http.MethodHead
}

// ForNewObject validates and authorizes the lock headers of a write, and returns the lock.
func (l *Locks) ForNewObject() (lock client.ObjectLock, err error) {
	if lock, err = objmeta.ParseLock(l.Req.HTTP.Header); err != nil || lock == (client.ObjectLock{}) {
		return lock, err
	}
	if lock.Mode != "" {
		if err := objmeta.CheckRetainUntil(lock.RetainUntil, l.Req.Now()); err != nil {
			return lock, err
		}
		if err := l.Access.MayOnNewObject("PutObjectRetention"); err != nil {
			return lock, err
		}
		if err := l.CheckMaximum(lock); err != nil {
			return lock, err
		}
	}
	if objmeta.HoldStatus(lock) != "" {
		if err := l.Access.MayOnNewObject("PutObjectLegalHold"); err != nil {
			return lock, err
		}
	}
	return lock, l.Catalog.RequireLock(l.Req.Context(), l.Req.Bucket, s3err.NoLock)
}

// CheckMaximum fails if a retention exceeds the maximum retention that applies to the client. The replicas cannot check that,
// because the gateway has the admin right.
func (l *Locks) CheckMaximum(lock client.ObjectLock) error {
	if lock.RetainUntil.IsZero() {
		return nil
	}
	if limit := l.Catalog.MaxRetention(l.Access, l.Req.Bucket); !limit.Allows(l.Req.Now(), lock.RetainUntil) {
		return s3err.AccessDenied.With("%s", limit.Refusal().Error())
	}
	return nil
}

// bypassSession returns the session with which to delete a version or change its retention. As in S3,
// the bypass header has no effect without the permission, so an unlocked version can still be deleted.
func (l *Locks) bypassSession(key, version string) (s *client.Session, bypass bool, err error) {
	if strings.EqualFold(l.Req.HTTP.Header.Get(BypassHeader), "true") {
		bypass, err = l.Access.Permitted(rights.Write, "BypassGovernanceRetention", version, key)
	}
	if !bypass {
		return l.Session, false, err
	}
	return l.Session.With(client.SessionOptions{BypassGovernance: true}), true, nil
}

// lockChange is the detail of an audit line about the lock of a version.
type lockChange struct {
	Version     client.VersionID `json:"version_id,omitempty"`
	Mode        string           `json:"mode,omitempty"`
	RetainUntil time.Time        `json:"retain_until,omitzero"`
	LegalHold   string           `json:"legal_hold,omitempty"`
	Bypass      bool             `json:"bypass_governance,omitempty"`
}

// DeleteVersion permanently deletes a version, and records a governance bypass in the audit log. text
// is the version ID in the request. DeleteObjects calls DeleteVersion concurrently.
func (l *Locks) DeleteVersion(n foci.Name, text string, id client.VersionID) (client.ObjectVersion, error) {
	s, bypass, err := l.bypassSession(n.Key, text)
	if err != nil {
		return client.ObjectVersion{}, err
	}
	v, err := s.DeleteVersion(l.Req.Context(), n, id)
	if bypass && l.Catalog.HasLock(l.Req.Bucket) && !v.DeleteMarker && (err == nil || foci.KindOf(err) == foci.OutcomeUnknown) {
		e := l.Req.AuditEntry(n.Key, nil)
		e.Detail = lockChange{Version: id, Bypass: true}
		l.Req.AuditLog.Change(e, err)
	}
	return v, err
}

// Show adds the lock headers that the client may see to the response to a read. id is the version
// ID in the request, or "".
func (l *Locks) Show(info *client.Info, id string) error {
	if !l.Catalog.HasLock(l.Req.Bucket) {
		return nil
	}
	retention, err := l.Access.Permitted(rights.Read, "GetObjectRetention", id, l.Req.Key)
	if err != nil {
		return err
	}
	hold, err := l.Access.Permitted(rights.Read, "GetObjectLegalHold", id, l.Req.Key)
	if err != nil || !retention && !hold {
		return err
	}
	lock, err := l.Session.ObjectLock(l.Req.Context(), l.Req.Name(), info.VersionID)
	if err != nil {
		return l.Finder.Missing(id, err)
	}
	if retention {
		objmeta.ShowRetention(l.Req.W.Header(), lock)
	}
	if hold {
		objmeta.ShowHold(l.Req.W.Header(), lock)
	}
	return nil
}
