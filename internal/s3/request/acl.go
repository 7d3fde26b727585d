package request

import (
	"net/http"
	"strings"

	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3err"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// The headers that carry an ACL.
const (
	ACLHeader   = "X-Amz-Acl"
	GrantPrefix = "X-Amz-Grant-"
)

// HasGrants reports whether a request has an x-amz-grant-* header.
func HasGrants(h http.Header) bool {
	for name := range h {
		if strings.HasPrefix(name, GrantPrefix) && h.Get(name) != "" {
			return true
		}
	}
	return false
}

// HeaderACL parses the canned ACL or the grants of a request that has at least one of them.
func HeaderACL(h http.Header, canned func(string) (iam.ACL, error)) (iam.ACL, error) {
	for name := range h {
		permission, ok := strings.CutPrefix(name, GrantPrefix)
		if ok && !iam.ValidPermission(strings.ToUpper(strings.ReplaceAll(permission, "-", "_"))) {
			return nil, s3err.Argument(strings.ToLower(name), h.Get(name), "The header does not name an ACL permission.")
		}
	}
	acl, granted, err := iam.ParseGrantHeaders(h)
	switch name := h.Get(ACLHeader); {
	case err != nil || name == "":
		return acl, err
	case granted:
		return nil, s3err.InvalidRequest.With("Specifying both Canned ACLs and Header Grants is not allowed.")
	default:
		return canned(name)
	}
}

// ReceiveACL reads and validates the ACL in the headers or the body of PutBucketAcl or PutObjectAcl.
func (r *Request) ReceiveACL(canned func(string) (iam.ACL, error)) (iam.ACL, error) {
	in, err := r.Content("")
	if err != nil {
		return nil, err
	}
	inHeaders := r.HTTP.Header.Get(ACLHeader) != "" || HasGrants(r.HTTP.Header)
	var acl iam.ACL
	switch {
	case in.Length > 0 && inHeaders:
		return nil, s3err.UnexpectedContent
	case inHeaders:
		acl, err = HeaderACL(r.HTTP.Header, canned)
	case in.Length == 0:
		return nil, s3err.MissingHeader
	default:
		acl, err = s3xml.ReadNewACL(in, iam.OwnerID)
	}
	if err == nil {
		err = in.Drain()
	}
	if err != nil {
		return nil, err
	}
	return iam.WithoutOwner(acl), nil
}
