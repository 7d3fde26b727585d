package access

import (
	"github.com/foci-store/foci/internal/s3/request"
	"github.com/foci-store/foci/internal/s3proto/iam"
	"github.com/foci-store/foci/internal/s3proto/s3xml"
)

// aclAllows reports whether the ACL of the bucket or of the object grants an access.
func (c *Checker) aclAllows(q *access, r *iam.Request) (bool, error) {
	bucket := q.name.Bucket
	acl, err := c.catalog.BucketACL(c.req.Context(), bucket)
	if q.onNewObject && q.call == "PutObjectAcl" && acl.Allows(&iam.Request{Action: iam.Action("PutObject", false)}) {
		return true, err // In a bucket that everyone may write, the writer chooses the ACL of a new object.
	}
	if err != nil || !iam.UsesObjectACL(r.Action) {
		return acl.Allows(r), err
	}
	if owns, err := c.catalog.Ownership(c.req.Context(), bucket); err != nil || owns == s3xml.Enforced {
		return false, err
	}
	inherited, err := c.catalog.InheritedACL(c.req.Context(), bucket)
	if err != nil {
		return false, err
	}
	if q.object == nil && (c.req.Op.Name == "GetObject" || c.req.Op.Name == "HeadObject") && inherited.AllowsOnObject(r) {
		q.provisional = true // A read from a public bucket needs no extra lookup, because Confirm checks the object later.
		return true, nil
	}
	a := c.objectOf(q)
	if q.err != nil {
		return false, q.err
	}
	acl, err = c.catalog.ObjectACL(c.req.Context(), bucket, a)
	return acl.AllowsOnObject(r), err
}

// NewObjectACL validates and authorizes the ACL headers of a new object. It returns the encoded ACL,
// or "" if the request has none.
func (c *Checker) NewObjectACL() (string, error) {
	h := c.req.HTTP.Header
	if h.Get(request.ACLHeader) == "" && !request.HasGrants(h) {
		return "", nil
	}
	acl, invalid := request.HeaderACL(h, iam.CannedForObject)
	if acl = iam.WithoutOwner(acl); invalid == nil && len(acl) == 0 {
		return iam.Private, nil // The private ACL is stored even while ACLs are disabled, because they can be enabled later.
	}
	if err := c.catalog.RequireObjectACLs(c.req.Context(), c.req.Bucket); err != nil {
		return "", err
	}
	if invalid != nil {
		return "", invalid
	}
	if err := c.MayOnNewObject("PutObjectAcl"); err != nil {
		return "", err
	}
	return acl.Encode(), c.catalog.CheckPublicACL(c.req.Context(), c, "PutObjectAcl", c.req.Bucket, acl, nil)
}
