package s3

import (
	"net/http"
	"strings"

	"github.com/foci-store/foci/internal/s3/iam"
	"github.com/foci-store/foci/internal/s3/objmeta"
	"github.com/foci-store/foci/internal/s3/s3err"
	"github.com/foci-store/foci/internal/s3/s3xml"
	"github.com/foci-store/foci/internal/s3/upload"
)

const (
	aclHeader   = "X-Amz-Acl"
	grantPrefix = "X-Amz-Grant-"
)

// aclAllows reports whether the ACL of the bucket or of the object grants an access.
func (c *call) aclAllows(q *access, r *iam.Request) (bool, error) {
	bucket := q.name.Bucket
	acl, err := c.bucketACL(bucket)
	if q.onNewObject && q.call == "PutObjectAcl" && acl.Allows(&iam.Request{Action: iam.Action("PutObject", false)}) {
		return true, err // In a bucket that everyone may write, the writer chooses the ACL of a new object.
	}
	if err != nil || !iam.UsesObjectACL(r.Action) {
		return acl.Allows(r), err
	}
	if owns, err := c.ownership(bucket); err != nil || owns == s3xml.Enforced {
		return false, err
	}
	if q.object == nil && (c.op.Name == "GetObject" || c.op.Name == "HeadObject") && acl.Allows(r) {
		q.provisional = true // A read from a public bucket needs no extra lookup: confirm sees the object.
		return true, nil
	}
	a := c.objectOf(q)
	if q.err != nil {
		return false, q.err
	}
	acl, err = c.objectACL(bucket, a)
	return acl.AllowsOnObject(r), err
}

// objectACL returns the ACL that is in force for an object: its own, or else the inherited one.
func (c *call) objectACL(bucket string, a *objmeta.Attributes) (iam.ACL, error) {
	if a.ACL != "" {
		return c.inForce(bucket, iam.DecodeACL(a.ACL))
	}
	acl, err := c.bucketACL(bucket)
	return acl.Inherited(), err
}

func hasGrants(h http.Header) bool {
	for name := range h {
		if strings.HasPrefix(name, grantPrefix) && h.Get(name) != "" {
			return true
		}
	}
	return false
}

// headerACL parses the canned ACL or the grants of a request that has at least one of them.
func headerACL(h http.Header, canned func(string) (iam.ACL, error)) (iam.ACL, error) {
	for name := range h {
		permission, ok := strings.CutPrefix(name, grantPrefix)
		if ok && !iam.ValidPermission(strings.ToUpper(strings.ReplaceAll(permission, "-", "_"))) {
			return nil, s3err.Argument(strings.ToLower(name), h.Get(name), "The header does not name an ACL permission.")
		}
	}
	acl, granted, err := iam.ParseGrantHeaders(h)
	switch name := h.Get(aclHeader); {
	case err != nil || name == "":
		return acl, err
	case granted:
		return nil, s3err.InvalidRequest.With("Specifying both Canned ACLs and Header Grants is not allowed.")
	default:
		return canned(name)
	}
}

// newObjectACL validates and authorizes the ACL headers of a new object. It returns the encoded ACL,
// or "" if the request has none.
func (c *call) newObjectACL() (string, error) {
	h := c.r.Header
	if h.Get(aclHeader) == "" && !hasGrants(h) {
		return "", nil
	}
	acl, invalid := headerACL(h, iam.CannedForObject)
	if acl = withoutOwner(acl); invalid == nil && len(acl) == 0 {
		return iam.Private, nil // It is stored even while ACLs are disabled, because they can be enabled later.
	}
	if err := c.requireACLs(); err != nil {
		return "", err
	}
	if invalid != nil {
		return "", invalid
	}
	if err := c.mayOnNewObject("PutObjectAcl"); err != nil {
		return "", err
	}
	return acl.Encode(), c.checkPublicACL(acl)
}

// completeACL checks the ACL of a multipart object against the bucket's present settings.
func (c *call) completeACL(u *upload.Upload, a *objmeta.Attributes) error {
	if u.ACL != "" && a.ACL == "" {
		a.ACL = iam.Private // An earlier release created the upload, and it accepted only private ACLs.
	}
	return c.checkPublicACL(iam.DecodeACL(a.ACL))
}

// getObjectACL handles GetObjectAcl.
func (c *call) getObjectACL() error {
	id, err := c.asked()
	if err != nil {
		return err
	}
	_, a, err := c.stat(id)
	if err != nil {
		return err
	}
	acl, err := c.objectACL(c.bucket, a)
	if err != nil {
		return err
	}
	return c.answer(http.StatusOK, s3xml.NewACL(owner, acl))
}

// putObjectACL handles PutObjectAcl. It accepts a private ACL even while ACLs are disabled, because
// s3cmd puts the source's ACL on every copy.
func (c *call) putObjectACL() error {
	if err := c.requireBucket(c.bucket); err != nil {
		return err
	}
	acl, err := c.receiveACL(iam.CannedForObject)
	if err == nil && len(acl) > 0 {
		err = c.requireACLs()
	}
	if err == nil {
		err = c.checkPublicACL(acl)
	}
	if err != nil {
		return err
	}
	return c.changeObject(func(a *objmeta.Attributes) { a.ACL = acl.Encode() }, http.StatusOK)
}
