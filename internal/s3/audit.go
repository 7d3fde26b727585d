package s3

import (
	"net/http"

	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3op"
)

// audit records the request in the audit log if it was denied or is an administrative change. err is
// the request's result.
func (c *call) audit(err error) {
	if c.cfg.Audit == nil {
		return
	}
	if err == nil {
		if c.isAdministrative() {
			c.cfg.Audit.Change(c.auditEntry(c.key, nil), nil)
		}
		return
	}
	switch f := s3err.Of(err); {
	case c.isDenial(f):
		c.cfg.Audit.Denied(c.auditEntry(c.key, f))
	case c.verified && !c.refused && c.isAdministrative(): // Unauthorized clients must not be able to fill changes.log.
		c.cfg.Audit.Change(c.auditEntry(c.key, f), f)
	}
}

// auditKey records the failure of one key of a DeleteObjects request, if the failure is a denial.
func (c *call) auditKey(key string, f *s3err.Fault) {
	if c.isDenial(f) {
		c.cfg.Audit.Denied(c.auditEntry(key, f))
	}
}

// isDenial reports whether a failure is due to the requester's identity or rights. S3 reports a
// malformed signature with 400, and some calls that only the owner may make with 405.
func (c *call) isDenial(f *s3err.Fault) bool {
	switch f.Status {
	case http.StatusForbidden:
		return f.Code != s3err.QuotaExceeded.Code
	case http.StatusBadRequest, http.StatusMethodNotAllowed:
		return c.refused && f.Code != s3err.InvalidBucketName.Code
	}
	return false
}

// isAdministrative reports whether the operation changes a bucket, its settings, or the access to an
// object.
func (c *call) isAdministrative() bool {
	if c.op == nil {
		return false
	}
	if c.op.Level == s3op.Bucket {
		return c.op.Method == http.MethodPut || c.op.Method == http.MethodDelete
	}
	return c.op.Name == "PutObjectAcl" || c.op.Name == "PutObjectRetention" || c.op.Name == "PutObjectLegalHold"
}

// auditEntry describes the request and its failure, which may be nil. It leaves out the query, the
// headers and the error's message, all of which can contain a signature or a key.
func (c *call) auditEntry(key string, f *s3err.Fault) audit.Entry {
	e := audit.Entry{Interface: audit.S3, Action: c.operation(), Bucket: c.bucket, Key: key, Request: c.id, Detail: c.auditDetail}
	if addr := c.clientAddr(); addr.IsValid() {
		e.Address = addr.String()
	}
	if f != nil {
		e.Reason = f.Code
	}
	switch {
	case c.client == nil || c.client.Name == "":
	case c.verified:
		e.Principal = string(c.client.Principal())
	default:
		e.Claimed = c.client.Claimed()
	}
	return e
}
