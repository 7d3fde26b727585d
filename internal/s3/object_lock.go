package s3

import (
	"bytes"
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/foci-store/foci"
	"github.com/foci-store/foci/client"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3op"
	"github.com/foci-store/foci/internal/s3/s3xml"
)

// The replicas enforce object lock. The gateway translates the requests, and decides who may see a
// lock, set a lock, or bypass a governance retention.

const bypassHeader = "X-Amz-Bypass-Governance-Retention"

// isMisplacedLockHeader reports whether a header asks for a lock that the operation does not apply.
// Ignoring the header would leave data unprotected.
func isMisplacedLockHeader(op *s3op.Operation, name, value string) bool {
	switch op.Name {
	case "PutObject", "PostObject", "CopyObject", "CreateMultipartUpload":
		if objmeta.IsLockHeader(name) {
			return false
		}
	case "CreateBucket":
		if name == bucketLockHeader {
			return false
		}
	}
	asks := strings.HasPrefix(name, objmeta.LockPrefix) || name == bucketLockHeader && !strings.EqualFold(value, "false")
	return asks && op.Method != http.MethodGet && op.Method != http.MethodHead
}

// newLock validates and authorizes the lock headers of a write, and sets c.lock.
func (c *call) newLock() (err error) {
	if c.lock, err = objmeta.ParseLock(c.r.Header); err != nil || c.lock == (client.ObjectLock{}) {
		return err
	}
	if c.lock.Mode != "" {
		if err := objmeta.CheckRetainUntil(c.lock.RetainUntil, c.cfg.Now()); err != nil {
			return err
		}
		if err := c.mayOnNewObject("PutObjectRetention"); err != nil {
			return err
		}
	}
	if objmeta.HoldStatus(c.lock) != "" {
		if err := c.mayOnNewObject("PutObjectLegalHold"); err != nil {
			return err
		}
	}
	return c.requireLock(s3err.NoLock)
}

// resumeLock sets c.lock to the lock that the creator of an upload asked for.
func (c *call) resumeLock(headers map[string]string) (err error) {
	h := http.Header{}
	for name, value := range headers {
		h.Set(name, value)
	}
	c.lock, err = objmeta.ParseLock(h)
	return err
}

// isLockKey reports whether a condition key describes a lock.
func isLockKey(key string) bool { return strings.HasPrefix(key, "s3:object-lock-") }

// lockValues implements [iam.Request.Values] for the keys that describe a lock. PutObjectRetention and
// PutObjectLegalHold have the lock in their body, so their values are pending until the handler calls
// [call.authorizeLock].
func (c *call) lockValues(q *access, key string) (values []string, pending bool) {
	header := func(name string) string { return c.writeHeader(q, name) }
	if c.op.Name == "PutObjectRetention" || c.op.Name == "PutObjectLegalHold" {
		if c.lockFields == nil {
			return nil, true
		}
		header = c.lockFields.Get
	}
	value := header("x-amz-" + strings.TrimPrefix(key, "s3:"))
	if key == iam.RetentionDays {
		value = ""
		if until, err := time.Parse(time.RFC3339, header(objmeta.RetainUntilHeader)); err == nil {
			const day = 24 * 60 * 60
			value = strconv.FormatInt((until.Unix()-c.cfg.Now().Unix()+day-1)/day, 10)
		}
	}
	if value == "" {
		return nil, false
	}
	return []string{value}, false
}

// authorizeLock repeats the authorization with the lock in the request's body.
func (c *call) authorizeLock(lock client.ObjectLock) error {
	c.lockFields = http.Header{}
	objmeta.ShowRetention(c.lockFields, lock)
	objmeta.ShowHold(c.lockFields, lock)
	err := c.authorize(rights.Write)
	c.refused = err != nil
	return err
}

// permitted reports whether the client may perform an optional part of its request. It fails only if
// the decision cannot be made.
func (c *call) permitted(right rights.Op, call, version, key string) (bool, error) {
	err := c.may(right, call, version, c.bucket, key)
	if errors.Is(err, s3err.AccessDenied) {
		return false, nil
	}
	return err == nil, err
}

// bypassSession returns the session with which to delete a version or change its retention. As in S3,
// the bypass header has no effect without the permission, so an unlocked version can still be deleted.
func (c *call) bypassSession(key, version string) (s *client.Session, bypass bool, err error) {
	if strings.EqualFold(c.r.Header.Get(bypassHeader), "true") {
		bypass, err = c.permitted(rights.Write, "BypassGovernanceRetention", version, key)
	}
	if !bypass {
		return c.s, false, err
	}
	return c.s.With(client.SessionOptions{BypassGovernance: true}), true, nil
}

// lockChange is the detail of an audit line about the lock of a version.
type lockChange struct {
	Version     client.VersionID `json:"version_id,omitempty"`
	Mode        string           `json:"mode,omitempty"`
	RetainUntil time.Time        `json:"retain_until,omitzero"`
	LegalHold   string           `json:"legal_hold,omitempty"`
	Bypass      bool             `json:"bypass_governance,omitempty"`
}

