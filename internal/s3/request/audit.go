package request

import (
	"net/http"

	"github.com/foci-store/foci/internal/base/audit"
	"github.com/foci-store/foci/internal/identity/account"
	"github.com/foci-store/foci/internal/protocol/rights"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3op"
)

// Proven is an authenticated identity that has no rights, and therefore no client.
type Proven struct {
	Principal rights.Principal
	Person    string
}

// Audit records the request in the audit log if it was denied or is an administrative change. err is
// the request's result.
func (r *Request) Audit(err error) {
	if r.AuditLog == nil {
		return
	}
	if err == nil {
		if r.isAdministrative() {
			r.AuditLog.Change(r.AuditEntry(r.Key, nil), nil)
		}
		return
	}
	switch f := s3err.Of(err); {
	case r.isDenial(f):
		r.AuditLog.Denied(r.AuditEntry(r.Key, f))
	case r.Verified && !r.Refused && r.isAdministrative(): // Unauthorized clients must not be able to fill changes.log.
		r.AuditLog.Change(r.AuditEntry(r.Key, f), f)
	}
}

// AuditKey records the failure of one key of a DeleteObjects request, if the failure is a denial.
func (r *Request) AuditKey(key string, f *s3err.Fault) {
	if r.isDenial(f) {
		r.AuditLog.Denied(r.AuditEntry(key, f))
	}
}

// isDenial reports whether a failure is due to the requester's identity or rights. S3 reports a malformed signature
// with 400, and uses 405 to deny some calls that only the owner may make.
func (r *Request) isDenial(f *s3err.Fault) bool {
	switch f.Status {
	case http.StatusForbidden:
		return f.Code != s3err.QuotaExceeded.Code
	case http.StatusBadRequest, http.StatusMethodNotAllowed:
		return r.Refused && f.Code != s3err.InvalidBucketName.Code
	}
	return false
}

// isAdministrative reports whether the operation changes a bucket, its settings, or the access to an
// object.
func (r *Request) isAdministrative() bool {
	if r.Op == nil {
		return false
	}
	if r.Op.Level == s3op.Bucket {
		return r.Op.Method == http.MethodPut || r.Op.Method == http.MethodDelete
	}
	return r.Op.Name == "PutObjectAcl" || r.Op.Name == "PutObjectRetention" || r.Op.Name == "PutObjectLegalHold"
}

// AuditEntry describes the request and its failure, which may be nil. It leaves out the query, the
// headers and the error's message, all of which can contain a signature or a key.
func (r *Request) AuditEntry(key string, f *s3err.Fault) audit.Entry {
	e := audit.Entry{Interface: audit.S3, Action: r.Operation(), Bucket: r.Bucket, Key: key, Request: r.ID, Detail: r.AuditDetail}
	e.Principal, e.Person = string(r.Proven.Principal), r.Proven.Person
	if addr := r.ClientAddr(); addr.IsValid() {
		e.Address = addr.String()
	}
	if f != nil {
		e.Reason = f.Code
	}
	isNamedKey := account.IsNamedKey(r.AccessKey) || r.Client != nil && r.Client.Identity.KeyID != "" // A chosen access key has no prefix.
	switch delegated := account.IsSession(r.AccessKey) || isNamedKey; {
	case !r.Verified && (delegated || r.Client == nil):
		e.Claimed = r.AccessKey // An expired key has no client, so only the access key identifies the requester.
	case r.Client == nil || r.Client.Name == "":
	case r.Verified:
		e.Principal, e.Person = string(r.Client.Principal()), r.Client.Identity.Person
		if delegated {
			e.AccessKey = r.AccessKey
		}
	default:
		e.Claimed = r.Client.Claimed()
	}
	return e
}