// deleteVersion permanently deletes a version, and records a governance bypass in the audit log. text
// is the version ID in the request. DeleteObjects calls deleteVersion concurrently.
func (c *call) deleteVersion(n foci.Name, text string, id client.VersionID) (client.ObjectVersion, error) {
	s, bypass, err := c.bypassSession(n.Key, text)
	if err != nil {
		return client.ObjectVersion{}, err
	}
	v, err := s.DeleteVersion(c.r.Context(), n, id)
	if bypass && c.hasLock() && !v.DeleteMarker && (err == nil || foci.KindOf(err) == foci.OutcomeUnknown && !errors.Is(err, foci.ErrLocked)) {
		e := c.auditEntry(n.Key, nil)
		e.Detail = lockChange{Version: id, Bypass: true}
		c.cfg.Audit.Change(e, err)
	}
	return v, err
}

// showLock adds the lock headers that the client may see to the response to a read. id is the version
// ID in the request, or "".
func (c *call) showLock(info *client.Info, id string) error {
	if !c.hasLock() {
		return nil
	}
	retention, err := c.permitted(rights.Read, "GetObjectRetention", id, c.key)
	if err != nil {
		return err
	}
	hold, err := c.permitted(rights.Read, "GetObjectLegalHold", id, c.key)
	if err != nil || !retention && !hold {
		return err
	}
	lock, err := c.s.ObjectLock(c.r.Context(), c.name(), info.VersionID)
	if err != nil {
		return c.missing(id, err)
	}
	if retention {
		objmeta.ShowRetention(c.w.Header(), lock)
	}
	if hold {
		objmeta.ShowHold(c.w.Header(), lock)
	}
	return nil
}

// lockedVersion returns the ID of the version whose lock the request reads or changes. An empty
// versionId selects the current version, because the versitygw suite requires that.
func (c *call) lockedVersion() (client.VersionID, error) {
	info, _, err := c.stat(c.query.Get("versionId"))
	if err != nil {
		return "", err
	}
	return info.VersionID, c.requireLock(s3err.NoBucketLock)
}

func (c *call) readLock() (client.ObjectLock, error) {
	id, err := c.lockedVersion()
	if err != nil {
		return client.ObjectLock{}, err
	}
	lock, err := c.s.ObjectLock(c.r.Context(), c.name(), id)
	return lock, c.missing(c.query.Get("versionId"), err)
}

// getRetention handles GetObjectRetention.
func (c *call) getRetention() error {
	lock, err := c.readLock()
	if err != nil {
		return err
	}
	if lock.Mode == "" {
		return s3err.NoVersionLock
	}
	return c.answer(http.StatusOK, &s3xml.Retention{Mode: objmeta.ModeName(lock.Mode), RetainUntilDate: objmeta.RetainUntil(lock)})
}

// getLegalHold handles GetObjectLegalHold.
func (c *call) getLegalHold() error {
	lock, err := c.readLock()
	if err != nil {
		return err
	}
	status := objmeta.HoldStatus(lock)
	if status == "" {
		return s3err.NoVersionLock
	}
	return c.answer(http.StatusOK, &s3xml.LegalHold{Status: status})
}

// putRetention handles PutObjectRetention.
func (c *call) putRetention() error {
	text, err := c.receiveSetting()
	if err != nil {
		return err
	}
	mode, until, err := s3xml.ReadRetention(bytes.NewReader(text))
	if err == nil && mode != "" {
		err = objmeta.CheckRetainUntil(until, c.cfg.Now())
	}
	if err != nil {
		return err
	}
	lock, change := client.ObjectLock{Mode: objmeta.ModeOf(mode), RetainUntil: until}, &lockChange{Mode: mode, RetainUntil: until}
	return c.changeLock(lock, change, func() error {
		s, bypass, err := c.bypassSession(c.key, c.query.Get("versionId"))
		if change.Bypass = bypass; err != nil {
			return err
		}
		return s.SetRetention(c.r.Context(), c.name(), change.Version, lock.Mode, until)
	})
}

// putLegalHold handles PutObjectLegalHold.
func (c *call) putLegalHold() error {
	text, err := c.receiveSetting()
	if err != nil {
		return err
	}
	status, err := s3xml.ReadLegalHold(bytes.NewReader(text))
	if err != nil {
		return err
	}
	lock, change := objmeta.HoldOf(status), &lockChange{LegalHold: status}
	return c.changeLock(lock, change, func() error { return c.s.SetLegalHold(c.r.Context(), c.name(), change.Version, lock.LegalHold) })
}

// changeLock authorizes the requested lock, sets change.Version, and calls apply.
func (c *call) changeLock(lock client.ObjectLock, change *lockChange, apply func() error) (err error) {
	c.auditDetail = change
	if err := c.authorizeLock(lock); err != nil {
		return err
	}
	if change.Version, err = c.lockedVersion(); err != nil {
		return err
	}
	if err := apply(); err != nil {
		return c.missing(c.query.Get("versionId"), err)
	}
	c.w.WriteHeader(http.StatusOK)
	return nil
}
